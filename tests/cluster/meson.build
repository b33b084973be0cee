# Real processes over loopback or in network namespaces, started, killed, paused and cut off by the
# tests.
storm = executable('storm', 'net/storm.c', dependencies: [engine, models], override_options: gnu23)
example_kv = executable(
  'example_kv', '../../engine/examples/example_kv.c',
  include_directories: include_directories('../../engine/client'), link_with: libthole,
)
file_copy = executable(
  'file_copy', 'client/file_copy.c', include_directories: include_directories('../../engine/client'), link_with: libthole,
)
forks = executable(
  'forks', 'client/forks.c', include_directories: include_directories('../../engine/client'), link_with: libthole,
)
table_driver = executable(
  'driver', 'client/languages/driver.c',
  include_directories: include_directories('../../engine/client'), link_with: libthole,
)
usual_send_buffer = shared_module(
  'usual_send_buffer', 'net/usual_send_buffer.c', name_prefix: '', override_options: gnu23 + ['b_sanitize=none'],
)
clock_ahead = shared_module(
  'clock_ahead', 'tools/clock_ahead.c', name_prefix: '', override_options: gnu23 + ['b_sanitize=none'],
)

# tests/meson.build explains a row. A file that runs loads, waits for faults or changes members is not in `default`,
# but a mark can keep single cases there. Between them, the files in `tsan` start every thread that a node has.
# No sanitizer sees Python code or the plain library, so their tests lack `asan`.
python_tests += {
  'cluster_addresses': ['members/test_addresses.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_backup': ['tools/test_backup.py', ['default', 'asan'], {'priority': 10}],
  'cluster_batches': ['client/test_batches.py', ['default', 'asan'], {'priority': 10}],
  'cluster_behind': ['replication/test_behind.py', ['default', 'asan'], {'priority': 10}],
  'cluster_bench': ['tools/test_bench.py', ['commands', 'asan', 'tsan'], {'priority': 10}],
  'cluster_change_refusals': ['members/test_change_refusals.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_changes': ['members/test_changes.py', ['default', 'asan'], {'priority': 20}],
  'cluster_check_node': ['health/test_check_node.py', ['faults', 'asan']],
  'cluster_checkpoints': ['storage/test_checkpoints.py', ['default', 'asan'], {'priority': 10}],
  'cluster_devices': ['storage/test_devices.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_disk': ['storage/test_disk.py', ['ci', 'asan', 'tsan'], {'priority': 10}],
  'cluster_ethernet': ['net/test_ethernet.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_facts': ['health/test_facts.py', ['default', 'asan'], {'priority': 10}],
  'cluster_failover': ['replication/test_failover.py', ['ci', 'asan', 'tsan'], {'priority': 10}],
  'cluster_faults': ['replication/test_faults.py', ['ci', 'asan'], {'priority': 20}],
  'cluster_frame_sizes': ['net/test_frame_sizes.py', ['default', 'asan'], {'priority': 10}],
  'cluster_full': ['storage/test_full.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_group_commands': ['tools/test_group_commands.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_hang': ['storage/test_hang.py', ['ci', 'asan'], {'priority': 20}],
  'cluster_history': ['replication/test_history.py', ['default'], {'priority': 10}],
  'cluster_hosts': ['members/test_hosts.py', ['ci', 'asan', 'tsan'], {'priority': 10}],
  'cluster_identity': ['members/test_identity.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_interrupts': ['python/test_interrupts.py', ['ci'], {'priority': 10}],
  'cluster_join_command': ['members/test_join_command.py', ['ci', 'asan']],
  'cluster_joining': ['members/test_joining.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_keys': ['keys/test_keys.py', ['default', 'asan', 'tsan'], {'priority': 10}],
  'cluster_kv': ['client/test_kv.py', ['ci', 'asan'], {'depends': example_kv, 'priority': 10}],
  'cluster_lab': ['tools/test_lab.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_leader': ['replication/test_leader.py', ['default', 'asan'], {'priority': 10}],
  'cluster_level': ['members/test_level.py', ['default', 'asan'], {'priority': 10}],
  'cluster_library': ['client/test_library.py', ['default', 'release'], {'depends': installed_targets, 'priority': 10}],
  'cluster_lock': ['client/test_lock.py', ['default', 'asan'], {'priority': 10}],
  'cluster_log': ['storage/test_log.py', ['default', 'asan'], {'priority': 10}],
  'cluster_second_site': ['members/test_second_site.py', ['faults'], {'priority': 10}],
  'cluster_machine_died': ['members/test_machine_died.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_members': ['members/test_members.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_mend': ['storage/test_mend.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_messages': ['node/test_messages.py', ['default', 'asan', 'tsan'], {'priority': 10}],
  'cluster_metrics': ['health/test_metrics.py', ['default', 'asan'], {'priority': 10}],
  'cluster_minority': ['replication/test_minority.py', ['default', 'asan'], {'priority': 10}],
  'cluster_new_log': ['members/test_new_log.py', ['faults', 'asan']],
  'cluster_nat': ['net/test_nat.py', ['default', 'asan'], {'priority': 10}],
  'cluster_network': ['net/test_network.py', ['default', 'asan'], {'priority': 10}],
  'cluster_node_groups': ['node/test_node_groups.py', ['default', 'asan', 'tsan'], {'priority': 10}],
  'cluster_partitions': ['replication/test_partitions.py', ['ci', 'asan'], {'priority': 20}],
  'cluster_ports': ['net/test_ports.py', ['default', 'asan', 'tsan'], {'priority': 10}],
  'cluster_positions': ['client/test_positions.py', ['default', 'asan'], {'priority': 10}],
  'cluster_private_copies': ['tools/test_private_copies.py', ['default', 'asan'], {'priority': 10}],
  'cluster_processes': ['node/test_processes.py', ['default', 'asan', 'tsan'], {'priority': 10}],
  'cluster_python': ['python/test_python.py', ['default'], {'priority': 10}],
  'cluster_reads': ['client/test_reads.py', ['default', 'asan'], {'priority': 10}],
  'cluster_records': ['client/test_records.py', ['default', 'asan'], {'priority': 10}],
  'cluster_recover_state': ['tools/test_recover_state.py', ['ci', 'asan']],
  'cluster_recover': ['tools/test_recover.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_resize': ['storage/test_resize.py', ['default', 'asan'], {'priority': 10}],
  'cluster_retention': ['storage/test_retention.py', ['default', 'asan'], {'priority': 10}],
  'cluster_ipv6': ['net/test_ipv6.py', ['default', 'asan'], {'priority': 10}],
  'cluster_routes': ['net/test_routes.py', ['default', 'asan'], {'priority': 10}],
  'cluster_scrub': ['storage/test_scrub.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_repeats': ['client/test_repeats.py', ['default', 'asan']],
  'cluster_sessions': ['client/test_sessions.py', ['default', 'asan'], {'priority': 10}],
  'cluster_spread': ['node/test_spread.py', ['default', 'asan'], {'priority': 10}],
  'cluster_start': ['node/test_start.py', ['default', 'asan', 'tsan'], {'priority': 10}],
  'cluster_storm': ['net/test_storm.py', ['ci', 'asan'], {'depends': storm, 'priority': 10}],
  'cluster_strays': ['members/test_strays.py', ['default', 'asan'], {'priority': 10}],
  'cluster_times': ['client/test_times.py', ['default', 'asan'], {'priority': 10}],
  'cluster_tunnels': ['net/test_tunnels.py', ['default', 'asan'], {'priority': 10}],
  'cluster_unattended': ['members/test_unattended.py', ['faults', 'asan'], {'priority': 10}],
  'cluster_wire': ['net/test_wire.py', ['default', 'asan', 'tsan'], {'priority': 10}],

  'cluster_client_ports': ['client/test_client_ports.py', ['default'], {'depends': [file_copy, libthole_dpdk]}],
  'cluster_early': ['client/test_early.py', ['ci', 'asan']],
  'cluster_cancel': ['python/test_cancel.py', ['faults'], {'timeout': 900}],
  'cluster_manual': ['client/test_manual.py', ['commands'], {'timeout': 900}],
  'cluster_outcomes': ['python/test_outcomes.py', ['commands'], {'timeout': 900}],
  'cluster_losses': ['python/test_losses.py', ['commands']],
  'cluster_submit': ['python/test_submit.py', ['commands']],
  'cluster_pipes': ['tools/test_pipes.py', ['tools']],
  'cluster_pip': ['python/test_pip.py', ['tools'], {'timeout': 900}],
  'cluster_python_speed': ['python/test_python_speed.py', ['measure'], {'timeout': 900}],
  'cluster_readers': ['client/test_readers.py', ['commands'], {'timeout': 900}],
  'cluster_catch_up': ['replication/test_catch_up.py', ['measure']],
  'cluster_key_cost': ['keys/test_key_cost.py', ['key_cost']],
  'cluster_alerts': ['health/test_alerts.py', ['tools']],
  'cluster_backup_checks': ['tools/test_backup_checks.py', ['commands', 'asan']],
  'cluster_archive_read': ['tools/test_archive_read.py', ['commands', 'asan']],
  'cluster_archive_write': ['tools/test_archive_write.py', ['commands', 'asan'], {'depends': clock_ahead}],
  'cluster_archive_history': ['tools/test_archive_history.py', ['ci', 'asan']],
  'cluster_archive_gaps': ['tools/test_archive_gaps.py', ['ci', 'asan']],
  'cluster_operator': ['tools/test_operator.py', ['ci', 'asan'], {'priority': 10}],
  'cluster_archive_faults': ['tools/test_archive_faults.py', ['faults'], {'priority': 10}],
  'cluster_archive_s3': ['tools/test_archive_s3.py', ['peers']],
  'cluster_client_memory': ['client/test_client_memory.py', ['commands']],
  'cluster_findings': ['health/test_findings.py', ['commands', 'asan']],
  'cluster_group_count': ['client/test_group_count.py', ['commands', 'asan']],
  'cluster_key_defaults': ['keys/test_defaults.py', ['default', 'asan']],
  'cluster_costs': ['tools/test_costs.py', ['ci']],
  'cluster_key_lag': ['keys/test_key_lag.py', ['commands', 'asan']],
  'cluster_large': ['client/test_large.py', ['commands', 'asan']],
  'cluster_largest': ['tools/test_largest.py', ['commands', 'asan']],
  'cluster_container': ['node/test_container.py', ['commands']],
  'cluster_protection': ['keys/test_protection.py', ['default', 'asan']],
  'cluster_group_disks': ['node/test_group_disks.py', ['faults', 'asan', 'tsan']],
  'cluster_forks': ['client/test_forks.py', ['ci'], {'depends': forks}],
  'cluster_causes': ['client/test_causes.py', ['commands']],
  'cluster_fingerprints': ['client/test_fingerprints.py', ['commands', 'asan']],
  'cluster_languages': ['client/test_languages.py', ['tools'], {'depends': java_targets}],
  'cluster_language_defaults': ['client/test_language_defaults.py', ['ci'], {'depends': java_targets, 'priority': 20}],
  'cluster_client_health': ['client/test_health.py', ['commands']],
  'cluster_language_table': ['client/test_language_table.py', ['ci'], {
    'depends': [table_driver] + java_targets, 'priority': 20,
  }],
  'cluster_whole_batches': ['python/test_whole_batches.py', ['ci']],
  'cluster_go_and_java': ['client/test_go_and_java.py', ['tools'], {'depends': installed_targets + java_targets, 'timeout': 900}],
  'cluster_sequencer': ['client/test_sequencer.py', ['tools']],
  'cluster_bad_days': ['client/test_bad_days.py', ['tools'], {'depends': java_targets, 'priority': 10}],
  'cluster_diverged': ['storage/test_diverged.py', ['faults']],
  'cluster_lag': ['health/test_lag.py', ['faults']],
  'cluster_dead_machines': ['net/test_dead_machines.py', ['network'], {'depends': usual_send_buffer}],
  'cluster_advice': ['health/test_advice.py', ['network']],
  'cluster_three_machines': ['node/test_three_machines.py', ['network']],
  'cluster_cards': ['net/test_cards.py', ['network']],
  'cluster_one_card': ['net/test_one_card.py', ['network']],
  'cluster_switch': ['net/test_switch.py', ['network'], {'depends': [libthole, libthole_dpdk]}],
}

# Variants repeat the cases that their arguments change. `restarts` and `random_faults` mix most faults of
# their files.
leader_killed = 'Death.test_a_leader_killed_under_load_loses_nothing'
all_killed = 'Death.test_all_killed_at_once_under_load_come_back_with_everything'
restarts = 'Death.test_restarts_in_any_order_under_load_lose_nothing'
leader_cut_off = 'Cut.test_a_leader_cut_off_with_a_client_takes_nothing_and_serves_nothing_old'
leader_wakes_up = 'Cut.test_a_leader_that_wakes_up_cut_off_serves_nothing_old'
random_faults = 'Weather.test_everything_at_random_loses_and_doubles_nothing'
latest_write = 'KeyValue.test_each_copy_reads_the_latest_write_of_any_copy_while_leaders_die'
increments = 'KeyValue.test_increments_count_once_although_applications_and_nodes_are_killed'
contenders = 'Command.test_contenders_count_without_a_gap_while_the_leader_is_killed'
python_tests += {
  # With more rounds and records.
  'cluster_faults_long': ['replication/test_faults.py', ['faults', 'variant'], {
    'args': [restarts, 'Absence', '--long'], 'depends': example_kv, 'timeout': 900, 'priority': 30,
  }],
  'cluster_kv_long': ['client/test_kv.py', ['faults', 'variant'], {
    'args': [latest_write, increments, '--long'], 'depends': example_kv, 'timeout': 900, 'priority': 30,
  }],
  'cluster_lock_long': ['client/test_lock.py', ['faults', 'variant'], {
    'args': [contenders, 'Leases', '--long'], 'depends': example_kv, 'timeout': 900, 'priority': 30,
  }],
  'cluster_partitions_long': ['replication/test_partitions.py', ['faults', 'variant'], {
    'args': [leader_cut_off, leader_wakes_up, 'Flap', random_faults, '--long'],
    'depends': example_kv, 'timeout': 900, 'priority': 30,
  }],
  'cluster_library_long': ['client/test_library.py', ['faults', 'variant'], {
    'args': ['LeadersKilled'], 'env': {'THOLE_APPENDS': '100000'}, 'timeout': 900, 'priority': 30,
  }],

  # With nodes on ports of their own.
  'cluster_faults_af_packet': ['replication/test_faults.py', ['network', 'variant'], {
    'args': [leader_killed, restarts, 'Stillness', 'Absence', '--net', 'af_packet:eth0'], 'priority': 20,
  }],
  'cluster_partitions_af_packet': ['replication/test_partitions.py', ['network', 'variant'], {
    'args': [leader_wakes_up, 'Flap', 'Weather', '--net', 'af_packet:eth0'], 'priority': 20,
  }],
  'cluster_faults_af_xdp': ['replication/test_faults.py', ['network', 'variant'], {
    'args': [leader_killed, restarts, 'Stillness', 'Absence', '--net', 'af_xdp:eth0'], 'priority': 20,
  }],
  'cluster_partitions_af_xdp': ['replication/test_partitions.py', ['network', 'variant'], {
    'args': [leader_wakes_up, 'Flap', 'Weather', '--net', 'af_xdp:eth0'], 'priority': 20,
  }],

  # With two groups in each node.
  'cluster_faults_groups': ['replication/test_faults.py', ['faults', 'tsan', 'variant'], {
    'args': [leader_killed, all_killed, restarts, '--groups', '2'], 'timeout': 900, 'priority': 20,
  }],
  'cluster_partitions_groups': ['replication/test_partitions.py', ['faults', 'tsan', 'variant'], {
    'args': [leader_cut_off, leader_wakes_up, 'Weather', '--groups', '2'], 'timeout': 900, 'priority': 20,
  }],
  'cluster_changes_groups': ['members/test_changes.py', ['faults', 'tsan', 'variant'], {
    'args': ['LifeOfACluster', '--groups', '2'], 'timeout': 900, 'priority': 20,
  }],
  'cluster_hosts_groups': ['members/test_hosts.py', ['faults', 'tsan', 'variant'], {
    'args': ['-k', 'test_a_node_that_moves', '--groups', '2'], 'timeout': 900, 'priority': 20,
  }],
  'cluster_lag_groups': ['health/test_lag.py', ['faults', 'variant'], {
    'args': ['-k', 'until_it_keeps_up', '--groups', '2'], 'timeout': 900, 'priority': 20,
  }],
  'cluster_faults_groups_af_packet': ['replication/test_faults.py', ['network', 'variant'], {
    'args': [all_killed, restarts, '--net', 'af_packet:eth0', '--groups', '2'], 'timeout': 900, 'priority': 20,
  }],
  'cluster_faults_groups_af_xdp': ['replication/test_faults.py', ['network', 'variant'], {
    'args': [all_killed, restarts, '--net', 'af_xdp:eth0', '--groups', '2'], 'timeout': 900, 'priority': 20,
  }],
  'cluster_partitions_groups_af_packet': ['replication/test_partitions.py', ['network', 'variant'], {
    'args': [leader_cut_off, '--net', 'af_packet:eth0', '--groups', '2'], 'timeout': 900, 'priority': 20,
  }],
  'cluster_partitions_groups_af_xdp': ['replication/test_partitions.py', ['network', 'variant'], {
    'args': [leader_cut_off, '--net', 'af_xdp:eth0', '--groups', '2'], 'timeout': 900, 'priority': 20,
  }],
  'cluster_changes_groups_af_packet': ['members/test_changes.py', ['network', 'variant'], {
    'args': ['LifeOfACluster', '--net', 'af_packet:eth0', '--groups', '2'], 'timeout': 900, 'priority': 20,
  }],
  'cluster_changes_groups_af_xdp': ['members/test_changes.py', ['network', 'variant'], {
    'args': ['LifeOfACluster', '--net', 'af_xdp:eth0', '--groups', '2'], 'timeout': 900, 'priority': 20,
  }],
}

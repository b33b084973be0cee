# Unit tests: cmocka programs that link the libraries that ship.
#
# To add one, add a line to unit_tests: 'name': [sources, dependencies]. It builds as
# tests/unit/test_NAME, with cmocka and the assertion mock already in. A test that cannot run here
# exits 77 and says why.
cmocka = dependency('cmocka')

storage_support = files('../support/disk_model.c', '../support/log_fixture.c')
replica_support = files('../support/loop_nic.c', '../support/replica_world.c')
space_support = [replica_support, files('../support/log_space.c')]
writer_support = files(
  '../support/loop_nic.c', '../support/session_model.c', '../support/writers.c',
)
session_support = files('../support/session_log.c')
batcher_support = files('../support/batcher_fixture.c', '../support/loop_nic.c')
doctor_sources = files(
  '../../engine/cli/doctor_disk.c', '../../engine/cli/doctor_judge.c',
  '../../engine/cli/doctor_net.c',
)
health_sources = files(
  '../../engine/admin/health.c', '../../engine/admin/health_address.c',
  '../../engine/admin/health_members.c',
)
backup_sources = files('../../engine/cli/backup_file.c', '../../engine/cli/restore_id.c')
# A test that says how long its thread waited for a CPU.
waits_known = declare_dependency(link_args: ['-Wl,--wrap=polling_thread_waited'])
# A test that says where its thread may run.
cpus_known = declare_dependency(link_args: ['-Wl,--wrap=sched_getaffinity'])
unit_tests = {
  'backup_file': [['test_backup_file.c', backup_sources], [engine]],
  'base_crc': [['test_base_crc.c'], [base]],
  'base_entry': [['test_base_entry.c'], [base]],
  'base_fault': [['test_base_fault.c'], [base]],
  'base_histogram': [['test_base_histogram.c'], [base]],
  'base_host': [['test_base_host.c'], [base]],
  'base_mem': [['test_base_mem.c'], [base]],
  'base_prng': [['test_base_prng.c'], [base]],
  'base_quota': [['test_base_quota.c', '../support/root_folder.c'], [base]],
  'base_ring': [['test_base_ring.c'], [base, threads]],
  'base_units': [['test_base_units.c'], [base]],
  'bench_load': [['test_bench_load.c'], [bench]],
  'bench_pauses': [['test_bench_pauses.c'], [bench]],
  'bench_result': [['test_bench_result.c', '../../engine/admin/payload.c'], [bench]],
  'bench_verify': [['test_bench_verify.c'], [bench]],
  'cpu_budget': [['test_cpu_budget.c'], [engine]],
  'client': [['test_client.c'], [engine]],
  'client_log_identity': [['test_client_log_identity.c'], [engine]],
  'client_members': [['test_client_members.c', '../support/loop_nic.c'], [engine]],
  'client_survey': [['test_client_survey.c', '../support/loop_nic.c'], [engine]],
  'client_read': [['test_client_read.c', '../support/cluster_model.c'], [engine]],
  'client_wait_limit': [['test_client_wait_limit.c'], [engine]],
  'client_writer': [['test_client_writer.c', writer_support], [engine]],
  'client_writer_faults': [['test_client_writer_faults.c', writer_support], [engine]],
  'poll_loop': [['test_poll_loop.c'], [engine]],
  'config': [['test_config.c'], [engine]],
  'host_watch': [['test_host_watch.c', '../../engine/config/host_watch.c'], [engine]],
  'configuration': [['test_configuration.c'], [engine]],
  'positions': [['test_positions.c'], [engine]],
  'doctor': [['test_doctor.c', doctor_sources], [engine]],
  'durability': [['test_durability.c', '../support/root_folder.c'], [storage]],
  'disk_slow': [['test_disk_slow.c', '../support/disk_model.c'], [storage]],
  'cpu_sharing': [['test_cpu_sharing.c'], [engine]],
  'health': [['test_health.c', health_sources], [engine]],
  'health_members': [['test_health_members.c', health_sources], [engine]],
  'batcher': [['test_batcher.c', batcher_support], [engine]],
  'batcher_session': [['test_batcher_session.c', batcher_support], [engine]],
  'log': [['test_log.c'], [engine]],
  'replicated_state': [['test_replicated_state.c'], [engine]],
  'replica': [['test_replica.c', replica_support], [engine]],
  'replica_addresses': [['test_replica_addresses.c', replica_support], [engine]],
  'replica_bootstrap': [['test_replica_bootstrap.c', replica_support], [engine]],
  'replica_level': [['test_replica_level.c', replica_support], [engine]],
  'replica_hostile': [['test_replica_hostile.c', '../support/frames.c', replica_support], [engine]],
  'replica_leadership': [['test_replica_leadership.c', replica_support], [engine]],
  'replica_pauses': [['test_replica_pauses.c', replica_support], [engine]],
  'replica_recovery': [['test_replica_recovery.c', replica_support], [engine]],
  'replica_short_polls': [['test_replica_short_polls.c', replica_support], [engine]],
  'replica_sizes': [['test_replica_sizes.c', space_support], [engine]],
  'replica_snapshot': [['test_replica_snapshot.c', space_support], [engine]],
  'replica_space': [['test_replica_space.c', space_support], [engine]],
  'replica_trim': [['test_replica_trim.c', space_support], [engine]],
  'idle': [['test_idle.c'], [engine, waits_known]],
  'polling_thread': [['test_polling_thread.c'], [engine, cpus_known]],
  'outbox': [['test_outbox.c'], [engine]],
  'messages': [['test_messages.c', '../../engine/cli/messages.c'], [base, threads]],
  'retention': [['test_retention.c'], [engine]],
  'session': [['test_session.c', session_support], [engine]],
  'session_restate': [['test_session_restate.c', session_support], [engine]],
  'session_table': [['test_session_table.c'], [engine]],
  'reader': [['test_reader.c', '../support/loop_nic.c'], [engine]],
  'stats': [['test_stats.c'], [engine]],
  'stream': [
    ['test_stream.c', '../support/stream_pair.c', '../support/loop_nic.c'], [engine],
  ],
  'stream_size': [
    ['test_stream_size.c', '../support/stream_pair.c', '../support/loop_nic.c'], [engine],
  ],
  'pending_reads': [['test_pending_reads.c', 'test_raft_core.c', '../support/loop_nic.c'], [engine]],
  'wire': [['test_wire.c', 'test_wire_frames.c', '../support/frames.c'], [engine]],
  'wire_client': [['test_wire_client.c', 'test_wire_frames.c', '../support/frames.c'], [engine]],
  'wire_members': [['test_wire_members.c', 'test_wire_frames.c', '../support/frames.c'], [engine]],
  'wire_session': [['test_wire_session.c', 'test_wire_frames.c', '../support/frames.c'], [engine]],
  'wire_snapshot': [['test_wire_snapshot.c', 'test_wire_frames.c', '../support/frames.c'], [engine]],
  'wire_status': [['test_wire_status.c', 'test_wire_frames.c', '../support/frames.c'], [engine]],
  'wire_stats': [['test_wire_stats.c', 'test_wire_frames.c', '../support/frames.c'], [engine]],
  'net_endpoint': [['test_net_endpoint.c'], [net_pure]],
  'net_filter': [['test_net_filter.c'], [net_socket]],
  'net_headers': [['test_net_headers.c'], [net_pure]],
  'net_netlink': [['test_net_netlink.c'], [net]],
  'net_spec': [['test_net_spec.c'], [net_pure]],
  'raft_quorum': [['test_raft_quorum.c'], [raft]],
  'raft_terms': [['test_raft_terms.c'], [raft]],
  'raft_election': [['test_raft_election.c', 'test_raft_core.c'], [raft]],
  'raft_change': [['test_raft_change.c', 'test_raft_core.c'], [raft]],
  'raft_install': [['test_raft_install.c', 'test_raft_core.c'], [raft]],
  'raft_lost': [['test_raft_lost.c', 'test_raft_core.c'], [raft]],
  'raft_rolled_back': [['test_raft_rolled_back.c', 'test_raft_core.c'], [raft]],
  'raft_roles': [['test_raft_roles.c', 'test_raft_core.c'], [raft]],
  'raft_replication': [['test_raft_replication.c', 'test_raft_core.c'], [raft]],
  'raft_log': [['test_raft_log.c', 'test_raft_core.c'], [raft]],
  'raft_transfer': [['test_raft_transfer.c', 'test_raft_core.c'], [raft]],
  'raft_read': [['test_raft_read.c', 'test_raft_core.c'], [raft]],
  'raft_random': [['test_raft_random.c', '../trace/cluster.c'], [raft]],
  'storage_layout': [['test_storage_layout.c', storage_support], [storage]],
  'storage_remains': [['test_storage_remains.c', storage_support], [storage]],
  'storage_recover': [['test_storage_recover.c', storage_support], [storage]],
  'scrub': [['test_scrub.c', replica_support], [engine]],
  'storage_repair': [['test_storage_repair.c', storage_support], [storage]],
  'storage_snapshot': [['test_storage_snapshot.c', storage_support], [storage]],
  'storage_wal': [['test_storage_wal.c', storage_support], [storage]],
  'storage_walk': [
    ['test_storage_walk.c', '../support/walk_check.c', storage_support], [storage],
  ],
}

foreach name, parts : unit_tests
  test(
    name,
    executable(
      'test_' + name,
      parts[0] + ['../support/assert_mock.c'],
      include_directories: root,
      dependencies: parts[1] + [cmocka],
    ),
    suite: 'unit',
    timeout: 120,
  )
endforeach

# It measures the pauses of a busy thread. Beside other tests most of its time would be pauses.
bench_watcher = executable(
  'test_bench_watcher', 'test_bench_watcher.c', '../support/assert_mock.c',
  include_directories: root, dependencies: [bench, cmocka],
)
test('bench_watcher', bench_watcher, suite: 'alone', is_parallel: false, timeout: 120)

# Crash histories of the log: a few in every run, 20,000 of each fault mix in the long one.
storage_crashes = executable(
  'test_storage_crashes',
  'test_storage_crashes.c', '../support/crash_world.c', '../support/disk_model.c',
  '../support/walk_check.c',
  include_directories: root, dependencies: [storage],
)
test('storage_crashes', storage_crashes, suite: 'unit', timeout: 120)
test(
  'storage_crashes_long', storage_crashes,
  args: ['--histories', '20000'], suite: 'long', timeout: 1800,
)

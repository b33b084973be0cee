# Real processes over loopback or in network namespaces, started, killed, paused and cut off by the
# tests.
storm = executable('storm', 'net/storm.c', dependencies: [engine, models], override_options: gnu11)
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
# The file FOLDER/test_NAME.py of each name.
cluster_files = {}
foreach folder, names : {
  'client': [
    'batches', 'client_ports', 'forks', 'group_count', 'kv', 'library', 'lock', 'manual', 'positions', 'readers',
    'reads', 'records', 'sessions', 'times', 'causes', 'languages', 'large',
  ],
  'health': ['advice', 'alerts', 'facts', 'findings', 'lag', 'metrics'],
  'keys': ['key_cost', 'key_lag', 'keys', 'protection'],
  'members': [
    'addresses', 'change_refusals', 'changes', 'hosts', 'identity', 'joining', 'level', 'machine_died', 'members',
    'strays',
  ],
  'net': [
    'dead_machines', 'ethernet', 'frame_sizes', 'nat', 'network', 'one_card', 'ports', 'routes', 'storm', 'switch',
    'tunnels', 'wire', 'cards',
  ],
  'node': ['group_disks', 'container', 'messages', 'node_groups', 'processes', 'spread', 'start', 'three_machines'],
  'python': ['cancel', 'interrupts', 'outcomes', 'pip', 'python', 'python_speed'],
  'replication': ['behind', 'catch_up', 'faults', 'history', 'leader', 'minority', 'partitions'],
  'storage': [
    'checkpoints', 'devices', 'disk', 'diverged', 'full', 'hang', 'log', 'mend', 'resize', 'retention', 'scrub',
  ],
  'tools': ['backup', 'backup_checks', 'bench', 'group_commands', 'lab', 'largest', 'recover'],
}
  foreach name : names
    cluster_files += {name: files(folder / 'test_' + name + '.py')}
  endforeach
endforeach
cluster_tests = [
  'addresses', 'backup', 'batches', 'behind', 'bench', 'change_refusals', 'changes', 'checkpoints', 'devices',
  'disk', 'ethernet', 'facts', 'faults', 'frame_sizes', 'full', 'group_commands', 'hang', 'history', 'hosts',
  'identity', 'interrupts', 'joining', 'keys', 'kv', 'lab', 'leader', 'level', 'library', 'lock',
  'log', 'machine_died', 'members', 'mend', 'messages', 'metrics', 'minority', 'nat', 'network',
  'node_groups', 'partitions', 'ports', 'positions', 'processes', 'python', 'reads', 'records',
  'recover', 'resize', 'retention', 'routes', 'scrub', 'sessions', 'spread', 'start', 'storm', 'strays', 'times',
  'tunnels', 'wire',
]
# These run loads, wait for faults or change members, so they begin with `ci`. A mark keeps single cases in `default`.
cluster_in_ci = [
  'addresses', 'bench', 'change_refusals', 'devices', 'disk', 'ethernet', 'faults', 'full', 'group_commands', 'hang',
  'hosts', 'identity', 'interrupts', 'joining', 'kv', 'lab', 'machine_died', 'members', 'mend', 'partitions',
  'recover', 'scrub', 'storm',
]
# Between them, these start every thread that a node has.
cluster_with_threads = [
  'bench', 'disk', 'hosts', 'keys', 'messages', 'node_groups', 'ports', 'processes', 'start', 'wire',
]
# Their subject is Python code or the plain library, which no sanitizer sees.
cluster_unsanitized = ['history', 'interrupts', 'library', 'python']
# Their cases take longest, so they start first.
cluster_slowest = ['changes', 'faults', 'hang', 'partitions']
foreach name : cluster_tests
  python_tests += {
    'cluster_' + name: {
      'file': cluster_files[name],
      'depends': {'kv': example_kv, 'library': installed_targets, 'storm': storm}.get(name, []),
      'suite': [name in cluster_in_ci ? 'ci' : 'default'] + (name in cluster_unsanitized ? [] : ['asan'])
        + (name in cluster_with_threads ? ['tsan'] : []),
      'priority': name in cluster_slowest ? 20 : 10,
    },
  }
endforeach
python_tests += {
  'cluster_client_ports': {
    'file': cluster_files['client_ports'], 'depends': [file_copy, libthole_dpdk], 'suite': ['default'],
  },
}
foreach name, part : {
  'cancel': 'faults', 'manual': 'commands', 'outcomes': 'commands', 'pip': 'tools', 'python_speed': 'measure',
  'readers': 'commands',
}
  python_tests += {'cluster_' + name: {'file': cluster_files[name], 'suite': [part], 'timeout': 900}}
endforeach
python_tests += {'cluster_catch_up': {'file': cluster_files['catch_up'], 'suite': ['measure']}}
python_tests += {
  'cluster_key_cost': {'file': cluster_files['key_cost'], 'suite': ['key_cost']},
}
python_tests += {'cluster_alerts': {'file': cluster_files['alerts'], 'suite': ['tools']}}
foreach name : ['backup_checks', 'findings', 'group_count', 'key_lag', 'large', 'largest']
  python_tests += {'cluster_' + name: {'file': cluster_files[name], 'suite': ['commands', 'asan']}}
endforeach
python_tests += {'cluster_container': {'file': cluster_files['container'], 'suite': ['commands']}}
python_tests += {'cluster_protection': {'file': cluster_files['protection'], 'suite': ['default', 'asan']}}
python_tests += {'cluster_group_disks': {'file': cluster_files['group_disks'], 'suite': ['faults', 'asan', 'tsan']}}
python_tests += {'cluster_forks': {'file': cluster_files['forks'], 'depends': [forks], 'suite': ['ci']}}
python_tests += {'cluster_causes': {'file': cluster_files['causes'], 'suite': ['commands']}}
python_tests += {'cluster_languages': {'file': cluster_files['languages'], 'suite': ['tools']}}
python_tests += {'cluster_diverged': {'file': cluster_files['diverged'], 'suite': ['faults']}}
python_tests += {'cluster_lag': {'file': cluster_files['lag'], 'suite': ['faults']}}
usual_send_buffer = shared_module(
  'usual_send_buffer', 'net/usual_send_buffer.c', name_prefix: '', override_options: gnu11 + ['b_sanitize=none'],
)
python_tests += {
  'cluster_dead_machines': {
    'file': cluster_files['dead_machines'], 'depends': [usual_send_buffer], 'suite': ['network'],
  },
  'cluster_advice': {'file': cluster_files['advice'], 'suite': ['network']},
  'cluster_three_machines': {'file': cluster_files['three_machines'], 'suite': ['network']},
  'cluster_cards': {'file': cluster_files['cards'], 'suite': ['network']},
  'cluster_one_card': {'file': cluster_files['one_card'], 'suite': ['network']},
  'cluster_switch': {'file': cluster_files['switch'], 'depends': [libthole, libthole_dpdk], 'suite': ['network']},
}

# Variants repeat the cases that their arguments change. `restarts` and `random_faults` mix most faults of
# their files.
leader_killed = 'Death.test_a_leader_killed_under_load_loses_nothing'
all_killed = 'Death.test_all_killed_at_once_under_load_come_back_with_everything'
restarts = 'Death.test_restarts_in_any_order_under_load_lose_nothing'
leader_cut_off = 'Cut.test_a_leader_cut_off_with_a_client_takes_nothing_and_serves_nothing_old'
leader_wakes_up = 'Cut.test_a_leader_that_wakes_up_cut_off_serves_nothing_old'
random_faults = 'Weather.test_everything_at_random_loses_and_doubles_nothing'

# With more rounds and records.
foreach name, cases : {
  'faults': [restarts, 'Absence'],
  'kv': [
    'KeyValue.test_each_copy_reads_the_latest_write_of_any_copy_while_leaders_die',
    'KeyValue.test_increments_count_once_although_applications_and_nodes_are_killed',
  ],
  'lock': ['Command.test_contenders_count_without_a_gap_while_the_leader_is_killed', 'Leases'],
  'partitions': [leader_cut_off, leader_wakes_up, 'Flap', random_faults],
}
  python_tests += {
    'cluster_' + name + '_long': {
      'file': cluster_files[name], 'args': cases + ['--long'], 'depends': [example_kv],
      'suite': ['faults', 'variant'], 'timeout': 900, 'priority': 30,
    },
  }
endforeach
# A hundred thousand appends through the client library while leaders are killed.
python_tests += {
  'cluster_library_long': {
    'file': cluster_files['library'], 'args': ['LeadersKilled'], 'env': {'THOLE_APPENDS': '100000'},
    'suite': ['faults', 'variant'], 'timeout': 900, 'priority': 30,
  },
}
# And with nodes on ports of their own.
foreach port : ['af_packet', 'af_xdp']
  foreach name, cases : {
    'faults': [leader_killed, restarts, 'Stillness', 'Absence'], 'partitions': [leader_wakes_up, 'Flap', 'Weather'],
  }
    python_tests += {
      'cluster_' + name + '_' + port: {
        'file': cluster_files[name], 'args': cases + ['--net', port + ':eth0'],
        'suite': ['network', 'variant'], 'priority': 20,
      },
    }
  endforeach
endforeach
# And with two groups in each node. A row has the name, the file, further arguments and the suites.
foreach one : [
  ['faults_groups', 'faults', [leader_killed, all_killed, restarts], ['faults', 'tsan']],
  ['partitions_groups', 'partitions', [leader_cut_off, leader_wakes_up, 'Weather'], ['faults', 'tsan']],
  ['changes_groups', 'changes', ['LifeOfACluster'], ['faults', 'tsan']],
  ['hosts_groups', 'hosts', ['-k', 'test_a_node_that_moves'], ['faults', 'tsan']],
  ['lag_groups', 'lag', ['-k', 'until_it_keeps_up'], ['faults']],
  ['faults_groups_af_packet', 'faults', [all_killed, restarts, '--net', 'af_packet:eth0'], ['network']],
  ['faults_groups_af_xdp', 'faults', [all_killed, restarts, '--net', 'af_xdp:eth0'], ['network']],
  ['partitions_groups_af_packet', 'partitions', [leader_cut_off, '--net', 'af_packet:eth0'], ['network']],
  ['partitions_groups_af_xdp', 'partitions', [leader_cut_off, '--net', 'af_xdp:eth0'], ['network']],
  ['changes_groups_af_packet', 'changes', ['LifeOfACluster', '--net', 'af_packet:eth0'], ['network']],
  ['changes_groups_af_xdp', 'changes', ['LifeOfACluster', '--net', 'af_xdp:eth0'], ['network']],
]
  python_tests += {
    'cluster_' + one[0]: {
      'file': cluster_files[one[1]], 'args': one[2] + ['--groups', '2'],
      'suite': one[3] + ['variant'], 'timeout': 900, 'priority': 20,
    },
  }
endforeach

# The benchmark. Each folder has the tests of one of its commands.
foreach name, parts : {
  'compare': ['report/test_compare.py', ['default', 'asan']],
  'comparisons': ['load/test_comparisons.py', ['measure']],
  'failover': ['failover/test_failover.py', ['ci', 'asan']],
  'failover_long': ['failover/test_failover_long.py', ['measure']],
  'failover_running': ['failover/test_running.py', ['commands']],
  'figures': ['verdict/test_figures.py', ['commands']],
  'flags': ['sweep/test_flags.py', ['default', 'asan']],
  'floor_bound': ['verdict/test_floor_bound.py', ['measure']],
  'floor_ports': ['results/test_floor_ports.py', ['network']],
  'floor_servers': ['results/test_floor_servers.py', ['commands']],
  'folder': ['results/test_folder.py', ['ci', 'asan']],
  'generators': ['groups/test_generators.py', ['ci', 'asan']],
  'groups': ['groups/test_groups.py', ['ci', 'asan', 'tsan']],
  'hlog_java': ['results/test_hlog_java.py', ['peers']],
  'library_speed': ['load/test_library_speed.py', ['measure']],
  'machines': ['groups/test_machines.py', ['network']],
  'overload': ['load/test_overload.py', ['ci', 'asan', 'tsan']],
  'nodes': ['results/test_nodes.py', ['commands']],
  'page': ['report/test_page.py', ['peers']],
  'peers_script': ['peers/test_script.py', ['ci']],
  'peers_servers': ['peers/test_servers.py', ['peers']],
  'processes': ['failover/test_processes.py', ['ci', 'asan', 'tsan']],
  'readers': ['results/test_readers.py', ['ci', 'asan', 'tsan']],
  'report': ['report/test_report.py', ['default', 'asan']],
  'slow_disk': ['results/test_slow_disk.py', ['ci', 'asan']],
  'sweep': ['sweep/test_sweep.py', ['ci', 'asan']],
  'sweep_long': ['sweep/test_sweep_long.py', ['measure']],
  'target_batches': ['targets/test_batches.py', ['measure']],
  'target_libraft': ['targets/test_libraft.py', ['peers']],
  'target_proof': ['targets/test_proof.py', ['ci', 'asan', 'tsan']],
  'target_run': ['targets/test_run.py', ['ci', 'asan']],
  'target_silence': ['targets/test_silence.py', ['commands']],
  'verdict': ['verdict/test_verdict.py', ['commands']],
  'workloads': ['sweep/test_workloads.py', ['default', 'asan']],
  'writers': ['load/test_writers.py', ['commands']],
}
  drivers = 'peers' in parts[1] ? [libraft_driver, nats_driver] : []
  python_tests += {
    'bench_' + name: {
      'file': files(parts[0]), 'suite': parts[1],
      'depends': name in ['library_speed', 'target_batches'] ? speed_programs : drivers,
    },
  }
endforeach
python_tests += {
  'bench_instructions': {
    'file': files('load/test_instructions.py'), 'suite': ['measure', 'ci', 'optimized'], 'depends': [commit_cost],
  },
}
python_tests += {
  'bench_bypass': {
    'file': files('load/test_bypass.py'), 'suite': ['network'], 'depends': [speed_programs, libthole_dpdk],
  },
}

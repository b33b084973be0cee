# The benchmark: its commands, the load, the floor and the verifier. Only floor_disk needs liburing.
bench_uring_lib = static_library(
  'bench_uring', 'floor_disk.c',
  include_directories: root, dependencies: [base, uring], override_options: gnu11,
)
bench_sources = files(
  'cards.c', 'cluster_local.c', 'cmd_bench.c', 'cmd_demo.c', 'cmd_floor.c', 'cost.c',
  'cost_cluster.c', 'echo.c', 'floor.c', 'floor_client.c', 'floor_frame.c', 'floor_nodes.c', 'floor_port.c',
  'floor_report.c', 'floor_writes.c', 'hlog.c', 'intervals.c', 'load.c', 'log_file.c', 'options.c',
  'options_cluster.c', 'options_local.c', 'out_folder.c', 'pauses.c', 'ports.c', 'report.c', 'result.c',
  'result_json.c', 'run.c', 'run_cluster.c', 'verify.c', 'watcher.c',
)
bench_sources += files(
  'backlog.c', 'client_sender.c', 'driver.c', 'floor_run.c', 'load_loop.c', 'log_client.c', 'log_size.c',
  'options_bench.c', 'options_value.c', 'phases.c', 'record_payload.c', 'ticker.c', 'verifier.c', 'verify_logs.c',
)
bench_dependencies = [engine, storage, net, jansson, libcrypto, dependency('zlib'), cc.find_library('m')]

# Each folder adds its sources and its libraries.
foreach folder : ['compare', 'failover', 'page', 'peer_clients', 'processes', 'readers', 'speed', 'sweep', 'targets', 'workloads']
  subdir(folder)
endforeach

bench_lib = static_library('bench', bench_sources, include_directories: root, dependencies: bench_dependencies)
bench = declare_dependency(link_with: [bench_lib, bench_uring_lib, thole_objects], dependencies: [bench_dependencies, uring])

# The benchmark: its commands, the load, the floor and the verifier. Only floor_disk needs liburing.
bench_uring_lib = static_library(
  'bench_uring', 'floor/floor_disk.c',
  include_directories: root, dependencies: [base, uring], override_options: gnu11,
)
bench_sources = files(
  'floor/cmd_floor.c', 'floor/cmd_floor_serve.c', 'floor/echo.c', 'floor/floor.c',
  'floor/floor_addresses.c', 'floor/floor_client.c', 'floor/floor_frame.c',
  'floor/floor_nodes.c', 'floor/floor_port.c', 'floor/floor_report.c', 'floor/floor_run.c',
  'floor/floor_server.c', 'floor/floor_writes.c',
  'load/backlog.c', 'load/client_sender.c', 'load/load.c', 'load/load_loop.c', 'load/port_set.c',
  'load/record_payload.c', 'load/ticker.c', 'load/turns.c',
  'options/cmd_bench.c', 'options/options.c', 'options/options_bench.c',
  'result/hlog.c', 'result/intervals.c', 'result/pauses.c', 'result/report.c', 'result/result.c',
  'result/result_json.c', 'result/result_nodes.c', 'result/statistics.c', 'result/sum.c',
  'run/cluster_local.c', 'run/cost.c', 'run/cost_cluster.c', 'run/driver.c', 'run/log_size.c',
  'run/out_folder.c', 'run/phases.c', 'run/ports.c', 'run/run.c', 'run/run_cluster.c',
  'run/veth.c', 'run/watcher.c',
  'verify/log_client.c', 'verify/log_file.c', 'verify/verifier.c', 'verify/verify.c', 'verify/verify_logs.c',
)
bench_dependencies = [engine, storage, net, jansson, libcrypto, dependency('zlib'), cc.find_library('m')]

# Each folder adds its sources and its libraries.
foreach folder : ['compare', 'failover', 'groups', 'page', 'peer_clients', 'processes', 'readers', 'speed', 'sweep', 'targets', 'workloads']
  subdir(folder)
endforeach

bench_lib = static_library('bench', bench_sources, include_directories: root, dependencies: bench_dependencies)
bench = declare_dependency(link_with: [bench_lib, bench_uring_lib, thole_objects], dependencies: [bench_dependencies, uring])

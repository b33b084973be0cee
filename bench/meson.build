# The benchmark: its commands, the load, the floor and the verifier. Only floor_disk needs liburing.
bench_uring_lib = static_library(
  'bench_uring', 'floor/floor_disk.c',
  include_directories: root, dependencies: [base, uring], override_options: gnu23,
)
bench_sources = files(
  'result/cost.c', 'result/hlog.c', 'result/intervals.c', 'result/out_folder.c', 'result/pauses.c', 'result/report.c',
  'result/result.c', 'result/result_json.c', 'result/result_nodes.c', 'result/statistics.c', 'result/sum.c',
  'result/demo_answer.c', 'result/quorum_writes.c', 'result/stages.c', 'result/warmup.c',
  'ports/ports.c', 'ports/veth.c',
  'load/backlog.c', 'load/driver.c', 'load/load.c', 'load/load_loop.c', 'load/port_set.c', 'load/record_payload.c',
  'load/ticker.c', 'load/turns.c', 'load/watcher.c',
  'verify/log_client.c', 'verify/log_file.c', 'verify/verifier.c', 'verify/verify.c', 'verify/verify_logs.c',
  'verify/own_records.c',
  'readers/reader.c', 'readers/readers.c', 'readers/tally.c',
  'floor/floor.c', 'floor/floor_addresses.c', 'floor/floor_client.c', 'floor/floor_frame.c',
  'floor/floor_nodes.c', 'floor/floor_payload.c', 'floor/floor_run.c', 'floor/floor_server.c',
  'processes/node_processes.c', 'processes/run_folder.c',
  'targets/flush_call.c', 'targets/flush_trace.c', 'targets/line_client.c', 'targets/line_stream.c',
  'targets/programs.c', 'targets/proof.c', 'targets/servers.c', 'targets/target_sender.c', 'targets/tcp_meter.c',
  'peer_clients/connection.c', 'peer_clients/etcd.c', 'peer_clients/grpc.c', 'peer_clients/libraft.c',
  'peer_clients/nats.c', 'peer_clients/peer_group.c', 'peer_clients/peer_writers.c', 'peer_clients/protobuf.c',
  'peer_clients/redis.c',
  'options/generator.c', 'options/log_size.c', 'options/options.c', 'options/options_bench.c',
  'run/phases.c', 'run/run.c', 'run/team.c',
  'systems/early_records.c',
  'systems/client_sender.c', 'systems/cluster_local.c', 'systems/cost_cluster.c', 'systems/local.c',
  'systems/other.c', 'systems/processes.c', 'systems/running.c',
  'compare/cmd_compare.c', 'compare/comparison.c', 'compare/condition.c', 'compare/input.c', 'compare/metrics.c',
  'compare/print.c', 'compare/saved_generators.c', 'compare/saved_groups.c', 'compare/saved_runs.c',
  'compare/saved_summaries.c', 'compare/traits.c',
  'sweep/answer.c', 'sweep/cmd_sweep.c', 'sweep/measurement.c', 'sweep/objective.c', 'sweep/plan.c',
  'sweep/progress.c', 'sweep/runner.c', 'sweep/search.c', 'sweep/summary.c', 'sweep/sweep.c', 'sweep/table.c',
  'failover/appender.c', 'failover/cmd_failover.c', 'failover/failover.c', 'failover/ledger.c', 'failover/outage.c',
  'failover/partition.c', 'failover/summary.c', 'failover/tail.c', 'failover/user_cluster.c',
  'commands/cmd_bench.c', 'commands/cmd_floor.c', 'commands/cmd_floor_serve.c', 'commands/floor_port.c',
  'commands/floor_report.c', 'commands/floor_writes.c', 'commands/echo.c',
)
libraft_server_sources = files('targets/libraft_node.c', 'targets/libraft_server.c')
bench_dependencies = [
  engine, storage, net, jansson, dependency('zlib'), cc.find_library('m'),
  dependency('hiredis').as_system(), dependency('libnghttp2'),
]
subdir('page')
subdir('speed')
subdir('workloads')

bench_lib = static_library('bench', bench_sources, include_directories: root, dependencies: bench_dependencies)
bench = declare_dependency(link_with: [bench_lib, bench_uring_lib, thole_objects], dependencies: [bench_dependencies, uring])

bench_sources += files(
  'flush_call.c', 'flush_trace.c', 'line_client.c', 'line_stream.c', 'programs.c', 'proof.c', 'servers.c',
  'target_run.c', 'target_sender.c', 'tcp_meter.c',
)
libraft_driver_sources = files('../processes/free_ports.c', 'libraft_driver.c', 'libraft_node.c')

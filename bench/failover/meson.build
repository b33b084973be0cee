bench_sources += files(
  'appender.c', 'cmd_failover.c', 'failover.c', 'ledger.c', 'outage.c', 'partition.c', 'summary.c', 'user_cluster.c',
)

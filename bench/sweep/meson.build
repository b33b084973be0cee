bench_sources += files(
  'cmd_sweep.c', 'measurement.c', 'objective.c', 'plan.c', 'progress.c', 'runner.c', 'search.c', 'summary.c',
  'sweep.c', 'table.c',
)

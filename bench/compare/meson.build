# `thole compare`, and the reading of saved runs, which `thole report` shares.
bench_sources += files(
  'cmd_compare.c', 'comparison.c', 'condition.c', 'input.c', 'metrics.c', 'print.c', 'saved_groups.c',
  'saved_generators.c', 'saved_runs.c', 'traits.c',
)

# The benchmark's commands from outside. Each folder has the tests of one of them.
bench_test_env = {'PYTHONPATH': meson.project_source_root() / 'tests/cli'}
foreach folder : ['failover', 'peers', 'report', 'results', 'sweep', 'targets']
  subdir(folder)
endforeach

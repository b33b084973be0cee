foreach name : ['intervals', 'tally', 'cost']
  test(
    'bench_' + name,
    executable(
      'test_bench_' + name, 'test_' + name + '.c', '../../support/assert_mock.c',
      include_directories: root, dependencies: [bench, cmocka],
    ),
    suite: 'bench', timeout: 120,
  )
endforeach

results_env = {
  'PYTHONPATH': bench_test_env['PYTHONPATH'] + ':' + meson.project_source_root() / 'tests/cluster',
}
foreach name, suite : {'folder': 'bench', 'readers': 'bench', 'slow_disk': 'bench', 'hlog_java': 'long'}
  test(
    'bench_' + name, python, args: [files('test_' + name + '.py'), thole],
    env: results_env, suite: suite, timeout: 300,
  )
endforeach

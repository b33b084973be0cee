sweep_search = executable(
  'test_sweep_search', 'test_search.c', '../../support/assert_mock.c',
  include_directories: root, dependencies: [bench, cmocka],
)
test('bench_sweep_search', sweep_search, suite: 'bench', timeout: 120)

foreach name, suite : {'flags': 'bench', 'sweep': 'bench', 'workloads': 'bench', 'sweep_long': 'long'}
  test(
    'bench_' + name, find_program('python3'), args: [files('test_' + name + '.py'), thole],
    env: bench_test_env, suite: suite, timeout: 300,
  )
endforeach

# `bench run --processes` and `bench failover`.
test(
  'failover_ledger',
  executable(
    'test_failover_ledger', 'test_ledger.c', '../../support/assert_mock.c',
    files('../../../bench/failover/ledger.c', '../../../bench/failover/outage.c'),
    include_directories: root, dependencies: [client_core, cmocka],
  ),
  suite: 'unit', timeout: 120,
)
test(
  'bench_child',
  executable(
    'test_bench_child', 'test_child.c', '../../support/assert_mock.c',
    files('../../../bench/processes/child.c'),
    include_directories: root, dependencies: [base, cmocka],
  ),
  suite: 'unit', timeout: 120,
)
foreach name, suite : {'processes': 'bench', 'failover': 'bench', 'failover_long': 'long'}
  test(
    'bench_' + name, find_program('test_' + name + '.py'), args: [thole], env: bench_test_env,
    suite: suite, timeout: 600,
  )
endforeach

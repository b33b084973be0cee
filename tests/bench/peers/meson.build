# bench/peers, and the clients for etcd and Redis. The long ones get these systems from Debian's packages.
peers_tests = {'script': 'bench', 'servers': 'long'}
foreach name, suite : peers_tests
  test(
    'bench_peers_' + name,
    find_program('python3'),
    args: [files('test_' + name + '.py'), thole],
    depends: name == 'servers' ? libraft_driver : [],
    env: bench_test_env,
    suite: suite,
    timeout: 300,
    workdir: meson.project_build_root(),
  )
endforeach

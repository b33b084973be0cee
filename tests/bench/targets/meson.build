# `bench run --target`. The long ones need libraft, or wait for timeouts.
target_tests = {'run': 'bench', 'proof': 'bench', 'silence': 'long', 'libraft': 'long'}
foreach name, suite : target_tests
  test(
    'bench_target_' + name,
    find_program('python3'),
    args: [files('test_' + name + '.py'), thole],
    depends: name == 'libraft' ? libraft_driver : [],
    env: bench_test_env,
    suite: suite,
    timeout: 300,
    workdir: meson.project_build_root(),
  )
endforeach

# `thole compare` and `thole report`. The browser and the linters of JavaScript come only with `--all`.
report_python = find_program('python3')
foreach name, suite : {'compare': 'bench', 'report': 'bench', 'page': 'long'}
  test(
    'bench_' + name,
    report_python,
    args: [files('test_' + name + '.py'), thole],
    env: bench_test_env,
    suite: suite,
    timeout: 300,
    workdir: meson.project_build_root(),
  )
endforeach
test(
  'bench_page_lint',
  report_python,
  args: [meson.project_source_root() / 'tests/lint.py', '--javascript'],
  suite: 'long',
  timeout: 300,
)

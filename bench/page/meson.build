# `thole report`. The page's own files become arrays in the program; the scripts run in this order.
page_scripts = files(
  'format.js', 'elements.js', 'plot.js', 'charts.js', 'tables.js', 'sweep.js', 'failover.js', 'main.js',
)
bench_sources += custom_target(
  'page_assets', output: 'page_assets.c', input: ['../workloads/embed.py', 'page.html', 'page.css', page_scripts],
  command: [find_program('python3'), '@INPUT@'], capture: true,
)
bench_sources += files('cmd_report.c', 'html.c', 'library.c', 'page_data.c', 'run_files.c')

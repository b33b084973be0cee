# `thole report`.
bench_sources += files('cmd_report.c', 'html.c', 'library.c', 'page_data.c', 'run_files.c')

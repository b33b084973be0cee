bench_sources += files('free_ports.c', 'node_processes.c', 'processes_run.c', 'run_folder.c')

bench_sources += files('child.c', 'free_ports.c', 'node_processes.c', 'processes_run.c', 'run_folder.c')

# The program has the shipped workloads built in. The installed files are for users to copy.
workloads = files('latency.ini', 'steady.ini', 'throughput.ini')
bench_sources += files('flags.c', 'workload.c')
install_data(workloads, install_dir: get_option('datadir') / 'thole' / 'workloads', install_tag: 'runtime')

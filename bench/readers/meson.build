bench_sources += files('reader.c', 'readers.c', 'tally.c')

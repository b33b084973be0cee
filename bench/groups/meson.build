# Loads that run side by side: those of several groups, and those of several generators.
bench_sources += files('generator.c', 'groups.c', 'team.c')

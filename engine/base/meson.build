base_sources = files(
  'ascii.c', 'assert.c', 'cpu_times.c', 'crc.c', 'entry.c', 'fault.c', 'histogram.c', 'host.c',
  'mem.c', 'prng.c', 'quota.c', 'ring.c', 'siphash.c', 'units.c',
)
base_lib = static_library(
  'base', base_sources, include_directories: root, dependencies: isal, c_args: commit_path_args,
)
base = declare_dependency(link_with: base_lib, include_directories: root, dependencies: isal)

base_sources = files(
  'assert.c', 'crc.c', 'entry.c', 'fault.c', 'histogram.c', 'mem.c', 'portion.c', 'prng.c', 'ring.c',
  'ip.c', 'reader_position.c', 'siphash.c',
  'flow/backoff.c', 'flow/round_trip.c', 'flow/window.c',
  'text/ascii.c', 'text/base64.c', 'text/date.c', 'text/name.c', 'text/units.c', 'thread/preemptions.c',
)
base_lib = static_library(
  'base', base_sources, include_directories: root, dependencies: isal, c_args: commit_path_args,
)
base = declare_dependency(link_with: base_lib, include_directories: root, dependencies: isal)

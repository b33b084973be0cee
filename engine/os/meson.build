# The machine, its files and its processes. The client library needs none of it. For the program and
# the tests it is a part of the dependency `base`.
os_sources = files(
  'child.c', 'cpu_times.c', 'fatal_signals.c', 'file.c', 'first_process.c', 'host.c', 'host_model.c',
  'huge_pages.c', 'process.c', 'quota.c',
)
os_lib = static_library('os', os_sources, include_directories: root, dependencies: base)
base_sources += os_sources
base = declare_dependency(link_with: os_lib, dependencies: base)

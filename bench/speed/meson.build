# The programs of bench/figures and bench/bypass.
load_sources = files('read_back.c', '../../engine/node/polling_thread.c')
speed_programs = [
  executable(
    'library-load', 'library_load.c', load_sources, include_directories: root,
    dependencies: base, link_with: libthole, build_by_default: get_option('tests'),
  ),
  executable(
    'many-clients', 'many_clients.c', load_sources, include_directories: root,
    dependencies: base, link_with: libthole, build_by_default: get_option('tests'),
  ),
  executable(
    'library-driver', '../targets/library_driver.c', '../targets/line_driver.c', include_directories: root,
    dependencies: base, link_with: libthole, build_by_default: get_option('tests'),
  ),
  executable(
    'tun-relay', 'tun_relay.c', include_directories: root, dependencies: base,
    build_by_default: get_option('tests'),
  ),
  executable(
    'flushing-file', 'flushing_file.c', include_directories: root, dependencies: base,
    build_by_default: get_option('tests'),
  ),
  executable(
    'xdp-sockets', 'xdp_sockets.c', include_directories: root, dependencies: net, override_options: gnu23,
    build_by_default: get_option('tests'),
  ),
]

floor_probe = executable(
  'floor-probe', '../floor/floor_probe.c', include_directories: root, dependencies: [base, uring],
  link_with: bench_uring_lib, override_options: gnu23, build_by_default: get_option('tests'),
)

# The program of bench/cost. It is linked like thole and libthole.so, so it runs the same code.
# With -O3 gcc would copy the functions that callgrind counts, and give the copies other names.
commit_cost = executable(
  'commit-cost', 'commit_cost.c', include_directories: root, dependencies: [engine, net], link_with: thole_objects,
  c_args: cc.get_supported_arguments('-fno-ipa-cp-clone'),
  link_args: [commit_path_link_args, '-Wl,--wrap=clock_gettime'], build_by_default: false,
)

# The programs of bench/library_speed.py.
speed_programs = [
  executable(
    'library-load', 'library_load.c', include_directories: root, dependencies: base,
    link_with: thole_objects, build_by_default: get_option('tests'),
  ),
  executable(
    'tun-relay', 'tun_relay.c', include_directories: root, dependencies: base,
    build_by_default: get_option('tests'),
  ),
]

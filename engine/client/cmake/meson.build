# For find_package(thole). Meson's own module for these files would need CMake to build thole.
cmake_folder = get_option('prefix') / get_option('libdir') / 'cmake' / 'thole'
foreach name : ['thole-config.cmake', 'thole-config-version.cmake']
  configure_file(
    input: name + '.in', output: name, install_dir: cmake_folder, install_tag: 'devel',
    configuration: {
      'VERSION': meson.project_version(), 'SOVERSION': thole_soversion, 'CMAKE_FOLDER': cmake_folder,
      'INCLUDE_FOLDER': get_option('prefix') / get_option('includedir'),
    },
  )
endforeach

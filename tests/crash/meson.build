# The crash rig: nodes that run on disks which record what they are asked, and the power cuts that
# could have struck them.
crash_recorder = executable(
  'crash_recorder', 'recorder.c',
  include_directories: root, dependencies: base, override_options: gnu11,
)
crash_writer = executable(
  'crash_writer', 'writer.c',
  include_directories: root, dependencies: base, link_with: libthole,
)
crash_replay = executable(
  'crash_replay', 'recorded_disk.c', 'replay.c', 'verdict.c',
  include_directories: root, dependencies: [storage, models], override_options: gnu11,
)
foreach name, parts : {
  'crash': [['ci'], ['--images', '1000', '--records', '2000'], 600],
  'crash_long': [['faults', 'variant'], ['--images', '10000', '--records', '12000'], 1800],
}
  python_tests += {
    name: {
      'file': files('test_crash.py'), 'args': [meson.current_build_dir(), parts[1]],
      'depends': [crash_recorder, crash_writer, crash_replay], 'suite': parts[0], 'timeout': parts[2],
      'priority': 20,
    },
  }
endforeach
python_tests += {
  'crash_filesystems': {
    'file': files('test_filesystems.py'), 'args': [crash_recorder.full_path()], 'depends': [crash_recorder],
    'suite': ['faults'], 'timeout': 900,
  },
}

# The crash rig: nodes that run on disks which record what they are asked, and the power cuts that
# could have struck them.
crash_recorder = executable(
  'crash_recorder', 'recorder.c',
  include_directories: root, dependencies: base, override_options: gnu23,
)
crash_writer = executable(
  'crash_writer', 'writer.c',
  include_directories: root, dependencies: base, link_with: libthole,
)
crash_replay = executable(
  'crash_replay', 'recorded_disk.c', 'replay.c', 'verdict.c',
  include_directories: root, dependencies: [storage, models], override_options: gnu23,
)
crash_rig = [crash_recorder, crash_writer, crash_replay]
python_tests += {
  'crash': ['test_crash.py', ['ci'], {
    'args': [meson.current_build_dir(), '--images', '1000', '--records', '2000'],
    'depends': crash_rig, 'timeout': 600, 'priority': 20,
  }],
  'crash_long': ['test_crash.py', ['faults', 'variant'], {
    'args': [meson.current_build_dir(), '--images', '10000', '--records', '12000'],
    'depends': crash_rig, 'timeout': 1800, 'priority': 20,
  }],
  'crash_filesystems': ['test_filesystems.py', ['faults'], {
    'args': [crash_recorder.full_path()], 'depends': crash_recorder, 'timeout': 900,
  }],
}

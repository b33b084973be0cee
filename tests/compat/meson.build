# What the released versions stored, sent and offered works today: tests/compat/released.py. The
# suite `default` needs only their archives, and the suite `compat` builds their programs.
compat_frames = executable('frames', 'frames.c', dependencies: [engine, models])
python_tests += {
  'compat_frames': {'file': files('test_frames.py'), 'suite': ['default'], 'depends': compat_frames},
  'compat_programs': {'file': files('test_programs.py'), 'suite': ['default']},
  'compat_stored': {'file': files('test_stored.py'), 'suite': ['default']},
  'compat_upgrade': {'file': files('test_upgrade.py'), 'suite': ['compat', 'heavy'], 'timeout': 1200},
  'compat_batches': {'file': files('test_batches.py'), 'suite': ['compat'], 'timeout': 1200},
  'compat_clients': {
    'file': files('test_clients.py'), 'depends': installed_targets, 'suite': ['compat'], 'timeout': 1200,
  },
  'compat_groups': {'file': files('test_groups.py'), 'suite': ['compat'], 'timeout': 1200},
  'compat_keys': {'file': files('test_keys.py'), 'suite': ['compat'], 'timeout': 1200},
  'compat_results': {'file': files('test_results.py'), 'suite': ['compat'], 'timeout': 1200},
  'compat_life': {'file': files('test_life.py'), 'suite': ['compat'], 'timeout': 1200},
  'compat_large': {'file': files('test_large.py'), 'suite': ['compat'], 'timeout': 1200},
  'compat_level': {'file': files('test_level.py'), 'suite': ['compat'], 'timeout': 1200},
}

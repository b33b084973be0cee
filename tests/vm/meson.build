# Clusters in QEMU guests. They take minutes where the CPU is emulated.
python_tests += {
  'vm': {'file': files('test_guests.py'), 'suite': ['vm'], 'alone': true, 'timeout': 900},
}

# Clusters in QEMU guests. They take minutes where the CPU is emulated.
python_tests += {
  'vm': ['test_guests.py', ['vm'], {'alone': true, 'timeout': 900}],
}

# Debian 13 and aarch64. Each case builds the program once more.
python_tests += {
  'old_cpu': ['test_old_cpu.py', ['platforms']],
  'debian_13': ['test_debian_13.py', ['platforms'], {'alone': true, 'timeout': 1200}],
  'aarch64': ['test_aarch64.py', ['platforms'], {'alone': true, 'timeout': 1200}],
}

# Debian 13 and aarch64, whose cases each build the program once more; Kubernetes, if one is given.
python_tests += {
  'old_cpu': ['test_old_cpu.py', ['platforms']],
  'musl': ['test_musl.py', ['platforms']],
  'debian_13': ['test_debian_13.py', ['platforms'], {'alone': true, 'timeout': 1200}],
  'kubernetes': ['test_kubernetes.py', ['platforms'], {'alone': true, 'timeout': 2400}],
  'aarch64': ['test_aarch64.py', ['platforms'], {'alone': true, 'timeout': 1200}],
}

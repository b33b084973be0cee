# Debian 13 and aarch64. Each case builds the program once more.
python_tests += {
  'debian_13': {'file': files('test_debian_13.py'), 'suite': ['platforms'], 'alone': true, 'timeout': 1200},
  'aarch64': {'file': files('test_aarch64.py'), 'suite': ['platforms'], 'alone': true, 'timeout': 1200},
}

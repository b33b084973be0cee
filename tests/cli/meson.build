# The program from outside: flags, exit codes, JSON, bad input, and every command of the README.

# For the test of the Wireshark dissector against the encoder that ships.
wire_frames = executable(
  'wire_frames', 'wire_frames.c', 'wire_client_fields.c', 'wire_fields.c', 'wire_member_fields.c',
  dependencies: [engine, models],
)
python_tests += {
  'cli_bad_input': ['test_bad_input.py', ['default', 'asan']],
  'cli_config': ['test_config.py', ['default', 'asan']],
  'cli_contract': ['test_contract.py', ['default', 'asan', 'tsan']],
  'cli_doctor': ['test_doctor.py', ['default', 'asan']],
  'cli_examples': ['test_examples.py', ['peers'], {'timeout': 1200}],
  'cli_flags': ['test_flags.py', ['commands', 'asan'], {'timeout': 1200}],
  'cli_hardening': ['test_hardening.py', ['ci'], {'depends': installed_targets}],
  'cli_init': ['test_init.py', ['default', 'asan']],
  'cli_install': ['test_install.py', ['default', 'shipped'], {'depends': installed_targets}],
  'cli_key': ['test_key.py', ['default', 'asan']],
  'cli_manifests': ['test_manifests.py', ['ci']],
  'cli_memory': ['test_memory.py', ['commands'], {'timeout': 1200}],
  'cli_names': ['test_names.py', ['ci']],
  'cli_package': ['test_package.py', ['packages'], {'timeout': 1200, 'priority': 30}],
  'cli_quickstart': ['test_quickstart.py', ['commands'], {'timeout': 1200}],
  'cli_readme': ['test_readme.py', ['default']],
  'cli_reference': ['test_reference.py', ['default']],
  'cli_sandbox': ['test_sandbox.py', ['default', 'asan']],
  'cli_sessions': ['test_sessions.py', ['default', 'asan']],
  'cli_syscalls': ['test_syscalls.py', ['default']],
  'cli_dissector': ['test_dissector.py', ['tools'], {'args': [wire_frames]}],
}

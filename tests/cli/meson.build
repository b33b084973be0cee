# The program from outside: flags, exit codes, JSON, bad input, and every command of the README.
foreach name, suite : {
  'bad_input': ['default', 'asan'],
  'config': ['default', 'asan'],
  'contract': ['default', 'asan', 'tsan'],
  'doctor': ['default', 'asan'],
  'examples': ['peers'],
  'flags': ['commands', 'asan'],
  'install': ['default', 'shipped'],
  'key': ['default', 'asan'],
  'memory': ['commands'],
  'package': ['packages'],
  'quickstart': ['commands'],
  'readme': ['default'],
  'reference': ['default'],
  'sessions': ['default', 'asan'],
  'syscalls': ['default'],
}
  python_tests += {
    'cli_' + name: {
      'file': files('test_' + name + '.py'), 'suite': suite,
      'depends': name == 'install' ? installed_targets : [],
      'timeout': 'default' in suite ? 300 : 1200, 'priority': name == 'package' ? 30 : 0,
    },
  }
endforeach

# The Wireshark dissector against the encoder that ships.
wire_frames = executable(
  'wire_frames', 'wire_frames.c', 'wire_client_fields.c', 'wire_fields.c', 'wire_member_fields.c',
  dependencies: [engine, models],
)
python_tests += {
  'cli_dissector': {'file': files('test_dissector.py'), 'args': [wire_frames], 'suite': ['tools']},
}

# The program from outside: flags, exit codes, JSON, bad input, and every command of the README.
python = find_program('python3')
cli_tests = { # Whether another may run beside it.
  'config': true, 'contract': true, 'bad_input': false, 'doctor': true, 'install': true, 'readme': false,
  'sessions': true, 'support': true, 'syscalls': false,
}
foreach name, shares : cli_tests
  test(
    'cli_' + name,
    python,
    args: [files('test_' + name + '.py'), thole],
    suite: shares ? ['cli'] : ['cli', 'alone'],
    is_parallel: shares,
    timeout: 480,
    workdir: meson.project_build_root(),
  )
endforeach

# What takes minutes: memory over time, and the first command of the README on a copy of the tree.
foreach name : ['memory', 'quickstart']
  test(
    'cli_' + name,
    python,
    args: [files('test_' + name + '.py'), thole],
    suite: 'long',
    is_parallel: false,
    timeout: 900,
    workdir: meson.project_build_root(),
  )
endforeach

# The Debian packages in a clean Debian.
test(
  'cli_package',
  python,
  args: [files('test_package.py'), thole],
  suite: 'long',
  timeout: 5400,
  workdir: meson.project_build_root(),
)

# The Wireshark dissector against the encoder that ships.
wire_frames = executable(
  'wire_frames',
  'wire_frames.c', 'wire_fields.c', 'wire_member_fields.c', '../support/frames.c',
  include_directories: root, dependencies: [engine],
)
test(
  'cli_dissector',
  python,
  args: [files('test_dissector.py'), thole, wire_frames],
  suite: 'cli',
  timeout: 240,
  workdir: meson.project_build_root(),
)

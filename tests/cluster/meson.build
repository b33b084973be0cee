storm = executable(
  'storm', 'storm.c', '../support/frames.c',
  include_directories: root, dependencies: [engine, base], override_options: gnu11,
)
example_kv = executable(
  'example_kv', '../../engine/client/example_kv.c',
  include_directories: include_directories('../../engine/client'), link_with: libthole,
)
# Real processes over loopback or in network namespaces, started, killed, paused and cut off by the
# tests. Most of them wait most of the time, so two run at once, but for those that measure, which
# are of the suite `alone` too. The suite `long` runs those of faults once more, longer.
cluster_tests = {
  'backup': true, 'behind': true, 'bench': false, 'devices': true, 'disk': false,
  'ethernet': true, 'faults': true, 'frame_sizes': true, 'full': true, 'hang': true,
  'history': true, 'interrupts': true, 'lab': true, 'leader': true, 'library': true, 'log': true, 'members': true,
  'mend': true, 'messages': true, 'hosts': true, 'identity': true, 'level': true,
  'network': true, 'partitions': true, 'ports': false, 'processes': true, 'reads': true, 'records': true,
  'kv': true, 'lock': true, 'recover': true, 'routes': true,
  'addresses': true, 'change_refusals': true, 'changes': true, 'joining': true,
  'machine_died': true, 'positions': true,
  'scrub': true, 'sessions': true, 'start': false, 'storm': false, 'wire': true,
}
foreach name, waits : cluster_tests
  test(
    'cluster_' + name,
    find_program('python3'),
    args: [files('test_' + name + '.py'), thole],
    depends: [storm, example_kv],
    suite: waits ? ['cluster'] : ['cluster', 'alone'],
    is_parallel: waits,
    timeout: 300,
    workdir: meson.project_build_root(),
  )
endforeach

# A hundred thousand appends through the client library while leaders are killed.
test(
  'cluster_library_long',
  find_program('python3'),
  args: [files('test_library.py'), thole, 'LeadersKilled'],
  env: ['THOLE_APPENDS=100000'],
  suite: 'long',
  is_parallel: false,
  timeout: 900,
  workdir: meson.project_build_root(),
)
foreach name : ['faults', 'kv', 'lock', 'partitions', 'storm']
  test(
    'cluster_' + name + '_long',
    find_program('python3'),
    args: [files('test_' + name + '.py'), thole, '--long'],
    depends: [storm, example_kv],
    suite: cluster_tests[name] ? ['long'] : ['long', 'alone'],
    is_parallel: cluster_tests[name],
    timeout: 3600,
    workdir: meson.project_build_root(),
  )
endforeach
# Changes of the members: the cases that take long, and the measurement of a catch-up.
foreach name : ['change_refusals', 'changes', 'joining', 'machine_died']
  test(
    'cluster_' + name + '_long',
    find_program('python3'),
    args: [files('test_' + name + '.py'), thole, '--long', '-k', 'Long'],
    suite: 'long',
    timeout: 900,
    workdir: meson.project_build_root(),
  )
endforeach
test(
  'cluster_catch_up',
  find_program('python3'),
  args: [files('test_catch_up.py'), thole],
  suite: ['long', 'alone'],
  is_parallel: false,
  timeout: 900,
  workdir: meson.project_build_root(),
)
# And with nodes on ports of their own. Only the faults over AF_XDP are part of every run.
foreach port : ['af_packet', 'af_xdp']
  foreach name : ['faults', 'partitions']
    test(
      'cluster_' + name + '_' + port,
      find_program('python3'),
      args: [files('test_' + name + '.py'), thole, '--net', port + ':eth0'],
      suite: port == 'af_xdp' and name == 'faults' ? 'cluster' : 'long',
      priority: 5,
      timeout: 600,
      workdir: meson.project_build_root(),
    )
  endforeach
endforeach

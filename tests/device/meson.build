# Device tests: the nics and disks against their contracts, on real rings and real files. Files go to
# THOLE_TEST_DIR, by default the build folder; a test that lacks its device exits 77 and says why.

# So that a test can have the kernel refuse a burst.
refusing_kernel = declare_dependency(link_args: ['-Wl,--wrap=sendmmsg', '-Wl,--wrap=sendto', '-Wl,--wrap=recvmmsg'])
# So that a test can have the kernel refuse runs, or the options for them.
refusing_runs = declare_dependency(link_args: ['-Wl,--wrap=sendmmsg', '-Wl,--wrap=setsockopt'])
# So that a test can have the kernel not carry out a request.
failing_ring = declare_dependency(link_args: ['-Wl,--wrap=io_uring_peek_batch_cqe'])
# So that a test can count receive calls, and set the time.
counting_receives = declare_dependency(link_args: ['-Wl,--wrap=recvmmsg', '-Wl,--wrap=clock_gettime'])

device_tests = {
  'nic_ring': [[net, engine, dpdk, threads], ['nic_cases.c', 'nic_entries.c']],
  'nic_socket': [
    [net_socket, engine, threads, refusing_kernel], ['nic_cases.c', 'nic_entries.c', 'socket_fixture.c'],
  ],
  'nic_socket_open': [[net_socket, engine, threads], ['nic_cases.c', 'nic_entries.c', 'socket_fixture.c']],
  'nic_socket_clients': [[net_socket, counting_receives], []],
  'nic_socket_runs': [[net_socket, refusing_runs], []],
  'nic_cards': [[net, threads], []],
  'nic_eal': [[net], []],
  'nic_pool': [[net, dpdk], []],
  'free_ports': [[], ['../../engine/tools/common/free_ports.c']],
  'inbox': [[net, threads], []],
  'nic_capture': [[net, threads], []],
  'disk': [[storage, uring, threads, failing_ring, assert_mock], ['disk_fixture.c']],
  'disk_open': [[storage, uring, threads, assert_mock], ['disk_fixture.c']],
}
device_with_threads = ['disk', 'disk_open', 'inbox', 'nic_capture', 'nic_ring', 'nic_socket', 'nic_socket_open']
foreach name : device_with_threads
  assert(name in device_tests, 'device_with_threads names an unknown test: ' + name)
endforeach

foreach name, parts : device_tests
  test(
    name,
    executable(
      'test_' + name,
      ['test_' + name + '.c'] + parts[1],
      include_directories: root,
      dependencies: parts[0] + [base, cmocka],
      override_options: gnu23 + unoptimized,
    ),
    suite: ['default', 'asan'] + (name in device_with_threads ? ['tsan'] : []),
    timeout: 120,
    workdir: meson.current_build_dir(),
  )
endforeach

test(
  'shared_port',
  executable(
    'test_shared_port', 'test_shared_port.c', include_directories: root, dependencies: [engine, net, threads, cmocka],
    link_with: thole_objects, override_options: gnu23 + unoptimized,
    link_args: [
      '-Wl,--wrap=nic_dpdk_port_open,--wrap=nic_dpdk_port_facts,--wrap=nic_dpdk_port_failure',
      '-Wl,--wrap=nic_dpdk_port_destination,--wrap=nic_dpdk_port_set_source,--wrap=eventfd_write,--wrap=poll',
    ],
  ),
  suite: ['ci', 'asan', 'tsan'], timeout: 120,
)

# These need root. Each replaces one function of a library.
foreach name, wrapped : {'nic_hosts': 'rte_hypervisor_get', 'xdp_program': 'bpf_prog_load'}
  test(
    name,
    executable(
      'test_' + name, 'test_' + name + '.c', include_directories: root, dependencies: [net, cmocka],
      override_options: gnu23 + unoptimized, link_args: '-Wl,--wrap=' + wrapped,
    ),
    suite: ['network'],
  )
endforeach

# One program for every driver: the ports stand on a segment of its own.
nic_port = executable(
  'test_nic_port',
  'test_nic_port.c', 'nic_cases.c', 'nic_entries.c', 'nic_queues.c', 'nic_rig.c', 'nic_segment.c',
  'segment.c', '../../bench/ports/veth.c',
  include_directories: root, dependencies: [net, engine, dpdk, threads, base, cmocka], override_options: gnu23,
  link_args: '-Wl,--wrap=rte_eth_stats_get,--wrap=rte_eth_dev_mac_addr_add',
)
foreach driver : ['af_packet', 'af_xdp', 'tap', 'vhost']
  test(
    'nic_' + driver, nic_port,
    args: [driver],
    suite: ['network', 'asan'],
    timeout: 300,
    workdir: meson.current_build_dir(),
  )
endforeach

test(
  'nic_socket_dead',
  executable(
    'test_nic_socket_dead', 'test_nic_socket_dead.c', 'segment.c', '../../bench/ports/veth.c',
    include_directories: root, dependencies: [net, engine, base, cmocka], override_options: gnu23,
  ),
  suite: ['network', 'asan'], timeout: 120,
)

python_tests += {
  'floor_disk': ['test_floor_disk.py', ['measure'], {'args': [floor_probe]}],
  'echo_compare': ['test_echo_compare.py', ['measure'], {'timeout': 600}],
}

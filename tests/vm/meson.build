# Clusters in QEMU guests. They take minutes where the CPU is emulated.
foreach name : [
  'virtio', 'af_xdp', 'a_guest_and_two_processes', 'power_cut_of_the_only_node',
  'disks_that_ignore_flushes_lose_records', 'shell_is_a_client',
]
  test(
    'vm_' + name,
    find_program('python3'),
    args: [files('test_guests.py'), thole, 'Guests.test_' + name],
    suite: 'long',
    is_parallel: false,
    timeout: 900,
  )
endforeach

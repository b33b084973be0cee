# The nic seam and its ports. DPDK's headers need GNU extensions; the pure code stays strict.
net_pure_sources = files(
  'address.c', 'client_port.c', 'spec.c',
  'ethernet/arp.c', 'ethernet/endpoint.c', 'ethernet/headers.c', 'ethernet/icmp.c', 'ethernet/neighbours.c',
  'udp/joining.c',
)
net_pure_lib = static_library(
  'net_pure', net_pure_sources, include_directories: root, dependencies: base, c_args: commit_path_args,
)
net_pure = declare_dependency(link_with: net_pure_lib, include_directories: root, dependencies: base)

# Without DPDK, for a client that needs a kernel socket alone.
net_socket_lib = static_library(
  'net_socket',
  'kernel/address.c', 'kernel/filter.c', 'kernel/neighbour_table.c', 'kernel/own_ipv6.c',
  'kernel/route.c',
  'udp/nic_socket.c', 'udp/nic_socket_receive.c', 'udp/nic_socket_send.c', 'udp/nic_socket_sender.c',
  'udp/nic_socket_clients.c', 'udp/nic_socket_mtu.c', 'udp/sources.c',
  include_directories: root, dependencies: base, override_options: gnu23,
)
net_socket = declare_dependency(
  link_with: [net_socket_lib, net_pure_lib], include_directories: root, dependencies: base,
)

if client_only
  subdir_done()
endif

net_ring_driver = cc.find_library('rte_net_ring')
kernel = [dependency('libbpf', version: '>=1.1'), dependency('libmnl'), dependency('libxdp', version: '>=1.3')]
vdev_bus = cc.find_library('rte_bus_vdev')
# rte_pcapng changed with these versions: see nic_dpdk_pcapng.h.
if dpdk.version().version_compare('>=23.03') and dpdk.version().version_compare('<23.11')
  error('DPDK 23.03 and 23.07 are not supported. Use 22.11 or 23.11 and later')
endif
if dpdk.version().version_compare('<23.03')
  pcapng_sources = ['dpdk/capture/nic_dpdk_pcapng_22.c']
elif dpdk.version().version_compare('<25.11')
  pcapng_sources = ['dpdk/capture/nic_dpdk_pcapng_23.c', 'dpdk/capture/nic_dpdk_pcapng_port_23.c']
else
  pcapng_sources = ['dpdk/capture/nic_dpdk_pcapng_23.c', 'dpdk/capture/nic_dpdk_pcapng_port_25.c']
endif
net_lib = static_library(
  'net',
  'dpdk/client/endpoint.c', 'dpdk/client/shared_port.c', 'dpdk/client/shared_queue.c', 'dpdk/memif/guard.c',
  'dpdk/inbox.c', 'dpdk/nic_dpdk_ring.c', 'dpdk/nic_dpdk_capture.c', 'dpdk/nic_dpdk_device.c',
  'dpdk/nic_dpdk_drivers.c', 'dpdk/nic_dpdk_eal.c', 'dpdk/nic_dpdk_hand_over.c',
  'dpdk/nic_dpdk_open.c', 'dpdk/nic_dpdk_pool.c', 'dpdk/nic_dpdk_port.c', 'dpdk/nic_dpdk_steering.c',
  'dpdk/nic_dpdk_link.c', 'dpdk/nic_dpdk_probe.c', 'dpdk/nic_dpdk_watch.c',
  'kernel/capture_file.c', 'kernel/pci_nic.c', 'kernel/interface.c', 'kernel/interface_check.c', 'kernel/netlink.c',
  'kernel/link_socket.c', 'kernel/packet_ring.c', 'kernel/survey.c', 'kernel/xdp.c', 'kernel/xdp_program.c',
  'kernel/driver_socket.c', 'kernel/shared_nic.c', 'kernel/static_neighbours.c', 'kernel/xdp_mode.c', pcapng_sources,
  include_directories: root, dependencies: [base, dpdk, kernel], override_options: gnu23,
  c_args: commit_path_args,
)
install_data(
  'thole.lua', install_dir: get_option('datadir') / 'thole', install_tag: 'wireshark',
)
net = declare_dependency(
  link_with: [net_lib, net_socket_lib, net_pure_lib], include_directories: root,
  dependencies: [base, dpdk, kernel, net_ring_driver, vdev_bus],
)

# The DPDK ports of the client library, which loads this one at run time: see client_port.h.
libthole_dpdk_symbols = meson.current_source_dir() / 'dpdk/client/library.symbols'
libthole_dpdk_source = files('dpdk/client/library.c')

# The nic seam and its ports. DPDK's headers need GNU extensions; the pure code stays strict.
net_pure_sources = files(
  'arp.c', 'capture.c', 'endpoint.c', 'headers.c', 'icmp.c', 'joining.c', 'neighbours.c', 'spec.c',
)
net_pure_lib = static_library(
  'net_pure', net_pure_sources, include_directories: root, dependencies: base, c_args: commit_path_args,
)
net_pure = declare_dependency(link_with: net_pure_lib, include_directories: root, dependencies: base)

# Without DPDK, for a client that needs a kernel socket alone.
net_socket_lib = static_library(
  'net_socket',
  'filter.c', 'nic_socket.c', 'nic_socket_receive.c', 'nic_socket_send.c',
  include_directories: root, dependencies: base, override_options: gnu11,
)
net_socket = declare_dependency(
  link_with: [net_socket_lib, net_pure_lib], include_directories: root, dependencies: base,
)

if client_only
  subdir_done()
endif

net_ring_driver = cc.find_library('rte_net_ring')
kernel = [dependency('libbpf'), dependency('libmnl'), dependency('libxdp')]
vdev_bus = cc.find_library('rte_bus_vdev')
# rte_pcapng changed with these versions: see nic_dpdk_pcapng.h.
if dpdk.version().version_compare('>=23.03') and dpdk.version().version_compare('<23.11')
  error('DPDK 23.03 and 23.07 are not supported. Use 22.11 or 23.11 and later')
endif
if dpdk.version().version_compare('<23.03')
  pcapng_sources = ['nic_dpdk_pcapng_22.c']
elif dpdk.version().version_compare('<25.11')
  pcapng_sources = ['nic_dpdk_pcapng_23.c', 'nic_dpdk_pcapng_port_23.c']
else
  pcapng_sources = ['nic_dpdk_pcapng_23.c', 'nic_dpdk_pcapng_port_25.c']
endif
net_lib = static_library(
  'net',
  'capture_file.c', 'card.c', 'interface.c', 'interface_check.c', 'nic_dpdk.c', 'nic_dpdk_capture.c',
  'nic_dpdk_drivers.c', 'nic_dpdk_eal.c', 'nic_dpdk_open.c', 'nic_dpdk_pool.c', 'nic_dpdk_port.c',
  'nic_dpdk_watch.c', 'netlink.c', 'survey.c', 'xdp.c', pcapng_sources,
  include_directories: root, dependencies: [base, dpdk, kernel], override_options: gnu11,
  c_args: commit_path_args,
)
install_data(
  'thole.lua', install_dir: get_option('datadir') / 'thole', install_tag: 'wireshark',
)
net = declare_dependency(
  link_with: [net_lib, net_socket_lib, net_pure_lib], include_directories: root,
  dependencies: [base, dpdk, kernel, net_ring_driver, vdev_bus],
)

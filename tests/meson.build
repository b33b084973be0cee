# Suites: unit, trace, sim, planted, fuzz, device, crash, cli, cluster, compat, bench; alone, for what nothing may run
# beside; and long, for what only `tests/run.sh --all` runs; of these, seeds for the simulations, which need only a CPU.
fs = import('fs')
foreach folder : ['unit', 'trace', 'fuzz', 'device', 'crash', 'cli', 'cluster', 'compat', 'bench', 'vm']
  if fs.exists(folder / 'meson.build')
    subdir(folder)
  endif
endforeach

# The simulator is built as tests/sim, so its folder cannot have a meson.build of its own. It replaces
# assert_fail() by a function that ends a seed and not the program, and needs no DPDK.
sim = executable(
  'sim',
  'sim/answer.c', 'sim/behind.c',
  'sim/chaos.c', 'sim/check.c', 'sim/client.c', 'sim/corruption.c', 'sim/disk.c', 'sim/ledger.c', 'sim/link.c',
  'sim/main.c', 'sim/members.c', 'sim/members_check.c', 'sim/minority.c',
  'sim/node.c', 'sim/queue.c', 'sim/rollback.c', 'sim/rot.c', 'sim/run.c', 'sim/swarm.c',
  'sim/unknown_sender.c', 'sim/upgrade.c', 'sim/writer.c', 'support/frames.c',
  include_directories: root,
  link_with: [engine_lib, client_core_lib, raft_lib, storage_lib, net_pure_lib, base_lib],
  dependencies: isal,
)
test('sim', sim, args: ['--seeds', '1:300', '--covered', '--json'], suite: 'sim', timeout: 600)
test('sim_rot', sim, args: ['--seeds', '1:100', '--rot', '--covered', '--json'], suite: 'sim', timeout: 300)
test('sim_back', sim, args: ['--seeds', '1:150', '--back', '--covered', '--json'], suite: 'sim', timeout: 300)
test('sim_minority', sim, args: ['--seeds', '1:80', '--minority', '--covered', '--json'], suite: 'sim', timeout: 600)
test('sim_behind', sim, args: ['--seeds', '1:60', '--behind', '--covered', '--json'], suite: 'sim', timeout: 300)
test('sim_members', sim, args: ['--seeds', '1:200', '--members', '--covered', '--json'], suite: 'sim', timeout: 600)
# A leader read an unreadable page for a peer again and again, and never repaired it.
foreach seed : ['900321', '900385']
  test('sim_rot_' + seed, sim, args: ['--seeds', seed + ':1', '--rot'], suite: 'sim', timeout: 300)
endforeach
# Entries without records of clients lay between the start of a full log and those of its peers.
test('sim_minority_1756', sim, args: ['--seeds', '1756:1', '--minority'], suite: 'sim', timeout: 300)
# A leader had trimmed the entry that a damaged node lost, and took that node for rolled back.
test('sim_behind_1720', sim, args: ['--seeds', '1720:1', '--behind'], suite: 'sim', timeout: 300)
# A pre-candidate that had heard of a newer term sent replies that no node accepts.
test('sim_5519', sim, args: ['--seeds', '5519:1'], suite: 'sim', timeout: 300)
# A client requested the counters of a node whose first entry was damaged.
test('sim_4870', sim, args: ['--seeds', '4870:1'], suite: 'sim', timeout: 300)
# A node did not know the address of a leader whose removal was uncommitted in its log.
test('sim_members_11360', sim, args: ['--seeds', '11360:1', '--members'], suite: 'sim', timeout: 300)
# The power failed when a snapshot had just replaced a log with other, uncommitted entries.
test('sim_members_9092', sim, args: ['--seeds', '9092:1', '--members'], suite: 'sim', timeout: 300)
# The only voter stepped down with a full log, discarded as its learner had, and could never lead again.
test('sim_members_1562', sim, args: ['--seeds', '1562:1', '--members'], suite: 'sim', timeout: 300)
test('sim_harm', sim, args: ['--seeds', '1:1', '--harm', '13', '--json'], suite: 'sim', timeout: 300)
test(
  'sim_harm_every_byte', sim, args: ['--seeds', '2:2', '--harm', '1', '--json'],
  suite: ['long', 'seeds'], timeout: 3600,
)
test(
  'sim_repeats', find_program('sim/repeats.py'), args: [sim], suite: 'sim', timeout: 120,
)
test('sim_long', sim, args: ['--seeds', '1:5000', '--covered', '--json'], suite: ['long', 'seeds'], timeout: 7200)
test(
  'sim_back_long', sim, args: ['--seeds', '151:2000', '--back', '--covered', '--json'],
  suite: ['long', 'seeds'], timeout: 7200,
)
test(
  'sim_behind_long', sim, args: ['--seeds', '61:1000', '--behind', '--covered', '--json'],
  suite: ['long', 'seeds'], timeout: 7200,
)
test(
  'sim_members_long', sim, args: ['--seeds', '201:4000', '--members', '--covered', '--json'],
  suite: ['long', 'seeds'], timeout: 7200,
)
test(
  'planted', find_program('planted/run.py'), args: ['--source', meson.project_source_root()],
  suite: 'planted', timeout: 1800, is_parallel: false,
)
test(
  'planted_rig', find_program('planted/run.py'), args: ['--source', meson.project_source_root(), '--rig'],
  suite: 'long', timeout: 7200, is_parallel: false,
)

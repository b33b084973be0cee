# The suites of a test say where tests/run.sh runs it: tests/runner/parts.py. Most are the name of a
# part. `unit` runs with sanitizers by default, and with both compilers in the part `compilers`.
# `heavy_unit` is the same, but runs with gcc by default, and with sanitizers only in their part.
# `asan` and `tsan` run in the part `sanitizers`. Tests of higher priority start first.
python = find_program('python3')

# The Python programs, by name. Each gets the path of `thole`, then its `args`.
python_tests = {
  'harness': {'file': files('test_harness.py'), 'suite': ['default']},
  'runner': {'file': files('test_runner.py'), 'suite': ['default']},
}
foreach folder : ['support', 'trace', 'unit', 'fuzz', 'device', 'crash', 'cli', 'cluster', 'compat', 'bench', 'vm', 'platforms']
  subdir(folder)
endforeach
foreach name, one : python_tests
  test(
    name, python,
    args: [one['file'], thole, one.get('args', [])],
    depends: [libthole, one.get('depends', [])], env: {'PYTHONPATH': meson.current_source_dir()} + one.get('env', {}),
    suite: one['suite'], is_parallel: not one.get('alone', false), priority: one.get('priority', 0),
    timeout: one.get('timeout', 300), workdir: meson.project_build_root(),
  )
endforeach

# Static checks.
test('tidy', python, args: files('tidy.py'), suite: ['default', 'computes'], timeout: 120)
test('tidy_self_test', python, args: files('tidy_self_test.py'), suite: ['default', 'computes'])
foreach name : ['clang-format', 'shell', 'python', 'javascript']
  test(
    'lint_' + name.underscorify(), python, args: [files('lint.py'), name],
    suite: ['lint', 'computes'], timeout: 300,
  )
endforeach
foreach name, part : {'clang-tidy': 'lint', 'analyzer': 'analyzer'}
  test(
    'lint_' + name.underscorify(), python, args: [files('lint.py'), name, '--build', meson.project_build_root()],
    suite: [part, 'every_cpu'], timeout: 1800, priority: 10,
  )
endforeach

# The simulator is built as tests/sim, so its folder cannot have a meson.build of its own. It replaces
# assert_fail() by a function that ends a seed and not the program, and needs no DPDK.
sim = executable(
  'sim',
  'sim/faults/chaos.c', 'sim/disk.c', 'sim/link.c', 'sim/main.c', 'sim/node.c', 'sim/queue.c', 'sim/run.c', 'sim/swarm.c',
  'sim/upgrade.c',
  'sim/checks/answer.c', 'sim/checks/check.c', 'sim/checks/checkpoint.c', 'sim/checks/ledger.c',
  'sim/checks/final_disks.c', 'sim/checks/members_check.c',
  'sim/clients/program.c', 'sim/clients/program_fetch.c', 'sim/clients/program_identity.c',
  'sim/clients/program_lock.c', 'sim/clients/program_writer.c', 'sim/clients/record.c', 'sim/clients/scripted.c',
  'sim/clients/stray.c', 'sim/clients/unknown_sender.c',
  'sim/commands/commands.c', 'sim/commands/examinations.c', 'sim/commands/requests.c',
  'sim/latency/application.c', 'sim/latency/events.c', 'sim/latency/measure.c', 'sim/latency/of_clients.c',
  'sim/latency/of_nodes.c',
  'sim/faults/behind.c', 'sim/faults/corruption.c', 'sim/faults/full.c', 'sim/faults/keys.c', 'sim/faults/members.c',
  'sim/faults/minority.c', 'sim/faults/mistakes.c', 'sim/faults/rollback.c', 'sim/faults/rot.c',
  'sim/faults/stray_node.c',
  'sim/faults/age.c', 'sim/time/clocks.c', 'sim/time/time_check.c',
  view_sources,
  include_directories: root,
  link_with: [engine_lib, thole_objects, client_core_lib, raft_lib, storage_lib, net_pure_lib, base_lib],
  link_args: '-Wl,--wrap=clock_gettime', dependencies: [isal, models, cc.find_library('m')],
)
# The arguments of each run. With --covered, every kind of fault must have occurred.
sim_runs = {
  'sim': '1:300 --covered --json',
  'sim_rot': '1:40 --rot --covered --json',
  'sim_back': '1:50 --back --covered --json',
  'sim_minority': '1:80 --minority --covered --json',
  'sim_behind': '1:60 --behind --covered --json',
  'sim_full': '1:20 --full --covered --json',
  'sim_members': '1:50 --members --covered --json',
  'sim_mistakes': '2061:40 --mistakes --covered --json',
  'sim_keys': '1:12 --keys --json',
  'sim_age': '1:40 --age --covered --json',
  'sim_commands': '1:12 --commands --covered --json',
  'sim_harm': '1:1 --harm 13 --json',
  'sim_latency_of_loss': '1:1 --latency loss',
  # A page of sessions was larger than the frames of the leader's port.
  'sim_commands_29': '29:1 --commands',
  # The pages of a histogram came from two stores of one node, with the same incarnation.
  'sim_members_182': '182:1 --members --commands',
  # A leader read an unreadable page for a peer again and again, and never repaired it.
  'sim_rot_900321': '900321:1 --rot',
  'sim_rot_900385': '900385:1 --rot',
  # The only copy of an entry that a node needs lies above the truncated end of a peer's log.
  'sim_rot_438': '438:1 --rot',
  # Entries without records of clients lay between the start of a full log and those of its peers.
  'sim_minority_1756': '1756:1 --minority',
  # A leader had trimmed the entry that a damaged node lost, and took that node for rolled back.
  'sim_behind_1720': '1720:1 --behind',
  # A pre-candidate that had heard of a newer term sent replies that no node accepts.
  'sim_5519': '5519:1',
  # A client requested the counters of a node whose first entry was damaged.
  'sim_4870': '4870:1',
  # A node did not know the address of a leader whose removal was uncommitted in its log.
  'sim_members_11360': '11360:1 --members',
  # The power failed when a snapshot had just replaced a log with other, uncommitted entries.
  'sim_members_9092': '9092:1 --members',
  # The only voter stepped down with a full log, discarded as its learner had, and could never lead again.
  'sim_members_1562': '1562:1 --members',
  # A client knew a configuration that was truncated, and the new leader had moved.
  'sim_members_1155': '1155:1 --members',
  # A new leader reported its vote threshold, which made its status invalid.
  'sim_back_1955': '1955:1 --back',
  # After a truncation a node overwrote pages that a stalled read still covered.
  'sim_back_705': '705:1 --back',
  # A damaged node counted as rolled back, because the leader had trimmed what it acknowledged.
  'sim_mistakes_612508861': '612508861:1 --mistakes',
  # A client moved to another log, because its members had been empty at their last answers.
  'sim_mistakes_612608177': '612608177:1 --mistakes',
  'sim_mistakes_612804859': '612804859:1 --mistakes',
  # A reader stayed at the address where a copy of its node's disk had answered.
  'sim_mistakes_612602962': '612602962:1 --mistakes',
  # A heartbeat of a leader without entries arrived after that node had become a voter.
  'sim_mistakes_612801909': '612801909:1 --mistakes',
  # The voters took a configuration of a founder's old disk for their removal, and repeated it to clients.
  'sim_mistakes_612802819': '612802819:1 --mistakes',
}
foreach name, words : sim_runs
  test(name, sim, args: ['--seeds', words.split()], suite: ['default', 'computes'], timeout: 600, priority: 20)
endforeach
foreach name, run : {
  'sim_long': ['sim', '1:5000 --covered --json'],
  'sim_latency': ['sim', '1:5 --latency all'],
  'sim_harm_every_byte': ['sim', '2:2 --harm 1 --json'],
  'sim_members_long': ['modes', '51:2070 --members --covered --json'],
  'sim_mistakes_long': ['modes', '1:2060 --mistakes --covered --json'],
  'sim_keys_long': ['modes', '13:1000 --keys --covered --json'],
  'sim_commands_long': ['modes', '13:300 --commands --covered --json'],
  'sim_commands_members': ['modes', '1:300 --members --commands --covered --json'],
  'sim_commands_mistakes': ['modes', '1:300 --mistakes --commands --covered --json'],
  'sim_commands_keys': ['modes', '1:100 --keys --commands --covered --json'],
  'sim_age_long': ['modes', '41:1040 --age --covered --json'],
  'sim_rot_long': ['modes', '41:2060 --rot --covered --json'],
  'sim_back_long': ['modes', '51:2100 --back --covered --json'],
  'sim_full_long': ['modes', '21:1000 --full --covered --json'],
  'sim_behind_long': ['modes', '61:1000 --behind --covered --json'],
}
  test(name, sim, args: ['--seeds', run[1].split()], suite: [run[0], 'computes'], timeout: 1800, priority: 20)
endforeach
test('sim_clang', sim, args: ['--seeds', '1:300', '--covered'], suite: ['compilers', 'computes'], timeout: 600)
test('sim_repeats', python, args: [files('sim/repeats.py'), '12', sim], suite: ['default', 'computes'], timeout: 300)
# tests/run.sh adds the simulator of the gcc build to the arguments.
test(
  'sim_hashes', python, args: [files('sim/repeats.py'), '12', sim],
  suite: ['hashes', 'against_gcc', 'computes'], timeout: 600, priority: 20,
)
test(
  'sim_hashes_long', python, args: [files('sim/repeats.py'), '60', sim],
  suite: ['asan', 'compilers', 'against_gcc', 'computes'], timeout: 600,
)

mutants = [files('mutants/run.py'), '--source', meson.project_source_root()]
test('mutant_patches_apply', python, args: [mutants, '--check'], suite: ['default', 'computes'])
test('mutants', python, args: mutants, suite: ['mutants', 'every_cpu'], timeout: 1800)
test('mutants_rig', python, args: [mutants, '--rig'], suite: 'mutants', timeout: 1800)

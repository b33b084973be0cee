raft_sources = files(
  'raft.c', 'election.c', 'leader.c', 'follower.c', 'membership.c', 'terms.c', 'progress.c',
  'drain.c', 'transfer.c', 'read.c', 'rolled_back.c', 'install.c', 'senders.c', 'change.c',
)
raft_lib = static_library('raft', raft_sources, dependencies: base, c_args: commit_path_args)
raft = declare_dependency(link_with: raft_lib, dependencies: base)

# Disks behind one interface, and the log on them. Only the io_uring disk needs liburing; the posix disk has a
# thread.
storage_sources = files(
  'disk.c', 'disk_memory.c', 'disk_slow.c', 'disk_slow_settings.c', 'format.c', 'log_repair.c', 'recover.c',
  'recover_tail.c', 'recover_verdict.c', 'remains.c', 'scan.c', 'segment.c', 'snapshot.c', 'superblock.c', 'wal.c',
  'wal_read.c', 'wal_repair.c', 'wal_snapshot.c', 'wal_update.c', 'walk.c',
)
storage_lib = static_library(
  'storage', storage_sources, include_directories: root, dependencies: base, c_args: commit_path_args,
)
if client_only
  subdir_done()
endif

storage_uring_lib = static_library(
  'storage_uring',
  'disk_content.c', 'disk_file.c', 'disk_lock.c', 'disk_posix.c', 'disk_survey.c', 'disk_uring.c',
  'durability.c', 'filesystem.c',
  include_directories: root, dependencies: [base, uring, threads], override_options: gnu11,
)
storage = declare_dependency(
  link_with: [storage_lib, storage_uring_lib], include_directories: root,
  dependencies: [base, uring],
)

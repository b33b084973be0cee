# Disks behind one interface, and the log on them. Only the io_uring disk needs liburing; the posix disk has a
# thread.
storage_sources = files(
  'disk.c',
  'disks/disk_memory.c', 'disks/disk_slow.c', 'disks/disk_slow_settings.c',
  'layout/checkpoint.c', 'layout/format.c', 'layout/segment.c', 'layout/snapshot.c', 'layout/superblock.c',
  'recovery/log_repair.c', 'recovery/recover.c', 'recovery/recover_tail.c', 'recovery/recover_verdict.c',
  'recovery/former_log.c', 'recovery/log_copy.c', 'recovery/scan.c',
  'wal/wal.c', 'wal/wal_checkpoint.c', 'wal/wal_read.c', 'wal/wal_repair.c', 'wal/wal_snapshot.c',
  'wal/wal_update.c', 'wal/walk.c',
)
storage_lib = static_library(
  'storage', storage_sources, include_directories: root, dependencies: base, c_args: commit_path_args,
)
if client_only
  subdir_done()
endif

storage_uring_lib = static_library(
  'storage_uring',
  'disks/disk_posix.c', 'disks/disk_uring.c',
  'kernel/disk_content.c', 'kernel/disk_file.c', 'kernel/disk_lock.c', 'kernel/disk_survey.c', 'kernel/durability.c',
  'kernel/disk_replace.c', 'kernel/filesystem.c',
  include_directories: root, dependencies: [base, uring, threads], override_options: gnu23,
)
storage = declare_dependency(
  link_with: [storage_lib, storage_uring_lib], include_directories: root,
  dependencies: [base, uring],
)

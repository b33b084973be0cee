# Version 0.9.0 applied this folder, and may own the namespace and the archive's claim through it.
# It fails on purpose, because a tool that prunes would delete both.
resources:
  - This folder is gone. So that no records are pruned, follow "From 0.9.0" in kubernetes.md

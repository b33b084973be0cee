name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:12
      # The tests use io_uring, namespaces, FUSE and loop devices, and need orphans to be reaped.
      options: --privileged --init
    steps:
      - name: Install git, without which the checkout has no history
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests/compat builds the releases from the history.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-name: tools
          create-args: -c conda-forge gcc_impl_linux-64=16 gxx_impl_linux-64=16 cmake=4.4 nodejs=26
          micromamba-root-path: /opt/mamba
      - name: Make GCC 16, CMake 4.4 and Node.js 26 the defaults, with Debian's libraries
        run: |
          tools=/opt/mamba/envs/tools/bin
          for name in cc gcc c++ g++; do
            printf '#!/bin/sh\nexec %s --sysroot=/ -B/usr/lib/x86_64-linux-gnu -idirafter /usr/include/x86_64-linux-gnu "$@"\n' \
              "$tools/x86_64-conda-linux-gnu-$name" >"/usr/local/bin/$name"
            chmod +x "/usr/local/bin/$name"
          done
          for name in gcc-ar gcov; do ln -s "$tools/x86_64-conda-linux-gnu-$name" "/usr/local/bin/$name"; done
          ln -s "$tools/cmake" "$tools/node" "$tools/npm" /usr/local/bin
      - run: .ci/run

# packages.sh: the Debian packages that thole needs, and how they come. Sourced, not run, by
# the scripts that build thole.

# shellcheck shell=bash disable=SC2034

# To build and to run.
packages_build=(
    gcc libc6-dev meson ninja-build pkg-config
    libdpdk-dev liburing-dev libisal-dev libjansson-dev libmnl-dev libsodium-dev
    libhiredis-dev libmicrohttpd-dev libnghttp2-dev zlib1g-dev libjs-dygraphs
)
if [ "$(uname -m)" = x86_64 ]; then
    packages_build+=(libipsec-mb-dev)
fi
# To configure any test, beside those.
packages_test=(libcmocka-dev lld python3)
# To run guests (tests/vm). Their kernel and busybox are unpacked there, not installed.
packages_vm=(qemu-system-x86 iproute2 nftables python3 util-linux)
# To build the benchmark's server for libraft. etcd and Redis are in no list, because installing
# them starts a service: bench/peers unpacks their packages instead.
packages_libraft=(libraft-dev libuv1-dev)
# To build Debian packages, beside the first group; and to test them.
packages_package=(build-essential debhelper default-jdk-headless dh-python git)
packages_package_test=(debootstrap lintian mypy nftables python3-yaml)

# What each part of tests/run.sh needs beside the first two groups.
packages_clang=(clang-22 libclang-rt-22-dev)
packages_processes=(e2fsprogs iproute2 iputils-ping mount nftables procps strace util-linux)
packages_part_default=("${packages_processes[@]}" patch python3-dissononce)
packages_part_ci=(
    "${packages_clang[@]}" "${packages_part_default[@]}"
    cargo default-jdk-headless git golang-go valgrind
)
packages_part_lint=(
    "${packages_clang[@]}" clang-format-22 clang-tidy-22 flake8 mypy
    shellcheck cargo default-jdk-headless golang-go rust-clippy rustfmt
)
packages_part_commands=("${packages_processes[@]}")
packages_part_faults=("${packages_processes[@]}" xfsprogs)
packages_part_network=("${packages_processes[@]}" ethtool)
packages_part_measure=("${packages_processes[@]}" dpdk dpdk-dev fio valgrind)
packages_part_key_cost=("${packages_processes[@]}")
packages_part_compat=(
    "${packages_processes[@]}" git
    cargo cmake ethtool g++ golang-go librust-tokio-dev mypy python3-gevent
)
packages_part_tools=(
    "${packages_processes[@]}" btrfs-progs f2fs-tools fish g++ mypy python3-dissononce systemd
    jq openssl tshark xfsprogs zsh
    cmake git patchelf python3-gevent python3-mesonpy python3-venv python3-wheel
    cargo default-jdk-headless golang-go librust-tokio-dev
)
packages_part_peers=(
    jq rclone zstd
    chromium default-jre-headless libhdrhistogram-java "${packages_libraft[@]}"
    "${packages_processes[@]}"
)
packages_part_release=("${packages_processes[@]}")
packages_part_sanitizers=("${packages_clang[@]}" "${packages_processes[@]}" llvm-22)
packages_part_compilers=("${packages_clang[@]}")
packages_part_analyzer=("${packages_clang[@]}" clang-tidy-22)
packages_part_shallow_analyzer=("${packages_part_analyzer[@]}")
packages_part_sim=()
packages_part_modes=()
packages_part_mutants=(mount patch util-linux)
packages_part_packages=("${packages_package[@]}" "${packages_package_test[@]}")
packages_part_vm=("${packages_vm[@]}")
packages_part_platforms=(
    "${packages_clang[@]}" debootstrap gcc-aarch64-linux-gnu git iproute2 musl-tools qemu-user
)

# Install what is missing of the named packages; return 3 when that cannot be done.
packages_install() {
    local missing=() package states
    if ! command -v dpkg-query >/dev/null; then
        echo "packages: this is not Debian; assuming that these are here: $*" >&2
        return 0
    fi
    states=$'\n'$(dpkg-query -W -f='${Package} ${db:Status-Status}\n' "$@" 2>/dev/null || true)
    for package in $(printf '%s\n' "$@" | sort -u); do
        if [[ $states != *$'\n'"$package installed"* ]]; then
            missing+=("$package")
        fi
    done
    if [ "${#missing[@]}" -eq 0 ]; then
        return 0
    fi
    local as_root=()
    if [ "$(id -u)" -eq 0 ]; then
        echo "packages: installing with apt-get: ${missing[*]}" >&2
    elif command -v sudo >/dev/null; then
        as_root=(sudo)
        echo "packages: installing with sudo apt-get: ${missing[*]}" >&2
    else
        echo "packages: missing, and neither root nor sudo here. As root:" >&2
        echo "    apt-get install --no-install-recommends ${missing[*]}" >&2
        return 3
    fi
    local log
    log=$(mktemp) || return 3
    # As arguments of apt-get and not through env: sudo may allow apt-get and nothing else.
    local install=(apt-get -o Dpkg::Use-Pty=0 install -y --no-install-recommends)
    export DEBIAN_FRONTEND=noninteractive
    if ! "${as_root[@]}" apt-get update >"$log" 2>&1 ||
        ! "${as_root[@]}" "${install[@]}" "${missing[@]}" >>"$log" 2>&1 </dev/null; then
        tail -n 30 "$log" >&2
        rm -f "$log"
        echo "packages: apt-get failed; its last words are above" >&2
        return 3
    fi
    rm -f "$log"
}

# Whether the command $1 is at least GCC 16 or clang 22, as meson.build requires.
packages_is_new_compiler() {
    "$1" -E -x c - >/dev/null 2>&1 <<END
#if __GNUC__ < 16 && __clang_major__ < 22
#error
#endif
END
}

# Debian 12 and 13 have no GCC 16, but they have clang 22. Unless the user has named a compiler or
# `cc` is new enough, install that clang and export it as CC; return 3 when that cannot be done.
packages_choose_compiler() {
    if [ -n "${CC-}" ] || packages_is_new_compiler cc; then
        return 0
    fi
    echo "packages: cc is older than GCC 16, so the build uses clang 22" >&2
    if ! packages_install clang-22 || ! packages_is_new_compiler clang-22; then
        echo "packages: install GCC 16 or clang 22, and name it in CC" >&2
        return 3
    fi
    export CC=clang-22
}

# Fetch apt's lists of packages; return 3 when that cannot be done.
packages_update() {
    local as_root=()
    if [ "$(id -u)" -ne 0 ]; then
        if ! command -v sudo >/dev/null; then
            echo "packages: apt's lists are missing or old, and there is no sudo. As root:" >&2
            echo "    apt-get update" >&2
            return 3
        fi
        as_root=(sudo)
    fi
    echo "packages: updating the lists with ${as_root[*]:+sudo }apt-get" >&2
    "${as_root[@]}" apt-get -qq update >&2 </dev/null || return 3
}

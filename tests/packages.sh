# packages.sh: the Debian packages that thole needs, and how they come. Sourced, not run, by
# tests/run.sh, bench/quickstart.sh and bench/peers.

# shellcheck shell=bash disable=SC2034

# To build and to run.
packages_build=(
    gcc libc6-dev meson ninja-build pkg-config
    libdpdk-dev liburing-dev libisal-dev libjansson-dev libmnl-dev libssl-dev
    libhiredis-dev libnghttp2-dev zlib1g-dev libjs-dygraphs
)
# To test, beside those.
packages_test=(
    libcmocka-dev clang clang-format clang-tidy libclang-rt-dev
    python3 fio strace iproute2 iputils-ping mount nftables procps patch tshark dpdk
)
# Programs that single tests compare with or run: dpdk-testpmd, the shells of the completions, a C++
# compiler, filesystems; and the linters.
packages_test+=(
    dpdk-dev zsh fish g++ systemd util-linux e2fsprogs xfsprogs btrfs-progs f2fs-tools
    flake8 mypy shellcheck ethtool
)
# The history, and what the released version in it needs that tests/compat builds.
packages_test+=(git libinih-dev)
# To run guests (tests/vm). Their kernel and busybox are unpacked there, not installed.
packages_vm=(qemu-system-x86 iproute2 nftables python3 util-linux)
# To build the benchmark's driver of libraft. etcd and Redis are in no list, because installing them
# starts a service: bench/peers unpacks their packages instead.
packages_libraft=(libraft-dev libuv1-dev)
# To test the benchmark in full: a browser for its page, HdrHistogram's own reader, and libraft.
packages_bench=(chromium default-jre-headless libhdrhistogram-java "${packages_libraft[@]}")
# To lint the page's script.
packages_bench+=(eslint node-typescript)
# To build Debian packages, beside the first group; and to test them.
packages_package=(build-essential debhelper dh-python git)
packages_package_test=(debootstrap lintian)

# Install what is missing of the named packages; return 3 when that cannot be done.
packages_install() {
    local missing=() package
    if ! command -v dpkg-query >/dev/null; then
        echo "packages: this is not Debian; assuming that these are here: $*" >&2
        return 0
    fi
    for package in "$@"; do
        if ! dpkg-query -W -f='${Status}' "$package" 2>/dev/null | grep -q ' installed$'; then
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

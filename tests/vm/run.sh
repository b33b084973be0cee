#!/usr/bin/env bash
# run.sh: a cluster in QEMU guests that survives a power cut. --help lists the options.
here=$PWD
cd "$(dirname "$0")/../.." || exit 3
root=$PWD
source tests/packages.sh

build_program() {
    local output
    [ -x build/thole ] || echo "building into build/" >&2
    [ -f build/build.ninja ] || packages_choose_compiler || return
    if ! output=$({ [ -f build/build.ninja ] || meson setup build; } &&
        meson compile -C build thole:executable thole:shared_library thole-dpdk); then
        tail -n 50 <<<"$output" >&2
        return 1
    fi
}

case " $* " in
*" --help "* | *" -h "*) ;;
*" --thole"[\ =]*) packages_install "${packages_vm[@]}" || exit 3 ;;
*) packages_install "${packages_build[@]}" "${packages_vm[@]}" && build_program || exit 3 ;;
esac
cd "$here" || exit 3
PYTHONPATH=$root/tests${PYTHONPATH:+:$PYTHONPATH} exec python3 "$root/tests/vm/vm.py" "$@"

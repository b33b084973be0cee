#!/bin/sh
# archive.sh: create the static library from one object file that contains all dependencies. Only
# the names in thole.symbols are global, so no other name can clash with those of a program.
#
#     archive.sh COMPILER FLAG... -- OUTPUT LIBRARY...
set -eu
symbols=$(dirname "$0")/thole.symbols
compiler=
while [ "$1" != -- ]; do
    compiler="$compiler $1"
    shift
done
output=$2
first=$3
shift 3
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
# The whole first library, and the objects of the others that it needs. Only their machine code is
# kept: the sections for link-time optimization would define the hidden names again.
$compiler -r -nostdlib -o "$scratch/all.o" \
    -Wl,--whole-archive "$first" -Wl,--no-whole-archive -Wl,--start-group "$@" -Wl,--end-group
sed -n 's/^ *\(thole_[a-z_]*\);$/\1/p' "$symbols" >"$scratch/names"
objcopy --remove-section='.gnu.lto_*' --remove-section='.gnu.debuglto_*' \
    --remove-section=.llvm.lto --keep-global-symbols="$scratch/names" \
    "$scratch/all.o" "$scratch/thole.o"
rm -f "$output"
ar rcs "$output" "$scratch/thole.o"

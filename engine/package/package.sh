#!/usr/bin/env bash
# package.sh: build the Debian packages of the commit that is checked out.
#
#     engine/package/package.sh DIR
#
# Installs what the build lacks, through apt. DIR gets thole, libthole0, libthole-dpdk0,
# libthole-dev, libthole-java and python3-thole. Their version ends with the time and the id of the
# commit. With DEB_BUILD_OPTIONS empty in the environment there are packages of debug symbols too.
set -eu -o pipefail
if [ $# -ne 1 ] || [ "${1#-}" != "$1" ]; then
    sed -n '2,/^set -/s/^# \{0,1\}//p' "$0" | head -n -1 >&2
    exit 2
fi
mkdir -p "$1"
output=$(realpath "$1")
cd -P "$(dirname "$0")/../.." # The script is also reached through a link to its folder.
if [ ! -e .git ]; then
    echo "package: $PWD is not a clone. The packages are built from a commit: use git clone" >&2
    exit 3
fi
source tests/packages.sh

packages_install "${packages_build[@]}" "${packages_package[@]}"
packages_choose_compiler
if [ -n "$(git status --porcelain --untracked-files=no)" ]; then
    echo "package: changes that are not committed are left out" >&2
fi

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
git clone --quiet --shared . "$scratch/thole"
cd "$scratch/thole"
cp -r engine/package/debian .

version=$(sed -n "s/^  version: '\(.*\)',$/\1/p" meson.build)
: "${version:?no version in meson.build}"
release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
commit=$(TZ=UTC git log -1 --date=format-local:%Y%m%d%H%M%S --format=%cd.%h --abbrev=12)
cat >debian/changelog <<CHANGELOG
thole ($version~git$commit) ${release:-unstable}; urgency=medium

  * Built from commit $(git rev-parse HEAD).

 -- $(sed -n 's/^Maintainer: //p' debian/control)  $(git log -1 --format=%cD)
CHANGELOG

export DEB_BUILD_OPTIONS="${DEB_BUILD_OPTIONS-noautodbgsym}"
if ! dpkg-buildpackage --build=binary --no-sign --jobs=auto >"$scratch/log" 2>&1; then
    tail -n 50 "$scratch/log" >&2
    echo "package: the build failed; its last words are above" >&2
    exit 3
fi
cp "$scratch"/*.deb "$output"
ls "$output"/*"$commit"*.deb

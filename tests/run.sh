#!/usr/bin/env bash
# run.sh: install what the tests lack, build them and run them. `tests/run.sh --help` names the
# parts and the options; tests/runner/ does the work.
set -u
cd "$(dirname "$0")/.." || exit 3
source tests/packages.sh

command -v python3 >/dev/null || packages_install python3 || exit 3
cd tests && exec python3 -m runner "$@"

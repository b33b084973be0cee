"""The builds and the parts.

A test names its suites in its meson.build, and a part runs some suites in some builds. The packages
of part NAME are `packages_part_NAME` of tests/packages.sh.
"""
import dataclasses
import os

from . import ROOT


@dataclasses.dataclass(frozen=True)
class Build:
    name: str
    folder: str
    compiler: str
    options: tuple = ()
    sanitizer: str = ""
    linker: str = ""

    @property
    def path(self):
        return os.path.realpath(os.path.join(ROOT, self.folder))  # As Meson names it.


def sanitized(name, sanitizer):
    # clang's sanitizer of undefined behaviour sees more than gcc's. b_lundef is off because the
    # symbols of a sanitizer come with the executable. lld links the 120 test programs five times as
    # fast as the default linker. The last three flags shorten the build.
    return Build(name, f"build-{name}", "clang", sanitizer=sanitizer, linker="lld", options=(
        f"-Db_sanitize={sanitizer}", "-Db_lundef=false", "-Ddebug=false",
        "-Dc_args=-fno-sanitize-recover=all -gline-tables-only -fno-unroll-loops -fno-vectorize "
        "-fno-slp-vectorize"))


GCC = Build("gcc", "build", "gcc")
ASAN = sanitized("asan", "address,undefined")
TSAN = sanitized("tsan", "thread")
CLANG = Build("clang", "build-clang", "clang")
BUILDS = [GCC, ASAN, TSAN, CLANG]


@dataclasses.dataclass(frozen=True)
class Part:
    minutes: int
    covers: str
    runs: dict = None  # Suites by build. Without it: the suite of the part's name, with gcc.
    alone: bool = False  # Nothing else runs beside one of its cases.


PARTS = {
    "default": Part(
        8, "every layer once: unit tests and saved fuzz inputs under sanitizers, the simulator, "
        "power cuts, real processes with faults, DPDK ports, the commands, the library, and what "
        "released versions stored",
        {GCC: ["default", "heavy_unit"], ASAN: ["unit", "hashes"]}),
    "ci": Part(1, "further cases for continuous integration"),
    "lint": Part(
        3, "clang-format, clang-tidy, shellcheck, flake8, mypy, eslint and tsc", {CLANG: ["lint"]}),
    "commands": Part(6, "slow cases of the commands and of the benchmark, and the quick start"),
    "faults": Part(8, "long runs of clusters with faults, and 100,000 images of power cuts"),
    "network": Part(6, "every port and the lab, with faults; most cases skip without root"),
    "measure": Part(
        19, "comparisons of rates and times, one at a time; needs an idle machine", alone=True),
    "key_cost": Part(
        7, "rates and times with and without keys; needs an idle machine", alone=True),
    "compat": Part(3, "clients, mixed clusters and upgrades with the released programs"),
    "tools": Part(2, "shells, systemd, Meson subprojects, Wireshark and filesystems"),
    "peers": Part(3, "other systems, the examples of all help texts, the report in Chromium"),
    "sanitizers": Part(
        14, "commands, clusters and ports under ASan and UBSan, threads under ThreadSanitizer",
        {ASAN: ["asan", "heavy_unit"], TSAN: ["tsan"]}),
    "compilers": Part(
        5, "unit tests with gcc and with plain clang, and the targets of libFuzzer",
        {GCC: ["unit", "heavy_unit"], CLANG: ["unit", "heavy_unit", "compilers"]}),
    "analyzer": Part(16, "clang's static analyzer in its deep mode", {CLANG: ["analyzer"]}),
    "sim": Part(10, "5,000 seeds of the simulator, every corruption, and crash histories"),
    "modes": Part(13, "12,000 seeds with changes of members, mistakes, damage, keys and ages"),
    "mutants": Part(10, "faulty patches that the simulator and the power cuts must find"),
    "packages": Part(6, "the Debian packages in a clean Debian; needs root"),
    "vm": Part(12, "clusters in QEMU guests with emulated cards and disks, which lose power"),
    "platforms": Part(20, "Debian 13, which needs root, and aarch64 under qemu-user"),
}

# Suites that say how a test runs, and not in which part.
COMPUTES = "computes"  # It needs only CPU time, so it runs at idle priority.
EVERY_CPU = "every_cpu"  # It computes on all CPUs at once.
AGAINST_GCC = "against_gcc"  # It also gets its last argument as the gcc build has it.
VARIANT = "variant"  # It repeats a program with other arguments, so marks do not move its cases.


def runs_of(name):
    return PARTS[name].runs or {GCC: [name]}


def suites_that_run():
    return {suite for name in PARTS for suites in runs_of(name).values() for suite in suites}

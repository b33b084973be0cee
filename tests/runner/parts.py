"""The builds and the parts.

A test names its suites in its meson.build. A part runs some suites in some builds, and may include
other parts. The packages of part NAME are `packages_part_NAME` of tests/packages.sh.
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
    return Build(name, f"build-{name}", "clang-22", sanitizer=sanitizer, linker="lld", options=(
        f"-Db_sanitize={sanitizer}", "-Db_lundef=false", "-Ddebug=false",
        "-Dc_args=-fno-sanitize-recover=all -gline-tables-only -fno-unroll-loops -fno-vectorize "
        "-fno-slp-vectorize"))


# Below -O2 meson.build does not optimize at link time, so a link takes a fraction of a second.
DEV = Build("dev", "build-dev", "gcc", linker="lld", options=(
    "-Doptimization=1", "-Ddebug_variables=true", "-Dc_args=-fno-var-tracking-assignments"))
SHIPPED = Build("shipped", "build", "gcc")
ASAN = sanitized("asan", "address,undefined")
TSAN = sanitized("tsan", "thread")
CLANG = Build("clang", "build-clang", "clang-22")
RELEASE = Build("release", "build-release", "gcc", options=("--buildtype=release",))
BUILDS = [DEV, SHIPPED, ASAN, TSAN, CLANG, RELEASE]


@dataclasses.dataclass(frozen=True)
class Part:
    covers: str
    runs: dict = None  # Suites by build. Without it: the suite of the part's name, as shipped.
    includes: tuple = ()
    minutes: int = 0  # As measured for docs/internals/testing.md; 0: it has no figure.


PARTS = {
    "default": Part(
        "every layer once, in the development build: unit tests, saved fuzz inputs, the simulator, "
        "and the quick cases of real processes, of power cuts and of released data",
        {DEV: ["default", "unit", "heavy_unit"]}, minutes=8),
    "ci": Part(
        "unit tests and fuzz inputs under sanitizers; in the shipped build slower cases of real "
        "processes, the budgets of instructions, and the simulated bounds of latency",
        {SHIPPED: ["ci", "shipped"], ASAN: ["unit", "hashes", "overflows"]}, ("default", "lint"),
        minutes=30),
    "all": Part(
        "the same as --all", {},
        ("ci", "commands", "faults", "network", "measure", "key_cost", "compat", "tools", "peers",
         "release", "sanitizers", "sim", "modes", "mutants", "shallow_analyzer"), minutes=140),
    "platforms": Part(
        "not within --all: Debian 13, which needs root, aarch64 under qemu-user, and musl",
        includes=("packages", "vm", "compilers", "analyzer")),

    "lint": Part(
        "clang-format, clang-tidy, shellcheck, flake8, mypy, eslint, tsc, rustfmt, clippy, gofmt, "
        "go vet, javac",
        {CLANG: ["lint"]}),
    "commands": Part("slow cases of the commands and of the benchmark, and the quick start"),
    "faults": Part("long runs of clusters with faults, and 40,000 images of power cuts"),
    "network": Part("every port and the lab, with faults; most cases skip without root"),
    "measure": Part("the tools that measure, under real loads"),
    "key_cost": Part("the measurements with and without keys"),
    "compat": Part("clients, mixed clusters and upgrades with the released programs"),
    "tools": Part("shells, systemd, Meson subprojects, Wireshark, filesystems, C++, Go and Java"),
    "peers": Part("other systems, the examples of all help texts, the report in Chromium"),
    "release": Part(
        "all that is installed, at -O3, where gcc has further warnings", {RELEASE: ["release"]}),
    "sanitizers": Part(
        "commands, clusters and ports under ASan and UBSan, threads under ThreadSanitizer",
        {ASAN: ["asan", "heavy_unit"], TSAN: ["tsan"]}),
    "sim": Part("long runs of the simulator, every corruption, and crash histories"),
    "modes": Part("long runs of the simulator that force faults which seldom meet"),
    "mutants": Part("faulty patches that the tests must find"),
    "shallow_analyzer": Part(
        "clang's static analyzer in its shallow mode", {CLANG: ["shallow_analyzer"]}),
    "packages": Part("the Debian packages in a clean Debian; needs root"),
    "vm": Part("clusters in QEMU guests with emulated NICs and disks, which lose power"),
    "compilers": Part(
        "unit tests with gcc and with plain clang, and the targets of libFuzzer",
        {SHIPPED: ["unit", "heavy_unit"], CLANG: ["unit", "heavy_unit", "compilers"]}),
    "analyzer": Part("clang's static analyzer in its deep mode", {CLANG: ["analyzer"]}),
}
MAIN_PARTS = ["default", "ci", "all", "platforms"]

# Suites that say how a test runs, and not in which part.
COMPUTES = "computes"  # It needs only CPU time, and never waits.
EVERY_CPU = "every_cpu"  # It computes on all CPUs at once.
HEAVY = "heavy"  # It may wait for a build, and then runs many busy processes.
AGAINST_GCC = "against_gcc"  # It also gets its last argument as the shipped build has it.
OPTIMIZED = "optimized"  # It examines the shipped machine code, so -k does not change its build.
VARIANT = "variant"  # It repeats a program with other arguments, so marks do not move its cases.
SCRIPT = "script"  # `meson test` leaves it out.
TRAITS = {COMPUTES, EVERY_CPU, HEAVY, AGAINST_GCC, OPTIMIZED, VARIANT, SCRIPT}


def runs_of(name):
    return {SHIPPED: [name]} if PARTS[name].runs is None else PARTS[name].runs


def with_included(names):
    """These parts, each after those that it includes, and each once."""
    return list(dict.fromkeys(
        part for name in names for part in [*with_included(PARTS[name].includes), name]))


def suites_after_mark(suites, mark):
    """The suites of a case, from those of its program and the part that its mark names."""
    if not mark or VARIANT in suites:
        return suites
    if mark in ("default", "ci"):  # Cases of other parts are too slow for the sanitizers.
        return {mark} | suites & {"asan", "tsan", "shipped"}
    return {mark}


def suites_of(names):
    return {suite for name in with_included(names) for suites in runs_of(name).values()
            for suite in suites}

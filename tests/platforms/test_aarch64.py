"""aarch64: the program and the library cross-compile, and under qemu-user the unit tests pass and
the simulator gives the hashes of this machine's build.

Debian's libraries for arm64 are unpacked, not installed. The build stays in build-aarch64.

`test_aarch64.py THOLE [CASE]`"""
import os
import pathlib
import subprocess
import unittest

import harness
from harness.platforms import debian_packages
from harness.platforms.debian_packages import output

REPOSITORY = pathlib.Path(harness.REPOSITORY)
BUILD = REPOSITORY / "build-aarch64"
X86_ONLY = "libipsec-mb-dev"
# Debian's cross gcc is too old for C23. It provides only the linker and the run-time library.
COMPILER = ["clang-22", "--target=aarch64-linux-gnu", "--gcc-toolchain=/usr"]
MODES = ["", "--members", "--mistakes", "--back", "--full", "--rot"]

CROSS_FILE = """[binaries]
c = {compiler}
ar = 'aarch64-linux-gnu-gcc-ar'
strip = 'aarch64-linux-gnu-strip'
pkgconfig = 'pkg-config'
exe_wrapper = {emulator}

[properties]
sys_root = '{root}'
pkg_config_libdir = ['{root}/usr/lib/aarch64-linux-gnu/pkgconfig', '{root}/usr/share/pkgconfig']

[built-in options]
c_args = ['--sysroot={root}']
c_link_args = ['--sysroot={root}']

[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'armv8-a'
endian = 'little'
"""


def libraries():
    """The libraries that tests/packages.sh names for the build and the tests."""
    names = output("bash", "-c", 'source tests/packages.sh; '
                   'echo "${packages_build[@]}" "${packages_test[@]}"', cwd=REPOSITORY).split()
    return tuple(name for name in names if name.endswith("-dev") and name != X86_ONLY)


class Aarch64(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        harness.need_programs(COMPILER[0], "aarch64-linux-gnu-gcc", "qemu-aarch64")
        root = debian_packages.unpack(
            debian_packages.Selection((debian_packages.own_release(),), libraries(), "arm64"))
        cls.emulator = ["qemu-aarch64", "-cpu", "neoverse-n1", "-L", str(root)]
        if not (BUILD / "build.ninja").exists():
            BUILD.mkdir(exist_ok=True)
            (BUILD / "cross.ini").write_text(
                CROSS_FILE.format(compiler=COMPILER, root=root, emulator=cls.emulator))
            output("meson", "setup", BUILD, REPOSITORY, "--cross-file", BUILD / "cross.ini",
                   "-Dtests=true", "-Ddebug=false", "-Dlibraft=disabled")

    def test_the_program_and_the_library_are_for_aarch64(self):
        output("meson", "compile", "-C", BUILD, "./thole:executable", "thole:shared_library")
        for path in [BUILD / "thole", next(BUILD.rglob("libthole.so"))]:
            self.assertIn("AArch64", output("readelf", "--file-header", path))
        self.assertEqual(output(*self.emulator, BUILD / "thole", "--version").split()[:2],
                         output(harness.THOLE, "--version").split()[:2])

    def test_the_unit_tests_pass(self):
        done = subprocess.run(["meson", "test", "-C", BUILD, "--suite", "unit", "--print-errorlogs",
                               "--suite", "heavy_unit", "--timeout-multiplier", "20"],
                              text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, 0, done.stdout[-20000:])
        self.assertRegex(done.stdout, r"\nOk: +\d{3}")

    def test_the_simulator_gives_the_same_hashes(self):
        for folder in [BUILD, pathlib.Path(harness.THOLE).parent]:
            output("ninja", "-C", folder, "tests/sim")
        for mode in MODES:
            arguments = ["--seeds", "900:6", "--hash", *mode.split()]
            hashes = [[line for line in output(*command, *arguments).splitlines()
                       if line.startswith("seed ")]
                      for command in [[pathlib.Path(harness.THOLE).parent / "tests/sim"],
                                      [*self.emulator, BUILD / "tests/sim"]]]
            self.assertEqual(len(hashes[0]), 6)
            self.assertEqual(hashes[0], hashes[1], mode)


if __name__ == "__main__":
    os.environ.pop("LD_LIBRARY_PATH", None)
    harness.main()

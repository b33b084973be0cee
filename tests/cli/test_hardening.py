"""Every build has a stack protector, probes of large frames, full RELRO and, if it optimizes,
FORTIFY."""
import json
import os
import pathlib
import platform
import re
import subprocess

import harness

BUILD = pathlib.Path(harness.BUILD)
PROGRAMS = [BUILD / "thole", BUILD / "thole-bench"]
CLIENT = BUILD / "engine" / "client"
LIBRARIES = [CLIENT / "libthole.so", CLIENT / "libthole-dpdk.so"]
STATIC = CLIENT / "libthole.a"
PAGE_BYTES = 4096


def printed(*command, **environment):
    return subprocess.run(command, text=True, stdout=subprocess.PIPE, check=True, timeout=200,
                          env={**os.environ, "LC_ALL": "C", **environment}).stdout


class Built(harness.Case):
    def test_programs_and_libraries_check_their_stacks_and_their_calls_of_libc(self):
        for file in *PROGRAMS, *LIBRARIES, STATIC:
            wanted = re.findall(r" UND (\w+)", printed("readelf", "--wide", "--syms", file))
            self.assertIn("__stack_chk_fail", wanted, file)
            self.assertIn("__vsnprintf_chk", wanted, file)

    def test_they_load_at_any_address_with_read_only_imports_and_no_executable_stack(self):
        for file in *PROGRAMS, *LIBRARIES:
            shown = printed("readelf", "--wide", "--segments", "--dynamic", file)
            for pattern in "file type is DYN", "GNU_RELRO", "BIND_NOW", r"GNU_STACK .* RW ":
                self.assertRegex(shown, pattern, file)

    def test_a_stack_grows_by_at_most_one_page_at_a_time(self):
        """A larger step could pass the guard page below the stack."""
        if platform.machine() != "x86_64":
            self.skipTest("this test knows only the instructions of x86")
        for file in PROGRAMS[0], LIBRARIES[0]:
            code = printed("objdump", "--disassemble", "--no-show-raw-insn", file)
            steps = [int(digits, 16) for digits in re.findall(r"\tsub +\$0x(\w{1,8}),%rsp", code)]
            self.assertEqual(max(steps), PAGE_BYTES, file)


@harness.part("tools")
class Configured(harness.Case):
    def test_fortify_follows_the_effective_optimization_and_keeps_a_given_level(self):
        for number, (buildtype, compiler, flags, levels) in enumerate([
                ("plain", "gcc", {"CFLAGS": "-O2"}, ["3"]),
                ("plain", "gcc", {"CFLAGS": "-O2", "CPPFLAGS": "-D_FORTIFY_SOURCE=2"}, ["2"]),
                ("release", "gcc", {"CFLAGS": "-O0"}, []),
                ("debug", "gcc", {}, []),
                ("minsize", "clang-22", {}, ["3"])]):
            harness.need_programs(compiler)
            folder = pathlib.Path(self.path(str(number)))
            printed("meson", "setup", folder, harness.REPOSITORY, f"--buildtype={buildtype}",
                    "-Dclient_only=true", "-Djava=disabled",
                    **{"CC": compiler, "CFLAGS": "", "CPPFLAGS": "", **flags})
            for unit in json.loads((folder / "compile_commands.json").read_bytes()):
                command = unit["command"]
                self.assertEqual(re.findall(r"-D_FORTIFY_SOURCE=(\d)", command), levels, command)
                self.assertIn(" -fstack-protector-strong -fstack-clash-protection ", command)


if __name__ == "__main__":
    harness.main()

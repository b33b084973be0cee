"""CPUs without x86-64-v2, such as QEMU's default: the programs name what they lack.

`test_old_cpu.py THOLE [CASE]`"""
import subprocess
import unittest

import harness


class OldCpu(unittest.TestCase):
    def on(self, cpu, program):
        harness.need_programs("qemu-x86_64")
        return subprocess.run(["qemu-x86_64", "-cpu", cpu, program, "--help"], text=True,
                              capture_output=True, timeout=120)

    def test_both_programs_name_only_the_missing_instructions(self):
        for program in harness.THOLE, harness.THOLE + "-bench":
            for cpu, missing in [("qemu64", "SSSE3, SSE4.1, SSE4.2, POPCNT."),
                                 ("Nehalem,-popcnt", "POPCNT.")]:
                done = self.on(cpu, program)
                self.assertEqual((done.returncode, done.stdout), (3, ""), done.stderr)
                self.assertIn(f"lacks {missing}", done.stderr)

    def test_the_oldest_supported_cpu_runs_the_program(self):
        self.assertEqual(self.on("Nehalem", harness.THOLE).returncode, 0)


if __name__ == "__main__":
    harness.main()

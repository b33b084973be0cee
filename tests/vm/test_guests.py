"""Clusters in guests: what was acknowledged survives a power cut, unless disks ignore flushes.

`test_guests.py THOLE [CASE]`"""
import os
import re
import shutil
import subprocess
import sys
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "support"))
import cases  # noqa: E402

THOLE = os.path.abspath(sys.argv.pop(1))
ALL_READ = re.compile(r"^3000 of them read back", re.M)


class Guests(unittest.TestCase):
    def setUp(self):
        if shutil.which("qemu-system-x86_64") is None:
            self.skipTest("missing: qemu-system-x86_64 (Debian package qemu-system-x86)")

    def run_guests(self, *options, code=0, typed="", emulated=True):
        """Returns what the run printed. Where KVM does not work, trying it takes 20 s."""
        options += ("--accel", "tcg") if emulated else ()
        done = subprocess.run([sys.executable, os.path.join(HERE, "vm.py"), "--thole", THOLE,
                               *options], input=typed, text=True, capture_output=True, timeout=800)
        print(done.stdout)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def test_virtio(self):
        said = self.run_guests("--net", "virtio", emulated=False)
        self.assertRegex(said, ALL_READ)
        self.assertEqual(said.count("driver net_virtio"), 3)

    def test_af_xdp(self):
        said = self.run_guests("--net", "af_xdp")
        self.assertRegex(said, ALL_READ)
        self.assertEqual(said.count("driver net_af_xdp"), 3)

    def test_a_guest_and_two_processes(self):
        said = self.run_guests("--guests", "1", "--hosts", "2", "--net", "vfio")
        self.assertRegex(said, ALL_READ)
        self.assertEqual(re.findall(r"^(\w+): disk ", said, re.M), ["vm1", "host2", "host3"])

    def test_shell_is_a_client(self):
        said = self.run_guests("--up", "--guests", "1", "--net", "af_packet",
                               typed="echo hello | thole append && thole read\n")
        self.assertRegex(said, r"\n0\nhello\n")

    def test_power_cut_of_the_only_node(self):
        said = self.run_guests("--guests", "1", "--cut", "all")
        self.assertRegex(said, r"\n(\d+) records acknowledged\n\1 of them read back")

    def test_disks_that_ignore_flushes_lose_records(self):
        said = self.run_guests("--guests", "1", "--cut", "all", "--ignore-flushes", code=1)
        self.assertRegex(said, r"\n[1-9]\d* records acknowledged\n0 of them read back")


if __name__ == "__main__":
    cases.main()

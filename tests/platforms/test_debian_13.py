"""Debian 13, with DPDK 24.11, in a folder beside the build: the quick start, the packages, and a
guest whose node drives a NIC. It tests the commit that is checked out.

`test_debian_13.py THOLE [CASE]`"""
import os
import stat
import unittest

import harness
from harness.commands import assert_report_at_worst_late
from harness.platforms import debian_root


class Debian13(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        debian_root.skip_unless_possible()
        cls.root = harness.scratch_folder(cls.addClassCleanup)
        os.chmod(cls.root, 0o755)
        debian_root.make(cls.root, "trixie")
        debian_root.run("git", "clone", "--quiet", harness.REPOSITORY,
                        os.path.join(cls.root, "thole"))
        cls.demo = cls.enter("./bench/quickstart.sh || [ $? -eq 1 ]")

    @classmethod
    def enter(cls, script):
        return debian_root.enter(cls.root, f"set -e; cd /thole; {script}", network="machine")

    def test_the_quick_start_loses_no_record(self):
        assert_report_at_worst_late(self, self.demo)
        self.assertRegex(self.enter("pkg-config --modversion libdpdk"), r"^24\.11")

    def test_the_packages_build_and_install(self):
        said = self.enter("engine/package/package.sh /packages; "
                          "apt-get install -y --no-install-recommends /packages/*.deb; "
                          "cd /; /usr/bin/thole --version")
        self.assertRegex(said.splitlines()[-1], r"\d+\.\d+")
        files = os.listdir(os.path.join(self.root, "packages"))
        self.assertCountEqual([name.split("_")[0] for name in files], [
            "libthole-dev", "libthole-dpdk0", "libthole-java", "libthole0", "python3-thole",
            "thole"])

    def test_a_guest_drives_a_card(self):
        os.makedirs(os.path.join(self.root, "dev/net"), exist_ok=True)
        os.mknod(os.path.join(self.root, "dev/net/tun"), stat.S_IFCHR | 0o666,
                 os.stat("/dev/net/tun").st_rdev)
        said = self.enter("tests/vm/run.sh --guests 1 --hosts 2 --card e1000e --net vfio "
                          "--accel tcg --no-measure")
        self.assertIn("driver net_e1000_em", said)
        self.assertRegex(said, r"\n(\d+) records acknowledged\n\1 of them read back")


if __name__ == "__main__":
    harness.main()

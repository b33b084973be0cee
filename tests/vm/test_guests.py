"""Clusters in guests: what was acknowledged survives a power cut, unless disks ignore flushes.

`test_guests.py THOLE [CASE]`"""
import os
import re
import subprocess
import sys
import tempfile
import unittest

import harness

VM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "vm.py")
ALL_READ = re.compile(r"^4500 of them read back", re.M)


class Guests(unittest.TestCase):
    def setUp(self):
        harness.need_programs("qemu-system-x86_64")

    def run_guests(self, *options, code=0, typed="", emulated=True):
        """Returns what the run printed. Where KVM does not work, trying it takes 20 s."""
        options += ("--accel", "tcg") if emulated else ()
        done = subprocess.run([sys.executable, VM, "--thole", harness.THOLE, *options],
                              input=typed, text=True, capture_output=True, timeout=800)
        print(done.stdout)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def run_card(self, driver, *options):
        """One guest, which leads two processes of this machine."""
        said = self.run_guests("--guests", "1", "--hosts", "2", "--no-measure", *options)
        self.assertRegex(said, ALL_READ)
        self.assertIn(f"driver {driver} ", said)
        return said

    def test_virtio(self):
        said = self.run_guests("--net", "virtio", emulated=False)
        self.assertRegex(said, ALL_READ)
        self.assertEqual(said.count("driver net_virtio"), 3)

    def test_two_groups_on_two_virtio_queues_survive_a_power_cut_of_all_guests(self):
        said = self.run_guests("--groups", "2", "--no-measure", "--cut", "all")
        self.assertRegex(said, r"\n(\d+) records acknowledged\n\1 of them read back")
        self.assertEqual(said.count("driver net_virtio"), 6)
        self.assertRegex(said, r"\nqueue 1 of vm1 has received [1-9]\d{3,} frames")

    def run_three_groups(self, driver: str, *options: str) -> list[tuple[int, int]]:
        """Returns the frames that each queue has received, and those that were handed over."""
        said = self.run_guests("--guests", "1", "--groups", "3", "--no-measure", "--cut", "all",
                               *options)
        self.assertRegex(said, r"\n([1-9]\d*) records acknowledged\n\1 of them read back")
        self.assertEqual(said.count(f"driver {driver} "), 3)
        self.assertEqual(said.count("hash of the UDP port"), 3 if "--rss" in options else 0)
        queues = re.findall(r"\nqueue \d of vm1 has received ([1-9]\d*) frames, (\d+) of", said)
        self.assertEqual(len(queues), 3)
        return [(int(frames), int(handed_over)) for frames, handed_over in queues]

    def test_three_groups_on_vmxnet3_which_needs_four_queues(self) -> None:
        self.run_three_groups("net_vmxnet3", "--card", "vmxnet3")

    def test_rss_of_virtio_brings_frames_to_the_queue_of_their_group(self) -> None:
        """With a wrong hash, all frames of a group's writer would be handed over. Some are anyway,
        by the port's own thread, while a group waits for the guest's only CPU."""
        for frames, handed_over in self.run_three_groups("net_virtio", "--rss"):
            self.assertLess(handed_over, 0.9 * frames)

    def test_af_xdp(self):
        said = self.run_guests("--one-card")
        self.assertRegex(said, ALL_READ)
        self.assertEqual(said.count("driver net_af_xdp"), 3)
        self.assertEqual(said.count("keeps its TCP connection"), 6)
        self.assertIn("vm3: port shares the kernel's address", said)
        self.assertRegex(said, r"\nmember .* no: in use +no: in use ")
        self.assertRegex(said, r"\nbond0 .* no: kind ")

    def test_a_guest_and_two_processes(self):
        said = self.run_card("net_virtio", "--net", "vfio")
        self.assertEqual(re.findall(r"^(\w+): disk ", said, re.M), ["vm1", "host2", "host3"])

    def test_e1000e_with_uio_and_jumbo_frames(self):
        self.run_card("net_e1000_em", "--card", "e1000e", "--mtu", "9000")

    def test_e1000e_with_vfio(self):
        self.run_card("net_e1000_em", "--card", "e1000e", "--net", "vfio")

    def test_vmxnet3_with_uio(self):
        self.run_card("net_vmxnet3", "--card", "vmxnet3")

    def test_vmxnet3_with_vfio(self):
        self.run_card("net_vmxnet3", "--card", "vmxnet3", "--net", "vfio")

    def test_igb_with_uio_and_jumbo_frames(self):
        self.run_card("net_e1000_igb", "--card", "igb", "--mtu", "9000")

    def test_igb_with_vfio(self):
        self.run_card("net_e1000_igb", "--card", "igb", "--net", "vfio")

    def test_igb_with_zero_copy_af_xdp(self):
        self.assertIn("zero copy", self.run_card("net_af_xdp", "--card", "igb", "--net", "af_xdp"))

    def test_card_with_a_small_mtu_on_another_numa_node(self):
        said = self.run_card("net_virtio", "--numa", "--mtu", "1460")
        self.assertIn(" mtu 1460,", said)
        self.assertIn("its NIC on NUMA node 1, and its buffers on 1", said)

    def test_node_ends_when_its_card_stops_sending(self):
        said = self.run_guests("--guests", "1", "--hosts", "2", "--card", "e1000e", "--stop-card",
                               code=3)
        self.assertIn("has sent none of its packets", said)
        self.assertIn("node ended with code 5", said)

    def test_crash_of_a_leader_on_pci_needs_no_timeout(self) -> None:
        said = self.run_guests("--guests", "2", "--hosts", "1", "--crash")
        self.assertEqual(said.count("driver net_virtio"), 2)

    def test_nvme_without_its_cache_loses_nothing(self):
        said = self.run_guests("--guests", "1", "--no-measure", "--cut", "all", "--disk", "nvme")
        self.assertRegex(said, r"\n(\d+) records acknowledged\n\1 of them read back")

    def test_nvme_with_its_cache_is_refused(self):
        said = self.run_guests("--guests", "1", "--no-measure", "--cut", "all", "--disk",
                               "nvme-cached", code=3)
        self.assertIn("write-cache=off", said)

    def test_shell_is_a_client(self):
        said = self.run_guests("--up", "--guests", "1", "--net", "af_packet",
                               typed="echo hello | thole append && thole read\n")
        self.assertRegex(said, r"\n0\nhello\n")

    def test_console_runs_a_program_of_ones_own_across_a_fault(self):
        source = os.path.join(harness.REPOSITORY, "engine")
        libraries = os.path.join(os.path.dirname(harness.THOLE), "engine/client")
        with tempfile.TemporaryDirectory() as folder:
            program = os.path.join(folder, "example")
            subprocess.run(["cc", f"{source}/examples/example.c", f"-I{source}/client",
                            f"-L{libraries}", "-lthole", "-o", program], check=True)
            said = self.run_guests("--up", "--guests", "1", "--net", "af_packet", "--copy", program,
                                   typed=f"""
                thole lab cut vm1 home; thole status >/dev/null; echo cut: $?; thole lab heal
                echo 'example $THOLE_CONFIG guest 2 >/dev/null; printf "a\tb"; exit 7' | console vm1
                echo " console: $?"; console vm2; echo wrong: $?
                {program} $THOLE_CONFIG host 1 >/dev/null; thole read
                """)
        self.assertIn("cut: 1\n", said)
        self.assertIn("\na\tb console: 7\nwrong: 2\nguest 1\nguest 2\nhost 1\n", said)

    def test_power_cut_of_the_only_node(self):
        said = self.run_guests("--guests", "1", "--no-measure", "--cut", "all")
        self.assertRegex(said, r"\n(\d+) records acknowledged\n\1 of them read back")

    def test_disks_that_ignore_flushes_lose_records(self):
        said = self.run_guests("--guests", "1", "--no-measure", "--cut", "all", "--ignore-flushes",
                               code=1)
        self.assertRegex(said, r"\n[1-9]\d* records acknowledged\n0 of them read back")


if __name__ == "__main__":
    harness.main()

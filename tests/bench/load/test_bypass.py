"""bench/bypass: its rows, its failures, and what it leaves behind."""
import contextlib
import glob
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import harness
from harness import network

SCRIPT = os.path.join(harness.REPOSITORY, "bench", "bypass")
SHORT = ["--rounds", "1", "--seconds", "0.02", "--clients", "3"]


class Bypass(harness.Case):
    def start(self, *words):
        return self.background("--build", harness.BUILD, *words, program=SCRIPT)

    def rows_of(self, done, code=0):
        self.assert_exit(done, code)
        self.assertEqual(os.listdir(self.folder), [])
        found = self.object_of(done)
        return {row["name"]: row for key in ("rows", "floor_rows", "cluster_rows", "durable_rows")
                for row in found[key]}

    def test_every_row_has_latency_rate_and_cpu_time(self):
        network.need()
        self.measure("udp-waiting", "udp-polling", "vhost", "memif")

    def test_af_xdp_is_compared_with_split_runs_and_bare_sockets(self):
        network.need()
        rows = self.measure("udp-1500", "af_xdp", "xdp-sockets")
        rates = {name: row["figures"]["large_per_s"][0] for name, row in rows.items()}
        for name in "udp-1500", "xdp-sockets":
            self.assertEqual(rows[name]["figures"]["xdp_ratio"], [rates["af_xdp"] / rates[name]])

    def test_three_nodes_replicate_over_each_port(self):
        network.need()
        for name in "3-udp-1500", "3-af_xdp-durable", "3-virtio":
            self.assertEqual(self.measure(name)[name]["nodes"], 3)

    def test_the_leader_has_its_cpu_time_for_a_request_on_each_port(self):
        network.need()
        rows = self.rows_of(self.finished(self.start(
            "3-udp-veth-durable", "3-af_xdp-durable", "3-virtio-durable", *SHORT, "--leader-cpu",
            "--json")))
        for row in rows.values():
            self.assertGreater(row["figures"]["clients_3_leader_cpu_ns"][0], 0)
        switch = rows["3-virtio-durable"]["switch"]
        if switch["other_count"] > 0:
            self.assertLess(switch["disk_interrupt_share"] or 0, 1)

    def test_the_baseline_of_af_xdp_is_udp_on_the_same_interfaces(self):
        network.need()
        for udp, xdp, mode in [("udp-veth", "af_xdp", "native"),
                               ("3-udp-veth", "3-af_xdp", "generic")]:
            rows = self.measure(udp, xdp)
            self.assertEqual([rows[udp]["xdp_mode"], rows[xdp]["xdp_mode"]], [None, mode])
            udp_ns, xdp_ns = (row["figures"]["commit_p50_ns"][0] for row in rows.values())
            self.assertEqual(rows[xdp]["figures"]["commit_p50_ratio"], [xdp_ns / udp_ns])

    def test_many_clients_are_compared_with_udp_on_veth_at_the_same_durability(self):
        network.need()
        rows = self.measure("udp-veth", "vhost", "udp-veth-durable", "vhost-durable")
        for suffix in "", "-durable":
            udp, vhost = (rows[name + suffix]["figures"] for name in ("udp-veth", "vhost"))
            self.assertEqual(vhost["clients_3_ratio"],
                             [vhost["clients_3_per_s"][0] / udp["clients_3_per_s"][0]])
            self.assertTrue(0 < vhost["clients_3_p50_ns"][0] <= vhost["clients_3_p99_ns"][0])
            self.assertTrue(0 < vhost["clients_3_busy_share"][0] <= 1)
            self.assertEqual(udp["clients_3_verified_share"], [1])

    def test_nodes_and_program_take_equal_turns_and_the_bridge_has_no_firewall(self):
        network.need()
        process = self.background("-c", str(min(os.sched_getaffinity(0))), SCRIPT, "--build",
                                  harness.BUILD, "3-udp-1500", "--seconds", "100",
                                  program="taskset")

        def pollers():
            children = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text("ascii")
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # A tool has ended.
                found = [thread for pid in children.split()
                         for thread in Path(f"/proc/{pid}/task").iterdir()
                         if (thread / "comm").read_bytes() in (b"thole-core\n", b"library-load\n")]
                return found if len(found) == 4 else None
        threads = harness.wait_for(pollers, "three nodes and the program")
        self.assertEqual({os.getsid(int(one.name)) for one in threads}, {os.getsid(process.pid)})
        harness.wait_for(lambda: len({
            line for one in threads for file in one.glob("sched")
            for line in re.findall(r"se\.slice.*", file.read_text("ascii"))}) <= 1, "equal slices")
        for setting in glob.glob("/proc/sys/net/bridge/bridge-nf-call-iptables"):
            self.assertEqual(subprocess.check_output(
                ["nsenter", f"--net=/proc/{process.pid}/ns/net", "cat", setting]), b"0\n")
        process.send_signal(signal.SIGINT)
        self.assert_exit(self.finished(process), 130)

    def test_durable_rows_have_default_nodes_and_a_program_that_waits(self):
        network.need()
        build = Path(harness.scratch_folder(self.addCleanup))
        (build / "engine").symlink_to(Path(harness.BUILD, "engine").resolve())
        speed = Path("bench", "speed")
        for name in "thole", speed / "library-load", speed / "many-clients":
            (build / name).parent.mkdir(parents=True, exist_ok=True)
            (build / name).write_text(f'#!/bin/sh\necho "$(nproc) {name} $*" >>"{build}/calls"\n'
                                      f'exec "{Path(harness.BUILD, name).resolve()}" "$@"\n')
            (build / name).chmod(0o755)
        self.rows_of(self.finished(self.start("3-udp-durable", *SHORT, "--json", "--build", build)))
        calls = (build / "calls").read_text()
        self.assertNotRegex(calls, "--cpu|--idle")
        self.assertEqual(re.findall(r"(?m)^(\d+) bench/.* wait ", calls),
                         [str(len(os.sched_getaffinity(0)))] * 2)

    def measure(self, *names):
        rows = self.rows_of(self.finished(
            self.start(*names, *SHORT, "--json", "--durability", "dsync")))
        self.assertEqual(tuple(rows), names)
        for row in filter(lambda row: row["nodes"] > 0, rows.values()):
            for key in "commit_p50_ns", "large_per_s", "small_node_cpu_ns", "small_client_cpu_ns":
                self.assertGreater(row["figures"][key][0], 0)
            self.assertEqual(row["figures"]["commit_verified_share"], [1])
            self.assertGreater(row["figures"]["large_verified_share"][0], 0)
        return rows

    def test_an_ordinary_user_gets_all_rows_but_those_for_root(self):
        done = harness.HERE.run(*harness.PLAIN_USER, "/usr/bin/python3", SCRIPT, *SHORT, "--build",
                                harness.BUILD, "--dir", "/tmp", capture_output=True, text=True)
        if "can't open file" in done.stderr:
            self.skipTest("an ordinary user cannot read the repository")
        self.assert_exit(done, 0)
        self.assertRegex(done.stdout, r"af_xdp \(root\) +- .*\n +vhost +\d.*\n +memif +\d")

    def test_a_row_that_fails_makes_the_command_fail(self):
        build = Path(harness.scratch_folder(self.addCleanup))
        library = Path("engine", "client", "libthole.so.0")
        for name in "thole", Path("bench", "speed", "library-load"), library:
            (build / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(Path(harness.BUILD, name), build / name)
        (build / library).with_name("libthole-dpdk.so.0").symlink_to(library.name)  # Without ports.
        process = self.background("--build", build, *SHORT, "--json", "udp-waiting", "memif",
                                  "--clients", "0", program=SCRIPT,
                                  env={**os.environ, "LD_LIBRARY_PATH": ""})
        rows = self.rows_of(self.finished(process), 1)
        self.assertIn("libthole-dpdk0", rows["memif"]["failure"])
        self.assertEqual((rows["memif"]["figures"], rows["udp-waiting"]["failure"]), ({}, None))

    def test_a_wrong_folder_is_refused_before_any_row(self):
        for flag, code, word in ("--build", 3, "ninja -C"), ("--dir", 2, "--dir"):
            done = self.finished(self.start(*SHORT, flag, self.path("missing")))
            self.assert_exit(done, code, word)
            self.assertEqual(done.stdout, "")

    def test_an_interrupt_leaves_no_process_and_no_file(self):
        process = self.start("memif", "--seconds", "100")
        listing = Path(f"/proc/{process.pid}/task/{process.pid}/children")
        folder = harness.wait_for(lambda: glob.glob(f"/proc/{process.pid}/cwd/link.lock") and
                                  os.readlink(f"/proc/{process.pid}/cwd"), "the program connects")
        children = [f"/proc/{pid}" for pid in listing.read_text("ascii").split()]
        self.assertEqual(len(children), 2)
        process.send_signal(signal.SIGINT)
        self.assert_exit(self.finished(process), 130)
        self.assertEqual([*filter(os.path.exists, [folder, *children]), *os.listdir(self.folder)],
                         [])

    def sends_for_a_commit(self, row):
        """The system calls with which node and program send. A run has a few for its start."""
        path = os.path.join(harness.scratch_folder(self.addCleanup), "calls")
        for _, duration in harness.longer_and_longer(50):
            seconds = int(duration.removesuffix("ms")) / 1000
            rows = self.rows_of(self.finished(self.background(
                "-f", "--seccomp-bpf", "-o", path, "-e", "trace=/^send,write", SCRIPT, row,
                "--build", harness.BUILD, "--rounds", "1", "--seconds", str(seconds), "--json",
                "--clients", "0", program="strace")))
            commits = rows[row]["figures"]["commit_per_s"][0] * seconds
            if commits >= 100:
                return len(re.findall(r"(?m)^\d+ +\w+\(", Path(path).read_text("ascii"))) / commits

    @harness.part("measure")
    def test_a_commit_needs_system_calls_over_udp_and_none_over_memif(self):
        harness.need_programs("strace")
        self.assertGreaterEqual(self.sends_for_a_commit("udp-polling"), 2)
        self.assertLess(self.sends_for_a_commit("memif"), 1)


if __name__ == "__main__":
    harness.main()

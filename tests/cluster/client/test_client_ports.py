"""Clients on DPDK ports: the library in C and Python, and the commands."""
import ctypes
import errno
import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import harness
from harness import cluster, library, network, thole

PROGRAMS = os.path.join(harness.REPOSITORY, "tests", "cluster", "client", "port_programs.py")
FILE_COPY = os.path.join(harness.BUILD, "tests", "cluster", "file_copy")


class Case(cluster.Light):
    def launch(self, made, name, net, **environment):
        process = self.enterContext(made.place.popen(
            sys.executable, "-B", PROGRAMS, name, made.path, net, text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            env={**os.environ, "PYTHONPATH": library.PYTHON_PATH, **environment}))
        self.addCleanup(process.kill)
        return process

    def program(self, *arguments, **environment):
        return self.finished(self.launch(*arguments, **environment))

    def command(self, made, net, name, *words, **more):
        return thole(name, "-c", made.path, *words, env={**os.environ, "THOLE_NET": net}, **more)

    def assert_writers_are_verified(self, made, net, **more):
        """A sweep whose generator blocks, and a run whose generator polls."""
        for command, idle in ("sweep", "block"), ("run", "yield"):
            for duration in harness.longer_and_longer(300):
                done = thole("bench", command, "-c", made.path, "--net", net, "--writers", "40",
                             "--rate", "2k", "--idle", idle, "--warmup", "0s", "--json", *duration,
                             **more)
                if not harness.none_was_answered(done):
                    break
            self.assertIn(done.returncode, (0, 1), done.stderr)
            result = self.object_of(done)
            result = result["points"][0]["runs"][0]["result"] if command == "sweep" else result
            self.assertIn(net.split(":")[0], result["config"]["client"])
            self.assertEqual(result["config"]["writers"], 40)
            self.assertNotEqual(result["config"]["frames"], "plain")
            self.assertGreaterEqual(result["verify"]["acked"], max(result["counts"]["acked"], 40))
            for wrong in "lost", "duplicated", "out_of_order", "damaged", "unread":
                self.assertEqual(result["verify"][wrong], 0, wrong)


class Settings(Case):
    def open(self, size, tail=b"", **members):
        """The errno of thole_client_open() for a struct of this size."""
        native = library.thole._native
        known = native.Settings(size=size, addresses=b"127.0.0.1:9", cluster=1, **members)
        memory = ctypes.create_string_buffer(bytes(known) + tail)
        error = native.Error()
        client = native.library.thole_client_open(native.Settings.from_buffer(memory), error)
        self.assertEqual(bool(client), error.code == 0)
        return error.code

    def test_older_and_newer_structs_work_unless_they_ask_for_more(self):
        settings = library.thole._native.Settings
        size = ctypes.sizeof(settings)
        self.assertEqual(self.open(size, net=b"wrong"), errno.EINVAL)
        self.assertEqual(self.open(settings.net.offset, net=b"wrong"), 0)
        self.assertEqual(self.open(size + 16, bytes(16)), 0)
        self.assertEqual(self.open(size + 16, bytes(15) + b"\1"), errno.E2BIG)
        for wrong in 0, 8, size - 1, 1 << 40:
            self.assertEqual(self.open(wrong), errno.EINVAL)

    def test_a_wrong_variable_is_refused_unless_the_setting_replaces_it(self):
        made = self.cluster(1)
        self.assert_exit(self.program(made, "lines", "", THOLE_NET="xdp"), 1, "THOLE_NET", "af_xdp")
        self.assert_exit(self.program(made, "lines", " UDP\r\n", THOLE_NET="xdp"), 0)
        for name in "append", "read", "status":
            self.assert_exit(self.command(made, "af_xdp:eth9", name), 2, "THOLE_NET", "address=")

    def test_without_the_dpdk_library_the_error_names_its_package(self):
        if "libthole-dpdk" in subprocess.getoutput("/sbin/ldconfig -p"):
            self.skipTest("libthole-dpdk is installed")
        alone = shutil.copy(os.environ["THOLE_LIBRARY"], self.folder)
        done = self.program(self.cluster(1), "lines", "memif:link", THOLE_LIBRARY=alone,
                            LD_LIBRARY_PATH="")
        self.assert_exit(done, 1, f"Errno {errno.ENOTSUP}", "apt install libthole-dpdk0")

    @harness.part("network")
    def test_a_program_that_exports_a_dpdk_of_its_own_is_refused(self):
        subprocess.run(["cc", "-shared", "-xc", "-", "-o", self.path("own.so")], check=True,
                       input=b"int rte_eal_tailq_register(void) { return -1; }")
        done = self.program(self.cluster(1), "lines", "memif:link", LD_PRELOAD=self.path("own.so"))
        self.assert_exit(done, 1, f"Errno {errno.ENOTSUP}", "statically")


@harness.part("network")
class Socket(Case):
    def test_a_thousand_tails_get_a_record(self):
        self.assert_exit(self.program(self.healthy(count=1)[0], "tails", "udp"), 0)


@harness.part("network")
class Memif(Case):
    KIND, OTHER_KIND, SOCKET_TYPE = "memif", "vhost", socket.SOCK_SEQPACKET

    def linked(self, *flags, **more):
        """One durable node, which no kernel socket reaches."""
        made = self.cluster(1, size="32MiB", raft=cluster.HASTY, **more)
        self.socket = os.path.relpath(os.path.join(made.folder, "link"))
        self.net = f"{self.KIND}:{self.socket}"
        made.format()
        made[1].flags = ["--net", self.net, *flags]
        made[1].start()
        return made

    def test_threads_and_tasks_use_keys_groups_reads_and_locks(self):
        made = self.linked(groups=2)
        self.assert_exit(self.program(made, "features", self.net), 0)
        self.assertEqual(made[1].stop(), 0)

    def test_a_client_touches_its_memory_at_the_open(self):
        self.assert_exit(self.program(self.linked(), "touches", self.net), 0)

    def test_an_event_loop_wakes_on_the_port_of_the_variable(self):
        self.assert_exit(self.program(self.linked(), "event_loop", "", THOLE_NET=self.net), 0)

    def test_a_thousand_tails_get_a_record(self):
        self.assert_exit(self.program(self.linked(), "tails", self.net), 0)

    def test_a_large_record_and_a_large_batch_come_back(self):
        self.assert_exit(self.program(self.linked(), "large", self.net), 0)

    def test_the_application_keeps_its_cpus_signals_output_and_exit_code(self):
        done = self.program(self.linked(), "undisturbed", self.net)
        self.assertEqual((done.returncode, done.stderr), (42, ""))
        numbers = [int(line) for line in done.stdout.splitlines()]
        self.assertEqual(numbers, list(range(numbers[-1] + 1)))

    def test_an_application_may_start_dpdk_itself(self):
        self.assert_exit(self.program(self.linked(), "own_eal", self.net), 0)

    def test_a_client_connects_through_another_name_of_the_socket(self):
        made = self.linked()
        os.symlink("link", self.socket + "2")
        self.assert_exit(self.command(made, self.net + "2", "append", input="served\n"), 0)

    def test_either_end_outlives_the_other(self):
        made = self.linked()
        writer = self.launch(made, "lines", self.net)
        for offset, end in enumerate([None, made[1].kill, made[1].stop]):
            if end:
                end()
            print("line", file=writer.stdin, flush=True)
            if end:
                made[1].start()
            self.assertEqual(writer.stdout.readline(), f"{offset}\n")
        self.assert_exit(self.command(made, self.net, "read"), 3, "another process")
        writer.kill()
        writer.wait()
        self.assertEqual(self.command(made, self.net, "read").stdout.split(), ["line"] * 3)

    def test_a_node_survives_clients_that_leave_while_it_polls(self):
        made = self.linked("--idle", "spin")
        # On one CPU the driver's thread interrupts the poll loop, also within a burst.
        for thread in os.listdir(f"/proc/{made[1].process.pid}/task"):
            os.sched_setaffinity(int(thread), [min(os.sched_getaffinity(0))])
        self.assert_exit(self.program(made, "reopen", self.net), 0)
        self.assertEqual(made[1].stop(), 0)

    def test_a_node_survives_a_client_that_leaves_before_it_is_accepted(self):
        made = self.linked()
        made[1].pause()
        with socket.socket(socket.AF_UNIX, self.SOCKET_TYPE) as impatient:
            impatient.connect(self.socket)
        made[1].resume()
        self.assert_exit(self.command(made, self.net, "append", input="served\n"), 0)

    def test_a_node_survives_a_client_that_leaves_while_the_node_exits(self):
        harness.need_programs("strace")
        if os.geteuid() != 0:
            self.skipTest("tracing a process that runs needs root")
        made = self.linked()
        with socket.socket(socket.AF_UNIX, self.SOCKET_TYPE) as late:
            late.connect(self.socket)
            if self.KIND == "memif":
                self.assertTrue(late.recv(128))  # The driver's greeting.
            tracer = self.enterContext(subprocess.Popen(
                ["strace", "-p", str(made[1].process.pid), "-e", "trace=exit_group", "-e",
                 "signal=none", "-e", "inject=exit_group:delay_enter=500ms"],
                stderr=subprocess.PIPE))
            self.assertIn(b"attached", tracer.stderr.readline())
            made[1].process.terminate()
            self.assertEqual(tracer.stderr.read(10), b"exit_group")
        self.assertEqual(made[1].wait_end(), 0)

    def test_neither_a_close_nor_an_open_hangs_on_a_stopped_node(self):
        made = self.linked()
        writer = self.launch(made, "lines", self.net)
        print("line", file=writer.stdin, flush=True)
        self.assertEqual(writer.stdout.readline(), "0\n")
        made[1].pause()
        self.assert_exit(self.finished(writer), 0)
        self.assertIn(self.command(made, self.net, "read").returncode, (3, 4))
        made[1].resume()
        self.assertEqual(self.command(made, self.net, "read").stdout.split(), ["line"])

    def test_commands_use_the_port_of_the_variable(self):
        made = self.linked(groups=2)
        for words, stdin, stdout in [(["append"], "a\nb\n", "0\n1\n"), (["read"], "", "a\nb\n"),
                                     (["lock", "one", "--", "echo", "held"], "", "held\n")]:
            done = self.command(made, self.net, words[0], "--group", "1", *words[1:], input=stdin)
            self.assertEqual((done.returncode, done.stdout), (0, stdout), done.stderr)
        self.assert_exit(self.command(made, self.net, "status"), 0)
        backup = ["backup", "-o", self.path("backup")]
        self.assert_exit(self.command(made, self.net, *backup), 0)
        self.assertTrue(os.path.exists(self.path("backup.1")))
        self.assert_exit(self.command(made, self.net, *backup, "--group", "1"), 0)

    def test_the_benchmark_asks_and_verifies_through_its_port(self):
        made = self.linked(groups=2)
        elsewhere = os.path.join(made.folder, "elsewhere.ini")  # It cannot read the log's file.
        Path(elsewhere).write_text(Path(made.path).read_text("ascii").replace("= n1", "= far"),
                                   "ascii")
        done = thole("bench", "run", "-c", elsewhere, "--net", self.net, "--closed", "--duration",
                     "300ms", "--warmup", "0s", "--json")
        self.assert_exit(done, 0)
        result = self.object_of(done)
        self.assertIn(self.KIND, result["config"]["client"])
        self.assertGreater(result["counts"]["acked"], 0)
        self.assertGreaterEqual(result["verify"]["acked"], result["counts"]["acked"])
        self.assertEqual(result["verify"]["lost"], 0)

    def test_the_writers_of_the_benchmark_share_its_port(self):
        self.assert_writers_are_verified(self.linked(groups=2), self.net)

    def test_a_wrong_socket_is_refused_with_its_cause(self):
        made = self.linked()
        for net, code, word in [(self.net + "2", 4, "no node listens"),
                                (self.net + "2/link", 3, "folder"),
                                (f"{self.OTHER_KIND}:{self.socket}", 3, "same kind")]:
            self.assert_exit(self.command(made, net, "read"), code, word)
        second = self.cluster(1)
        second.format()
        for path, word in (self.socket, "another process"), (second.path, "no socket"):
            self.assert_exit(thole("start", "-c", second.path, "--node", "1", "--net",
                                   f"{self.KIND}:{os.path.relpath(path)}"), 3, word)
        self.assert_exit(self.command(made, self.net, "append", input="still served\n"), 0)


class Vhost(Memif):
    KIND, OTHER_KIND, SOCKET_TYPE = "vhost", "memif", socket.SOCK_STREAM


@harness.part("network")
class AfPacket(Case):
    KIND = "af_packet"

    def on_segment(self, nodes_kind, *flags, **more):
        """Three durable nodes. The kernel of the host `app` has no address."""
        network.need()
        hosts = network.Network(["n1", "n2", "n3", "home", "app"])
        self.addCleanup(hosts.close)
        made = self.cluster(net=hosts, size="64MiB", **more)
        made.format()
        for name in ["app"] if nodes_kind == "udp" else ["app", "n1", "n2", "n3"]:
            hosts[name].run("ip", "address", "flush", "dev", "eth0")
        for node in made.nodes:
            node.start("--net", "udp" if nodes_kind == "udp" else f"{nodes_kind}:eth0", *flags)
        self.app = hosts["app"]
        self.net = f"{self.KIND}:eth0,address={hosts.address('app')}"
        made.wait_healthy()
        return made

    def test_an_early_client_gets_early_outcomes_and_reads_its_records(self):
        made = self.on_segment(self.KIND, "--slow-disk", "5ms")
        made.place = self.app
        self.assert_exit(self.program(made, "early", self.net), 0)

    def test_a_file_is_appended_through_the_leaders_death_and_read_back(self):
        made = self.on_segment(self.KIND)
        content = Path(harness.THOLE).read_bytes()
        half, more = len(content) // 2, len(content) // 2 + 30000
        copy = self.enterContext(self.app.popen(FILE_COPY, made.path, self.net,
                                                stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.addCleanup(copy.kill)
        copy.stdin.write(content[:half])  # It holds 64 records, so the others are committed.
        leader = made[made.wait_healthy()["leader"]]
        leader.pause()
        copy.stdin.write(content[half:more])
        leader.kill()
        found = copy.communicate(content[more:], harness.PATIENCE_S)[0]
        self.assertEqual((copy.returncode, len(found)), (0, len(content)))
        self.assertTrue(found == content)
        made.wait_other_leader(leader.number)

    def test_an_application_may_start_dpdk_itself(self):
        made = self.on_segment("udp")
        made.place = self.app
        self.assert_exit(self.program(made, "own_eal", self.net), 0)

    def test_a_thousand_tails_get_a_record(self):
        made = self.on_segment("udp")
        made.place = self.app
        self.assert_exit(self.program(made, "tails", self.net), 0)

    def test_a_large_record_and_a_large_batch_come_back(self):
        made = self.on_segment(self.KIND)
        made.place = self.app
        self.assert_exit(self.program(made, "large", self.net), 0)

    def test_the_writers_of_the_benchmark_share_its_port(self):
        self.assert_writers_are_verified(self.on_segment(self.KIND), self.net, place=self.app)

    def test_the_benchmark_needs_no_address_of_the_kernel(self):
        made = self.on_segment(self.KIND)
        done = thole("bench", "run", "-c", made.path, "--net", self.net, "--closed", "--duration",
                     "300ms", "--warmup", "0s", "--json", place=self.app)
        self.assert_exit(done, 0)
        self.assertGreater(self.object_of(done)["verify"]["acked"], 0)

    def test_threads_and_tasks_use_keys_groups_reads_and_locks(self):
        made = self.on_segment("udp", groups=2)
        made.place = self.app
        self.assert_exit(self.program(made, "features", self.net), 0)
        self.assert_exit(self.program(made, "event_loop", self.net), 0)


class AfXdp(AfPacket):
    KIND = "af_xdp"


if __name__ == "__main__":
    harness.main()

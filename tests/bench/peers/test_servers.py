"""The clients against real etcd, Redis and NATS, which bench/peers gets from Debian."""
import contextlib
import functools
import glob
import json
import os
import re
import signal
import subprocess
import time

import harness
from harness import processes_in, wait_for
from peers_case import PEERS, SMALL_THOLE, PeersCase


@functools.cache
def program_of(system):
    prepared = subprocess.run([PEERS, "--thole", harness.THOLE, "--prepare", "--json", system],
                              stdout=subprocess.PIPE, check=True)
    return json.loads(prepared.stdout)[system]


def listening_addresses(pids):
    """The addresses, as /proc/net shows them, on which these processes listen for TCP."""
    sockets = set()
    for link in (link for pid in pids for link in glob.glob(f"/proc/{pid}/fd/*")):
        try:
            sockets.add(os.readlink(link))
        except FileNotFoundError:
            pass  # It was closed meanwhile.
    addresses = set()
    for table in glob.glob("/proc/net/tcp*"):
        with open(table, encoding="ascii") as file:
            rows = [line.split() for line in file][1:]
        addresses |= {row[1].split(":")[0] for row in rows
                      if row[3] == "0A" and f"socket:[{row[9]}]" in sockets}
    return addresses


class Server:
    """The tests that all systems pass."""

    def command(self, *flags, program=None):
        return [harness.THOLE, "bench", "run", "--target",
                f"{self.system}:{program or program_of(self.system)}", "--closed", "--duration",
                "300ms", "--warmup", "0", "--no-floor", "--json", *flags]

    def valid_run(self, *flags, env=None):
        process = harness.thole(*self.command(*flags)[1:], cwd=self.folder, env=env)
        self.assert_exit(process, 0)
        result = self.object_of(process)
        self.assertGreater(result["counts"]["acked"], 0)
        self.assertEqual(result["counts"]["acked"], result["counts"]["sent"])
        self.assertEqual(result["verify"]["records"], result["verify"]["acked"])
        self.assert_nothing_is_left()
        return result

    def servers(self):
        return sorted(pid for pid, name in processes_in(self.folder).items()
                      if name.startswith(self.system))

    def await_load(self, process):
        # The run starts its first thread after the servers take records.
        wait_for(lambda: process.poll() is not None or
                 len(os.listdir(f"/proc/{process.pid}/task")) > 1, "the load")

    def assert_running(self, process):
        if process.poll() is not None:
            self.fail(f"the run ended with {process.returncode}: {self.finished(process).stderr}")

    def start_long_run(self):
        """Returns the run and its servers once the load has begun."""
        process = self.start(self.command("--duration", "10min"))
        self.await_load(process)
        self.assert_running(process)
        servers = self.servers()
        self.assertEqual(len(servers), 3)
        return process, servers

    def test_many_records_under_way_are_all_stored_and_proved_durable(self):
        # etcd refuses to start if it inherits a variable that contradicts a flag.
        result = self.valid_run("--clients", "1000", env={**os.environ, "ETCD_NAME": "other"})
        cannot_flush = "needs nats-server 2.10" in result["config"]["target_settings"]
        self.assertIs(result["durable"], not cannot_flush, result["durability_proof"])
        self.assertRegex(result["config"]["target_version"], r"^\d+\.\d+\.\d+")

    def test_each_writer_has_a_connection(self):
        result = self.valid_run("--writers", "5", "--clients", "12")
        self.assertEqual(result["config"]["writers"], 5)
        process = self.start(self.command("--duration", "1h", "--writers", "300", "--nodes", "1"))
        wait_for(lambda: any(len(glob.glob(f"/proc/{pid}/fd/*")) > 300 for pid in self.servers()),
                 "the connections")
        self.assertIsNone(process.poll())

    def test_the_largest_records_pass_flow_control_and_full_sockets(self):
        self.valid_run("--clients", "200", "--size", "60000", "--duration", "100ms")

    def test_one_server_takes_empty_records_without_flushing(self):
        result = self.valid_run("--nodes", "1", "--size", "0", "--durability", "memory")
        self.assertFalse(result["durable"])

    def test_early_answers_are_not_durable_and_name_their_setting(self):
        result = self.valid_run("--nodes", "1", "--ack", "early")
        self.assertFalse(result["durable"])
        self.assertIn(self.early_setting, result["config"]["target_settings"])

    def test_servers_listen_on_loopback_and_the_end_of_one_fails_the_run(self):
        process, servers = self.start_long_run()
        self.assertEqual(listening_addresses(servers), {"0100007F"})
        os.kill(servers[-1], signal.SIGKILL)
        finished = self.finished(process)
        self.assert_exit(finished, 4)
        self.assert_says(finished, "was killed by signal 9")
        self.assert_nothing_is_left()

    def test_servers_end_when_the_run_is_killed(self):
        process, _ = self.start_long_run()
        process.kill()
        wait_for(lambda: not processes_in(self.folder), "the end of the servers")


class Etcd(Server, PeersCase):
    system, early_setting = "etcd", "--unsafe-no-fsync"

    def test_records_that_are_due_together_share_a_transaction(self):
        strict = self.script("etcd", f'exec "{program_of("etcd")}" "$@" --max-txn-ops 9')
        process = self.finished(self.start(self.command("--clients", "10", program=strict)))
        self.assert_exit(process, 1, "too many operations")

    def test_a_put_that_etcd_rejects_fails_the_run_with_its_reason(self):
        strict = self.script("etcd", f'exec "{program_of("etcd")}" "$@" --max-request-bytes 1000')
        process = self.finished(self.start(self.command("--size", "2000", program=strict)))
        self.assert_exit(process, 1)
        self.assert_says(process, "request is too large")

    def stall_in_turn(self, servers):
        """Stop each server for longer than etcd's default election timeout of 1 to 2 s."""
        for pid in servers:
            with contextlib.suppress(ProcessLookupError):  # The run has ended.
                os.kill(pid, signal.SIGSTOP)
                time.sleep(2.2)
                os.kill(pid, signal.SIGCONT)
                time.sleep(0.5)

    def test_a_leader_that_stalls_for_seconds_stays_the_leader(self):
        process, servers = self.start_long_run()
        self.stall_in_turn(servers)
        self.assert_running(process)

    def test_an_election_fails_the_run(self):
        hasty = self.script("etcd", f'exec "{program_of("etcd")}" "$@" --election-timeout 1000')
        process = self.start(self.command("--duration", "10min", program=hasty))
        self.await_load(process)
        wait_for(lambda: self.stall_in_turn(self.servers()) or process.poll() is not None,
                 "the end of the run")
        finished = self.finished(process)
        self.assert_exit(finished, 1)
        self.assert_says(finished, "held an election")


class Nats(Server, PeersCase):
    system, early_setting = "nats", "file storage with the default sync_interval"

    def test_the_meters_see_the_whole_client(self):
        cost = self.valid_run("--nodes", "1")["cost_per_record"]
        self.assertGreater(cost["client_cpu_ns"], 0)
        self.assertGreater(cost["wire_bytes"], 256)


class Redis(Server, PeersCase):
    system, early_setting = "redis", "everysec"

    def test_records_that_are_due_together_share_a_command(self):
        result = self.valid_run("--nodes", "1", "--size", "0", "--clients", "100")
        self.assertLess(result["cost_per_record"]["wire_bytes"], len("$0\r\n\r\nRPUSH"))

    def test_no_record_is_acknowledged_while_all_replicas_are_stopped(self):
        process, servers = self.start_long_run()
        wait_for(self.growth_of_primary, "records")
        for pid in servers:
            if not os.readlink(f"/proc/{pid}/cwd").endswith("/n1"):
                os.kill(pid, signal.SIGSTOP)
        wait_for(lambda: not self.growth_of_primary(), "the client to wait")
        self.assertIsNone(process.poll())

    def growth_of_primary(self):
        """Whether the primary's file grows within a second."""
        path, = glob.glob(self.path("thole-*", "n1", "*", "*.incr.aof"))
        before = os.path.getsize(path)
        time.sleep(1)
        return os.path.getsize(path) > before

    def test_the_result_names_the_product_that_the_server_reports(self):
        result = self.valid_run("--target", f"valkey:{program_of('redis')}")
        self.assertEqual(result["config"]["target"], "redis")

    def test_full_memory_fails_the_run_with_a_remedy(self):
        small = self.script("redis", f'exec "{program_of("redis")}" "$@" --maxmemory 8mb')
        process = self.finished(self.start(self.command("--size", "60000", "--duration", "1min",
                                                        program=small)))
        self.assert_exit(process, 3)
        self.assert_says(process, "shorter --duration")


class AllSystems(PeersCase):
    def test_thole_and_etcd_get_a_table_and_a_page_under_the_default_loads(self):
        process = self.peers_until(["p50_ns"], "thole", "etcd", "--rounds", "1", "--", "--no-floor")
        page = os.path.realpath(self.path("out", "report.html"))
        self.assertEqual(process.stdout, self.read("out", "peers.txt") + f"page: {page}\n")
        data = re.search(r'<script id="data".*?>(.*?)</script>', self.read(page))[1]
        groups = json.loads(data)["groups"]
        self.assertEqual(sorted(group["system"] for group in groups), ["etcd"] * 6 + ["thole"] * 6)
        self.assertEqual([row["load"] for row in json.loads(self.read("out", "peers.json"))["rows"]
                          if row["system"] == "etcd"],
                         ["1 client", "64 clients", "256 clients", "64 writers", "1000 writers",
                          "1000/s"])
        self.assertTrue(all(group["response"]["points"] for group in groups))
        for system in ["thole", "etcd"]:
            self.assertEqual(len(re.findall(rf" {system} .* 1 of 1", process.stdout)), 6)
        self.assert_nothing_is_left()

    def test_one_command_measures_all_four_systems_beside_their_floors(self):
        process = self.peers_until(["records_per_s", "p50_ns", "servers_cpu_ns"], SMALL_THOLE,
                                   "libraft,etcd,redis", "--clients", "16", "--rounds", "1",
                                   "--json")
        summary = self.object_of(process)
        self.assertEqual([(row["system"], row["nodes"], row["durable"]) for row in summary["rows"]],
                         [(name, 3, True) for name in ["thole", "libraft", "etcd", "redis"]])
        for row in summary["rows"]:
            result = json.loads(self.read("out", row["runs"][0]["folder"], "result.json"))
            self.assertIsNone(result["floors_why"])
            self.assertEqual(row["floor_p50_ns"] and row["floor_p50_ns"]["median"],
                             result["floors_ns"]["commit_p50"] if result["floor_valid"] else None)
        self.assertIn("etcd", self.read(summary["page"]))
        self.assert_nothing_is_left()


if __name__ == "__main__":
    harness.main()

"""Labs: clusters on this machine by one command, over every port that it knows, as root and as an
ordinary user; what is broken in them on request; and that nothing of one is left, however it
ends."""
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import unittest.mock

import harness
from harness import cluster, keys, network
from harness.cluster import Case

LINES = [f"line {number}" for number in range(100)]
SIZE = ["--size", "8MiB"]


# Runs a command as nobody in a user namespace in which no other one may be made.
NO_MORE = """
import ctypes, os, sys
ready, go = os.pipe(), os.pipe()
pid = os.fork()
if pid == 0:
    if ctypes.CDLL(None).unshare(0x10000000) != 0:
        sys.exit("NO_MORE: unshare")
    os.write(ready[1], b"1")
    os.read(go[0], 1)
    try:
        with open("/proc/sys/user/max_user_namespaces", "w") as file:
            file.write("0")
    except OSError as error:
        sys.exit(f"NO_MORE: {error}")
    os.setgid(65534)
    os.setuid(65534)
    os.execv(sys.argv[1], sys.argv[1:])
os.read(ready[0], 1)
for name in ("uid_map", "gid_map"):
    with open(f"/proc/{pid}/{name}", "w") as file:
        file.write("0 0 70000")
os.write(go[1], b"1")
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
"""


class LabCase(Case):
    prefix = []

    def setUp(self):
        super().setUp()
        if self.prefix:
            os.chown(self.folder, 65534, 65534)
        self.dir = os.path.join(self.folder, "lab")
        self.addCleanup(self.run_lab, "down", "--remove")

    def run_lab(self, what, *words, **more):
        more.setdefault("env", {**os.environ, "THOLE_LAB": self.dir})
        return harness.thole("lab", what, *words, place=harness.Place(self.prefix),
                             cwd=self.folder, **more)

    def lab(self, *words, code=0, says=(), **more):
        done = self.run_lab(*words, **more)
        self.assert_exit(done, code, *says)
        return done.stdout

    def inside(self, *command, code=0, **more):
        return self.lab("shell", "--", *command, code=code, **more)

    def append(self, lines):
        words = self.inside("thole", "append", "-c", "cluster.ini", "--timeout", "30s",
                            input="".join(line + "\n" for line in lines))
        return [int(word) for word in words.split()]

    def read(self):
        return self.inside("thole", "read", "-c", "cluster.ini", "--linearizable").splitlines()

    def status(self):
        return json.loads(self.run_lab("status", "--json").stdout)

    def wait_status(self, holds, what):
        def look():
            found = self.status()
            return found if holds(found) else None
        return harness.wait_for(look, what, self.status)

    def wait_healthy(self):
        return self.wait_status(lambda found: found["cluster"]["healthy"], "it is healthy")

    def state(self):
        with open(os.path.join(self.dir, "lab.json"), encoding="utf-8") as file:
            return json.load(file)

    def namespaces(self):
        state = self.state()
        return {host["inode"] for host in [*state["hosts"], state["switch"]]}

    def traces(self):
        """What of this lab is outside its folder: its keeper and its processes."""
        inodes = self.namespaces()
        return self.state()["keeper"]["pid"], inodes, network.processes_in(inodes)

    def assert_nothing_left(self, traces):
        keeper, inodes, processes = traces
        self.assertFalse(os.path.exists(f"/proc/{keeper}/ns/net"))
        self.assertFalse(processes & network.processes_in(inodes))

    def down(self):
        """Take it down; nothing but the nodes' files is left, and then not even those."""
        traces = self.traces()
        self.assertGreaterEqual(len(traces[2]), 2)
        self.lab("down")
        self.assert_nothing_left(traces)
        self.assertLessEqual({re.sub(r"\d", "N", name) for name in os.listdir(self.dir)},
                             {"cluster.ini", "cluster.keys", "nN", "nN.err"})
        self.lab("down", "--remove")
        self.assertFalse(os.path.exists(self.dir))

    def play(self, *net):
        """What everybody does first, and every fault once."""
        words = self.lab("up", *SIZE, *net)
        self.assertIn("healthy: node", words)
        self.assertIn("thole lab shell", words)
        self.assertEqual(self.append(LINES), list(range(len(LINES))))
        self.kill_and_start()
        self.cut_and_heal()
        self.slow_a_disk()
        self.flap_and_pause()
        self.assertEqual(self.read()[:len(LINES)], LINES)
        self.down()

    def has_lifelines(self, found):
        """Whether the leader's kernel has a listener and two connections on the lab's port."""
        leader = found["cluster"]["leader"]
        if not leader:
            return False
        with open(f"/proc/{found['nodes'][leader - 1]['pid']}/net/tcp", encoding="ascii") as file:
            states = [row[3] for row in map(str.split, file) if row[1].endswith(f":{7001:04X}")]
        return states.count("0A") == 1 and states.count("01") == 2

    def kill_and_start(self):
        self.wait_status(self.has_lifelines, "the followers have lifelines")
        old = self.wait_healthy()["cluster"]["leader"]
        self.lab("kill", str(old))
        self.append(["while one is away"])
        found = self.status()
        self.assertEqual(found["nodes"][old - 1]["state"], "ended")
        self.assertIsNone(found["nodes"][old - 1]["pid"])
        self.assertFalse(found["cluster"]["nodes"][old - 1]["reachable"])
        self.lab("status", code=1)
        self.lab("kill", str(old), code=1, says=[f"thole lab start {old}"])
        self.lab("start", str(old))
        self.wait_healthy()
        self.lab("start", str(old), code=1, says=["runs already"])
        self.lab("stop", "1", "2", "3")
        said = [self.said(number) for number in (1, 2, 3)]
        self.assertTrue(all("port counted" in words.splitlines()[-1] for words in said), said)
        self.lab("start", "1", "2", "3")
        self.wait_healthy()

    def said(self, number):
        with open(os.path.join(self.dir, f"n{number}.err"), encoding="utf-8") as file:
            return file.read()

    def cut_and_heal(self):
        old = self.wait_healthy()["cluster"]["leader"]
        self.lab("cut", str(old))
        self.wait_status(lambda found: found["cluster"]["leader"] not in (None, old)
                         and found["cluster"]["available"], "another leads")
        self.append(["while one is cut off"])
        self.lab("lose", "0.5")
        self.lab("repeat", "2.5")
        found = self.status()["faults"]
        self.assertEqual({tuple(sorted(pair)) for pair in found["cuts"]},
                         {tuple(sorted([f"n{old}", other]))
                          for other in ["n1", "n2", "n3", "home"] if other != f"n{old}"})
        self.assertGreater(found["counted"]["cut"], 0)
        self.assertEqual((found["lose_percent"], found["repeat_percent"]), (0.5, 2.5))
        words = self.run_lab("status").stdout
        for said in ["cut ", "0.5 % of all packets", "2.5 % of all packets"]:
            self.assertIn(said, words)
        self.lab("heal", "--cuts")
        self.assertEqual(self.status()["faults"]["cuts"], [])
        self.assertEqual(self.status()["faults"]["lose_percent"], 0.5)
        self.lab("heal")
        self.assertEqual(self.status()["faults"]["lose_percent"], 0)
        self.lab("cut", "1,2", "3", "--from")
        self.assertEqual(sorted(self.status()["faults"]["one_way_cuts"]),
                         [["n1", "n3"], ["n2", "n3"]])
        self.lab("heal")
        self.lab("cut", "3", "home", "--to")
        self.assertEqual(self.status()["faults"]["one_way_cuts"], [["home", "n3"]])
        self.lab("heal")
        self.assertIn("no fault in the network", self.run_lab("status").stdout)
        self.wait_healthy()

    def slow_a_disk(self):
        words = self.lab("slow-disk", "2", "3ms", "--share", "50", "--seed", "77")
        self.assertIn("3 ms before 50 % of its writes, seed 77", words)
        found = self.wait_status(lambda found: found["cluster"]["healthy"]
                                 and found["cluster"]["nodes"][1]["slow_disk"], "node 2 is slow")
        self.assertEqual(found["nodes"][1]["slow_disk"],
                         {"delay_ns": 3000000, "share_percent": 50.0, "seed": 77})
        self.assertEqual([node["slow_disk"] for node in found["cluster"]["nodes"]],
                         [False, True, False])
        done = self.run_lab("shell", "--", "thole", "status", "-c", "cluster.ini")
        self.assertIn(done.returncode, [0, 1], done.stderr)  # An election may be under way.
        self.assertIn("SLOW DISK", done.stdout)
        self.append(["on a slow disk"])
        self.lab("slow-disk", "2", "off")
        found = self.wait_status(lambda found: found["cluster"]["nodes"][1]["slow_disk"] is False,
                                 "node 2 is not slow")
        self.assertIsNone(found["nodes"][1]["slow_disk"])
        self.assertNotIn("SLOW DISK", self.run_lab("status").stdout)

    def flap_and_pause(self):
        old = self.wait_healthy()["cluster"]["leader"]
        self.lab("flap", str(old), "--for", "1s")
        self.wait_healthy()
        self.lab("pause", "3")
        self.assertEqual(self.status()["nodes"][2]["state"], "paused")
        self.lab("resume", "3")
        self.wait_healthy()
        self.assertEqual(self.status()["nodes"][2]["state"], "running")

    def crash(self, keeper):
        """Kill -9 of the keeper, which has begun to die when this returns."""
        os.kill(keeper, signal.SIGKILL)
        harness.wait_for(lambda: not os.path.exists(f"/proc/{keeper}/ns/net"), "the keeper dies",
                         pause_max_s=0.001)


@harness.part("network")
class AsRoot(LabCase):
    def setUp(self):
        network.need()
        super().setUp()

    def test_a_lab_over_udp(self):
        self.play("--net", "udp")

    def test_a_lab_over_af_packet(self):
        self.play("--net", "af_packet")

    def test_a_lab_over_af_xdp(self):
        self.play("--net", "af_xdp,mtu=1400")

    def test_a_crash_leaves_nothing_and_the_next_lab_has_all_that_was_acknowledged(self):
        self.lab("up", *SIZE, "--net", "af_xdp")
        self.append(LINES)
        for turn in range(2):
            traces = self.traces()
            pids = [node["pid"] for node in self.state()["nodes"]]
            self.lab("kill", "2")
            self.crash(traces[0])
            if turn == 0:
                self.lab("status", code=3, says=["has ended without `thole lab down`"])
            self.lab("up", says=["its remains are removed"])
            self.assertFalse(set(pids) & {node["pid"] for node in self.state()["nodes"]})
            self.assert_nothing_left(traces)
            self.assertEqual(self.read(), LINES)
        traces = self.traces()
        self.crash(traces[0])
        self.lab("down", "--remove")
        self.assert_nothing_left(traces)
        self.assertFalse(os.path.exists(self.dir))

    def test_a_lab_without_keys_gets_one_that_the_user_of_sudo_can_read(self):
        one = [*SIZE, "--nodes", "1", "--net", "udp"]
        config, key = (os.path.join(self.dir, "cluster." + name) for name in ("ini", "keys"))
        self.lab("up", *one, env={**keys.environment("none"), "THOLE_LAB": self.dir})
        self.assertEqual(self.append(["plain"]), [0])
        self.assertFalse(os.path.exists(key))
        self.lab("down")
        subprocess.run(["sed", "-i", "/^keys = none$/d", config], check=True)  # As 0.9.0 wrote it.
        self.lab("up", env={**os.environ, "THOLE_LAB": self.dir, "SUDO_UID": "65534"})
        self.assertEqual((os.stat(key).st_uid, os.stat(key).st_mode & 0o777), (65534, 0o600))
        self.assertEqual(self.read(), ["plain"])
        self.assertIn('"encrypted"', self.inside("thole", "net", "stat", "--json"))
        self.down()

    def test_a_key_file_of_the_user_is_used_and_stays(self):
        os.mkdir(self.dir)
        key = keys.write(os.path.join(self.dir, "cluster.keys"), keys.UNENCRYPTED)
        self.lab("up", *SIZE, "--nodes", "1", "--net", "udp")
        self.assertIn('"authenticated"', self.inside("thole", "net", "stat", "--json"))
        self.lab("down", "--remove")
        self.assertEqual(os.listdir(self.dir), [os.path.basename(key)])

    def test_a_lab_that_is_held_ends_with_its_holder(self):
        for number in [signal.SIGTERM, signal.SIGINT, signal.SIGKILL]:
            with subprocess.Popen([harness.THOLE, "lab", "up", "--hold", *SIZE, "--dir", self.dir],
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                  text=True) as holder:
                self.assertIn("healthy", holder.stdout.readline())
                for line in holder.stdout:
                    if "lab down" in line:
                        break
                traces = self.traces()
                holder.send_signal(number)
                holder.stdout.read()
            self.assertEqual(holder.returncode, -9 if number == signal.SIGKILL else 0)
            if number == signal.SIGKILL:
                self.lab("down")  # The keeper is dying; this waits for it.
            self.assert_nothing_left(traces)

    def test_whatever_runs_at_its_hosts_ends_with_it(self):
        self.lab("up", "--no-nodes", "--hosts", "a,b")
        with subprocess.Popen([harness.THOLE, "lab", "shell", "b", "--dir", self.dir, "--", "sh",
                               "-c", "echo $THOLE_LAB; pwd; sleep 1000"],
                              stdout=subprocess.PIPE, text=True) as shell:
            self.assertEqual([shell.stdout.readline().strip() for _ in range(2)], [self.dir] * 2)
            traces = self.traces()
            self.assertEqual(len(traces[1]), 3)
            self.inside("ping", "-q", "-c", "1", "-W", "5", "10.77.0.2")
            self.inside("sh", "-c", "thole lab down")  # Itself it lets end in peace.
            self.assertEqual(shell.wait(timeout=harness.PATIENCE_S), -9)
        self.assert_nothing_left(traces)

    def test_a_namespace_that_got_the_number_of_one_of_the_labs_is_spared(self):
        self.lab("up", "--no-nodes", "--hosts", "a")
        with subprocess.Popen(["unshare", "--net", "sh", "-c", "echo up; exec sleep 1000"],
                              stdout=subprocess.PIPE, text=True) as other:
            self.addCleanup(other.kill)
            self.assertEqual(other.stdout.readline(), "up\n")
            state = self.state()
            state["hosts"][0]["inode"] = os.stat(f"/proc/{other.pid}/ns/net").st_ino
            with open(os.path.join(self.dir, "lab.json"), "w", encoding="utf-8") as file:
                json.dump(state, file)
            self.lab("down")
            self.assertIsNone(other.poll())
            other.kill()

    def bench(self, duration, *more):
        return self.run_lab("shell", "--", "thole", "bench", "run", "-c", "cluster.ini", "--closed",
                            "--clients", "1", "--duration", duration, "--warmup", "50ms",
                            "--no-floor", *more).stdout

    @harness.part("measure")
    def test_nodes_share_a_scheduler_group_and_a_switch_without_faults_filters_nothing(self):
        self.lab("up", *SIZE)
        self.lab("stop", "2")
        self.lab("start", "2")
        state = self.state()
        self.assertEqual(len({os.getsid(node["pid"]) for node in state["nodes"]}), 1)
        at_switch = ["nsenter", f"--net={state['switch']['namespace']}"]
        self.assertNotIn(b"hook", subprocess.check_output([*at_switch, "nft", "list", "ruleset"]))
        self.lab("lose", "1")
        self.lab("heal")
        self.assertNotIn(b"hook", subprocess.check_output([*at_switch, "nft", "list", "ruleset"]))
        setting = "/proc/sys/net/bridge/bridge-nf-call-iptables"
        if os.path.exists(setting):
            self.assertEqual(subprocess.check_output([*at_switch, "cat", setting]), b"0\n")

    def test_results_against_a_slow_disk_say_so(self):
        self.lab("up", "--size", "32MiB", "--net", "udp")  # Room for a page a record.
        found = json.loads(self.bench("100ms", "--json"))
        self.assertEqual(found["config"]["slow_disks"], [])
        self.lab("slow-disk", "1", "5ms")
        self.lab("slow-disk", "3", "5ms")
        self.assertIn("SLOW DISK on request, of node 1 3\n", self.bench("100ms"))
        for _, duration in harness.longer_and_longer(500):
            found = json.loads(self.bench(duration, "--json"))
            if found["latency_ns"]["response"]["p50"]:
                break
        self.assertEqual(found["config"]["slow_disks"], [1, 3])
        # A quorum has at least one of them, so no commit is faster than the delay.
        slow = found["latency_ns"]["response"]["p50"]
        self.assertGreaterEqual(slow, 5000000)
        self.lab("slow-disk", "3", "off")
        self.lab("slow-disk", "1", "off")
        found = json.loads(self.bench("100ms", "--json"))
        self.assertEqual(found["config"]["slow_disks"], [])

    def test_other_tools_find_the_hosts_in_its_file(self):
        self.lab("up", *SIZE, "--net", "udp", "--hosts", "c1,c2")
        state = self.state()
        self.assertEqual([host["name"] for host in state["hosts"]],
                         ["n1", "n2", "n3", "home", "c1", "c2"])
        for host in state["hosts"]:
            done = subprocess.run(["nsenter", f"--net={host['namespace']}", "--", "ip", "-brief",
                                   "address", "show", "dev", "eth0"], text=True, check=True,
                                  capture_output=True)
            self.assertIn(f" {host['address']}/24", done.stdout)
            self.assertEqual(os.stat(host["namespace"]).st_ino, host["inode"])
        for node in state["nodes"]:
            with open(f"/proc/{node['pid']}/cmdline", encoding="ascii") as file:
                self.assertIn(f"--node\0{node['id']}\0", file.read())


class Unprivileged(LabCase):
    prefix = harness.PLAIN_USER

    def setUp(self):
        harness.need_bridge()
        # LeakSanitizer cannot find its threads in /proc from within the lab's PID namespace.
        options = f"{os.environ.get('LSAN_OPTIONS', '')}:detect_leaks=0"
        self.enterContext(unittest.mock.patch.dict(os.environ, LSAN_OPTIONS=options))
        super().setUp()

    @harness.part("network")
    def test_an_ordinary_user_has_a_lab_over_af_packet(self):
        self.play("--net", "af_packet")

    def test_within_its_shell_the_lab_is_at_hand(self):
        self.lab("up", *SIZE)
        self.assertTrue(self.state()["user_namespace"])
        words = self.inside("sh", "-ec", "id -u; thole lab kill 2; thole lab start 2; thole lab cut"
                            " 1; thole lab heal; thole lab status --json >/dev/null || true; pwd")
        self.assertEqual(words.split(), ["0", self.dir])
        self.assertIn('"encrypted"', self.run_lab("shell", "--", "thole", "net", "stat",
                                                  "--json").stdout)
        self.down()

    def test_af_xdp_is_refused_by_name(self):
        self.lab("up", "--net", "af_xdp", code=3, says=["root", "--net af_packet"])
        self.assertFalse(os.path.exists(self.dir))


class Refusals(LabCase):
    def test_without_a_lab_every_command_says_how_to_make_one(self):
        for words in [["status"], ["kill", "1"], ["start", "1"], ["cut", "1"], ["lose", "5"],
                      ["heal"], ["flap", "1"], ["slow-disk", "1", "5ms"], ["shell"]]:
            self.lab(*words, code=3, says=[f"thole lab up --dir {self.dir}"])
        self.lab("down", code=3, says=["no lab in"])

    def test_what_makes_no_lab_is_refused_and_leaves_nothing(self):
        for words in [["--net", "ring"], ["--net", "tap"], ["--net", "af_packet:eth0"],
                      ["--net", "af_packet,mtu=5"], ["--nodes", "8"], ["--nodes", "0"],
                      ["--size", "x"], ["--durability", "maybe"], ["--idle", "never"],
                      ["--hosts", "n1"], ["--hosts", "Big"], ["--hosts", "br0"],
                      ["--hosts", "a,a"], ["--hosts", "averyveryverylongname"],
                      ["--hosts", ",".join(f"h{i}" for i in range(29))], ["--no-nodes"],
                      ["--no-nodes", "--hosts", "a", "--nodes", "3"], ["more"]]:
            done = self.run_lab("up", *words)
            self.assert_exit(done, 2)
            self.assertIn(words[0].lstrip("-"), done.stderr)
            self.assertFalse(os.path.exists(self.dir), words)

    def test_a_missing_tool_is_named_with_its_package(self):
        for tool, package in [("nft", "nftables"), ("bridge", "iproute2")]:
            path = shutil.which(tool, path=os.environ["PATH"] + ":/usr/sbin:/sbin")
            if path is None:
                self.skipTest(f"{tool} is not here at all")
            done = subprocess.run(
                [*harness.PLAIN_USER, "unshare", "-Urm", "sh", "-c",
                 'mount --bind /dev/null "$2" && exec "$0" lab up --dir "$1"', harness.THOLE,
                 self.dir, path], text=True, capture_output=True, check=False)
            if "mount:" in done.stderr or "unshare:" in done.stderr:
                self.skipTest(f"no mount namespace here: {done.stderr.strip()}")
            self.assert_exit(done, 3, f"`{tool}`", f"apt-get install {package}")
            self.assertFalse(os.path.exists(self.dir))

    def test_user_namespaces_that_are_switched_off_are_named(self):
        harness.need_root("a user namespace that allows no further one")
        os.chmod(self.folder, 0o777)
        done = subprocess.run([sys.executable, "-c", NO_MORE, harness.THOLE, "lab", "up", "--dir",
                               self.dir], text=True, capture_output=True, check=False)
        if "NO_MORE" in done.stderr:
            self.skipTest(f"no such namespace here: {done.stderr.strip()}")
        self.assert_exit(done, 3, "sysctl user.max_user_namespaces=")
        self.assertFalse(os.path.exists(self.dir))


@harness.part("network")
class Wrong(LabCase):
    """In one lab: words that make no sense there."""

    def setUp(self):
        network.need()
        super().setUp()

    def test_what_is_not_in_the_lab_is_refused_and_changes_nothing(self):
        self.lab("up", *SIZE, "--nodes", "1", "--net", "udp")
        before = self.status()["faults"]["cuts"]
        for words in [["kill", "2"], ["kill", "x"], ["slow-disk", "7", "5ms"], ["start", "0"]]:
            self.lab(*words, code=2, says=["its nodes are 1 to 1"])
        for words in [["cut", "5"], ["cut", "1", "nobody"], ["flap", "nobody"],
                      ["shell", "nobody", "--", "true"]]:
            self.lab(*words, code=2, says=["its hosts are: n1 home"])
        self.lab("cut", "1,home", code=2, says=["separates no hosts"])
        for words in [["slow-disk", "1", "soon"], ["slow-disk", "1", "61s"], ["slow-disk", "1"],
                      ["lose", "101"], ["lose"], ["repeat", "x"], ["flap", "1", "--for", "x"],
                      ["cut"], ["cut", "1", "--from", "--to"], ["heal", "1"], ["kill"]]:
            self.lab(*words, code=2)
        self.assertEqual(self.status()["faults"]["cuts"], before)
        self.lab("up", code=3, says=["there is a lab in", "thole lab down"])
        self.lab("shell", "--", "sh", "-c", "exit 7", code=7)
        self.lab("down")
        self.lab("up", "--nodes", "3", code=3, says=["--nodes", "down --remove"])
        self.lab("up", "--net", "af_packet", code=3, says=["--net"])
        self.lab("up", "--nodes", "1")
        self.down()


@harness.part("commands")
class OtherClusters(cluster.Light):
    def test_a_cluster_that_no_lab_has_created_is_not_deleted(self):
        made = self.cluster(1)
        made.format()
        for _ in "with its cluster.ini", "without it":
            for words in ["down", "--remove"], ["up", "--nodes", "1"]:
                self.assert_exit(harness.thole("lab", *words, "--dir", made.folder), 3,
                                 "not created by a lab")
                self.assert_exit(harness.thole("log", "verify", made[1].data), 0)
            if os.path.exists(made.path):
                os.remove(made.path)


if __name__ == "__main__":
    harness.main()

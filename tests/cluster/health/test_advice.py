"""After a mistake in the set-up, the advice names that mistake, and harms no healthy node."""
import os
import shutil
from pathlib import Path

import harness
from harness import cluster, keys, thole
from harness.ethernet import EthernetCase


class Network(EthernetCase):
    def test_a_firewall_is_named_whether_it_drops_or_rejects(self):
        made = self.rigged(kernel=["n1", "n2", "n3"])
        made.start()
        made.wait_healthy()
        remote = Path(self.path("remote.ini"))  # Its `data` shows no log and no process.
        shutil.copy(made.keys_path, self.folder)
        remote.write_text(Path(made.path).read_text())
        for hosts, verdict in ("3", "drop"), ("12", "drop"), ("123", "reject"):
            for host in hosts:
                self.net.do(self.net[f"n{host}"], ["nft", "-f", "-"],
                            "flush ruleset; table inet t { chain c { type filter hook input "
                            f"priority 0; udp dport 7001 {verdict}; }}; }}")
            for path in made.path, remote:
                done = thole("status", "-c", path, place=made.place)
                self.assertRegex(done.stdout, "node 3 does not answer.*firewall")
                self.assertIn("firewall", thole("check", "-c", path, place=made.place).stdout)
        done = thole("append", "-c", remote, "--timeout", "1s", input="x\n", place=made.place)
        self.assert_exit(done, 4, "firewall")

    def test_doctor_finds_no_error_beside_its_running_node(self):
        for spec, kernel in [("af_xdp:eth0", []), ("af_xdp:eth0", ["n1"]), ("tap:t0", []),
                             ("udp", ["n1"])]:
            with self.subTest(spec=spec, kernel=kernel):
                made = self.rigged(["n1", "home"], kernel, durability="memory")
                made[1].start("--idle", "block", "--net", spec)
                done = thole("doctor", "-c", made.path, "--net", spec, place=made[1].place)
                self.assert_exit(done, 0)
                self.assertNotRegex(done.stdout, "kill|link del")

    def test_check_on_the_leaders_machine_names_its_shared_address(self):
        made = self.rigged(["n1", "n2", "home"], kernel=["n1", "n2"])
        made[1].flags = ["--net", "af_xdp:eth0"]
        made.start()
        made.wait_healthy()
        self.assert_exit(thole("leader", "transfer", "1", "-c", made.path, place=made.place), 0)
        done = thole("check", "-c", made.path, place=made[1].place)
        self.assertIn("another machine", done.stdout)
        self.assertNotIn("macvlan", done.stdout)
        done = thole("append", "-c", made.path, "--timeout", "3s", input="x\n", place=made[1].place)
        self.assert_exit(done, 4)
        self.assertNotIn("macvlan", done.stderr)

    def test_a_service_gets_the_advice_for_services(self):
        made = self.rigged(["n1", "home"])
        service = harness.Place([
            *made[1].place.prefix, *harness.OWN_MOUNTS, "sh", "-ec",
            'mount -o bind,ro "$0" "$0"; exec "$@"', self.folder, "setpriv", "--bounding-set=-all",
            "env", "INVOCATION_ID=1", f"NOTIFY_SOCKET={self.path('notify')}"])
        done = thole("start", "-c", made.path, "--node", "1", "--net", "af_xdp:eth0", place=service)
        self.assert_exit(done, 3, "As a service")
        self.assertNotIn("sudo", done.stderr)
        path = keys.write(self.path("keys"), keys.ALL, mode=0)
        done = thole("metrics", "-c", made.path, place=service, env=keys.environment(path))
        self.assert_exit(done, 2, "thole key add metrics reader")
        self.assertNotRegex(done.stderr, "chown|Kubernetes")
        os.chown(path, 0, 7001)
        os.chmod(path, 0o644)
        self.assert_exit(thole("metrics", "-c", made.path, env=keys.environment(path),
                               place=made.place), 2, "chmod 640")


class Owner(cluster.Light):
    def test_root_makes_logs_for_the_owner_of_the_folder_and_doctor_finds_others(self):
        harness.need_root("a second user")
        made = self.cluster(1, groups=2)
        for path in made.folder, made.keys_path:
            os.chown(path, 65534, 65534)
        shutil.copy(harness.THOLE, made.folder)
        user = {"place": harness.Place(harness.NOBODY), "program": "./thole", "cwd": made.folder}
        made.format()
        paths = [Path(made[1].data), *Path(made[1].data).rglob("*")]
        self.assertEqual([path.stat().st_uid for path in paths], [65534] * 4)
        for owner, code in (65533, 0), (0, 1):
            for path in paths:
                os.chown(path, owner, owner)
            done = thole("doctor", "--node", "1", **user)
            self.assert_exit(done, code)
            self.assertEqual(done.stdout.count("chown"), 2 * code)
        self.assert_exit(thole("start", "--node", "1", **user), 3, "chown")
        for line in done.stdout.splitlines():
            if "chown" in line:
                harness.HERE.run("sh", "-c", line.split("sudo")[1], cwd=made.folder)
        self.assert_exit(thole("doctor", "--node", "1", **user), 0)


class Groups(cluster.Light):
    def test_a_folder_that_lacks_a_group_is_no_success(self):
        made, _ = self.healthy(count=1, groups=3)
        made.stop()
        data = Path(made[1].data)
        other = self.cluster(1, groups=4)
        Path(other.path).write_text(Path(other.path).read_text().replace(cluster.CLUSTER_ID, "1"))

        def expect(code, text, *flags, cwd=self.folder, path=data):
            for words in ["verify"], ["backup", "--replace", "--output", self.path("copy")]:
                done = thole("log", *words, path, *flags, cwd=cwd)
                self.assert_exit(done, code)
                self.assertIn(text, done.stdout + done.stderr)
                self.assertNotIn("thole format", done.stderr)
        expect(0, "groups 0, 1, 2", cwd=made.folder)
        (data / "group2").rename(self.path("lost"))
        expect(3, "group 2 is missing", cwd=made.folder)
        expect(3, "group 2 is missing", "--json", "-c", made.path)
        self.assert_exit(thole("backup", "--verify", self.path("copy")), 0)  # The older set stays.
        expect(0, "groups 0, 1;", cwd=other.folder)
        expect(2, other.path, "-c", other.path)
        Path(other.path).write_text("typo = 1\n")
        expect(0, "would go unnoticed", "--json", cwd=other.folder)
        for single in "log", "group1":
            expect(0, "records", cwd=made.folder, path=data / single)
        os.replace(self.path("lost", "log"), data / "group1" / "log")
        expect(3, "groups 0 and 1")


if __name__ == "__main__":
    harness.main()

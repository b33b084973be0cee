"""Every command against the largest cluster with everything on: seven voters, nine learners, long
addresses, encryption, two groups, and both retentions."""
import json
import os
import pathlib
from unittest import mock

import harness
from harness import changing, crowded, help_texts, keys, metrics, thole

VOTERS = 7
MEMBERS = 16
RECORD_BYTES = 1572840
# These neither ask a running cluster nor read its files.
UNRELATED = {"demo", "version", "completion", "key", "net ls", "net show", "floor", "lab", "report",
             "compare", "init", "sandbox"}


class Largest(changing.Light):
    def run_command(self, name, *words, path=None, **more):
        """`path` "": the command takes no configuration."""
        self.used.add(name)
        config = [] if path == "" else ["-c", path or self.made.path]
        done = thole(*name.split(), *config, *map(str, words), **more)
        self.assert_exit(done, 0)
        return done.stdout

    def objects(self, name, *words):
        return [json.loads(line) for line in self.run_command(name, "--json", *words).splitlines()]

    def test_every_command_works(self):
        self.used = {"format", "start"}
        self.build()
        self.use_records()
        self.observe()
        self.benchmark()
        self.change()
        self.save_and_restore()
        self.assertEqual(self.used, {name for name in help_texts.commands()
                                     if not {name, name.split()[0]} & UNRELATED})

    def build(self):
        key_file = keys.write(self.path("cluster.keys"), keys.ALL)
        self.enterContext(mock.patch.dict(os.environ, THOLE_KEYS=key_file))
        self.made = made = self.cluster(
            0, storage={"size": "16MiB", "retention": "8MiB", "retention_age": "7d"}, groups=2,
            raft={"election": "1s-2s", "heartbeat": "100ms", "disk_stall": "5s"})
        self.addresses = [f"{crowded.HOST}:{port}" for port in harness.free_ports(MEMBERS + 2, 2)]
        made.nodes = [made.create(number + 1, self.addresses.pop()) for number in range(VOTERS)]
        made.write_all()
        self.first_file = pathlib.Path(made.path).read_text()
        made.format()
        made.start()
        made.wait_healthy()
        self.run_command("upgrade", "--yes")
        for number in range(VOTERS + 1, MEMBERS + 1):
            self.run_command("member add", self.launch(number).argument)
            made.enlist(made[number])
        self.run_command("check", "--wait", changing.WAIT)

    def launch(self, number):
        return self.made.launch(number, self.made.nodes[:3], self.addresses.pop())

    def use_records(self):
        key = ["--group-by", "order-17"]
        lines = "a\n" + " ".join(map(str, range(10**6)))[:RECORD_BYTES] + "\n"
        self.run_command("append", *key, "--session", "shop", input=lines)
        self.assertTrue(self.run_command("read", *key, "--linearizable") == lines)
        self.assertTrue(self.run_command("tail", *key) == lines)
        self.run_command("archive write", self.path("archive"))
        archived = [self.run_command("archive read", self.path("archive"), "--group", group,
                                     path="") for group in (0, 1)]
        self.assertTrue("".join(archived) == lines)
        self.assertIn("shop", self.run_command("sessions", *key))
        self.run_command("sessions", *key, "--end", "shop")
        self.run_command("lock", *key, "job", "--", "true")
        self.run_command("position", *key, "billing", 1)
        self.assertIn("billing", self.run_command("position", *key))
        self.run_command("trim", *key, "--before", 1)

    def observe(self):
        self.run_command("config")
        self.run_command("doctor", "--node", 1)
        self.run_command("leader spread")
        found = metrics.Samples(self.run_command("metrics"))
        statuses = self.objects("status")
        self.assertEqual([len(status["nodes"]) for status in statuses], [MEMBERS] * 2)
        for group, status in enumerate(statuses):
            self.assertEqual([one["name"] for one in status["findings"]], ["learner_present"])
            self.assertEqual(sum(found.by("finding", "finding", group=group).values()), 1)
            for name in "log_retention_bytes", "raft_failovers_total", "key_last_used_time_seconds":
                self.assertEqual(len(found.by("node", name, group=group)), MEMBERS)
            self.assertEqual(len(found.by("peer", "follower_window_bytes", group=group)),
                             MEMBERS - 1)
        (stat,) = self.objects("net stat", "--group", 1)
        self.assertEqual([node["facts"]["groups"] for node in stat["nodes"]], [2] * MEMBERS)
        self.assertEqual([len(one["members"]) for one in self.objects("member list")],
                         [MEMBERS] * 2)

    def benchmark(self):
        load = ["--closed", "--duration", "300ms", "--warmup", "100ms", "--no-floor", "--force"]
        self.run_command("bench run", *load, cwd=self.folder)
        self.run_command("bench sweep", *load, "--clients", "1,2", "--out", self.path("sweep"))
        for node in self.made.nodes:
            pathlib.Path(self.path(f"pid{node.number}")).write_text(str(node.process.pid))
        self.run_command("bench failover", "--force", "--group", 0, "--repeat", 1, "--rate", 100, *[
            f"--{step}-command=kill -{signal} $(cat pid$THOLE_NODE)"
            for step, signal in (("fault", "STOP"), ("heal", "CONT"))], cwd=self.folder)
        self.run_command("check", "--wait", changing.WAIT)

    def change(self):
        made = self.made
        self.run_command("leader transfer", VOTERS, "--group", 1)
        self.run_command("check", "--wait", changing.WAIT)
        self.run_command("leader spread")
        self.assertEqual([one["leader"] for one in self.objects("leader show")], [1, 2])
        self.run_command("member move", f"{MEMBERS}={self.addresses.pop()}")
        for number in MEMBERS, VOTERS, 5:
            self.run_command("member remove", number)
            made.forget(made[number])
        self.run_command("member promote", VOTERS + 1, "--wait", changing.WAIT)
        self.run_command("member join", VOTERS + 2, "--timeout", changing.WAIT)
        made.forget(made[6])
        self.run_command("member replace", 6, self.launch(63).argument, "--wait", changing.WAIT)
        self.run_command("check", "--wait", changing.WAIT)
        self.assertEqual([node for node, role in made.roles().items() if role == "voter"],
                         [1, 2, 3, 4, 8, 9, 63])

    def save_and_restore(self):
        made = self.made
        saved = self.objects("backup", "--output", self.path("saved"))
        self.assertEqual([one["group"] for one in saved], [0, 1])
        made[3].stop()
        made[4].stop()
        self.run_command("log resize", "--node", 3)
        for name in "log ls", "log dump", "log verify":
            self.run_command(name, made[3].data, path="")
        self.run_command("log diff", made[3].data, made[4].data, path="")
        self.run_command("log backup", made[3].data, "--output", self.path("copy"), path="")
        for name, source in ("restore", self.path("saved")), ("recover", made[3].data):
            os.mkdir(self.path(name))
            text = self.first_file.replace(made.id, "77").replace(made.folder, self.path(name))
            pathlib.Path(self.path(name, "new.ini")).write_text(text)
            self.run_command(name, source, "--node", 1, path="new.ini", cwd=self.path(name))


if __name__ == "__main__":
    harness.main()

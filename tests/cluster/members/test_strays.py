"""Old disks, copies and reused ids: nodes that must not be used, although they have the cluster's
id and answer at an address of a file."""
import shutil
import time

import harness
from harness import thole
from harness.changing import WAIT, Light
from harness.library import thole as library
from harness.disks.logfile import LogFile, dump
from harness.records import Stream, run


class Strays(Light):
    def client(self, made, **options):
        client = library.Client(made.path, **options)
        self.addCleanup(client.close)
        return client

    def begin_anew(self, made, node):
        """Format a node with a file that lists only itself, and give its own log a record."""
        node.kill()
        made.write(node.path, [node])
        node.format("--force")
        node.start()
        self.assertEqual(made.append([b"stray"], path=node.path), [0])

    def removed_stray(self):
        """Three voters with one record, and node 4 of the file with a log of its own."""
        made = self.serving()
        made.append([b"first"])
        stray = made.create(4)
        made.write(stray.path, [stray])
        stray.format()
        stray.start()
        made.append([b"stray"], path=stray.path)
        made.enlist(stray)
        return made, stray


class Clients(Strays):
    @harness.part("faults")
    def test_a_node_with_a_log_of_its_own_gets_nothing_from_new_and_running_clients(self):
        made = self.serving()
        running = self.client(made, session="orders")
        self.assertEqual(running.append(b"0"), 0)
        stray = made.leader()
        self.assert_exit(made.member("remove", stray.number), 0)
        self.begin_anew(made, stray)
        for offset in range(1, 13, 2):
            self.assertEqual(made.append([b"new"]), [offset])
            self.assertEqual(running.append(b"running"), offset + 1)
        self.assertEqual(made.read("--linearizable", path=stray.path), [b"stray"])

    @harness.part("faults")
    def test_a_client_refuses_two_logs_without_a_majority_and_names_their_nodes(self):
        made, stray = self.removed_stray()
        path = made.write("two.ini", [made[1], stray])
        for command in ["append"], ["read"], ["lock", "job", "--", "true"]:
            done = run(command[0], "-c", path, *command[1:], stdin=b"lost\n")
            self.assertEqual((done.returncode, done.stdout), (4, b""), done.stderr)
            self.assertRegex(done.stderr.decode(), "node 1 .* node 4 ")
        with library.Client(path) as client:
            made.wait(lambda: not client.status().leader, "the status names no leader")
        self.assertEqual(made.read("--linearizable"), [b"first"])
        self.assertEqual(made.read("--linearizable", path=stray.path), [b"stray"])

    @harness.part("faults")
    def test_a_client_passes_an_earlier_node_with_the_id_of_the_leader(self):
        made = self.serving()
        old = made[3]
        path = made.write("old.ini", made.nodes)
        old.kill()
        new = made.create(3)
        new.data += "-new"
        made.prepare(new).start()
        self.assert_exit(made.member("replace", 3, new.argument, "--wait", WAIT), 0)
        made.enlist(new)
        made.lead(new)
        made.write(old.path, [old, made[1], made[2]])
        old.start()
        self.assertEqual(made.append([b"record"], path=path), [0])
        made.lead(made[1])
        self.assertEqual(made.read("--linearizable", "--node", 3, path=path), [b"record"])

    @harness.part("faults")
    def test_a_copied_disk_at_another_address_does_not_lead_to_the_original(self):
        made = self.serving()
        made.append([b"first"])
        bed = self.cluster()
        made[1].stop()
        shutil.copytree(made[1].data, bed[1].data, dirs_exist_ok=True)
        bed[1].start()
        done = run("append", "-c", bed.path, "--timeout", "2s", stdin=b"test\n")
        self.assertEqual(done.returncode, 4, done.stderr)
        self.assert_exit(bed.command("leader", "show"), 4)
        self.assertEqual(made.read("--linearizable"), [b"first"])

    @harness.part("faults")
    def test_a_lock_whose_command_runs_outlives_all_nodes_of_its_file(self):
        made = self.serving(1)
        stream = Stream(self, "lock", "-c", made.write("first.ini", made.nodes), "--lease", "600s",
                        "job", "--", "sh", "-c", "echo mine; cat")
        made.wait(lambda: stream.lines, "the command runs")
        self.join(made, made.launch(2))
        time.sleep(1)  # The command asks for the members several times a second.
        self.assert_exit(made.member("remove", 1), 0)
        made.forget(made[1])
        self.assertEqual(stream.end(), (0, ""))


class Commands(Strays):
    @harness.part("commands")
    def test_commands_use_the_log_of_the_majority_and_check_names_the_other(self):
        made, stray = self.removed_stray()
        for _ in range(10):  # So that the stray has the highest term.
            stray.kill()
            stray.start()
        self.assert_exit(made.command("position", "billing", 1), 0)
        self.assertNotIn("billing", made.command("position", path=stray.path).stdout)
        done = made.command("check")
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stdout, "two logs: .* node 4")
        path = made.write("two.ini", [made[1], stray])
        self.assertRegex(made.command("check", path=path).stdout, "two logs: .*node 1 .*node 4")
        self.assert_exit(made.command("leader", "show", path=path), 4)
        stray.stop()
        self.assert_exit(made.command("check", "--wait", WAIT), 0)

    @harness.part("commands")
    def test_check_fails_on_a_learner_that_was_formatted_anew(self):
        made = self.serving()
        learner = made.launch(4)
        self.assert_exit(made.member("add", learner.argument), 0)
        made.append([b"first"])
        self.assertEqual(made.read("--linearizable", "--node", 4), [b"first"])
        self.assert_exit(made.command("check", "--wait", WAIT), 0)
        learner.kill()
        made.prepare(learner).start()
        done = made.command("check")
        self.assertEqual(done.returncode, 1)
        self.assertIn("node 4", done.stdout)


class Founder(Strays):
    """Node 1 began the log alone, and its file still lists only itself."""

    def setUp(self):
        super().setUp()
        self.made = self.serving(1)
        self.founder = self.made[1]
        self.made.append([b"early"])

    def grow(self):
        for number in 2, 3:
            self.join(self.made, self.made.launch(number))
        self.made.append([b"later"])
        self.made.wait_healthy()

    def damage(self, kind):
        """Damage the first entry of this kind in the log of node 1."""
        self.founder.stop()
        entry = next(entry for entry in dump(self.founder.data)[0] if entry["kind"] == kind)
        LogFile(self.founder.data).flip(entry["position"] + 200)

    @harness.part("faults")
    def test_it_repairs_from_members_that_the_damage_hides_and_discards_nothing(self):
        self.grow()
        for kind in "client", "configuration":
            self.damage(kind)
            self.assert_exit(thole("start", "-c", self.founder.path, "--node", "1",
                                   "--discard-damaged"), 2)
            self.founder.start()
            self.made.wait_healthy()
            self.assertEqual(self.made.read("--linearizable", "--node", 1), [b"early", b"later"])

    @harness.part("faults")
    def test_it_accepts_no_entry_of_another_log_at_the_address_of_a_member(self):
        self.grow()
        self.damage("configuration")
        self.made[2].stop()
        self.made[3].stop()
        other = self.made.create(2, self.made[2].address)
        other.data += "-other"
        self.made.write(other.path, [other])
        other.format()
        other.start()
        self.made.append([b"other"], path=other.path)
        other.stop()
        self.made.write(other.path, [self.founder, other])  # So that it answers node 1.
        other.start()
        self.founder.start(waits=False)
        self.made.wait_said(self.founder, "waits for node 2, 3")
        self.founder.kill()
        other.stop()
        self.assert_exit(thole("log", "verify", self.founder.data), 1)

    @harness.part("faults")
    def test_on_an_old_disk_it_stops_leading_when_it_hears_the_others_and_after_a_restart(self):
        made, founder = self.made, self.founder
        founder.stop()
        shutil.copytree(founder.data, founder.data + "-old")
        founder.start()
        self.grow()
        made.stop()
        shutil.copytree(founder.data + "-old", founder.data, dirs_exist_ok=True)
        founder.start()
        self.assertEqual(made.append([b"forked"], path=founder.path), [1])
        for _ in range(20):  # Its next configuration gets a higher index than the cluster's last.
            made.append([b"forked"], path=founder.path)
        self.assert_exit(made.member("add", made.create(4).argument, path=founder.path), 0)
        made[2].start()
        made[3].start()
        made.wait_said(founder, "old copy")
        self.assertEqual(made.append([b"last"]), [2])
        self.assertEqual(made.command("check").returncode, 1)
        with library.Client(made.path, timeout=1) as client, self.assertRaises(library.Error):
            list(client.read(node=1))
        for node in made.nodes:
            node.stop()
        founder.start()
        done = run("append", "-c", founder.path, "--timeout", "1s", stdin=b"lost\n")
        self.assertEqual((done.returncode, done.stdout), (4, b""))

    @harness.part("faults")
    def test_on_an_old_disk_it_stops_leading_when_a_later_learner_answers(self):
        made, founder = self.made, self.founder
        founder.stop()
        shutil.copytree(founder.data, founder.data + "-old")
        founder.start()
        learner = made.launch(2)
        self.assert_exit(made.member("add", learner.argument), 0)
        made.append([b"later"])
        self.assertEqual(made.read("--linearizable", "--node", 2), [b"early", b"later"])
        founder.stop()
        shutil.copytree(founder.data + "-old", founder.data, dirs_exist_ok=True)
        made.write(founder.path, [founder, learner])
        founder.start(waits=False)
        made.wait_said(founder, "old copy")


if __name__ == "__main__":
    harness.main()

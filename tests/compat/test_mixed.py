"""Single features between the nodes and clients of a release and those of today."""
import json
import os
import pathlib

import harness
import named_keys
import released
from harness import changing, cluster, crowded, keys, library, metrics, thole
from harness.early import Holding
from harness.records import Stream, renamed

BATCH = [letter * 3000 for letter in (b"a", b"b", b"c")]


class Mixed(named_keys.Case):
    """`self.old` is the program of `release`."""

    def setUp(self):
        super().setUp()
        self.old = self.release.build().thole

    def lead(self, made, number):
        made.wait(lambda: thole("leader", "transfer", str(number), "-c", made.path).returncode == 0,
                  f"node {number} leads")
        made.wait_healthy()

    def with_old_node_1(self, *arguments, **more):
        made = self.cluster(*arguments, **more)
        made.format()  # By today's program, whichever serves.
        made[1].program = self.old
        made.start()
        made.wait_healthy()
        return made


@released.each_program
class Reads(Mixed, cluster.Light):
    def test_its_node_serves_batches_to_several_readers_of_one_client(self):
        with library.thole.Client(self.with_old_node_1(1).path) as log:
            for _ in range(30):
                log.submit_batch(BATCH)
            log.flush(check=True)
            rows = zip(*[log.read() for _ in range(3)])
            self.assertTrue([{(one.data, one.continues) for one in row} for row in rows] ==
                            [{(data, data != BATCH[-1])} for data in BATCH * 30])
            self.assertEqual(log.group_count(), 1)
            log.set_position("reader", 3)
            self.assertEqual(log.rewind_position("reader", 0), 0)

    def test_a_reader_that_waits_at_a_follower_of_the_other_version_gets_each_record(self):
        made = self.with_old_node_1()
        for leader, follower in (1, 2), (2, 1):
            self.lead(made, leader)
            reader = Stream(self, "tail", "-c", made.path, "--follow", "--from", "0",
                            "--node", str(follower))
            for _ in range(3):
                reader.wait_lines(made.append(["line"])[0] + 1)

    def test_both_commands_show_what_either_leader_knows_of_its_followers(self):
        made = self.with_old_node_1()
        for leader, peers in ("2", {"1", "3"}), ("1", {"2", "3"}):
            self.lead(made, leader)
            made.append(["x"])
            made.wait_healthy()
            for program in self.old, harness.THOLE:
                done = thole("net", "stat", "--json", "-c", made.path, program=program)
                self.assert_exit(done, 0)
                found = {(str(node["id"]), name) for node in self.object_of(done)["nodes"]
                         for name in node["facts"] if name.endswith(".round_trip_ns")}
                self.assertEqual(found, {(leader, f"follower.{n}.round_trip_ns") for n in peers})
                done = thole("metrics", "-c", made.path, program=program)
                self.assert_exit(done, 0)
                windows = metrics.Samples(done.stdout).by("peer", "follower_window_bytes")
                self.assertEqual(set(windows), peers)


@released.each_program
class Early(Mixed, Holding):
    def test_a_leader_of_either_version_answers_before_any_disk_has_the_record(self):
        made = self.cluster()
        made[1].program = made[2].program = self.old
        self.start(made)
        for leader in 3, 1:
            self.lead(made, leader)
            log = self.early_client()
            with self.held():
                append = log.submit(b"early")
                append.result()
                self.assertEqual(append.outcome, "replicated")
            log.flush()
            log.close()
        self.assertEqual(made.read(program=self.old), [b"first", b"early"] * 2)


@released.each_program
class Keys(Mixed, keys.Case):
    def test_its_client_without_a_key_has_the_role_of_plain_frames(self):
        made = self.cluster(keys=())  # No setting names the key file, so only today finds it.
        keys.write(made.keys_path, keys.ALL + ["accept plain writer"])
        made.format()
        made.start()
        made.wait_healthy()
        made.append([b"a"], program=self.old)
        self.reload(made, made.keys_path, keys.ALL + ["accept plain reader"])
        self.assertEqual(made.read(program=self.old), [b"a"])
        made.append([b"b"], "--timeout", "2s", program=self.old, code=6)
        made.append([b"c"])
        self.assertEqual(made.read(), [b"a", b"c"])

    def test_a_program_of_today_encrypts_its_frames_with_one_of_the_release(self):
        made = self.cluster(2)
        made[1].program = self.old
        made.format()
        for node in made.nodes:
            node.start("--pcap", f"{node.data}.pcapng")
        records = {}
        for leader in made.nodes:
            self.lead(made, leader.number)
            for program in self.old, None:
                record = records[leader.program, program] = b"record number %d" % len(records)
                offset, = made.append([record], program=program)
                self.assertEqual(made.read("--from", offset, "--node", leader.number,
                                           program=program), [record])
        made.stop()
        for node, readable in (made[1], [(self.old, self.old)]), (made[2], []):
            capture = pathlib.Path(f"{node.data}.pcapng").read_bytes()
            self.assertEqual([pair for pair in records if records[pair] in capture], readable)

    def test_its_programs_serve_and_use_a_cluster_that_init_has_written(self):
        def today(*words):
            self.assert_exit(thole(*words, cwd=made.folder), 0)

        made = self.cluster(1, groups=1, keys=())
        os.remove(made.path)
        today("init", "--size", "8MiB", made[1].address)
        made.format()
        made[1].program = self.old
        made.start()
        made.wait_healthy()
        today("key", "add", "billing", "writer")
        made.wait(lambda: "2 keys" in made[1].said(), "the node has the new key")
        billing = keys.environment(os.path.join(made.folder, "billing.keys"))
        for program in self.old, None:
            made.append([b"a"], program=program, env=billing)
        self.assertEqual(made.read(program=self.old), [b"a"] * 2)

    def test_its_node_serves_a_log_with_the_default_keys_once_a_setting_names_them(self):
        made = self.cluster(1, keys=())
        made.format()  # On loopback, this creates the key file.
        made.start()
        made.append([b"a"])
        made.stop()
        made[1].program = self.old
        self.assert_exit(thole("start", "-c", made.path, "--node", "1", program=self.old), 2,
                         "`keys`")
        named_keys.name_keys(made).start()
        made.append([b"b"], program=self.old)
        self.assertEqual(made.read(), [b"a", b"b"])

    def test_a_log_with_keys_can_return_to_its_release_and_requires_them(self):
        made = self.cluster(1, keys=keys.ALL + ["encrypt"])
        made[1].program = self.old
        made.format()
        for count, program in enumerate([self.old, None, self.old, None], 1):
            made[1].program = program
            made.start()
            made.append([b"a"])
            self.assertEqual(made.read(), [b"a"] * count)
            made.stop()
            self.assert_exit(thole("start", "-c", made.plain_path, "--node", "1"), 2, "key forget")


@released.each_program
class Groups(Mixed, cluster.Light):
    def test_its_client_uses_group_1_by_its_number_and_through_a_printed_file(self):
        made, _ = self.healthy(groups=2, storage="write_cache = protected\n")
        printed = pathlib.Path(made.folder, "printed.ini")
        printed.write_text(thole("config", "-c", made.path, "--group", "1").stdout, "utf-8")
        made.append([b"line"], path=str(printed), program=self.old)
        self.assertEqual([made.read("--group", group, program=self.old) for group in "01"],
                         [[], [b"line"]])


class Restores(Mixed, cluster.Light):
    release = released.V0_9_0

    def restore(self, backup, code):
        """Version 0.9.0 restores node 1, and today's program continues with that restore id."""
        made = renamed(self.cluster(2))
        command = ["restore", "-c", made.path, backup, "--json"]
        done = thole(*command, "--node", "1", program=self.old)
        self.assert_exit(done, 0)
        restore_id = self.object_of(done)["restore_id"]
        self.assert_exit(thole(*command, "--node", "2", "--restore-id", restore_id), code)
        return made

    def test_both_versions_restore_a_backup_with_a_state_under_one_id(self):
        folder = self.release.extract(self.addCleanup, "recovered/", "recovered.bak")
        made = self.restore(os.path.join(folder, "recovered.bak"), 0)
        made.start()
        made.wait_healthy()

    def test_the_id_is_refused_where_the_versions_would_write_other_entries(self):
        self.restore(os.path.join(self.release.unpack(self.addCleanup), "records.bak"), 2)


@released.each_program
class Crowded(Mixed, crowded.Case):
    def test_commands_of_today_find_all_facts_of_its_nodes(self):
        self.check_and_replace(nodes=self.old)

    def test_its_commands_find_their_facts_in_the_first_reply_of_today(self):
        self.check_and_replace(command=self.old)


@released.each_program
class Members(Mixed, changing.Light):
    def join_trimmed_cluster(self, leader, other):
        """Nodes 1 and 2 run `leader`. Node 3, its successor and the commands run `other`."""
        def ask(program, *arguments):
            done = thole(*map(str, arguments), "-c", made.path, "--json", program=program)
            self.assert_exit(done, 0)
            return json.loads(done.stdout)

        made = self.cluster(storage={"segment": "256KiB"})
        for node, program in zip(made.nodes, [leader, leader, other]):
            node.program = program
        made.format()
        made.start()
        self.lead(made, 1)
        for name in "early", "ended":
            made.append([name], "--session", name, program=other)
        ask(other, "sessions", "--end", "ended")
        end = made.append(["x" * 60000] * 20, program=other)[-1]
        ask(other, "position", "reader", end)
        self.assertGreater(ask(other, "trim", "--before", end)["log_start_offset"], 1)
        successor = made.create(4)
        successor.program = other
        made.prepare(successor).start()  # It needs a snapshot.
        ask(other, "member", "replace", 3, successor.argument, "--wait", changing.WAIT)
        made.forget(made[3])
        made.enlist(successor)
        made.lead(successor)
        for program in leader, other:
            self.assertEqual([(one["name"], one["offset"])
                              for one in ask(program, "position")["readers"]], [("reader", end)])
            self.assertEqual([one["name"] for one in ask(program, "sessions")["sessions"]],
                             ["early"])
        self.assertEqual(made.append(["early"], "--session", "early", "--first", "1",
                                     "--accept-differences"), [0])
        self.assert_voters(made)
        self.assertEqual(made.read("--linearizable", "--node", 4),
                         made.read("--linearizable", "--node", 1))
        made.stop()
        for node in made.nodes:
            for program in leader, other:
                self.assert_exit(thole("log", "verify", node.data, program=program), 0)

    def test_a_node_of_today_joins_a_trimmed_cluster_under_its_leader(self):
        self.join_trimmed_cluster(self.old, harness.THOLE)

    def test_its_node_joins_a_trimmed_cluster_under_a_leader_of_today(self):
        self.join_trimmed_cluster(harness.THOLE, self.old)


if __name__ == "__main__":
    harness.main()

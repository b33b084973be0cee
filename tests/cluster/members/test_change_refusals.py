"""Changes of the members that are refused: each names its reason and the command that helps, and
leaves the members as they were."""
import signal
import subprocess
import time

import harness
from harness import changing
from harness.changing import WAIT, Light
from harness.disks.logfile import CHECKPOINTS, LogFile

UNCHANGED = "nothing was changed"


class Refusals(Light):
    def assert_refused(self, made, arguments, *words, code=1):
        """The command is refused with these words, and no configuration was appended."""
        before = made.members()["index"]
        done = made.member(*arguments)
        self.assert_exit(done, code, UNCHANGED, *words)
        self.assertEqual(done.stdout, "")
        self.assertEqual(made.members()["index"], before)
        return done


class WrongChanges(Refusals):
    def test_wrong_arguments_are_usage_errors(self):
        made = self.cluster(1)
        for arguments, words in [
            (["add"], "ID=ADDRESS is missing"),
            (["add", "4"], "host and port"),
            (["add", "0=127.0.0.1:7001"], "1 to 63"),
            (["add", "64=127.0.0.1:7001"], "1 to 63"),
            (["add", "=127.0.0.1:7001"], "1 to 63"),
            (["add", "4="], "[IPV6]:PORT or HOST:PORT"),
            (["add", "4=127.0.0.1"], "[IPV6]:PORT or HOST:PORT"),
            (["add", "4=127.0.0.1:0"], "[IPV6]:PORT or HOST:PORT"),
            (["move", "4=127.0.0.1:65536"], "[IPV6]:PORT or HOST:PORT"),
            (["move", f"4={'a' * 300}:7001"], "[IPV6]:PORT or HOST:PORT"),
            (["promote"], "ID is missing"),
            (["promote", "four"], "not a whole number"),
            (["promote", "4", "--wait", "soon"], "--wait"),
            (["remove", "2", "3"], "`3`"),
            (["replace", "3"], "ID=ADDRESS is missing"),
            (["replace", "4=127.0.0.1:7001"], "OLD: "),
            (["list", "3"], "`3`"),
        ]:
            with self.subTest(arguments=arguments):
                self.assert_exit(made.member(*arguments), 2, words)

    def test_changes_that_contradict_the_members_are_refused(self):
        made = self.serving()
        free = made.new_address()
        by_name = made[2].address.replace("127.0.0.1", "localhost")
        for arguments, *words in [
            (["promote", 9], "node 9 is not a member", "`thole member add 9=ADDRESS`"),
            (["remove", 9], "node 9 is not a member", "`thole member list`"),
            (["move", f"9={free}"], "node 9 is not a member", "`thole member add 9=ADDRESS`"),
            (["promote", 2], "node 2 is a voter already", "`thole member list`"),
            (["add", f"2={free}"], "node 2 is a member already", "`thole member move`"),
            (["add", made[2].argument], "node 2 is a member already"),
            (["add", f"4={made[2].address}"], "address of node 2", "`thole member replace`"),
            (["add", f"4={by_name}"], "address of node 2"),
            (["move", f"3={made[2].address}"], "address of node 2"),
            (["replace", 9, f"4={free}"], "node 9 is not a voter", "`thole member add`"),
            (["replace", 3, f"2={free}"], "node 2 is a member already"),
            (["replace", 3, f"4={made[2].address}"], "address of node 2"),
            (["replace", 3, made[2].argument], "node 2 is a voter already"),
        ]:
            with self.subTest(arguments=arguments):
                done = self.assert_refused(made, arguments, *words)
                self.assertNotIn("Repeat this command", done.stderr)
        self.assert_refused(made, ["replace", 3, f"4={free}", "--wait", "100ms"],
                            "node 4 does not answer", "`thole format --node 4`", code=4)

    def test_the_last_voter_stays_also_beside_a_learner(self):
        made = self.serving(1)
        made.append([b"first"])
        self.assert_refused(made, ["remove", 1], "last voter", "`thole member add`")
        self.assert_exit(made.member("add", made.launch(2).argument), 0)
        self.assert_refused(made, ["remove", 1], "last voter", "`thole member promote`")
        self.assert_refused(made, ["replace", 2, made[1].argument], "node 1 is a voter already")
        self.assert_refused(made, ["replace", 9, made[2].argument], "node 9 is not a voter")
        self.assertEqual(made.roles(), {1: "voter", 2: "learner"})

    def test_a_node_that_has_begun_another_log_cannot_join(self):
        made = self.serving(1)
        other = made.create(2)
        made.prepare(other, [other]).start()
        made.append([b"other"], path=other.path)
        for arguments in (["add", other.argument], ["replace", 1, other.argument]):
            self.assert_refused(made, arguments, "another log", "`thole format --node 2 --force`")
        self.assertEqual(made.read("--linearizable", path=other.path), [b"other"])

    def test_an_eighth_voter_is_refused_but_can_replace_one(self):
        made = self.serving(7, storage={"size": "6MiB"})
        node = made.launch(8)
        self.assert_exit(made.member("add", node.argument), 0)
        self.assert_refused(made, ["promote", 8, "--wait", WAIT], "at most 7 voters",
                            "`thole member replace`")
        self.assert_exit(made.member("replace", 7, node.argument, "--wait", WAIT), 0)
        made.forget(made[7])
        made.enlist(node)
        self.assert_voters(made)

    def test_a_first_start_with_eight_nodes_is_refused(self):
        made = self.cluster(8)
        made[1].format()
        made[1].start(waits=False)
        self.assertEqual(made[1].wait_end(), 2)
        self.assertRegex(made[1].said(), "at most 7.*`thole member add`")
        made.write(made[1].path, [made[1]])  # The log is still empty.
        made[1].start()
        self.assertEqual(made.append([b"first"], path=made[1].path), [0])


class WrongMoments(Refusals):
    def test_a_change_without_a_quorum_is_refused(self):
        made = self.serving()
        dead, other = made.followers()
        dead.kill()
        made.wait(lambda: not all(member["working"] for member in made.members()["members"]),
                  "the leader misses the node")
        self.assert_refused(made, ["remove", other.number], "no quorum", f"node {dead.number}",
                            "`thole member remove`")

    def test_a_learner_that_has_not_caught_up_is_not_promoted(self):
        made = self.serving(1, storage={"size": "32MiB"}, raft={"catchup": "1MiB"})
        made.append([b"x" * 50000] * 350)
        self.assert_exit(made.member("add", made.create(3).argument), 0)
        missing = r"\d+ committed entries are missing, "
        done = self.assert_refused(made, ["promote", 3, "--wait", "100ms"], "has not caught up",
                                   "check that it runs", "`thole member remove`")
        self.assertRegex(done.stderr, missing + r"\d\d(\.\d+)? ?MiB")
        self.assert_exit(made.member("remove", 3), 0)

        node = made.launch(2)
        self.assert_exit(made.member("add", node.argument), 0)
        made.wait(lambda: made.members()["members"][1]["working"], "the learner follows")
        done = self.assert_refused(made, ["promote", 2], "has not caught up", "--wait")
        self.assertRegex(done.stderr, missing + r"[\d.]+ ?[KM]iB")


@harness.part("faults")
class RefusalsLong(Refusals):
    def test_a_change_without_a_leader_is_refused(self):
        made = self.serving()
        before = made.members()["index"]
        dead, other = made.followers()
        dead.kill()
        other.kill()
        made.wait_status(lambda found: found["leader"] is None, "no node leads")
        self.assert_exit(made.member("remove", dead.number), 4, UNCHANGED, "1 of 3 voters answer",
                         "`thole recover`")
        done = made.member("list")
        self.assert_exit(done, 0)
        self.assertIn("no leader answers", done.stdout)
        other.start()
        self.assertEqual(made.members()["index"], before)
        self.assert_exit(made.member("remove", dead.number), 0)

    def test_voters_that_all_answer_need_not_be_started(self):
        made = self.cluster(2, raft=changing.HASTY)
        for node in made.nodes:  # Each looks for the other one at a wrong address.
            made.prepare(node, [made.create(3 - node.number)]).start()
        done = made.member("remove", 2)
        self.assert_exit(done, 4, UNCHANGED, "2 of 2 nodes answer", "addresses")
        self.assertNotIn("thole recover", done.stderr)

    def test_a_change_whose_quorum_lags_is_refused(self):
        made = self.serving(storage={"size": "32MiB"}, raft={"catchup": "1MiB"})
        late, other = made.followers()
        late.kill()
        made.append([b"x" * 50000] * 450)
        time.sleep(1)  # A lag counts once it is older than the election timeout (rule I6).
        late.start()
        made.wait(lambda: all(member["working"] for member in made.members()["members"]),
                  "the node follows")
        self.assert_refused(made, ["remove", other.number], "has not caught up",
                            f"node {late.number}")

    def test_a_leader_without_a_successor_stays(self):
        made = self.serving(1, storage={"size": "24MiB", "retention": "16MiB"},
                            raft=changing.HASTY)
        made.append([b"first"], "--session", "early")
        made.append([b"x" * 50000] * 200)
        small = made.launch(2, storage={"size": "8MiB", "retention": "2MiB"})
        self.assert_exit(made.member("add", small.argument), 0)
        made.wait(lambda: made.members()["members"][1]["missing_entries"] == 0, "it catches up")
        self.assertEqual(small.stop(), 0)
        LogFile(small.data).flip_at(*CHECKPOINTS)  # Only these have the session that it discarded.
        small.start()
        self.assert_exit(made.member("replace", 1, small.argument, "--accept-trim"), 1,
                         "could lead", "Node 2")
        self.assertEqual(made.roles(), {1: "voter"})
        self.assertEqual(made.append([b"last"]), [201])

    def test_a_second_change_during_the_first_is_refused(self):
        # The leader stays in office without a quorum for an election timeout. The commands have
        # the usual timeouts.
        made = self.serving(1, raft={"election": "4s-5s"})
        made.append([b"first"])
        self.join(made, made.launch(2))
        made.write(made.path, [made[1]], raft=changing.HASTY)
        made[2].pause()
        with subprocess.Popen([harness.THOLE, "member", "add", made.create(3).argument, "-c",
                               made.path], stdout=subprocess.DEVNULL) as first:
            made.wait(lambda: "a change is in progress" in made.member("list").stdout, "it begins")
            done = made.member("add", made.create(4).argument)
            first.send_signal(signal.SIGKILL)  # The leader finishes the change without it.
        self.assert_exit(done, 1, UNCHANGED, "another change is in progress", "`thole member list`")
        made[2].resume()
        self.assertEqual(made.roles(), {1: "voter", 2: "voter", 3: "learner"})

    def test_a_replacement_is_repeated_after_its_new_node_was_formatted_again(self):
        made = self.serving()
        made.forget(made[3])
        node = made.launch(4)
        self.assert_exit(made.member("add", node.argument), 0)
        node.kill()
        node.format("--force")
        node.start()
        self.assert_exit(made.member("replace", 3, node.argument, "--wait", WAIT), 0)
        self.assertEqual(made.roles(), {1: "voter", 2: "voter", 4: "voter"})

    def test_a_replacement_whose_new_node_stops_is_undone(self):
        made = self.serving(storage={"size": "32MiB"}, raft={"catchup": "1MiB"})
        made.append([b"x" * 50000] * 350)
        node = made.launch(4)
        with subprocess.Popen([harness.THOLE, "member", "replace", "3", node.argument, "--wait",
                               "2s", "-c", made.path], text=True, stderr=subprocess.PIPE) as one:
            made.wait(lambda: 4 in made.roles(), "the node is a learner")
            node.kill()
            said = one.communicate()[1]
        self.assertEqual(one.returncode, 1, said)
        self.assertIn("node 4 has not caught up", said)
        self.assertIn("The learner was removed again", said)
        self.assertNotIn("thole member remove", said)
        self.assert_voters(made)

    def test_a_seventeenth_member_is_refused(self):
        made = self.serving(1)
        for number in range(2, 17):
            self.assert_exit(made.member("add", made.create(number).argument), 0)
        self.assert_refused(made, ["add", made.create(17).argument], "at most 16 members",
                            "`thole member remove`")


if __name__ == "__main__":
    harness.main()

"""`thole check --node N` passes exactly if that node counts in the quorum of every group."""
import shutil

import harness
from harness import cluster
from harness.disks.sick import SlowDisk


class CheckNode(cluster.Light):
    def check(self, made, number, *flags):
        return harness.thole("check", "--node", str(number), "-c", made.path, *flags)

    def assert_counts(self, made, number):
        done = self.check(made, number, "--wait", "60s")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def assert_fails(self, made, number, reason):
        def look():
            done = self.check(made, number)
            self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
            return reason in done.stdout
        made.wait(look, f"node {number} fails because of: {reason}")

    def test_healthy_nodes_pass_while_another_is_down_but_not_without_a_quorum(self):
        made, status = self.healthy()
        leader = status["leader"]
        first, second = leader % 3 + 1, (leader + 1) % 3 + 1
        made[first].kill()
        self.assert_fails(made, first, "does not answer")
        self.assert_counts(made, leader)
        self.assert_counts(made, second)
        self.assert_fails(made, 9, "no address")
        made[second].kill()
        made.wait(lambda: self.check(made, leader).returncode == 1, "the last node fails")

    @harness.part("ci")
    def test_a_new_log_fails_until_it_is_a_voter_of_every_group(self):
        made, _ = self.healthy(groups=2)
        made[3].kill()
        shutil.rmtree(made[3].data)
        made[3].format()
        made[3].start()
        self.assert_fails(made, 3, "another log")

        def member(*words):
            done = harness.thole("member", *words, "-c", made.path)
            self.assertEqual(done.returncode, 0, done.stderr)
        self.assert_counts(made, 1)
        member("remove", "3")
        self.assert_fails(made, 3, "not a member")
        member("add", f"3={made[3].address}")
        self.assert_fails(made, 3, "learner")
        member("promote", "3", "--group", "0", "--wait", "30s")
        self.assert_fails(made, 3, "group 1: node 3 does not count")
        member("promote", "3", "--group", "1", "--wait", "30s")
        self.assert_counts(made, 3)

    def test_a_node_that_lags_fails(self):
        made, status = self.healthy(groups=1)
        slow = made[status["leader"] % 3 + 1]
        disk = SlowDisk(slow)
        slow.stop()
        slow.start(*disk.flag)
        self.assert_counts(made, slow.number)
        disk.set(4)

        def lags():
            made.append([b"one"])
            return "it lacks" in self.check(made, slow.number).stdout
        made.wait(lags, "the slow node fails")
        disk.set(0)
        self.assert_counts(made, slow.number)

    def test_a_node_whose_disk_holds_up_the_commits_fails(self):
        made, status = self.healthy(groups=1)
        slow, down = made[status["leader"] % 3 + 1], made[(status["leader"] + 1) % 3 + 1]
        disk = SlowDisk(slow)
        slow.stop()
        slow.start(*disk.flag)
        self.assert_counts(made, slow.number)
        down.kill()
        disk.set(4)

        def stalls():
            harness.thole("append", "--timeout", "500ms", "-c", made.path, input="one\n")
            return "does not commit" in self.check(made, slow.number).stdout
        made.wait(stalls, "the slow node fails")
        disk.set(0)
        self.assert_counts(made, slow.number)


if __name__ == "__main__":
    harness.main()

"""Clusters of version 500b0a7 and their feature level: only `thole upgrade` raises it, when every
node runs the version of today. After that 500b0a7 refuses their logs, and says why.
"""
import released
from released import cluster

thole = cluster.thole
NEWEST = 3


class Level(cluster.Case):
    def setUp(self):
        super().setUp()
        self.old = released.build().thole

    def old_cluster(self):
        made = self.cluster(size="8MiB")
        for node in made.nodes:
            node.program = self.old
        made.format()
        made.start()
        made.wait_healthy()
        return made

    def change(self, made, number, program):
        node = made[number]
        self.assertEqual(node.stop(), 0, node.said())
        node.program = program
        node.start()
        made.wait_healthy()

    def lead(self, made, number):
        made.wait(lambda: thole("leader", "transfer", str(number), "-c",
                                made.path).returncode == 0, f"node {number} leads")
        made.wait_healthy()

    def upgrade(self, made):
        return thole("upgrade", "-c", made.path, "--yes")

    def test_an_old_cluster_is_raised_only_when_all_nodes_know_the_level_and_it_is_asked_for(self):
        made = self.old_cluster()
        self.assertEqual(made.status()["level"], 1)
        self.lead(made, 2)
        self.assert_exit(self.upgrade(made), 1, "node 2 leads", "knows no feature levels")
        self.change(made, 1, cluster.THOLE)
        self.lead(made, 1)
        self.assert_exit(self.upgrade(made), 1, "the version on nodes 2, 3", f"level {NEWEST}")
        self.change(made, 2, cluster.THOLE)
        self.assert_exit(self.upgrade(made), 1, "the version on node 3")
        self.change(made, 3, cluster.THOLE)
        self.assertEqual(made.status()["level"], 1, "nobody has asked for it")
        self.change(made, 2, self.old)  # There is a way back.
        self.change(made, 2, cluster.THOLE)
        self.assert_exit(self.upgrade(made), 0)
        self.assertEqual(made.wait_healthy()["level"], NEWEST)
        made.stop()
        for node in made.nodes:
            words = ["format version 4", "reads version 2", "start it with the newer program"]
            self.assert_exit(thole("log", "ls", node.data, program=self.old), 3, *words)
            self.assert_exit(thole("start", "-c", made.path, "--node", str(node.number),
                                   program=self.old), 3, *words)
        made.start()  # And has changed nothing.
        made.wait_healthy()

    def test_a_node_of_500b0a7_that_the_upgrade_removes_does_not_count(self):
        made = self.old_cluster()
        self.change(made, 1, cluster.THOLE)
        self.lead(made, 1)
        remove = ["upgrade", "-c", made.path, "--yes", "--remove", "3"]
        self.assert_exit(thole(*remove), 1, "the version on node 2 ")
        self.change(made, 2, cluster.THOLE)
        self.lead(made, 1)
        self.assert_exit(thole(*remove), 0)
        made.wait_status(lambda found: found["available"] and found["level"] == NEWEST
                         and found["nodes"][2]["role"] == "candidate", "it campaigns in vain")
        self.assertIn("not a member of the cluster: node 3", thole("check", "-c", made.path).stdout)
        self.assertEqual(made[3].stop(), 0, made[3].said())

    def test_a_log_that_is_formatted_today_serves_in_a_cluster_of_500b0a7(self):
        made = self.cluster(size="8MiB")
        made.format()
        for node in made.nodes:
            node.program = self.old
        made.start()
        made.wait_healthy()


if __name__ == "__main__":
    cluster.main()

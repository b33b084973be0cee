"""`thole start --format` and `--new-log-if`: a log begins only if the operator asks for it."""
import json
import os
import pathlib
import shutil

import harness
from harness import cluster, thole


class Permission(cluster.Light):
    def waiting(self, count, **more):
        """Empty nodes that run without the permission."""
        self.permission = pathlib.Path(self.path("new-log"))
        made = self.cluster(count, raft=cluster.HASTY, **more)
        for node in made.nodes:
            node.flags += ["--new-log-if", str(self.permission)]
        made.format()
        made.start()
        self.wait_findings(made, {"new_log_forbidden"})
        return made

    def wait_findings(self, made, wanted, group=0):
        def found():
            done = thole("status", "-c", made.path, "--group", str(group), "--json")
            return {finding["name"] for finding in json.loads(done.stdout)["findings"]}
        made.wait(lambda: found() == wanted, f"the findings are {wanted}")

    @harness.part("default")
    def test_a_log_begins_with_the_file_and_check_warns_until_that_is_deleted(self):
        made = self.waiting(1, groups=1)
        self.assertNotIn("thole upgrade", thole("status", "-c", made.path).stdout)
        self.permission.touch()
        self.wait_findings(made, {"new_log_permitted"})
        self.assertEqual(made.append(["a"]), [0])
        self.assertIn("--new-log-if", thole("check", "-c", made.path).stdout)
        made.wait(lambda: str(self.permission) in made[1].said(), "the node warns")
        self.permission.unlink()
        self.wait_findings(made, set())

    @harness.part("ci")
    def test_only_a_log_from_format_begins_a_cluster_also_after_a_restart(self):
        made = self.cluster(1, groups=2, raft=cluster.HASTY)
        formatting = ["format", "-c", made.path, "--node", "1"]
        for flags in ["--format"], []:
            made[1].start(*flags)
            self.wait_findings(made, {"new_log_forbidden"}, group=1)
            self.assert_exit(thole(*formatting), 3)  # The node has them open.
            made[1].stop()
        self.assert_exit(thole(*formatting), 0)
        made[1].start("--format")
        made.wait_healthy()

    @harness.part("ci")
    def test_a_log_from_start_joins_one_from_format_and_is_then_not_replaced(self):
        made = self.cluster(2, groups=1, raft=cluster.HASTY)
        made[1].format()
        made[1].start()
        made[2].start("--format")
        made.wait_healthy()
        self.assertEqual(made.append(["a"]), [0])
        made.stop()
        self.assert_exit(thole("format", "-c", made.path, "--node", "2"), 3)

    def test_a_waiting_node_and_status_name_both_ways_out(self):
        made = self.waiting(3, groups=1)
        made.wait(lambda: str(self.permission) in made[1].said(), "the node says why it waits")
        for said in made[1].said(), thole("status", "-c", made.path).stdout:
            self.assertRegex(" ".join(said.split()), "old volumes.*create .*file")
        self.assert_exit(thole("append", "-c", made.path, "--timeout", "1s", input="a\n"), 4)

    def test_only_the_empty_group_waits_and_its_old_logs_serve_again(self):
        made = self.waiting(3, groups=2)
        self.permission.touch()
        made.wait_healthy()
        self.permission.unlink()
        for group in made.groups:
            group.append(["a"])
        made.stop()
        places = [made.group(1).data(node.data) for node in made.nodes]
        for number, place in enumerate(places):
            os.rename(place, self.path(f"old{number}"))
        made.format()
        made.start()
        self.wait_findings(made, {"new_log_forbidden"}, group=1)
        self.assertEqual(made.group(0).append(["b"]), [1])
        for number, (node, place) in enumerate(zip(made.nodes, places)):
            node.kill()
            shutil.rmtree(place)
            os.rename(self.path(f"old{number}"), place)
            node.start()
        made.wait_healthy()
        self.assertEqual(made.group(1).append(["b"]), [1])


if __name__ == "__main__":
    harness.main()

"""`thole member join` as an operator runs it. test_unattended.py has nodes that run it alone."""
import harness
from harness import changing
from harness.disks.sick import SlowDisk


class Join(changing.Light):
    @harness.part("default")
    def test_a_new_node_fails_its_check_until_it_has_joined(self):
        made = self.serving(count=1, groups=1)
        made.append(["a"])
        node = made.launch(2)
        self.assert_exit(made.command("check", "--node", 2, path=node.path), 1)
        self.assert_exit(made.member("join", 2, path=node.path), 0, "has joined as a voter")
        self.assert_exit(made.command("check", "--node", 2, "--wait", "1min", path=node.path), 0)
        self.assertEqual(made.read("--linearizable", "--node", 2, path=node.path), [b"a"])

    def test_a_log_that_is_too_small_for_the_retention_votes_only_with_the_flag(self):
        made = self.serving(count=1, groups=1, storage={"size": "32MiB", "retention": "16MiB"})
        made.append(["a"])
        node = made.launch(2, storage={"size": "8MiB", "retention": "2MiB"})
        for command in (("join", 2, "--timeout", "2s"), ("promote", 2, "--wait", "1min"),
                        ("replace", 1, node.argument),
                        ("join", 2, "--keep-retention", "--timeout", "1ms")):
            self.assert_exit(made.member(*command, path=node.path), 1, "--accept-trim")
            self.assertEqual(made.roles(), {1: "voter", 2: "learner"})
        self.assert_exit(made.member("join", 2, "--accept-trim", path=node.path), 0)
        self.assertEqual(made.roles(), {1: "voter", 2: "voter"})

    def test_a_node_that_is_removed_while_it_catches_up_is_not_added_again(self):
        made = self.serving(count=1, groups=1)
        made.append(["a"])
        node = made.prepare(made.create(2))
        disk = SlowDisk(node)
        node.start(*disk.flag)
        disk.set(harness.PATIENCE_S)
        process = self.background("member", "join", "2", "-c", node.path)
        self.assertIn("as a learner", process.stderr.readline())
        self.assert_exit(made.member("remove", 2), 0)
        disk.set(0)
        self.assert_exit(self.finished(process), 1, "it was removed")
        self.assertEqual(made.roles(), {1: "voter"})


if __name__ == "__main__":
    harness.main()

"""The file of one node deletes no records: what the commands say about another `retention` or a
smaller `size`, and which changes they refuse."""
import json

import harness
from harness.changing import WAIT, Light

LINE = b"x" * 50000
SHORT = {"retention": "1MiB"}


@harness.part("commands")
class Members(Light):
    def start_offset(self, made):
        return json.loads(made.command("position", "--json").stdout)["log_start_offset"]

    def test_a_voter_whose_log_is_too_small_needs_the_flag(self):
        made = self.serving(storage={"size": "16MiB", "retention": "9MiB"})
        made.append([LINE] * 150)
        old = made.followers()[0]
        made.forget(old)
        before = made.members()["index"]
        for number in (old.number, 4):
            new = made.launch(number, storage={"size": "6MiB", "retention": "0"})
            self.assert_exit(made.member("replace", old.number, new.argument), 1,
                             "nothing was changed", f"node {number}", "`size`", "--accept-trim")
            self.assertEqual(made.members()["index"], before)
            if number == old.number:
                new.kill()
        self.assert_exit(made.member("add", new.argument), 0)
        self.assert_exit(made.member("promote", 4, "--wait", WAIT), 1, "--accept-trim")
        self.assertEqual(self.start_offset(made), 0)
        self.assert_exit(made.member("replace", old.number, new.argument, "--accept-trim"), 0)
        made.wait(lambda: self.start_offset(made) > 0, "the log is trimmed")

    def test_no_voter_leaves_for_a_log_that_cannot_hold_the_records(self):
        made = self.serving(storage={"size": "16MiB"})
        made.append([LINE] * 150)
        old = made.followers()[0]
        made.forget(old)
        before = made.members()["index"]
        new = made.launch(old.number, storage={"size": "6MiB"})
        self.assert_exit(made.member("replace", old.number, new.argument), 1,
                         "nothing was changed", "`size`")
        self.assertEqual(made.members()["index"], before)

    def test_a_short_retention_counts_only_when_the_last_other_voter_leaves_with_the_flag(self):
        made = self.serving(1)
        made.append([LINE] * 60)
        new = made.launch(2, storage=SHORT)
        self.join(made, new)
        made.lead(new)
        done = made.command("check", "--wait", WAIT)
        self.assert_exit(done, 0)
        self.assertRegex(done.stdout, r"`retention` differs on node 2 .* delete the oldest")
        self.assert_exit(made.member("remove", 1), 1, "retention = 1MiB", "--accept-trim")
        self.assertEqual(self.start_offset(made), 0)
        self.assert_exit(made.member("remove", 1, "--accept-trim"), 0)
        made.wait(lambda: self.start_offset(made) > 0, "the log is trimmed")


if __name__ == "__main__":
    harness.main()

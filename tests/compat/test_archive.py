"""An archive that the archivers of version 0.9.0 and of today take turns to write."""
import harness
import named_keys
import released
from harness import archive, thole


class Turns(named_keys.Case, archive.Case):
    def setUp(self):
        super().setUp()
        self.old = released.V0_9_0.build().thole

    def test_both_continue_and_read_an_archive(self):
        made = self.one_node(groups=2)
        for program in (self.old, None, self.old, None):
            for group in made.groups:
                group.append(["a", "b"])
            self.write(made, "--then", archive.UPLOAD, program=program)
            for group in made.groups:
                self.assertEqual(self.read("--group", group.number), group.read())
                self.assertEqual(self.position(group), len(group.read()))
        self.assertEqual(set(self.uploaded()), set(map(str, archive.pieces(self.archive))))
        for program in (self.old, None):
            self.assert_exit(thole("backup", "--verify", self.archive, program=program), 0)

    def test_the_marks_stop_no_trim_of_the_old_program(self):
        made = self.one_node()
        self.write(made, program=self.old)
        made.append(archive.lines(2200))
        self.assert_exit(thole("trim", "-c", made.path, "--force", "--before", "2200"), 0)
        self.write(made, code=1)
        made.append(archive.lines(2200))
        self.write(made)
        self.assert_exit(thole("trim", "-c", made.path, "--before", "4400", program=self.old), 0)

    def test_a_hold_begins_with_the_upgrade_and_outlasts_a_return_to_the_release(self):
        made = self.cluster(1, groups=1, **archive.RETENTION)
        made[1].program = self.old
        made.format()
        for program in (self.old, None, self.old):
            made[1].program = program
            made.start()
            made.append(["early"])
            self.write(made)
            self.assert_exit(thole("check", "-c", made.path, "--wait", "30s", program=self.old), 0)
            made.stop()
        made[1].program = None
        made.start()
        made.append(archive.lines(6000))
        self.write(made)
        self.assertEqual(self.read(), [b"early"] * 3 + archive.lines(6000))


if __name__ == "__main__":
    harness.main()

"""An archive that the archivers of version 0.8.0 and of today take turns to write."""
import harness
import released
from harness import archive, thole


class Turns(archive.Case):
    def test_both_continue_an_archive_and_the_old_reader_refuses_a_new_one(self):
        old = released.V0_8_0.build().thole
        made = self.one_node(groups=2)
        for program in (old, None, old, None):
            for group in made.groups:
                group.append(["a", "b"])
            self.write(made, "--then", archive.UPLOAD, program=program)
            for group in made.groups:
                self.assertEqual(self.read("--group", group.number), group.read())
                self.assertEqual(self.position(group), len(group.read()))
        self.assertEqual(set(self.uploaded()), set(map(str, archive.pieces(self.archive))))
        self.assert_exit(thole("backup", "--verify", self.archive), 0)
        self.write(made, "--position", "archive-new", folder="new")
        self.assert_exit(thole("archive", "read", self.path("new"), program=old), 1, "no piece")
        piece = archive.pieces(self.path("new"))[0]
        self.assertEqual(thole("archive", "read", str(piece), program=old).stdout, "a\nb\n" * 4)

    def test_the_mark_of_a_gap_stops_no_trim_of_the_old_program(self):
        old = released.V0_8_0.build().thole
        made = self.one_node()
        self.write(made, program=old)
        made.append(archive.lines(2200))
        self.assert_exit(thole("trim", "-c", made.path, "--force", "--before", "2200"), 0)
        self.write(made, "--continue-after-gap", code=1)
        made.append(archive.lines(2200))
        self.write(made, "--continue-after-gap")
        self.assert_exit(thole("trim", "-c", made.path, "--before", "4400", program=old), 0)


if __name__ == "__main__":
    harness.main()

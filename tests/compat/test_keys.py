"""Keys with the clients and the logs of the released versions."""
import harness
import released
from harness import keys, thole


class Plain(keys.Case):
    def test_released_clients_work_while_plain_frames_are_accepted(self):
        programs = [release.build().thole for release in released.RELEASES]
        made = self.keyed(keys.ALL + ["encrypt", "accept plain writer"])
        records = [b"a"] * len(programs)
        for program in programs:
            made.append([b"a"], path=made.plain_path, program=program)
        self.reload(made, self.keys, keys.ALL + ["encrypt", "accept plain reader"])
        for release, program in zip(released.RELEASES, programs):
            self.assertEqual(made.read(path=made.plain_path, program=program), records)
            made.append([b"b"], "--timeout", "2s", path=made.plain_path, program=program,
                        code=6 if release.level >= 4 else 4)
        self.assertEqual(made.read(), records)


@released.each_with_keys
class Protection(keys.Case):
    def test_a_released_log_learns_its_keys_and_can_return_to_its_release(self) -> None:
        old = self.release.build().thole
        made = self.cluster(1)
        keys.configure(made, keys.ALL + ["encrypt"])
        made[1].program = old
        made.format()
        for count, program in enumerate([old, None, old, None], 1):
            made[1].program = program
            made.start()
            made.append([b"a"])
            self.assertEqual(made.read(), [b"a"] * count)
            made.stop()
            if program is None:
                self.assert_exit(thole("start", "-c", made.plain_path, "--node", "1"), 2,
                                 "key forget")


if __name__ == "__main__":
    harness.main()

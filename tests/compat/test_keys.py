"""Keys with the clients and the logs of the released versions."""
import harness
import released
from harness import keys, thole


class Plain(keys.Case):
    def test_released_clients_work_while_plain_frames_are_accepted(self):
        programs = [release.build().thole for release in released.RELEASES]
        made = self.keyed(keys.ALL + ["encrypt", "accept plain writer"])
        records = "a\n" * len(programs)
        for program in programs:
            done = thole("append", "-c", made.plain_path, input="a\n", program=program)
            self.assert_exit(done, 0)
        self.reload(made, self.keys, keys.ALL + ["encrypt", "accept plain reader"])
        for release, program in zip(released.RELEASES, programs):
            self.assertEqual(thole("read", "-c", made.plain_path, program=program).stdout, records)
            self.assert_exit(thole("append", "-c", made.plain_path, "--timeout", "2s", input="b\n",
                                   program=program), 6 if release.level >= 4 else 4)
        self.assertEqual(thole("read", "-c", made.path).stdout, records)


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
            self.assert_exit(thole("append", "-c", made.path, input="a\n"), 0)
            self.assertEqual(thole("read", "-c", made.path).stdout, "a\n" * count)
            made.stop()
            if program is None:
                self.assert_exit(thole("start", "-c", made.plain_path, "--node", "1"), 2,
                                 "key forget")


if __name__ == "__main__":
    harness.main()

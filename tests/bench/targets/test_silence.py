"""A system that stops answering. These tests wait for the run's timeouts."""
import harness
from target_case import ENDLESS, TargetCase, mock


class Silence(TargetCase):
    def test_a_silent_system_ends_the_run_with_its_last_words(self):
        runs = [(self.start(mock("silent"), *ENDLESS, "--no-floor"),
                 ["mock has not answered for 10 s", "waiting for a lock"]),
                (self.start(mock("mute"), *ENDLESS),
                 ["has not written `ready NAME VERSION`", "still loading"])]
        for running, words in runs:
            process = self.finished(running)
            self.assert_exit(process, 4)
            self.assert_says(process, *words)
        self.assert_nothing_is_left()


if __name__ == "__main__":
    harness.main()

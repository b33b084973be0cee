"""A new key that has reached only some nodes."""
import harness
from harness import keys, thole


class Lag(keys.Case):
    def test_errors_name_the_key_if_only_the_leader_lacks_it(self):
        new = keys.line("new", "writer")
        made = self.cluster(keys=[*keys.ALL, new])
        made.format()
        made[1].start(env=keys.environment(keys.write(self.path("old.keys"), keys.ALL)))
        made[2].start()
        made[3].start()
        made.wait_healthy()
        self.assert_exit(thole("leader", "transfer", "1", "-c", made.path), 0)
        for words in (["append", "--timeout", "4s"], ["read", "--linearizable"],
                      ["read", "--node", "1"]):
            with self.subTest(words):
                done = self.client(made, [new], *words, input="a\n")
                self.assertNotEqual(done.returncode, 0)
                self.assert_says(done, "unknown key")


if __name__ == "__main__":
    harness.main()

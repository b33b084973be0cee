"""`thole bench failover -c FILE`: commands of the user make the leader of a cluster fail."""
import json
import os

import harness
from harness import thole
from harness.cluster import Light


class Running(Light):
    def failover(self, made, fault, heal, *more):
        return thole("bench", "failover", "-c", made.path, "--fault-command", fault,
                     "--heal-command", heal, "--at", "100ms", "--rate", "200", "--json", *more)

    def test_the_outage_of_a_paused_leader_is_measured_beside_other_records(self):
        made, _ = self.healthy(size="32MiB")
        pids = "".join(f"{node.number}) pid={node.process.pid};; " for node in made.nodes)
        find = f"case $THOLE_NODE in {pids}esac; "
        append = f"echo other | {harness.THOLE} append -c {made.path}; "
        done = self.failover(made, find + append + "kill -STOP $pid", find + "kill -CONT $pid",
                             "--repeat", "2")
        self.assert_exit(done, 0)
        found = json.loads(done.stdout)
        self.assertEqual(found["config"]["fault"], "command")
        self.assertEqual((found["config"]["target_version"], found["config"]["frames"]),
                         ("{version} ({commit})".format(**found["tool"]), "encrypted"))
        self.assertEqual(len(found["repetitions"]), 2)
        for repetition in found["repetitions"]:
            self.assertGreater(repetition["new_term"], repetition["old_term"])
            self.assertGreater(repetition["outage_ns"], found["config"]["election_min_ns"] / 2)
        self.assertGreater(found["verify"].pop("acked"), 0)
        self.assertEqual(set(found["verify"].values()), {0})

    def test_an_outage_at_the_return_of_the_old_leader_counts(self):
        made, _ = self.healthy(size="32MiB")
        pids = " ".join(str(node.process.pid) for node in made.nodes)
        done = self.failover(made, f"kill -STOP $(echo {pids} | cut -d' ' -f$THOLE_NODE)",
                             f"kill -STOP {pids}; sleep 8; kill -CONT {pids}", "--repeat", "1")
        found = json.loads(done.stdout)
        self.assertGreater(found["outage_ns"]["worst"], 7e9)

    def test_an_outage_that_lasts_to_the_end_of_the_run_is_the_worst(self):
        made, _ = self.healthy(size="32MiB")
        pids = " ".join(str(node.process.pid) for node in made.nodes)
        fault = (f"mkdir {made.folder}/once || {{ kill -STOP {pids}; sleep 8; exit 1; }}; "
                 f"kill -STOP $(echo {pids} | cut -d' ' -f$THOLE_NODE)")
        found = json.loads(self.failover(made, fault, f"kill -CONT {pids}", "--repeat", "2").stdout)
        self.assertEqual((found["valid"], found["bound_met"]), (False, False))
        self.assertEqual(found["outage_ns"]["worst"], found["unfinished"]["outage_ns"])
        self.assertGreater(found["outage_ns"]["worst"], 7e9)
        self.assertGreater(found["unfinished"]["acked"], 0)

    def test_a_fault_command_that_fails_or_does_nothing_is_invalid_and_healed(self):
        made, status = self.healthy(size="32MiB")
        healed = os.path.join(made.folder, "healed")
        for fault in ["exit 3", "true"]:
            done = self.failover(made, fault, f"echo $THOLE_NODE $THOLE_HOST >{healed}")
            self.assert_exit(done, 1, "--fault-command")
            self.assertIs(json.loads(done.stdout)["valid"], False)
            with open(healed, encoding="ascii") as file:
                self.assertEqual(file.read().split(), [str(status["leader"]), "127.0.0.1"])
            os.remove(healed)

    def test_no_command_runs_with_wrong_flags_or_without_a_healthy_cluster(self):
        made = self.cluster()
        touch = f"touch {made.folder}/ran"
        self.assert_exit(self.failover(made, touch, touch), 4)
        self.assert_exit(self.failover(made, touch, touch, "--nodes", "5"), 2, "--nodes")
        self.assert_exit(thole("bench", "failover", "-c", made.path), 2, "--fault-command")
        self.assertFalse(os.path.exists(f"{made.folder}/ran"))


if __name__ == "__main__":
    harness.main()

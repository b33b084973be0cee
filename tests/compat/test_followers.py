"""A leader's figures about its followers, with released nodes and tools on either side."""
import harness
import released
from harness import cluster, metrics, thole


@released.each_of(released.since(released.V0_4_0))
class Followers(cluster.Light):
    def test_only_a_leader_since_0_7_0_reports_them_and_every_tool_accepts_that(self):
        old = self.release.build().thole
        knows_them = self.release in released.since(released.V0_7_0)
        made = self.cluster()
        made[1].program = old
        made.format()
        made.start()
        for leader, peers in ("2", {"1", "3"}), ("1", {"2", "3"} if knows_them else set()):
            made.wait(lambda: thole("leader", "transfer", leader, "-c", made.path).returncode == 0,
                      f"node {leader} leads")
            made.wait_healthy()
            made.append(["x"])
            made.wait_healthy()
            for program in old, harness.THOLE:
                done = thole("net", "stat", "--json", "-c", made.path, program=program)
                self.assert_exit(done, 0)
                found = {(str(node["id"]), name) for node in self.object_of(done)["nodes"]
                         for name in node["facts"] if name.endswith(".round_trip_ns")}
                self.assertEqual(found, {(leader, f"follower.{n}.round_trip_ns") for n in peers})
                done = thole("metrics", "-c", made.path, program=program)
                self.assert_exit(done, 0)
                windows = metrics.Samples(done.stdout).by("peer", "follower_window_bytes")
                self.assertEqual(set(windows), peers if knows_them or program != old else set())


if __name__ == "__main__":
    harness.main()

"""Keys add no handshake to a commit, and no fault to a failover. `bench/cost` counts their
instructions, and `bench/figures keys` measures their time. The nodes have an MTU of 1500."""
import json

import harness
from harness import cluster, keys, thole
from harness.library import thole as binding

NAMESPACE = harness.import_file("bench", "measurements", "network_namespace.py")
RECORDS = [bytes([number]) * (256 if number % 2 else 5000) for number in range(200)]


@harness.part("key_cost")
class Cost(cluster.Light):
    def count_handshakes(self, lines):
        made = self.cluster(keys=lines)
        made.format()
        made.start()
        made.wait_healthy()

        def counted():
            nodes = self.object_of(thole("net", "stat", "-c", made.path, "--json"))["nodes"]
            return {name: sum(node["counters"][f"seal.{name}"] for node in nodes)
                    for name in ("sessions_made", "tx_sealed", "tx_plain")}
        with binding.Client(made.path) as log:
            before = counted()
            for record in RECORDS:
                log.append(record)
            added = {name: count - before[name] for name, count in counted().items()}
            self.assertEqual([one.data for one in log.read(linearizable=True)], RECORDS)
        print(f"    for {len(RECORDS)} commits: {added}; `bench/figures keys` measures the time")
        self.assertGreaterEqual(added["tx_sealed"], 3 * len(RECORDS))
        self.assertEqual(added["tx_plain"], 0)
        self.assertLess(added["sessions_made"], len(RECORDS) / 10)  # Each command needs three.

    def test_authenticated_commits_need_no_handshakes(self):
        self.count_handshakes(keys.UNENCRYPTED)

    def test_encrypted_commits_need_no_handshakes(self):
        self.count_handshakes(keys.ALL)

    def test_a_failover_with_keys_loses_no_record(self):
        path = keys.write(self.path("keys"), keys.ALL)
        done = thole("bench", "failover", "--json", "--repeat", "2", "--at", "50ms", "--rate",
                     "100", "--log-size", "16MiB", "--election", "500ms-900ms", "--idle", "block",
                     env=keys.environment(path), cwd=self.folder)
        self.assert_exit(done, 0)
        verify = json.loads(done.stdout)["verify"]
        self.assertGreater(verify.pop("acked"), 0)
        self.assertEqual(set(verify.values()), {0})


if __name__ == "__main__":
    if why_not := NAMESPACE.enter():
        print(f"loopback keeps its own MTU: {why_not}", flush=True)
    harness.main()

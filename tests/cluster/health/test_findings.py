"""`check`, `status` and the metrics have the same findings, and say only what they observed."""
import json
import pathlib

import harness
from harness import cluster, keys, metrics, network, thole


def names_in(text, group):
    values = metrics.Samples(text).by("finding", "finding", group=group.number)
    return {name for name, value in values.items() if value == 1}


class Findings(cluster.Light):
    def wait_findings(self, made, *wanted):
        """Until all three agree on these. Returns the status."""
        def ask(*words):
            return thole(*words, "-c", made.path, "--group", str(made.watched.number),
                         place=made.place)

        def agree():
            status = json.loads(ask("status", "--json").stdout)
            names = {finding["name"] for finding in status["findings"]}
            fails = any(finding["severity"] == "failure" for finding in status["findings"])
            return (set(wanted) == names == names_in(ask("metrics").stdout, made.watched)
                    and ask("check").returncode == fails and status)
        return made.wait(agree, f"the findings are {wanted}")

    def on_hosts(self, **more):
        """A cluster, its network, and the hosts of its leader and its followers."""
        network.need()
        net = network.Network(["n1", "n2", "n3", "home"])
        self.addCleanup(net.close)
        made, status = self.healthy(net=net, **more)
        leader = f"n{status['leader']}"
        return made, net, leader, sorted({"n1", "n2", "n3"} - {leader})

    def test_followers_that_do_not_reach_each_other_are_a_failure(self):
        made, net, _, (one, other) = self.on_hosts()
        for cut in net.cut, net.cut_one_way:
            cut([one], [other])
            self.assertTrue(self.wait_findings(made, "voters_cut_off")["available"])
            net.heal()
            self.wait_findings(made)

    def test_a_leader_that_only_this_machine_misses_is_named_first(self):
        made, net, leader, _ = self.on_hosts()
        net.cut(["home"], [leader])
        status = self.wait_findings(made, "leader_silent", "node_silent")
        self.assertEqual(status["findings"][0]["name"], "leader_silent")
        for words in ["leader", "show"], ["sessions"], ["member", "remove", "3"]:
            done = thole(*words, "-c", made.watched.path, place=made.place)
            self.assert_exit(done, 4, f"follow node {leader[1:]}")

    def test_a_cluster_whose_entries_do_not_commit_is_unavailable(self):
        made, net, _, followers = self.on_hosts(raft=cluster.STEADY.replace("5s", "2s"))
        peers = ", ".join(net.address(f"n{number}") for number in (1, 2, 3))
        for host in followers:
            net.do(net[host], ["nft", "-f", "-"],
                   "table ip narrow { chain in { type filter hook input priority 0; "
                   f"ip saddr {{ {peers} }} meta length > 600 drop; }}; }}\n")
        made.watched.append([b"x" * 5000], "--timeout", "1s", code=4)
        self.assertFalse(self.wait_findings(made, "commits_stall", "peer_path_lossy")["available"])

    def test_a_refused_key_file_is_a_warning(self):
        made, _ = self.healthy()
        own = keys.write(self.path("own.keys"), keys.ALL)
        keys.write(made.keys_path, keys.ALL[:1], mode=0o644)
        made.wait(lambda: names_in(thole("metrics", "-c", made.path, env=keys.environment(own))
                                   .stdout, made.watched) == {"key_file_refused"}, "it warns")

    def test_damage_is_a_warning_after_its_repair(self):
        made, _ = self.healthy(extra="scrub_every = 1s\n")
        for line in b"will rot", b"stays":
            made.watched.append([line])
        (log,) = [path for path in pathlib.Path(made.watched.data(made[3].data)).iterdir()
                  if path.is_file() and path.stat().st_size > 2**20]
        made.wait(lambda: b"stays" in log.read_bytes(), "node 3 has the records")
        with open(log, "r+b") as file:
            file.seek(file.read().index(b"will rot"))
            file.write(b"has")
        self.wait_findings(made, "damage_found")

    def test_the_server_follows_its_corrected_file(self):
        made, _ = self.healthy()
        whole = pathlib.Path(made.path).read_text()
        own = pathlib.Path(made.folder, "own.ini")
        own.write_text(whole[:whole.index("[node 3]")] + whole[whole.index("[net]"):])
        _, url = metrics.serve(self, str(own))
        for wanted in {"file_outdated"}, set():
            made.wait(lambda: names_in(metrics.get(url)[2], made.watched) == wanted, str(wanted))
            own.write_text(whole)
        own.write_text(whole.replace("[node 1]", "keys = missing\n[node 1]"))
        before = metrics.get(url)[2]
        made.wait(lambda: metrics.get(url)[2] != before, "it goes on with the last good file")


if __name__ == "__main__":
    harness.main()

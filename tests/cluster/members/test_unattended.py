"""`thole start --node auto --format --join`, with keys, two groups and changing addresses."""
import json
import os
import pathlib
import shutil
import subprocess

import harness
from harness import cluster, network, pods
from harness.disks.sick import forbidden

RECORDS = [b"one", b"two"]


class Unattended(pods.Case):
    def serving(self, count=3, **more):
        """Three ready pods with records in each group."""
        made = self.pods(count, **more)
        self.start(1, 2, 3)
        self.wait_ready(1, 2, 3)
        for group in made.groups:
            group.append(RECORDS)
        return made

    def grow(self):
        self.list_nodes(5)
        self.start(4, 5)
        self.wait_ready(4, 5)

    def members(self, number=1):
        """For each group, the role and the store of each member."""
        done = self.run_in(number, "member", "list", "--json")
        return [{member["id"]: (member["role"], member["store"])
                 for member in json.loads(line)["members"]} for line in done.stdout.splitlines()]

    def assert_records(self, number):
        for group in self.made.groups:
            self.assertEqual(group.read("--node", number), RECORDS)

    def assert_no_new_log(self, empty, survivor):
        """Each empty node says that it waits after twice the time in which it would have begun."""
        for number in empty:
            self.wait_said(number, "waits to join", len(self.made.groups))
        for number in empty:
            self.assertEqual(self.probe(number).returncode, 1)
            self.assertEqual(self.made[number].stop(), 0)
            for group in self.made.groups:
                done = harness.thole("log", "dump", "--json", group.data(self.made[number].data))
                self.assertEqual([json.loads(line)["type"] for line in done.stdout.splitlines()],
                                 ["summary"], done.stderr)
        self.assertIsNone(self.made[survivor].process.poll())

    def test_a_restart_keeps_the_log_and_a_lost_volume_joins(self):
        made = self.serving()
        before = self.members()
        made[2].stop()
        self.start(2)
        self.wait_ready(2)
        self.assertEqual(self.members(), before)
        self.lose_volumes(3)
        self.start(3)
        self.wait_ready(3)
        made[1].kill()
        self.wait_ready(2, 3)
        for group in made.groups:
            self.assertEqual(group.read("--linearizable"), RECORDS)
        self.assert_records(3)

    def test_a_lost_volume_joins_without_the_permission_and_three_begin_no_log(self):
        made = self.serving()
        self.flags = []
        self.lose_volumes(3)
        self.start(3)
        self.wait_ready(3)
        self.assert_records(3)
        self.lose_volumes(1, 2, 3)
        self.start(1, 2, 3)
        for number in 1, 2, 3:
            self.wait_said(number, "thole format", len(made.groups))
            self.wait_said(number, "waits to join", len(made.groups))
        self.assertIn("--new-log-if", self.run_in(1, "check").stdout)

    def test_the_leader_may_stop_before_the_name_server_knows_the_node_that_has_joined(self):
        made = self.serving(groups=1)
        leader = made.wait_healthy()["leader"]
        new = leader % 3 + 1
        self.lose_volumes(new)
        self.start(new, hosts="own_hosts")
        self.wait_ready(new)
        self.assertEqual(self.run_in(new, "check", "--wait", "30s").returncode, 0)
        made[leader].stop()
        made.place = made[new].place
        self.assertEqual(made.append([b"three"]), [2])

    def test_a_stale_name_may_have_the_address_of_another_pod(self):
        made = self.serving()
        made[3].stop()
        old_address = made[3].address
        made[3].address = made[2].address
        self.text = self.text.replace(f"pod-3.test:{old_address.split(':')[1]}",
                                      f"pod-3.test:{made[2].address.split(':')[1]}")
        self.list_nodes(3)
        self.publish()
        self.wait_ready(1, 2)
        self.assertEqual(self.probe(3).returncode, 1)
        self.assert_exit(self.run_in(2, "metrics", "--node", "auto"), 0)
        self.assert_exit(self.run_in(2, "member", "join", "auto", "--timeout", "30s"), 0)

        made[2].stop()
        self.assert_exit(self.run_in(2, *pods.START, "--name-wait", "300ms"), 2)
        self.launch(2)
        self.wait_said(2, "waits up to")
        made[3].address = old_address
        self.publish()
        self.wait_ready(2)

    def test_the_lost_log_of_one_group_joins(self):
        made = self.serving()
        before = self.members()
        made[3].kill()
        shutil.rmtree(made.group(1).data(made[3].data))
        self.start(3)
        self.wait_ready(3)
        self.assertEqual([now == old for now, old in zip(self.members(), before)], [True, False])
        self.assert_records(3)

    def test_new_replicas_join_and_two_lost_volumes_of_five_join_at_once(self):
        self.serving(5)
        self.grow()
        self.lose_volumes(1, 5)
        self.start(1, 5)
        self.wait_ready(1, 2, 3, 4, 5)
        self.assert_records(1)
        self.assert_records(5)

    @harness.part("ci")
    def test_a_removed_node_stays_out_also_after_a_restart(self):
        made = self.serving()
        self.assertEqual(self.run_in(1, "member", "remove", "3").returncode, 0)
        made[3].stop()
        self.start(3)
        self.wait_said(3, "it was removed from the cluster", 2)
        self.assertEqual([sorted(group) for group in self.members()], [[1, 2]] * 2)
        self.assertEqual(self.run_in(3, "member", "join", "auto").returncode, 1)

    def test_an_old_volume_does_not_displace_the_one_that_has_replaced_it(self):
        made = self.serving()
        made[3].stop()
        os.rename(made[3].data, made[3].data + ".old")
        self.start(3)
        self.wait_ready(3)
        before = self.members()
        self.lose_volumes(3)
        os.rename(made[3].data + ".old", made[3].data)
        self.start(3)
        self.wait_said(3, "another log has replaced it", 2)
        self.assertEqual(self.members(), before)

    @harness.part("ci")
    def test_an_empty_node_does_not_displace_a_member_that_works(self):
        made = self.serving()
        before = self.members()
        with open(made.path, encoding="ascii") as file:
            text = file.read().replace("pod-3.test", "127.0.2.3").replace("n3\n", "twin\n")
        path = pathlib.Path(made.folder, "twin.ini")
        path.write_text(text, encoding="ascii")
        twin = made[3].place.popen(harness.THOLE, *pods.START, "-c", path,
                                   stderr=subprocess.DEVNULL)
        self.addCleanup(twin.wait)
        self.addCleanup(twin.kill)
        made.wait(lambda: "still works" in harness.thole(
            "member", "join", "3", "--timeout", "1s", "-c", path, place=made.place).stderr,
            "the twin waits")
        self.assertEqual(self.members(), before)

    def test_a_majority_of_empty_volumes_begins_no_log_beside_a_survivor(self):
        made = self.serving()
        for group in made.groups:  # A backup has only what its node knows to be committed.
            self.assertEqual(group.read("--node", 1, "--linearizable"), RECORDS)
        self.lose_volumes(2, 3)
        self.start(2, 3)
        self.assert_no_new_log([2, 3], survivor=1)
        self.start(2, 3)
        for group in made.groups:
            saved = self.path(f"saved{group.number}")
            self.assert_exit(self.run_in(1, "backup", "--stale", "--node", "1", "--group",
                                         str(group.number), "--output", saved), 0)
            self.assertEqual(harness.thole("archive", "read", saved).stdout, "one\ntwo\n")

    def test_a_majority_of_empty_volumes_waits_for_a_survivor_that_is_silent(self):
        made = self.serving()
        made[1].pause()
        self.lose_volumes(2, 3)
        self.start(2, 3)
        self.assert_no_new_log([2, 3], survivor=1)

    @harness.part("ci")
    def test_empty_volumes_begin_no_log_beside_survivors_that_their_file_lacks(self):
        made = self.serving(5, raft=cluster.HASTY)
        self.grow()
        self.lose_volumes(1, 2, 3)
        self.list_nodes(3)
        # The survivors need a moment to find the new addresses.
        made[4].pause()
        made[5].pause()
        self.start(1, 2, 3)
        made.wait(lambda: any(" leads in term" in made[n].said() for n in [1, 2, 3]), "one leads")
        made[4].resume()
        self.assert_no_new_log([1, 2, 3], survivor=4)

    def test_empty_volumes_begin_no_log_beside_a_learner_that_their_file_lacks(self):
        made = self.serving(4)
        self.list_nodes(4)
        self.start(4, joins=False)
        port = made[4].address.split(":")[1]
        self.assert_exit(self.run_in(1, "member", "add", f"4=pod-4.test:{port}"), 0)
        for group in made.groups:
            made.wait(lambda group=group: self.run_in(
                4, "read", "--node", "4", "--group", str(group.number)).stdout == "one\ntwo\n",
                "the learner has the records")
        self.lose_volumes(1, 2, 3)
        self.list_nodes(3)
        self.start(1, 2, 3)
        self.assert_no_new_log([1, 2, 3], survivor=4)

    def test_a_node_whose_log_is_too_small_does_not_make_the_cluster_trim(self):
        made = self.serving(4, groups=1, size="32MiB", storage="retention = 16MiB\n")
        made.append([b"x" * 100000] * 120)
        self.text = self.text.replace("32MiB", "8MiB")
        self.list_nodes(4, ("16MiB", "2MiB"))
        self.start(4)
        self.wait_said(4, "waits to join")
        self.assertNotEqual(self.members()[0].get(4, ["none"])[0], "voter")
        self.assertEqual(made.read("--count", 2), RECORDS)

    def test_a_small_log_waits_to_join_a_young_cluster_until_it_is_resized(self):
        made = self.serving(4, groups=1, size="32MiB", storage="retention = 16MiB\n")
        self.list_nodes(4, ("32MiB", "8MiB"), ("retention = 16MiB\n", ""))
        self.start(4)
        self.wait_said(4, "thole log resize")
        self.assertEqual(self.members()[0][4][0], "learner")
        made[4].stop()
        self.list_nodes(4)
        self.assert_exit(self.run_in(4, "log", "resize", "--node", "4"), 0)
        self.start(4)
        self.wait_ready(4)

    def test_a_restore_goes_on_whatever_the_name_server_says(self):
        made = self.serving()
        self.assert_exit(self.run_in(1, "backup", "--linearizable", "-o", self.path("set")), 0)
        self.lose_volumes(1, 2, 3)
        self.text = self.text.replace(cluster.CLUSTER_ID, "b7").replace(
            made[3].address.split(":")[1], made[2].address.split(":")[1])
        self.list_nodes(3)
        first = self.run_in(1, "restore", self.path("set"), "--node", "1", "--json")
        more = ["--restore-id", json.loads(first.stdout.splitlines()[0])["restore_id"]]
        made[3].address = made[2].address  # A stale name has the address of another pod.
        self.publish()
        self.assert_exit(self.run_in(2, "restore", self.path("set"), "--node", "2", *more), 0)
        pathlib.Path(made.folder, "hosts").write_text("", encoding="ascii")
        self.assert_exit(self.run_in(3, "restore", self.path("set"), "--node", "3", *more), 0)
        self.start(1, 2, 3)
        self.wait_ready(1, 2, 3)
        self.assert_records(3)


class Probe(cluster.Light):
    @harness.part("ci")
    def test_auto_passes_only_for_the_node_of_this_machine(self):
        network.need()
        net = network.Network(["n1", "home"])
        self.addCleanup(net.close)
        made, _ = self.healthy(count=1, groups=1, net=net)

        def probe(host, path, node="auto"):
            named = harness.Place([*net[host].prefix, "unshare", "--uts", "sh", "-c",
                                   'hostname pod-1 && exec "$@"', "sh"])
            return harness.thole("check", "--node", node, "-c", path, place=named)
        self.assert_exit(probe("n1", made.path), 0)
        self.assert_exit(probe("home", made.path), 1)
        self.assert_exit(probe("home", made.path, node="1"), 0)

        # Behind a NAT the address is never the machine's, so the log decides.
        text = pathlib.Path(made.path).read_text("ascii").replace(
            "data =", "listen = 0.0.0.0:7001\ndata =")
        pathlib.Path(made.path).write_text(text, "ascii")
        self.assert_exit(probe("home", made.path), 0)
        pathlib.Path(self.path("copy.ini")).write_text(text, "ascii")
        shutil.copy(made.keys_path, self.folder)
        self.assert_exit(harness.thole("format", "--node", "1", "-c", self.path("copy.ini")), 0)
        self.assert_exit(probe("home", self.path("copy.ini")), 1)


class Formatting(pods.Case):
    def start_alone(self, name="pod-1"):
        """Run a start that is expected to fail."""
        self.start_count = 1
        self.publish()
        return harness.thole(*pods.START, "-c", self.made.path, place=self.place(name))

    def files(self):
        return {path: path.read_bytes() for path in pathlib.Path(self.made[1].data).rglob("*")
                if path.is_file()}

    def test_nothing_is_formatted_over(self):
        made = self.pods(groups=1)
        for name, content in [("log", b""), ("log", bytes(1 << 20)), ("log", b"text"),
                              ("photo", b"text")]:
            os.mkdir(made[1].data)
            pathlib.Path(made[1].data, name).write_bytes(content)
            before = self.files()
            self.assertEqual(self.start_alone().returncode, 3)
            self.assertEqual(self.files(), before)
            shutil.rmtree(made[1].data)

    def test_no_group_is_formatted_on_the_volume_of_another_node(self):
        made = self.pods()
        made[2].format(place=made.place)
        shutil.rmtree(made.group(1).data(made[2].data))
        os.rename(made[2].data, made[1].data)
        before = self.files()
        self.assertEqual(self.start_alone().returncode, 3)
        self.assertEqual(self.files(), before)

    def test_an_interrupted_format_is_repeated(self):
        made = self.pods(groups=1)
        os.makedirs(os.path.join(made[1].data, "lost+found"))
        pathlib.Path(made[1].data, "log.formatting").write_bytes(bytes(4096))
        self.start(1)

    def test_the_other_disk_is_chosen_only_where_io_uring_is_denied(self):
        harness.need_io_uring()
        made = self.cluster(1)
        for place, is_posix in [(harness.HERE, False), (forbidden(), True)]:
            made[1].place = place
            made[1].start("--format", "--io", "auto", *self.flags)
            self.assertEqual(made.wait_healthy()["nodes"][0]["posix_disk"], is_posix)
            self.assertEqual("DEGRADED" in made[1].said(), is_posix)
            made[1].stop()

    def test_the_host_name_chooses_the_node(self):
        self.pods(groups=1)

        def chosen(name, replace=("", "")):
            self.list_nodes(3, replace)
            done = harness.thole("check", "--node", "auto", "-c", self.made.path,
                                 place=self.place(name))
            return int(done.stdout.split()[1]) if done.returncode == 1 else -done.returncode
        self.text = self.text.replace("pod-1.", "pod-0.").replace("pod-3.", "127.0.0.3#")
        self.text = self.text.replace("#test", "")
        self.assertEqual(chosen("POD-0.example"), 1)
        self.assertEqual(chosen("other-3"), 3)
        self.assertEqual(chosen("pod-1"), -2)  # [node 1] is another pod of this set.
        self.assertEqual(chosen("other-4"), -2)
        self.assertEqual(chosen("other3"), -2)
        self.assertEqual(chosen("pod-2", ("pod-0.", "pod-2.")), -2)


if __name__ == "__main__":
    harness.main()

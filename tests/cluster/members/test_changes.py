"""Membership changes under load, while nodes are killed: no record is lost or appended twice.

In the life of a cluster each change kills one node. In the other cases every node in turn is killed
during each kind of change.
"""
import subprocess
import time

import harness
from harness import changing
from harness.changing import WAIT, Case

KILL_WITHIN_S = 0.03  # A change takes about this long, once the command has found the leader.
DOWN_MAX_S = 0.4  # Beyond the election timeout, so that another node may have to finish.
REMOVED = "was removed from the cluster"


class UnderLoad(Case):
    def begin(self, count, size):
        self.rng = harness.rng(self)
        self.made = self.serving(count, storage={"size": size, "segment": "1MiB"},
                                 raft=changing.HASTY)
        self.traffic = changing.Traffic(self, self.made, self.rng)
        self.traffic.wait_progress()
        return self.made

    def stores(self):
        return {member["id"]: (member["role"], member["store"])
                for member in self.made.members()["members"]}

    def begin_command(self, arguments):
        """Start `thole member`, and return at a random moment of its work."""
        begin = time.monotonic()
        self.made.member("list")
        lookup_s = time.monotonic() - begin
        one = self.made.place.popen(harness.THOLE, "member", *arguments, "-c", self.made.path,
                                    text=True, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        time.sleep(self.rng.uniform(lookup_s / 2, lookup_s + KILL_WITHIN_S))
        return one

    def interrupt(self, victim, arguments):
        """Run `thole member`, and kill and restart a node meanwhile. Returns the exit code and the
        messages."""
        with self.begin_command(arguments) as one:
            victim.kill()
            time.sleep(self.rng.choice([0, self.rng.uniform(0, DOWN_MAX_S)]))
            victim.start()
            said = one.communicate()[1]
        print(f"    {' '.join(arguments)}, node {victim.number} killed: exit {one.returncode}",
              flush=True)
        return one.returncode, said

    def repeat(self, arguments):
        """Finish an interrupted change, as docs/operating/members.md says."""
        made = self.made
        done = made.member(*arguments)
        if arguments[0] == "replace" and f"node {arguments[1]} is not a voter" in done.stderr:
            number, address = arguments[2].split("=")
            # Only then does the old voter leave before a node with another id votes.
            self.assertEqual(address, made[int(arguments[1])].address, done.stderr)
            self.assertNotEqual(number, arguments[1], done.stderr)
            if made.roles().get(int(number)) != "learner":
                self.assert_exit(made.member("add", arguments[2]), 0)
            done = made.member("promote", number, "--wait", WAIT)
        self.assert_exit(done, 0)

    def change(self, arguments, roles, victim=None):
        """Make a change while a node is killed, and repeat the command if it fails. `roles` are the
        roles that it changes; None is no member."""
        made = self.made
        arguments = [str(argument) for argument in arguments]
        before = self.stores()
        wanted = {**{number: role for number, (role, _) in before.items()}, **roles}
        wanted = {number: role for number, role in wanted.items() if role is not None}
        victim = victim or self.rng.choice([node for node in made.nodes if node.process])
        code, said = self.interrupt(victim, arguments)
        self.assertIn(code, (0, 1, 4), said)
        if said.count("nothing was changed") >= len(made.groups):
            self.assertEqual(self.stores(), before, said)
        if code != 0:
            print(f"    {said}", end="", flush=True)
            self.traffic.wait_progress()
            if arguments[0] in ("replace", "move") or made.roles() != wanted:
                self.repeat(arguments)
        self.assertEqual(made.roles(), wanted)
        self.traffic.wait_progress()

    def add(self, node, victim=None):
        self.change(["add", node.argument], {node.number: "learner"}, victim)
        self.made.enlist(node)

    def promote(self, node, victim=None):
        self.change(["promote", node.number, "--wait", WAIT], {node.number: "voter"}, victim)

    def remove(self, node, victim=None):
        self.change(["remove", node.number], {node.number: None}, victim)
        self.made.wait_said(node, REMOVED)

    def replace(self, old, new, victim=None):
        self.change(["replace", old.number, new.argument, "--wait", WAIT],
                    {old.number: None, new.number: "voter"}, victim)
        self.made.enlist(new)


@harness.part("faults")
class LifeOfACluster(UnderLoad):
    def is_harmless(self, removed):
        """Restart a removed node, which says so again. Returns whether all terms stay."""
        made = self.made

        def terms():
            return {node["id"]: node["term"] for node in made.wait_healthy()["nodes"]}
        before = terms()
        removed.kill()
        removed.start()
        made.wait_said(removed, REMOVED)
        time.sleep(0.6)  # Two election timeouts, in which it could campaign.
        return terms() == before

    def test_a_cluster_grows_replaces_dead_nodes_loses_its_leader_and_shrinks(self):
        made = self.begin(1, "48MiB")
        for number in (2, 3, 4, 5):
            node = made.launch(number)
            self.add(node)
            self.promote(node)
        made.wait_healthy()

        dead = made[1]  # The only node in the file of the writer and the reader.
        made.forget(dead)
        self.replace(dead, made.launch(6))
        dead = self.rng.choice(made.nodes)
        made.forget(dead)
        self.replace(dead, made.launch(dead.number, address=dead.address))

        leader = made.leader()
        self.remove(leader)
        # A busy machine causes an election now and then. A disruptive node causes one every time.
        self.assertTrue(any(self.is_harmless(leader) for _ in range(3)))
        made.forget(leader)
        follower = self.rng.choice(made.followers())
        self.remove(follower)
        made.forget(follower)
        self.assertEqual(len(made.nodes), 3)
        self.assert_voters(made)
        self.traffic.finish()


@harness.part("faults")
class KillsLong(UnderLoad):
    def victim(self, turn, *others):
        """The leader first, then the followers, then the nodes that are no members."""
        return [self.made.leader(), *self.made.followers(), *others][turn]

    def test_each_node_is_killed_during_an_addition_a_promotion_and_a_removal(self):
        made = self.begin(3, "96MiB")
        for turn in range(8):
            node = made.launch(4 + turn)
            self.add(node, self.victim(turn % 4, node))
            self.promote(node, self.victim(turn % 4))
            leaving = made.leader() if turn < 4 else made.followers()[0]
            self.remove(leaving, self.victim(turn % 4))
            made.forget(leaving)
        self.traffic.finish()

    def test_each_node_is_killed_during_the_replacement_of_a_running_node(self):
        made = self.begin(3, "96MiB")
        for turn in range(8):
            old = made.leader() if turn < 4 else made.followers()[0]
            new = made.launch(4 + turn)
            self.replace(old, new, self.victim(turn % 4, new))
            made.wait_said(old, REMOVED)
            made.forget(old)
        self.traffic.finish()

    def test_each_node_is_killed_during_the_replacement_of_a_dead_node(self):
        made = self.begin(3, "96MiB")
        for turn in range(9):
            old = self.rng.choice(made.nodes)
            made.forget(old)
            number = old.number if turn // 3 == 0 else 4 + turn
            new = made.launch(number, address=old.address if turn // 3 < 2 else None)
            self.replace(old, new, self.victim(turn % 3, new))
        self.traffic.finish()

    def test_a_replacement_is_repeated_after_the_command_was_killed(self):
        made = self.begin(3, "96MiB")
        for turn in range(6):
            old = self.rng.choice(made.nodes)
            made.forget(old)
            number, address = (old.number, old.address) if turn % 2 else (4 + turn, None)
            new = made.launch(number, address=address)
            arguments = ["replace", str(old.number), new.argument, "--wait", WAIT]
            with self.begin_command(arguments) as one:
                one.kill()
            self.assert_exit(made.member(*arguments), 0)
            made.enlist(new)
            self.assert_voters(made)
        self.traffic.finish()

    def test_a_replacement_at_the_old_address_is_finished_after_each_step(self):
        made = self.begin(3, "96MiB")
        for number, is_added in [(4, False), (5, True)]:
            old = made.followers()[0]
            made.forget(old)
            new = made.launch(number, address=old.address)
            self.assert_exit(made.member("remove", old.number), 0)
            if is_added:
                self.assert_exit(made.member("add", new.argument), 0)
            self.repeat(["replace", str(old.number), new.argument, "--wait", WAIT])
            made.enlist(new)
            self.assert_voters(made)
        self.traffic.finish()

    def test_each_node_is_killed_during_a_move(self):
        made = self.begin(3, "96MiB")
        for turn in range(6):
            node = made.leader() if turn < 3 else made.followers()[0]
            address = made.new_address()
            self.change(["move", f"{node.number}={address}"], {}, self.victim(turn % 3))
            node.kill()
            node.address, node.place = address, made.places[address]
            made.write(node.path, made.nodes)
            made.write(made.path, made.nodes)
            node.start()
            made.wait_healthy()
            self.assertEqual(made.member_addresses(),
                             {one.number: one.address for one in made.nodes})
        self.traffic.finish()


if __name__ == "__main__":
    harness.main()

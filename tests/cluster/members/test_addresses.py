"""Addresses are part of the replicated configuration. A file only says where to ask first."""
import copy
import time

import harness
from harness.changing import WAIT, Light


class Addresses(Light):
    def assert_note(self, made, path, words):
        """`check` and `status` find the cluster healthy, and say what is wrong with the file."""
        for arguments in (["check", "--wait", WAIT], ["status"]):
            done = made.command(*arguments, path=path)
            self.assert_exit(done, 0)
            self.assertIn(words, done.stdout + done.stderr)

    def restart_at(self, made, node, address):
        """Only the node's own file has the new address."""
        self.assertEqual(node.stop(), 0)
        node.address = address
        made.write(node.path, made.nodes)
        node.start()

    def assert_needed(self, made, node):
        """The cluster commits when its quorum needs this node."""
        other = next(one for one in made.nodes if one is not node)
        other.kill()
        offset, = made.append([b"needed"])
        self.assertEqual(made.read("--linearizable", "--node", node.number, "--from", offset),
                         [b"needed"])
        other.start()
        made.wait_healthy()


class Move(Addresses):
    def test_a_member_moves_before_or_after_its_restart(self):
        made = self.serving()
        wanted = made.member_addresses()
        first, second = made.followers()

        address = made.new_address()
        self.assert_exit(made.member("move", f"{first.number}={address}"), 0)
        self.assert_note(made, made.path, f"but the cluster has {address} for it")
        wanted[first.number] = address.replace("127.0.0.1", "localhost")
        self.assert_exit(made.member("move", f"{first.number}={wanted[first.number]}"), 0)
        leader = made.leader()
        leader.kill()  # Its file has the old address, where the node still answers.
        leader.start()
        made.lead(leader)
        made.append([b"first"])
        time.sleep(2)  # A leader compares the addresses once per election timeout.
        self.assertEqual(made.member_addresses(), wanted)
        self.restart_at(made, first, address)
        self.assert_note(made, made.path, f"an outdated address for node {first.number}")
        self.assert_needed(made, first)

        wanted[second.number] = made.new_address()
        self.restart_at(made, second, wanted[second.number])
        self.assert_exit(made.member("move", second.argument), 0)
        made.write(made.path, made.nodes)
        made.wait_healthy()
        self.assert_needed(made, second)
        self.assertEqual(made.member_addresses(), wanted)

        # Outdated files do not undo the moves.
        made.stop()
        made.start()
        made.wait_healthy()
        for node in made.nodes:
            made.lead(node)
            made.append([b"led by %d" % node.number])
            self.assertEqual(made.member_addresses(), wanted)

    def test_all_addresses_change_with_a_new_file(self):
        made = self.serving()
        made.append([b"first"])
        made.stop()
        # Node 2 takes the address that node 1 had.
        made[2].address = made[1].address
        made[1].address = made.new_address()
        made[3].address = made.new_address()
        made.write_all()
        made.start()
        wanted = {node.number: node.address for node in made.nodes}
        made.wait(lambda: made.member_addresses() == wanted, "the new addresses are replicated")
        self.assertEqual(made.wait_healthy()["notes"], "")

        follower = made.followers()[0]
        path = made.write("one.ini", [follower])
        self.assertEqual(made.append([b"second"], path=path), [1])
        self.assertEqual(made.read("--linearizable", path=path), [b"first", b"second"])


class IncompleteFiles(Addresses):
    def test_clients_and_commands_need_one_node_that_answers(self):
        made = self.serving()
        leader = made.leader()
        follower, other = made.followers()
        outdated = copy.copy(leader)
        outdated.address = made.new_address()
        one = made.write("one.ini", [follower])
        old = made.write("old.ini", [outdated, follower, other])
        for words, path in (("no address for node", one), ("an outdated address for node", old)):
            with self.subTest(words):
                self.assert_note(made, path, words)
                offset, = made.append([b"record"], path=path)
                self.assertEqual(made.read("--linearizable", "--from", offset, path=path),
                                 [b"record"])
                self.assertEqual(
                    made.read("--linearizable", "--from", offset, "--node", leader.number,
                              path=path),
                    [b"record"])
                self.assertEqual(made.member_addresses(path), made.member_addresses())
        for arguments in (["position", "billing", 0], ["trim", "--before", 0], ["sessions"],
                          ["leader", "show"], ["upgrade"], ["net", "stat"],
                          ["backup", "--output", f"{one}.bak"],
                          ["leader", "transfer", other.number]):
            self.assert_exit(made.command(*arguments, path=one), 0)

        other.kill()  # `check` judges the members, also those that the file lacks.
        done = made.command("check", path=one)
        self.assert_exit(done, 1)
        self.assertIn(f"node {other.number} does not answer", done.stdout)

    def test_nodes_restart_with_files_that_list_only_themselves(self):
        made = self.serving()
        made.append([b"first"])
        made.stop()
        for node in made.nodes:
            made.write(node.path, [node])
        made[1].start()
        made[2].start()
        self.assertEqual(made.append([b"second"], path=made[1].path), [1])
        made[3].start()
        made.wait_healthy()
        self.assert_voters(made)
        self.assertEqual(made.read("--linearizable", "--node", 3), [b"first", b"second"])


if __name__ == "__main__":
    harness.main()

"""The feature level of a cluster, and `thole upgrade`, which raises it for ever.

A restored cluster begins with level 1, like one of a version that knows no other; tests/compat has
those.
"""
import os
import pty
import re
import signal
import socket
import subprocess

import harness
from harness import thole
from harness.records import Level

NEWEST = 6


class Upgrade(Level):
    def on_a_terminal(self, made, answer):
        """The exit code of `thole upgrade` with this answer, and what it said."""
        parent, child = pty.openpty()
        self.addCleanup(os.close, parent)
        os.write(parent, answer)
        done = thole("upgrade", "-c", made.path, stdin=child)
        os.close(child)
        return done

    def test_a_new_cluster_has_the_newest_level_and_stays_there(self):
        made, found = self.healthy()
        self.assertEqual(found["level"], NEWEST)
        self.assertEqual([node["level_known"] for node in found["nodes"]], [NEWEST] * 3)
        shown = thole("status", "-c", made.path)
        self.assertIn(f", feature level {NEWEST}\n", shown.stdout)
        done = self.upgrade(made)
        self.assert_exit(done, 0)
        self.assertEqual(done.stdout, f"the cluster is at feature level {NEWEST} already\n")
        self.assertEqual(self.told(made), (
            {"level": NEWEST, "newest": NEWEST, "raised": False, "older": [], "silent": []}, 0))
        made.stop()
        listed = thole("log", "ls", made[1].data)
        self.assertRegex(listed.stdout, rf"members .*; feature level {NEWEST}\n")

    def test_a_restored_cluster_is_raised_once_it_is_confirmed(self):
        made = self.first_level()
        self.assert_exit(self.upgrade(made), 2, "no way back", "--yes")
        done = self.on_a_terminal(made, b"n\n")
        self.assert_exit(done, 1, "There is no way back", "stays at feature level 1")
        self.assertEqual(self.level(made), 1)
        done = self.on_a_terminal(made, b"y\n")
        self.assert_exit(done, 0, "There is no way back")
        self.assertEqual(done.stdout, f"the cluster is at feature level {NEWEST}\n")
        made.wait_status(lambda found: found["level"] == NEWEST, "the level is raised")
        made.stop()
        made.start()
        levels = set()

        def is_raised(found):
            levels.add(found["level"])
            return found["level"] == NEWEST
        made.wait_status(is_raised, "the level is still raised")
        self.assertLessEqual(levels, {None, NEWEST}, "unknown at first, and never the old one")

    def test_yes_is_a_confirmation_and_json_says_what_came_of_it(self):
        made = self.first_level()
        self.assertEqual(self.told(made, "--yes"), (
            {"level": NEWEST, "newest": NEWEST, "raised": True, "older": [], "silent": []}, 0))
        self.assertEqual(self.told(made, "--yes")[0]["raised"], False)

    def test_it_is_refused_while_a_member_does_not_answer(self):
        made = self.first_level()
        away = 3
        made.stop()  # A leader relies on an answer for two election timeouts.
        made[1].start()
        made[2].start()
        made.wait_status(lambda found: found["available"], "one of the two leads")
        self.assert_exit(self.upgrade(made, "--yes"), 4, f"no answer from node {away}",
                         "stays at feature level 1")
        told, code = self.told(made, "--yes")
        self.assertEqual((told["level"], told["silent"], code), (1, [away], 4))
        made[away].start()
        made.wait_healthy()
        self.assert_exit(self.upgrade(made, "--yes"), 0)

    def test_a_member_that_the_upgrade_removes_need_not_answer(self):
        made = self.first_level()
        leader = made.status()["leader"]
        lost = leader % 3 + 1
        self.assert_exit(self.upgrade(made, "--yes", "--remove", "9"), 1, "not a member")
        self.assert_exit(self.upgrade(made, "--remove", "1", "--remove", "2"), 2, "at most one")
        made[lost].kill()
        self.assert_exit(self.upgrade(made, "--remove", str(lost)), 2, f"removes node {lost}",
                         "`thole member add`", "--yes")
        for _ in range(2):  # The command can be repeated.
            done = self.upgrade(made, "--yes", "--remove", str(lost))
            self.assert_exit(done, 0)
            self.assertIn(f"delete [node {lost}]", done.stdout)
        self.assert_exit(self.upgrade(made, "--yes", "--remove", str(leader)), 1, "raised already")
        with open(made.path, encoding="ascii") as file:
            text = file.read()
        with open(made.path, "w", encoding="ascii") as file:
            file.write(re.sub(rf"\[node {lost}\][^[]*", "", text))
        self.assertEqual(made.wait_healthy()["level"], NEWEST)
        for node in made.nodes:
            if node.number != lost:
                node.kill()
                node.start()
                self.assertEqual(len(made.wait_healthy()["nodes"]), 2)

    def test_time_in_which_a_command_is_stopped_does_not_count_towards_its_limit(self):
        made = self.cluster()
        made.format()
        host, port = made[1].address.split(":")
        commands = []
        for words in ["upgrade"], ["sessions"], ["trim", "--before", "0"]:
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as node:
                node.bind((host, int(port)))
                command = subprocess.Popen([harness.THOLE, *words, "-c", made.path], text=True,
                                           stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
                self.addCleanup(command.kill)
                node.recv(1)  # The command waits for an answer now.
                command.send_signal(signal.SIGSTOP)
                commands.append(command)
        self.assert_exit(self.upgrade(made), 4)  # So the limit has passed.
        made.start()
        made.wait_healthy()
        for command in commands:
            command.send_signal(signal.SIGCONT)
            self.assertEqual((command.communicate()[1], command.returncode), ("", 0))

    def test_it_is_refused_while_nobody_leads(self):
        made = self.cluster()
        made.format()
        self.assert_exit(self.upgrade(made, "--yes"), 4, "there is no leader")


if __name__ == "__main__":
    harness.main()

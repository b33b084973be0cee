"""The feature level of a cluster, and `thole upgrade`, which raises it for ever.

Only a released program can keep a cluster below the newest level, so tests/compat has those cases.
"""
import signal
import socket
import subprocess

import harness
from harness import thole
from harness.cluster import Light

NEWEST = 6


class Upgrade(Light):
    def upgrade(self, made, *more):
        return thole("upgrade", "-c", made.path, *more)

    def test_a_new_cluster_has_the_newest_level_and_stays_there(self):
        made, found = self.healthy()
        self.assertEqual(found["level"], NEWEST)
        self.assertEqual([node["level_known"] for node in found["nodes"]], [NEWEST] * 3)
        shown = thole("status", "-c", made.path)
        self.assertIn(f", feature level {NEWEST}\n", shown.stdout)
        done = self.upgrade(made)
        self.assert_exit(done, 0)
        self.assertEqual(done.stdout, f"the cluster is at feature level {NEWEST} already\n")
        done = self.upgrade(made, "--json")
        self.assert_exit(done, 0)
        self.assertEqual(self.object_of(done), {"level": NEWEST, "newest": NEWEST, "raised": False,
                                                "older": [], "silent": []})
        made.stop()
        listed = thole("log", "ls", made[1].data)
        self.assertRegex(listed.stdout, rf"members .*; feature level {NEWEST}\n")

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

"""What the tests of commands that start nodes share: a run in the background, and its processes."""
import glob
import os

import harness
from harness import command_line, wait_for
from harness.commands import CommandCase

SMALL_LOG = ["--log-size", "16MiB"]


class NodesCase(CommandCase):
    """A test whose command runs in the scratch folder."""

    def nodes(self):
        """The processes of `thole start` whose configuration is in the folder, by node."""
        found = {}
        for pid in filter(str.isdigit, os.listdir("/proc")):
            words = command_line(pid)
            if words[1:3] == ["start", "-c"] and words[3].startswith(os.path.realpath(self.folder)):
                found[int(words[5])] = int(pid)
        return found

    def start(self, *arguments):
        """Start the command in a process group of its own, as a shell does."""
        return self.background(*arguments, start_new_session=True)

    def wait_for_records(self):
        """Wait until the run has appended a record. Returns the path of its configuration."""
        path = wait_for(lambda: glob.glob(self.path("*", "cluster.ini")), "the configuration")[0]
        wait_for(lambda: len(self.nodes()) == 3, "the nodes")
        wait_for(lambda: harness.thole("tail", "-c", path, "-n", "1", "--json").stdout, "a record")
        return path

    def assert_nothing_is_left(self):
        self.assertEqual(self.nodes(), {})
        self.assertEqual(os.listdir(self.folder), [])

    def assert_bound(self, result):
        """Of `bench failover --json`. A bound that only pauses exceed is not judged."""
        met, met_outside = (result[key]["median"] <= 3 * result["config"]["election_max_ns"]
                            for key in ["outage_ns", "outage_outside_pauses_ns"])
        self.assertIs(result["bound_met"], met or (None if met_outside else False))

    def assert_correct_logs(self, result):
        """Of `bench failover --json`."""
        self.assertTrue(result["valid"], result["invalid_reasons"])
        acked = sum(one["verify"]["acked"] for one in result["repetitions"])
        self.assertGreater(acked, 0)
        self.assertEqual(result["verify"], {"acked": acked, "lost": 0, "duplicated": 0,
                                            "out_of_order": 0, "moved": 0, "damaged": 0})

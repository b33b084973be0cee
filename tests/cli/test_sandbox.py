"""`thole sandbox`: when its node serves, when it ends, and what it leaves behind."""
import os
import re
import shutil
import signal
import subprocess
import textwrap
from pathlib import Path

import harness
from harness import Case, thole
from harness.places import PLAIN_USER


def has_ended(pid):
    """Also if no process reaps it."""
    try:
        return ") Z " in Path(f"/proc/{pid}/stat").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return True


class Sandbox(Case):
    def setUp(self):
        self.temporary = Path(self.path("a b"))
        self.temporary.mkdir()
        self.env = {**os.environ, "TMPDIR": "a b"}

    def start(self, *words, **variables):
        return self.background("sandbox", *words, stdin=subprocess.PIPE,
                               env={**self.env, **variables})

    def path_of(self, process):
        line = process.stdout.readline()
        if not line:
            self.fail(self.finished(process).stderr)
        return Path(line.removesuffix("\n"))

    def node_of(self, path):
        said = path.with_name("node.log")
        return int(harness.wait_for(lambda: re.search(r"pid (\d+) ", said.read_text()),
                                    "the node names its process")[1])

    def assert_gone(self, done, code, *words):
        self.assert_exit(done, code, *words)
        self.assertEqual((done.stdout, list(self.temporary.iterdir())), ("", []))

    def test_many_serve_at_once_with_their_own_keys_until_stdin_ends(self):
        processes = [self.start() for _ in range(4)]
        paths = [self.path_of(process) for process in processes]
        nodes = [self.node_of(path) for path in paths]
        for process, path in zip(processes, paths):
            self.assertEqual((path.parent.parent, path.parent.stat().st_mode & 0o777),
                             (self.temporary.resolve(), 0o700))
            print("ignored", file=process.stdin, flush=True)
            self.assertEqual(thole("append", "-c", path, input="paid\n").stdout, "0\n")
        self.assertEqual(len({path.with_suffix(".keys").read_text() for path in paths}), 4)
        for done in [self.finished(process) for process in processes]:
            self.assert_gone(done, 0)
            self.assertEqual(done.stderr, "")
        self.assertTrue(all(map(has_ended, nodes)))

    def test_each_group_has_a_leader_and_the_size_when_the_path_is_printed(self):
        path = self.path_of(self.start("--groups", "2", "--size", "8MiB", "--retention", "2MiB"))
        self.assert_exit(thole("status", "-c", path), 0)
        config = self.object_of(thole("config", "--json", path))
        self.assertEqual((config["cluster"]["groups"], config["storage"]["size_bytes"],
                          config["storage"]["retention_bytes"]), (2, 8 << 20, 2 << 20))

    def test_a_signal_ends_it_although_stdin_is_open(self):
        for number in signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT:
            process = self.start()
            node = self.node_of(self.path_of(process))
            process.send_signal(number)
            process.wait(harness.PATIENCE_S)
            self.assert_gone(self.finished(process), 0)
            self.assertTrue(has_ended(node))

    def test_neither_of_its_two_processes_outlives_the_other(self):
        process = self.start()
        os.kill(self.node_of(self.path_of(process)), signal.SIGKILL)
        process.wait(harness.PATIENCE_S)
        self.assert_gone(self.finished(process), 3, "signal 9")
        process = self.start()
        node = self.node_of(self.path_of(process))
        process.kill()
        harness.wait_for(lambda: has_ended(node), "the node ends")

    def test_a_failed_start_prints_no_path(self):
        self.assert_gone(self.finished(self.start("--size", "1KiB")), 2, "size")
        self.assert_gone(self.finished(self.start(TMPDIR="missing")), 3, "missing", "TMPDIR")

    def test_it_ends_if_no_program_reads_the_path(self):
        unread, written = os.pipe()
        os.close(unread)
        process = self.background("sandbox", stdin=subprocess.PIPE, stdout=written, env=self.env)
        os.close(written)
        self.assertEqual(process.wait(harness.PATIENCE_S), 3)
        self.assertEqual(list(self.temporary.iterdir()), [])

    def test_its_node_ignores_the_keys_and_the_port_of_another_cluster(self):
        process = self.start(THOLE_KEYS="none", THOLE_NET="memif:missing")
        self.assertEqual(thole("append", "-c", self.path_of(process), input="a\n").stdout, "0\n")
        self.assert_gone(self.finished(process), 0, "THOLE_KEYS", "THOLE_NET")

    def test_an_ordinary_user_runs_the_manuals_lines(self):
        page = Path(harness.REPOSITORY, "docs/coding/command-line.md").read_text()
        script = textwrap.dedent(re.search(r"(?m)^    coproc.*\n(    .*\n)*", page)[0])
        shutil.copy(harness.THOLE, self.folder)
        os.chmod(self.folder, 0o755)
        self.temporary.chmod(0o777)
        done = harness.Place(PLAIN_USER).run(
            "bash", "-ec", script, cwd=self.folder, text=True, capture_output=True,
            env={**self.env, "PATH": f".:{os.environ['PATH']}"})
        self.assertEqual((done.stdout, done.stderr), ("0\n", ""))
        harness.wait_for(lambda: not any(self.temporary.iterdir()), "the files are removed")


if __name__ == "__main__":
    harness.main()

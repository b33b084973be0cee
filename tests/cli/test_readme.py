"""Every command in the README and in docs/start.md runs as it stands.

The blocks that start nodes run in a scratch folder, with the program under test in the place of
`build/thole`, and with ports that no other test has. The other blocks name scripts that have tests
of their own, and these are only checked to exist.
"""
import os
import pathlib
import re
import subprocess

import harness
from harness import REPOSITORY, Case

PAGES = ["README.md", os.path.join("docs", "start.md")]
PROGRAM_OF_0_9_0 = """
import thole

with thole.Client("cluster.ini") as log:
    log.append(b"hello from Python")
    for record in log.read(linearizable=True):
        print(record.offset, record.data.decode())
"""
COMMANDS_OF_0_9_0 = r"""
ninja -C build
printf '[cluster]\nid = 1\n[node 1]\naddress = 127.0.0.1:7001\ndata = hello-log\n' > cluster.ini
build/thole format --node 1
build/thole start --node 1 &
export LD_LIBRARY_PATH=build/engine/client PYTHONPATH=engine/python
python3 hello.py
kill $!
"""


def blocks(kind, pages=PAGES):
    """The blocks of one kind in these pages."""
    found = []
    for name in pages:
        with open(os.path.join(REPOSITORY, name), encoding="utf-8") as page:
            found += re.findall(rf"```{kind}\n(.*?)```", page.read(), re.DOTALL)
    return found


def commands(block):
    """The lines of a block, continued lines joined, without comments."""
    found = []
    for line in block.replace("\\\n", " ").splitlines():
        line = line.split(" #")[0].strip()
        if line and not line.startswith("#"):
            found.append(line)
    return found


def starts_processes(block):
    return re.search(r"&$", block, re.MULTILINE) is not None


def script_with(text, pages=PAGES):
    script, = (block for block in blocks("sh", pages) if text in block)
    return script


class Readme(Case):
    def run_script(self, block):
        """A block of processes; none of them outlives it, whatever happens."""
        block = block.replace("thole start", " ".join(["thole start", *harness.IO_FLAGS]))
        script = "set -e\ntrap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n" + block
        process = subprocess.run(["timeout", "500", "bash", "-c", script], cwd=self.folder,
                                 text=True, capture_output=True, timeout=600, check=False)
        self.assertEqual(process.returncode, 0, process.stdout + process.stderr)
        return process.stdout

    def run_cluster(self, more=""):
        """The block of the start page. `more` follows the arguments of its `thole init`."""
        def with_ports(init):
            return re.sub(r"127\.0\.0\.1", lambda host: f"{host[0]}:{harness.free_ports(1)[0]}",
                          init[0]) + more

        os.mkdir(self.path("build"))
        os.symlink(harness.THOLE, self.path("build", "thole"))
        output = self.run_script(re.sub("thole init.*", with_ports, script_with("thole append")))
        self.assertIn("\n".join(str(offset) for offset in range(10)), output)
        self.assertIn('"offset"', output)

    def test_the_commands_of_a_cluster_run_with_small_logs_and_long_timeouts(self):
        self.run_cluster(r" --size 8MiB; printf '[raft]\nelection = 1s-2s\n' >>cluster.ini")

    def run_hello(self, page, name, kind):
        """Save the first program of a page, and run the page's commands for it."""
        return self.run_program(name, blocks(kind, [page])[0], script_with(name, [page]))

    def run_program(self, name, program, script):
        os.symlink(os.path.dirname(harness.THOLE), self.path("build"))
        os.symlink(os.path.join(REPOSITORY, "engine"), self.path("engine"))
        pathlib.Path(self.path(name)).write_text(program, encoding="utf-8")
        script = script.replace("ninja -C build", "unset THOLE_LIBRARY")
        script = script.replace("thole init", "thole init --size 8MiB 127.0.0.1:7001")
        script = script.replace("7001", str(harness.free_ports(1)[0]))
        script = script.replace("-log", r"-log\n[storage]\nsize = 8MiB")
        return self.run_script(script).splitlines()[-1]

    def test_the_program_appends_and_reads(self):
        self.assertEqual(self.run_hello("README.md", "hello.py", "python"), "0 hello from Python")

    @harness.part("commands")
    def test_the_example_of_0_9_0_runs_with_keys_that_it_does_not_name(self):
        self.assertEqual(self.run_program("hello.py", PROGRAM_OF_0_9_0, COMMANDS_OF_0_9_0),
                         "0 hello from Python")
        self.assertEqual(os.stat(self.path("cluster.keys")).st_mode & 0o777, 0o600)

    def test_the_first_program_of_the_library_page_appends(self):
        self.assertEqual(self.run_hello("docs/coding/library.md", "hello.c", "c"),
                         "committed at offset 0")

    @harness.part("commands")
    def test_every_command_runs(self):
        self.run_cluster()
        scripts = [block for block in blocks("sh") if starts_processes(block)]
        self.assertEqual(scripts, [script_with("hello.py"), script_with("thole append")])
        for block in set(blocks("sh")) - set(scripts):
            for line in commands(block):
                self.assertTrue(os.access(os.path.join(REPOSITORY, line.split()[0]), os.X_OK), line)


if __name__ == "__main__":
    harness.main()

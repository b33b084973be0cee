"""The examples of README and docs/coding run, and each fails if its record is refused."""
import os
import pathlib
import re
import subprocess
import sys
import textwrap
from unittest import mock

import harness
from harness.cluster import Light
from harness.library import INCLUDE, PYTHON_PATH

PYTHON = """
import asyncio, datetime, os, thole
if "REFUSE" in os.environ:  # Every append gets a condition that does not hold.
    offer = thole._connection.Connection.offer
    thole._connection.Connection.offer = lambda *given: offer(*given[:-1], 1 << 40)
lines = [b"line"] * (20 if "REFUSE" in os.environ else 10)
async def main(log):
%s
asyncio.run(main(thole.Client("cluster.ini")))
"""
C = """
#include <err.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <thole.h>
#define WRONG (1ull << 40)
#define thole_append(log, data, bytes, tag) (getenv("REFUSE") ? \\
    thole_append_at(log, data, bytes, WRONG, tag) : thole_append(log, data, bytes, tag))
#define thole_append_batch(log, data, count, offset, tag) \\
    thole_append_batch(log, data, count, getenv("REFUSE") ? WRONG : offset, tag)
"""
MAIN = """
int main(void) {
    struct thole_settings outer = {.size = sizeof outer, .config_path = "cluster.ini"};
    struct thole *log = thole_client_open(&outer, NULL);
    { %s }
    thole_close(log);
}
"""


def blocks(language, text):
    return re.findall(f"```{language}\n(.*?)```", text, re.S)


class Manual(Light):
    def check(self, language, command_of):
        made, _ = self.healthy(count=1)
        self.folder = made.folder
        pages = sorted(pathlib.Path(harness.REPOSITORY, "docs", "coding").glob("*.md"))
        pages.append(pathlib.Path(harness.REPOSITORY, "README.md"))
        examples = blocks(language, "".join(page.read_text() for page in pages))
        self.assertGreaterEqual(len(examples), 3)
        for example in (text for text in examples if "unittest" not in text):
            command = command_of(example)
            for more in [{}, {"REFUSE": "1"}] if re.search("append|submit", example) else [{}]:
                with self.subTest(example=example, **more):
                    done = subprocess.run(command, cwd=made.folder, text=True, capture_output=True,
                                          env={**os.environ, "PYTHONPATH": PYTHON_PATH, **more},
                                          timeout=harness.PATIENCE_S)
                    self.assert_exit(done, len(more))
                    self.assertRegex(done.stderr, "refused" if more else "^$")

    def test_python(self):
        self.check("python",
                   lambda text: [sys.executable, "-c", PYTHON % textwrap.indent(text, "    ")])

    def test_the_unit_test_of_the_python_page_passes(self):
        page = pathlib.Path(harness.REPOSITORY, "docs", "coding", "python.md").read_text()
        example, = (text for text in blocks("python", page) if "unittest" in text)
        pathlib.Path(self.path("test_orders.py")).write_text(example)
        path = f"{os.path.dirname(os.path.abspath(harness.THOLE))}:{os.environ['PATH']}"
        done = subprocess.run([sys.executable, "-m", "unittest"], cwd=self.folder, text=True,
                              env={**os.environ, "PYTHONPATH": PYTHON_PATH, "PATH": path},
                              capture_output=True, timeout=harness.PATIENCE_S)
        self.assert_exit(done, 0, "Ran 1 test")

    def test_c(self):
        folder = os.path.dirname(os.path.abspath(harness.THOLE))  # For `thole sandbox`.
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{folder}:{os.environ['PATH']}"))

        def build(text):
            library = os.environ["THOLE_LIBRARY"]
            subprocess.run(["cc", "-Wall", "-Werror", "-I", INCLUDE, "-xc", "-", "-xnone", library,
                            "-Wl,-rpath," + os.path.dirname(library), "-o", self.path("example")],
                           input=C + (text if "main(" in text else MAIN % text), text=True,
                           check=True)
            return [self.path("example")]
        self.check("c", build)

    def check_first_program(self, page, language, name):
        """Run a page's commands on its first program. Their comment gives the expected output."""
        text = pathlib.Path(harness.REPOSITORY, "docs", "coding", page).read_text()
        pathlib.Path(self.path(name)).write_text(blocks(language, text)[0])
        os.makedirs(self.path("build", "engine"))
        os.symlink(harness.THOLE, self.path("build", "thole"))
        os.symlink(os.path.dirname(os.environ["THOLE_LIBRARY"]),
                   self.path("build", "engine", "client"))
        os.symlink(os.path.join(harness.REPOSITORY, "engine"), self.path("engine"))
        script, = blocks("sh", text)
        script = script.replace("ninja -C build", "unset THOLE_LIBRARY")
        script = script.replace("7001", str(harness.free_ports(1)[0]))
        script = script.replace("[node 1]", r"[storage]\nsize = 8MiB\n[node 1]")
        done = subprocess.run(["bash", "-ec", "trap 'kill $!' ERR\n" + script], cwd=self.folder,
                              text=True, capture_output=True)
        self.assert_exit(done, 0)
        expected, = re.findall("# (.*)", script)
        self.assertIn(expected, done.stdout.splitlines())

    def test_the_commands_run_the_first_c_program(self):
        self.check_first_program("library.md", "c", "hello.c")

    def test_the_commands_run_the_first_python_program(self):
        self.check_first_program("python.md", "python", "hello.py")


if __name__ == "__main__":
    harness.main()

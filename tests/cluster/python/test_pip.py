"""pip installs a working client with Debian's build tools and without an index."""
import glob
import os
import shutil
import subprocess

import harness
from harness.cluster import Light

PROGRAM = """
import sys, thole
print(thole.Client(sys.argv[1]).append(b"x"))
maps = open("/proc/self/maps").read()
assert thole.__path__[0] + "/libthole.so" in maps and "librte" not in maps, maps
assert thole.__file__.startswith(sys.prefix) and open(thole.__path__[0] + "/py.typed")
"""
OFFLINE = ["--no-index", "--no-build-isolation", "--no-cache-dir"]
SOURCES = ["LICENSE", "engine", "meson.build", "meson_options.txt", "net", "pyproject.toml",
           "storage"]


class Pip(Light):
    def call(self, *command, cwd="."):
        env = {name: value for name, value in os.environ.items()
               if name not in ("THOLE_LIBRARY", "PYTHONPATH")}
        done = subprocess.run(command, cwd=self.path(cwd), env=env, text=True, capture_output=True)
        self.assertEqual(done.returncode, 0, done.stdout[-3000:] + done.stderr[-3000:])
        return done.stdout

    def test_a_checkout_a_git_url_and_a_wheel_give_a_client(self):
        harness.need_programs("git")
        made, _ = self.healthy(count=1)
        source, python = self.path("source"), self.path("venv/bin/python")
        os.mkdir(source)
        self.call("cp", "-r", *SOURCES, source, cwd=harness.REPOSITORY)
        for words in ["init"], ["add", "."], ["commit", "-m", "test"]:
            self.call("git", "-c", "user.name=test", "-c", "user.email=test@localhost", *words,
                      cwd=source)
        self.call("/usr/bin/python3", "-m", "venv", "--system-site-packages", "venv")
        self.call(python, "-m", "pip", "install", *OFFLINE, source)
        self.assertEqual(self.call(python, "-c", PROGRAM, made.path), "0\n")
        self.call(python, "-m", "pip", "wheel", *OFFLINE, "git+file://" + source)
        shutil.rmtree(source)
        wheel, = glob.glob(self.path("thole-*-py3-none-linux*.whl"))
        for version in "3.10", "3.14":
            self.call(python, "-m", "pip", "download", *OFFLINE, "--no-deps", "--dest", version,
                      "--python-version", version, wheel)
        self.call(python, "-m", "wheel", "unpack", wheel)  # It verifies the checksums.
        self.call(python, "-m", "pip", "install", *OFFLINE, "--force-reinstall", wheel)
        self.assertEqual(self.call(python, "-c", PROGRAM, made.path), "1\n")


if __name__ == "__main__":
    harness.main()

"""The released versions: what is kept of each, and the programs that still talk to today's.

Every later version opens the data of all of them. An archive in this folder, named after the
commit, has what a release stored, sent and offered, so that the default run needs no build of it;
make_archive.py makes it. The part `compat` builds the releases from 0.9.0 on, once each.

A new release needs a row in RELEASES, its archive, and its files in test_clients.py.
"""
import dataclasses
import fcntl
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import unittest
from typing import Any

import harness

HERE = os.path.dirname(os.path.abspath(__file__))
LIBRARY = os.path.join("engine", "client", "libthole.so.0")
BINDING = os.path.join("engine", "python")  # For PYTHONPATH.
LEVEL_SERVED = 6  # A leader raises a lower level to this one.
FRAME_KINDS = 44
# The header, the binding and the examples, which an archive keeps.
CLIENT_FILES = ("engine/client/thole.h", "engine/python/thole", "engine/examples/example.c",
                "engine/examples/example_kv.c")

# The clusters whose logs are kept. Their ring wraps after 1.5 MiB.
STORAGE = {"size": "4MiB", "segment": "256KiB", "retention": "256KiB"}
# From level 6 on they retain a large record that covers a whole segment, and a large batch.
LARGE_STORAGE = {**STORAGE, "size": "6MiB", "retention": "1536KiB"}
LARGE_RECORD_BYTES = 530000
LARGE_BATCH = ["part " * 8] * 1025  # Too many records for one entry, and too many bytes.
RECORD_BYTES_MAX = 1572840  # Of level 6.

# From level 4 on a node with keys, two groups and an age is kept too. Its logs have checkpoints.
KEYED_STORAGE = {"size": "12MiB", "segment": "1MiB", "retention_age": "7d"}

# Version 0.9.0 also kept an untrimmed cluster of level 1, which has had more names than it keeps.
EVICTED_STORAGE = {"size": "8MiB", "segment": "256KiB"}

# Commands whose JSON is kept as the kept cluster answered them.
QUERIES = ("status", "leader show", "net stat")
# Commands that measure: of their JSON the keys and types are kept.
MEASURE = ("demo --duration 200ms --warmup 100ms --log-size 64MiB", "floor disk --duration 100ms")
# The same is kept of these, which run in this order on a new cluster with one named session.
COMMANDS = (
    "version", *(f"{command} -c cluster.ini" for command in (
        "config", "status", "tail", "member list", "sessions", "position reader 1", "position",
        "trim --before 1", "upgrade --yes", "leader transfer")),
    "backup -c cluster.ini --output new.bak --timeout 60s", "backup --verify new.bak",
    "read -c cluster.ini --fingerprints", "archive read new.bak",
    "archive read new.bak --output cut.bak", *MEASURE)

# Keys in the JSON of the releases that today's commands print under another name, or not at all.
RENAMED_KEYS = {"boot": "incarnation", "bounded": "has_vote_threshold", "cut": "truncation",
                "unmended": "unrepaired", "vote_bound": "vote_threshold"}
REMOVED_KEYS = ("readers.outdated", "readers.outdated_offset", "replica.reads_outdated")


@dataclasses.dataclass(frozen=True)
class Release:
    """A released version. Its programs are in the build folder of today's, after build()."""

    version: str
    commit: str
    level: int  # The newest feature level that it knows.

    @property
    def archive(self):
        return os.path.join(HERE, f"{self.commit[:7]}.tar.xz")

    @property
    def levels(self):
        """Those at which its archive has logs."""
        return (self.level,) if self in since(V0_9_0)[1:] else range(1, self.level + 1)

    @property
    def folder(self):
        return os.path.join(os.path.dirname(harness.THOLE), "tests", "compat", self.commit[:7])

    @property
    def source(self):
        return os.path.join(self.folder, "source")

    @property
    def binding(self):
        return os.path.join(self.source, BINDING)

    @property
    def built(self):
        return os.path.join(self.folder, "build")

    @property
    def thole(self):
        return os.path.join(self.built, "thole")

    @property
    def library(self):
        return os.path.join(self.built, LIBRARY)

    def unpack(self, add_cleanup, level=None):
        """A new folder with the logs, backup and told.json of a level; without one, with all that
        is kept but logs."""
        return self.extract(add_cleanup, level_folder(level or 1),
                            r"(n\d+/)?[^/]+" if level else r"(thole/)?[^/]+")

    def extract(self, add_cleanup, within, pattern=".+"):
        """A new folder with the matching files of one folder of the archive."""
        folder = harness.scratch_folder(add_cleanup)
        wanted = re.escape(within) + pattern
        with tarfile.open(self.archive) as archive:
            for member in archive:
                if member.isfile() and re.fullmatch(wanted, member.name):
                    archive.extract(member, folder)
        return os.path.join(folder, within)

    def why_not(self):
        """The reason why its programs cannot be built here, or None."""
        if shutil.which("git") is None:
            return f"git is missing, which brings the source of version {self.version}"
        if not succeeds(*GIT, "cat-file", "-e", f"{self.commit}^{{commit}}"):
            return (f"version {self.version} is not in the history here: this is a source archive, "
                    "or a shallow clone that `git fetch --unshallow` completes")
        return None

    def build(self, *more):
        """Build the program, the shared library and `more` targets, unless they are there. Skips
        the test where that cannot be. Returns the release."""
        reason = self.why_not()
        if reason is not None:
            raise unittest.SkipTest(reason)
        os.makedirs(self.folder, exist_ok=True)
        complete = os.path.join(self.built, "complete")
        with open(os.path.join(self.folder, "lock"), "w", encoding="ascii") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # Another test may want the same.
            if not os.path.exists(complete):
                self.configure()
                library = os.path.join(os.path.dirname(LIBRARY), f"libthole.so.{self.version}")
                run("ninja", "-C", self.built, "thole", library)
                os.mknod(complete)
            if more:
                run("meson", "configure", "-Dtests=true", self.built)
                run("ninja", "-C", self.built, *more)
        return self

    def check_out(self, folder):
        """Write its source into a new folder. Skips the test where that cannot be."""
        reason = self.why_not()
        if reason is not None:
            raise unittest.SkipTest(reason)
        packed = f"{folder}.tar"
        run(*GIT, "archive", "-o", packed, self.commit)
        with tarfile.open(packed) as archive:
            archive.extractall(folder)
        os.remove(packed)

    def configure(self):
        for path in (self.source, self.built):
            shutil.rmtree(path, ignore_errors=True)
        self.check_out(self.source)
        # The tests put little load on these programs, so optimizing costs more than it saves.
        run("meson", "setup", "-Dwerror=false", "-Doptimization=0", "-Ddebug=false", self.built,
            self.source)


V0_1_0 = Release("0.1.0", "500b0a725003d7d816df27bc4c273a8ecba471a4", level=1)
V0_2_0 = Release("0.2.0", "ab3b6f51195e2eab67df1a7f25c2565e85ce75fb", level=3)
V0_3_0 = Release("0.3.0", "29887bd37a8f6bfa2d7d83bfc1c7939c8d6ac7f8", level=4)
V0_4_0 = Release("0.4.0", "fae84737cf0f70bd4ad321b1d0d4057f01743a09", level=5)
V0_5_0 = Release("0.5.0", "19105802ced6b6d95afcc82d8ae3b04eee95e857", level=6)
V0_6_0 = Release("0.6.0", "8929bc9970973509ec61fa261b59815a95f734fb", level=6)
V0_7_0 = Release("0.7.0", "2207c0f7d14e3eef604dfdb4c97a9d8626e27ee8", level=6)
V0_8_0 = Release("0.8.0", "bb1d91d907b65e340be0b6ba1ca5239310ca2e88", level=6)
V0_9_0 = Release("0.9.0", "7469e45232d69103d612a79540a3ba3d3e6ff6ec", level=6)
RELEASES = (V0_1_0, V0_2_0, V0_3_0, V0_4_0, V0_5_0, V0_6_0, V0_7_0, V0_8_0, V0_9_0)

GIT = ("git", "-c", "safe.directory=*", "-C", harness.REPOSITORY)  # Whoever owns the repository.


def level_folder(level):
    """Where an archive has what was stored at a feature level."""
    return "" if level == 1 else f"level{level}/"


def storage(level):
    """The section [storage] of the cluster that is kept at a feature level."""
    return LARGE_STORAGE if level >= 6 else STORAGE


def since(first):
    """This release and all later ones."""
    return RELEASES[RELEASES.index(first):]


def define(template, release, suffix="", **attributes):
    """Add a subclass for this release to the module of a class of tests."""
    name = f"{template.__name__}_{release.version.replace('.', '_')}{suffix}"
    attributes.update(release=release, __module__=template.__module__)
    setattr(sys.modules[template.__module__], name, type(name, (template,), attributes))


def each_program(template):
    """Replace a class of tests by one for each release whose programs talk to today's. That is its
    `release`, and ends its name: NAME_0_9_0."""
    for release in since(V0_9_0):
        define(template, release)


def each_archive_since(first):
    """One class for each release from `first` on. The default run has the newest, and `ci` all."""
    def replace(template):
        for release in since(first):
            define(template, release, mark_part=None if release is RELEASES[-1] else "ci")
    return replace


def each_level(template):
    """One class for each feature level of each release, which is its `level`: NAME_0_2_0_level3.
    `ci` has each level once, from the release that brought it, and the default run the newest."""
    earlier_level = 0
    for release in RELEASES:
        for level in release.levels:
            first_part = None if level == RELEASES[-1].level else "ci"
            define(template, release, f"_level{level}", level=level,
                   mark_part=first_part if level > earlier_level else "compat")
        earlier_level = release.level


def read_told(folder: str) -> Any:
    """What a release printed about the data in a folder of its archive, with today's keys."""
    def with_todays_keys(found: dict[str, Any]) -> dict[str, Any]:
        return {RENAMED_KEYS.get(key, key): value for key, value in found.items()
                if key not in REMOVED_KEYS}
    with open(os.path.join(folder, "told.json"), encoding="ascii") as file:
        return json.load(file, object_hook=with_todays_keys)


def objects(text):
    """The JSON objects of a command's output, one behind the other, on whatever lines."""
    found = []
    rest = text.strip()
    while rest:
        one, end = json.JSONDecoder().raw_decode(rest)
        found.append(one)
        rest = rest[end:].lstrip()
    return found


def succeeds(*command):
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def run(*command):
    # The build folder may lie in today's repository, whose commit a release must not print.
    ceiling = os.path.dirname(harness.THOLE)
    done = subprocess.run(
        command, text=True, capture_output=True, check=False,
        env={**os.environ, "CCACHE_NOHASHDIR": "1", "GIT_CEILING_DIRECTORIES": ceiling})
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(command)}: {done.returncode}: "
                             f"{done.stdout[-3000:]}{done.stderr[-3000:]}")

#!/usr/bin/env python3
"""Make the archive of a released version in tests/compat, with the programs of that version.

It builds them beside THOLE. A cluster is filled until its ring has wrapped and is trimmed. It gets
records of all sizes, batches, many sessions with names, an ended session, refused appends, several
terms, positions of readers, a trim by command, and a voter and a learner that joined from a
snapshot. The archive has

    levelN/               the logs of the stopped nodes at the release's feature level, a backup,
                          and told.json: what the release said of all that
    keyed/                key files, and two groups with checkpoints, an age and a record of the
                          largest size; their set of backups
    recovered/            the backup and the log that `thole recover` made of levelN, and the pieces
                          that `thole archive write` made of that log
    told.json             the keys and types in the JSON of its commands
    frames.pcap           frames of every kind, as its encoder wrote them
    options.bash          the commands and their options
    thole.h thole/ *.c    the library's header and binding, and its examples

The archives up to 0.9.0 also have each lower level, with level 1 at the top. That of 0.9.0 has
evicted/: the untrimmed logs of a cluster at level 1 that had 260 names. Later releases cannot write
such logs, so keep those archives as they are.
"""
import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import shutil
import socket
import sys
import tarfile
import tempfile
from unittest import mock

import harness
import released
from harness import changing, cluster, folders, thole
from harness.records import NEW_ID

FILL_LINES = 70  # For the ring of LARGE_STORAGE.
CHECKPOINT_LINES = 90  # Enough for a checkpoint.
NAMES = 260  # Level 1 keeps 256.
WRITERS = 16  # That open these names at the same time.
SIZES = [0, 1, 100, 3000, 9000, 60000]  # The last one travels in fragments.
FRAMES = "tests/cli/wire_frames"


def address(number):
    """Logs hold addresses, and nodes that start with them send there. So these are addresses that
    no test uses."""
    return f"127.0.2.1:{9020 + number}"


def text(name, size):
    """A line of this size that compresses well."""
    return (f"{name} " * size)[:size]


def command(made, *arguments):
    done = made.command(*arguments)
    assert done.returncode == 0, done.stderr


def append_batch(made, lines):
    made.append([json.dumps({"data": line, "continues": number < len(lines)})
                 for number, line in enumerate(lines, 1)], "--from-json")


def begin(made, *numbers):
    made.nodes = [made.create(number, address(number)) for number in numbers]
    made.write_all()
    made.format()
    made.start()
    made.wait_healthy()


def change_members(made):
    """Node 3 replaces node 5, and node 4 stays a learner. Both lack what is trimmed."""
    voter = made.launch(3, address=address(3))
    command(made, "member", "replace", 5, voter.argument)
    made.forget(made[5])
    made.enlist(voter)
    learner = made.launch(4, address=address(4))
    command(made, "member", "add", learner.argument)
    made.enlist(learner)
    made.write_all()
    made.wait_healthy()


def fill(made):
    """Write what is trimmed again, so that only snapshots and restated sessions tell of it."""
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(lambda number: made.append(["name"], "--session", f"name{number}"),
                      range(NAMES)))
    command(made, "position", "slow", 1)
    end = made.append([text(f"fill {number}", 60000) for number in range(FILL_LINES)])[-1]
    made.wait_status(lambda found: all(node["log_start_offset"] > 2 for node in found["nodes"]),
                     "all logs are trimmed")
    trim(made, end)


def trim(made, end):
    """Trim by command. If the retention has left no whole segment for that, append more first."""
    for _ in range(FILL_LINES):
        start = max(node["log_start_offset"] for node in made.status()["nodes"])
        trimmed = objects(made.folder, "trim", "--before", str(end), "--force")[0]
        if trimmed["log_start_offset"] > start:
            return
        end = made.append([text("more", 60000)])[-1]
    raise AssertionError(f"the command trims nothing: {trimmed}")


def write_sessions(made):
    """What is in the log at the end, beside what fills it. The lines of each session by its name,
    each session numbered from 1 on."""
    sessions = {"early": ["first", "second"]}
    made.append(sessions["early"], "--session", "early")
    fill(made)
    sessions["orders"] = [text(f"order {size}", size) for size in SIZES]
    offsets = made.append(sessions["orders"], "--session", "orders", "--first", "1")
    made.append(["refused"], "--session", "orders", "--expect", "1", code=1)
    made.append(["refused"], "--expect", "1", code=1)
    command(made, "sessions", "--end", "name0")
    command(made, "position", "billing", offsets[-1])
    change_members(made)
    command(made, "leader", "transfer")
    made.append(["gr\u00fc\u00dfe", "tab\there"])
    append_batch(made, ["batch", "middle", "end"])
    sessions["files"] = [text("file", released.LARGE_RECORD_BYTES)]
    made.append(sessions["files"], "--session", "files")
    append_batch(made, released.LARGE_BATCH)
    sessions["billing"] = ["paid", "owed"]
    made.append(sessions["billing"][:1], "--session", "billing")
    leader = made.wait_healthy()["leader"]
    made[leader].kill()
    made.wait_other_leader(leader)
    made.append(sessions["billing"][1:], "--session", "billing")
    made[leader].start()
    made.wait_healthy()
    return sessions


def objects(folder, *arguments, codes=(0,)):
    """What a command prints with --json, run in a folder, so that no other path is in it."""
    done = thole(*arguments, "--json", cwd=folder)
    assert done.returncode in codes, done.stderr
    return released.objects(done.stdout)


def blank(value):
    """The same keys and types, without what was measured or belongs to this machine."""
    if isinstance(value, dict):
        return {key: blank(one) for key, one in value.items()}
    if isinstance(value, list):
        return [blank(one) for one in value[:1]]
    return None if value is None else type(value)()


def tell(made, sessions):
    """What the programs say: of the cluster while it serves, then of the logs; with the offsets of
    each session's lines, which are given again."""
    def ask(*arguments):
        return objects(made.folder, *arguments, "-c", "cluster.ini")
    repeat = ["--first", "1", "--accept-differences"]  # The first lines are trimmed.
    told = {"sessions": {
        name: {"lines": lines, "offsets": made.append(lines, "--session", name, *repeat)}
        for name, lines in sessions.items()}}
    for words in ("backup --without-state --output records.bak", "read", *released.QUERIES):
        told[words.split(" --")[0]] = ask(*words.split())
    told["names"] = ask("sessions")
    told["position"] = ask("position")
    told["member list"] = ask("member", "list")
    made.stop()
    for name in ("ls", "dump", "verify"):
        told[f"log {name}"] = {node.number: objects(made.folder, "log", name, f"n{node.number}")
                               for node in made.nodes}
    return told


def tell_keys():
    """The keys and types in the JSON of the release's commands."""
    with contextlib.closing(cluster.Cluster()) as made:
        made.format()
        made.start()
        made.wait_healthy()
        made.wait(lambda: thole("leader", "transfer", "1", "-c", made.path).returncode == 0,
                  "node 1 leads")  # Only the first node of a list is kept.
        made.append(["one"], "--session", "writer")
        # Pauses of the machine make a run invalid: exit code 1.
        return {words: blank(objects(made.folder, *words.split(),
                                     codes=(0, 1) if words in released.MEASURE else (0,)))
                for words in (*released.QUERIES, *released.COMMANDS)}


def write_told(folder, told):
    (folder / "told.json").write_text(json.dumps(told, indent=1, sort_keys=True), encoding="ascii")


def keep_level(folder):
    """Put the logs, the backup and told.json of a cluster into a folder."""
    with contextlib.closing(changing.Cluster(0, storage=released.LARGE_STORAGE)) as made:
        begin(made, 1, 2, 5)
        told = tell(made, write_sessions(made))
        for node in made.nodes:
            os.makedirs(folder / f"n{node.number}")
            shutil.copy(os.path.join(node.data, "log"), folder / f"n{node.number}")
        shutil.move(os.path.join(made.folder, "records.bak"), folder)
    write_told(folder, told)


def write_keys(folder):
    """A key file for a reader, and one for the nodes. Returns the path of the second."""
    for name, role in (("cluster", "node"), ("reader", "reader")):
        released.run(harness.THOLE, "key", "new", name, role, "-o", str(folder / f"{name}.keys"))
    with open(folder / "cluster.keys", "a", encoding="ascii") as out:
        out.write((folder / "reader.keys").read_text(encoding="ascii") + "encrypt\n")
    return out.name


def fill_group(made, number):
    """Put a session and a position below a checkpoint. Returns what the programs say then."""
    group = ("--group", str(number))
    made.append(["early"], "--session", "early", *group)
    command(made, "position", "audit", 1, *group)
    sizes = [60000] * CHECKPOINT_LINES
    # The same bytes in all, so that the checkpoint stays near the end.
    sizes[:released.RECORD_BYTES_MAX // 60000] = [released.RECORD_BYTES_MAX]
    made.append([text(f"{number} {line}", size) for line, size in enumerate(sizes)], *group)
    return {words: objects(made.folder, words, *group) for words in ("read", "position")}


def keep_keyed(folder):
    """Put the key files, the logs and told.json of one node with two groups into a folder."""
    os.makedirs(folder)
    with mock.patch.dict(os.environ, THOLE_KEYS=write_keys(folder)), contextlib.closing(
            changing.Cluster(0, storage=released.KEYED_STORAGE, groups=2)) as made:
        begin(made, 1)
        facts = [fill_group(made, group.number) for group in made.groups]
        command(made, "backup", "--output", folder / "set.bak")
        made.stop()
        shutil.copytree(made[1].data, folder / "n1")
    write_told(folder, facts)


def keep_recovered(survivors, folder):
    """Put the backup, the log, the pieces and told.json of a recovered cluster into a folder."""
    os.makedirs(folder)
    with contextlib.closing(changing.Cluster(0, storage=released.LARGE_STORAGE)) as made:
        made.nodes = [made.create(1, address(1))]
        made.id = NEW_ID
        made.write_all()
        logs = shutil.copytree(survivors / "n1", pathlib.Path(made.folder, "survivor")).name
        objects(made.folder, "recover", "-c", "cluster.ini", logs)
        made.start()
        made.wait_healthy()
        told = {"recovered position": objects(made.folder, "position")}
        for line in ("after the recovery", "in the last piece"):
            made.append([line])
            command(made, "archive", "write", folder / "archive", "--piece-size", "256KiB")
        for words in ("read --fingerprints", "sessions", "position"):
            told[words.split()[0]] = objects(made.folder, *words.split())
        made.stop()
        shutil.copytree(made[1].data, folder / "n1")
        shutil.move(os.path.join(made.folder, "recovered.bak"), folder)
    told["archive read"] = objects(folder, "archive", "read", "archive")
    told["verify"] = objects(folder, "backup", "--verify", "archive")
    write_told(folder, told)


def refuse_private(folder):
    """An archive is published, so it must not tell where it was made."""
    host = socket.gethostname()
    words = [folders.SCRATCH, harness.REPOSITORY + "/", *([host] if len(host) >= 6 else [])]
    for path in filter(pathlib.Path.is_file, folder.rglob("*")):
        content = path.read_bytes()
        for word in words:
            if word.encode() in content:
                sys.exit(f"{path.relative_to(folder)} contains `{word}`; no archive was written")


def pack(folder, path):
    def plain(member):
        member.uid = member.gid = member.mtime = 0
        member.uname = member.gname = ""
        return member
    with tarfile.open(path, "w:xz", preset=9) as archive:
        for name in sorted(os.listdir(folder)):
            archive.add(folder / name, name, filter=plain)


def main():
    releases = {release.version: release for release in released.since(released.V0_9_0)[1:]}
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("version", choices=releases)
    parser.add_argument("thole", metavar="THOLE", nargs="?", default=harness.THOLE,
                        help="today's program (build/thole)")
    parser.add_argument("--output", metavar="FILE", help="instead of the archive in tests/compat")
    arguments = parser.parse_args()
    harness.THOLE = os.path.abspath(arguments.thole)
    release = releases[arguments.version].build(FRAMES)
    output = arguments.output or release.archive
    with tempfile.TemporaryDirectory(prefix="thole-archive-") as name:
        folder = pathlib.Path(name)
        released.run(os.path.join(release.built, FRAMES), "1", "2", str(folder / "frames.pcap"),
                     os.devnull)
        for file in released.CLIENT_FILES:
            path = pathlib.Path(release.source, file)
            if path.is_dir():
                shutil.copytree(path, folder / path.name,
                                ignore=shutil.ignore_patterns("__pycache__"))
            else:
                shutil.copy(path, folder)
        harness.THOLE = release.thole  # Last: the paths of a release depend on it.
        (folder / "options.bash").write_text(thole("completion", "bash").stdout, encoding="ascii")
        write_told(folder, tell_keys())
        logs = folder / released.level_folder(release.level)
        keep_level(logs)
        keep_keyed(folder / "keyed")
        keep_recovered(logs, folder / "recovered")
        refuse_private(folder)
        pack(folder, output)
    print(f"{output}: {os.path.getsize(output)} bytes")


if __name__ == "__main__":
    main()

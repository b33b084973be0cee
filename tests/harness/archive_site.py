"""A cluster with its archiver and its bucket, and the steps that an operator takes there.

Each step keeps the true history up to date, and checks the offsets and cuts that commands return.
No command gets a flag that asks for safety.
"""
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
from typing import Any

import harness
from harness import archive, cluster, thole
from harness.archive_model import History, Record, holdings
from harness.records import renamed

SEGMENT_KIB = 256
FILLER_BYTES = 45000
STORED_BYTES_MAX = 3 << 19  # Of one group, so that its whole history fits a log.
GROUPS_MAX = 3
UPLOAD = """#!/bin/sh
test -e outage && exit 1
day=$BUCKET/$(basename "$(dirname "$1")")
mkdir -p "$day" && $TRANSFER "$1" "$day" || exit
test -e fatal && kill -KILL $PPID
exit 0
"""


class Site:
    def __init__(self, case: archive.Case, rng: random.Random) -> None:
        self.case = case
        self.rng = rng
        self.root = pathlib.Path(harness.scratch_folder(case.addCleanup))
        (self.root / "upload").write_text(UPLOAD, "ascii")
        (self.root / "upload").chmod(0o755)
        self.transfer = rng.choice(["cp", "cp", "mv"])
        self.node_count = rng.choice([1] * 7 + [3])
        self.serial = 0
        self.retention = rng.choice(["", f"retention = {SEGMENT_KIB}KiB\n"])
        self.histories: list[History] = []
        self.imported: dict[int, tuple[str, list[str]]] = {}  # Each group's session and its input.
        self.survivor: tuple[pathlib.Path, list[int]] | None = None
        self.rescues: list[pathlib.Path] = []
        self.excused: list[set[int]] = []  # Offsets that the archiver no longer owes the bucket.
        self.given_up: list[set[int]] = []  # Offsets that the operator has forced out of the log.
        self.stateless: set[int] = set()  # Groups that were restored without their sessions.
        self.is_refused = False  # The service still has the folder of an earlier history.
        made = self.new_cluster(rng.choice([1, 1, 2]))
        made.format()
        self.begin(made, [[] for _ in made.groups])

    # ---- What the steps share. ----

    @property
    def now(self) -> History:
        return self.histories[-1]

    def new_path(self, kind: str) -> pathlib.Path:
        self.serial += 1
        return self.root / f"{kind}{self.serial}"

    def run(self, *arguments: object, **more: Any) -> subprocess.CompletedProcess[str]:
        return thole(*map(str, arguments), cwd=self.root, **more)

    def ask(self, command: str, group: int, *flags: object, **more: Any) -> str:
        """The output of a command for one group, which must succeed."""
        done = self.run(command, "-c", self.now.made.path, "--group", group, *flags, **more)
        self.case.assert_exit(done, 0)
        return done.stdout

    def positions(self, group: int) -> tuple[int, dict[str, int]]:
        """The start of the log, and the positions by name."""
        found = json.loads(self.ask("position", group, "--json"))
        return found["log_start_offset"], {one["name"]: one["offset"] for one in found["readers"]}

    def trimmable(self, group: int) -> int:
        """The log begins at this offset at most, until the archiver runs again."""
        start, positions = self.positions(group)
        return max(start, positions.get("archive", 0)) if self.retention else start

    def any_group(self) -> int:
        """Higher groups are quieter."""
        return min(self.rng.randrange(len(self.now.records)) for _ in range(2))

    def new_cluster(self, groups: int) -> cluster.Cluster:
        """It has the ports of all groups that may be added."""
        made = self.case.cluster(self.node_count, groups=GROUPS_MAX, size="6MiB",
                                 segment=f"{SEGMENT_KIB}KiB", storage=self.retention,
                                 raft=cluster.HASTY)
        self.set_groups(renamed(made, new=f"{len(self.histories) + 1:016x}"), groups)
        return made

    def set_groups(self, made: cluster.Cluster, count: int) -> None:
        config = pathlib.Path(made.path)
        config.write_text(re.sub(r"groups = \d+", f"groups = {count}", config.read_text("ascii")))
        made.groups = [cluster.Group(made, number) for number in range(count)]
        made.write_group_files(made.path)

    def begin(self, made: cluster.Cluster, records: list[list[Record]]) -> None:
        """Start a history. The operator may keep the old bucket, or forget the new folder."""
        old = self.now if self.histories else None
        for node in made.nodes:
            node.flags += ["--format"]
        if old is not None:
            old.made.close()
        made.start()
        made.wait_healthy()
        bucket = old.bucket if old and self.rng.random() < 0.2 else self.new_path("bucket")
        self.histories.append(History(made, f"{len(self.histories) + 1:016x}", records, bucket))
        self.survivor = None
        self.rescues = []
        self.excused = [set() for _ in records]
        self.given_up = [set() for _ in records]
        self.is_refused = bool(old and old.folders and archive.pieces(old.folders[-1])
                               and self.rng.random() < 0.4)
        if old and self.is_refused:
            self.case.assert_exit(self.write(old.folders[-1], "--every", "1h"), 1, "new folder")
        else:
            self.move_archiver()
        for group, excused in enumerate(self.excused):  # The log has begun, or was trimmed, here.
            edges = holdings(bucket, group, [self.now]).edges.union(
                *(holdings(folder, group, [self.now]).edges for folder in self.now.folders))
            excused.update(range(min(edges, default=self.positions(group)[0])))

    def write(self, folder: pathlib.Path, *flags: object) -> subprocess.CompletedProcess[str]:
        return self.run("archive", "write", "-c", self.now.made.path, folder, "--then", "./upload",
                        *flags, env=self.uploading_to(self.now.bucket))

    def uploading_to(self, bucket: pathlib.Path) -> dict[str, str]:
        return {**os.environ, "BUCKET": str(bucket), "TRANSFER": self.transfer}

    def new_lines(self, count: int, width: int = 0) -> list[str]:
        self.serial += count
        return [f"line {self.serial - back} ".ljust(width, "x") for back in range(count)]

    def put(self, group: int, lines: list[str], *flags: object, may_fail: bool = False) -> bool:
        """Lines that the log has already get their old offsets or none, and others the next. A
        command that fails appends nothing. Returns whether it has succeeded."""
        records = self.now.records[group]
        known = [record.data for record in records]
        all_lines = known + [line for line in lines if line not in known]
        done = self.run("append", "-c", self.now.made.path, "--group", group, *flags,
                        input="".join(f"{one}\n" for one in lines))
        has_failed = may_fail and done.returncode == 1
        self.case.assert_exit(done, 1 if has_failed else 0)
        for line, offset in zip(lines, done.stdout.split(), strict=not has_failed):
            self.case.assertIn(offset, [str(all_lines.index(line))] + ["-"] * (line in known))
        added = self.ask("read", group, "--json", "--from", len(records))
        records += [Record(one["data"], one["time_ns"])
                    for one in map(json.loads, added.splitlines())]
        self.case.assertTrue([record.data for record in records]
                             == (known if has_failed else all_lines), done.stderr)
        return not has_failed

    def draw_sources(self, may_end_early: bool = False) -> list[pathlib.Path]:
        """The bucket or the folders of most histories, the oldest first."""
        sources: list[pathlib.Path] = []
        for history in self.histories:
            is_needed = history is self.now and not may_end_early
            if is_needed or self.rng.random() < 0.8:
                chosen = history.folders if self.rng.random() < 0.3 else [history.bucket]
                sources += [one for one in chosen if one.exists() and one not in sources[-1:]]
        return sources

    def is_of_now(self, source: pathlib.Path, group: int) -> bool:
        return bool(holdings(source, group, [self.now]).histories)

    # ---- Writers. ----

    def append(self) -> None:
        self.put(self.any_group(), self.new_lines(self.rng.randint(1, 4)),
                 *self.rng.choice([[], ["--atomic"]]))

    def fill_segment(self, group: int) -> None:
        if sum(len(record.data) for record in self.now.records[group]) < STORED_BYTES_MAX:
            self.put(group, self.new_lines(SEGMENT_KIB * 1024 // FILLER_BYTES + 2, FILLER_BYTES))

    def repeat_import(self) -> None:
        """It may fail only if the log cannot confirm a line. The operator then begins another."""
        group = self.any_group()
        name, lines = self.imported.setdefault(group, (self.new_path("import").name, []))
        stored = [offset for offset, one in enumerate(self.now.records[group]) if one.data in lines]
        lines += self.new_lines(self.rng.randint(0 if lines else 1, 3))
        is_trimmed = bool(stored) and stored[-1] < self.trimmable(group)
        if not self.put(group, lines, "--session", name, "--first", 1,
                        may_fail=is_trimmed or group in self.stateless):
            del self.imported[group]

    def import_other_lines(self) -> None:
        """The next job uses the numbers of the last one again."""
        group = self.any_group()
        name, lines = self.imported.get(group, ("", []))
        is_stored = any(one.data in lines for one in self.now.records[group])
        if is_stored and group not in self.stateless:
            self.case.assertFalse(self.put(group, self.new_lines(len(lines) + 1), "--session", name,
                                           "--first", 1, may_fail=True))

    def import_half_a_line(self) -> None:
        group = self.any_group()
        done = self.run("append", "-c", self.now.made.path, "--group", group, "--atomic",
                        input="whole\nhal")
        self.case.assertEqual((done.returncode, done.stdout), (1, ""), done.stderr)
        self.put(group, [])

    # ---- The archiver. ----

    def archive(self, *flags: object) -> bool:
        """One round of the service. Returns whether it has succeeded."""
        if self.is_refused:
            return False
        done = self.write(self.now.folders[-1], "--piece-size",
                          self.rng.choice(["1", "100KiB", "64MiB", "64MiB"]), *flags)
        causes = ["were trimmed", "no piece has them"]
        causes += ["--then has failed"] * (self.root / "outage").exists()
        causes += [""] * (self.root / "fatal").exists()
        self.case.assertTrue(done.returncode == 0 or any(one in done.stderr for one in causes),
                             done.stderr)
        return done.returncode == 0

    def kill_archiver_after_upload(self) -> None:
        (self.root / "fatal").touch()
        self.archive()
        (self.root / "fatal").unlink()

    def switch_outage(self) -> None:
        outage = self.root / "outage"
        if outage.exists():
            outage.unlink()
        else:
            outage.touch()

    def upload_late(self) -> None:
        history = self.rng.choice(self.histories)
        for folder in history.folders[:-1] if history is self.now else history.folders:
            for piece in archive.pieces(folder):
                thole(str(piece), program="./upload", cwd=self.root,
                      env=self.uploading_to(history.bucket))

    def copy_by_hand(self) -> None:
        """It forgets --position, and so moves that of the service."""
        if not self.is_refused:
            self.rescues.append(self.new_path("rescue"))
            self.run("archive", "write", "-c", self.now.made.path, self.rescues[-1])

    def move_archiver(self) -> None:
        """Only the old folder knew that the copies by hand were not uploaded."""
        for group, excused in enumerate(self.excused):
            for rescue in self.rescues:
                excused |= holdings(rescue, group, [self.now]).offsets
        self.is_refused = False
        self.now.folders.append(self.new_path("folder"))
        self.archive()

    def lose_folder(self) -> None:
        if self.now.folders:
            shutil.rmtree(self.now.folders.pop())
        self.move_archiver()

    def accept_gaps(self) -> bool:
        for group, excused in enumerate(self.excused):
            if not self.is_refused:
                waiting = holdings(self.now.folders[-1], group, [self.now]).offsets
                excused |= set(range(self.positions(group)[0])) - waiting
        return self.archive("--accept-gap")

    # ---- The cluster. ----

    def trim_archived(self) -> None:
        group = self.any_group()
        self.fill_segment(group)
        self.archive()
        start, positions = self.positions(group)
        if "archive" in positions and not self.is_refused:
            self.case.assertEqual(min(positions.values()), positions["archive"], positions)
            self.ask("trim", group, "--up-to-readers", "--before", max(start, positions["archive"]))

    def trim_all(self) -> None:
        """Whatever is archived."""
        group = self.any_group()
        self.fill_segment(group)
        self.ask("trim", group, "--force", "--before", len(self.now.records[group]))
        self.given_up[group].update(range(self.positions(group)[0]))

    def outgrow_retention(self) -> None:
        group = self.any_group()
        for _ in range(2):
            self.fill_segment(group)

    def restart_all(self) -> None:
        """The next command meets a new leader, which does not know yet what is committed."""
        self.append()
        for node in self.now.made.nodes:
            node.kill()
        self.now.made.start()

    def add_group(self) -> None:
        made = self.now.made
        if len(made.groups) < GROUPS_MAX:
            for node in made.nodes:
                node.kill()
            self.set_groups(made, len(made.groups) + 1)
            made.format()
            made.start()
            made.wait_healthy()
            self.now.records.append([])
            self.excused.append(set())
            self.given_up.append(set())
            self.survivor = None
            self.archive()

    def lose_volume(self) -> None:
        made = self.now.made
        if self.node_count > 1:
            node = self.rng.choice(made.nodes)
            node.kill()
            shutil.rmtree(node.data)
            node.start()
            done = self.run("member", "join", node.number, "-c", made.path, "--timeout",
                            f"{harness.PATIENCE_S}s")
            if done.returncode != 0:
                self.case.fail(f"{done.stderr[-500:]}\n{made.describe()}")
            made.wait_healthy()

    def start_on_empty_volumes(self, nodes: list[cluster.Node]) -> None:
        """All nodes restart, and these find empty places. Their own volumes come later, in a drawn
        order. Until a majority has them, no append is acknowledged."""
        made = self.now.made
        for node in made.nodes:
            node.kill()
        volumes = {node: self.new_path("volume") for node in nodes}
        for node, volume in volumes.items():
            os.rename(node.data, volume)
        made.start()
        if len(nodes) == self.node_count:
            made.wait_status(lambda found: "--new-log-if" in found["notes"], "status says why")
        for back, (node, volume) in enumerate(volumes.items()):
            if 2 * (len(nodes) - back) > self.node_count:
                done = self.run("append", "-c", made.path, "--group", self.any_group(),
                                "--timeout", "300ms", input="second log\n")
                self.case.assertEqual((done.returncode, done.stdout), (4, ""), done.stderr)
            node.kill()
            shutil.rmtree(node.data)
            os.rename(volume, node.data)
            node.start()
        made.wait_healthy()
        self.append()

    def empty_volumes(self) -> None:
        self.start_on_empty_volumes(self.rng.sample(self.now.made.nodes, self.node_count))

    def late_volumes(self) -> None:
        count = self.rng.randint(1, max(self.node_count - 1, 1))
        self.start_on_empty_volumes(self.rng.sample(self.now.made.nodes, count))

    def leave_survivor(self) -> None:
        """A node's log as it is now, which will lack all later records."""
        made, copy = self.now.made, self.new_path("survivor")
        node = self.rng.choice(made.nodes)
        for group in range(len(made.groups)):
            self.ask("tail", group, "--node", node.number, "-n", 1)
        node.pause()
        shutil.copytree(node.data, copy)
        node.resume()
        self.survivor = copy, [len(records) for records in self.now.records]

    def recover(self) -> None:
        if self.survivor is None:
            self.leave_survivor()
            return
        copy, ends = self.survivor
        made = self.new_cluster(len(ends))
        self.case.assert_exit(self.run("recover", "-c", made.path, copy, "--output",
                                       self.new_path("recovered")), 0)
        self.begin(made, [records[:end] for records, end in zip(self.now.records, ends)])

    def restore_backup(self) -> None:
        """The backup is made just after a restart, and the cluster goes on after it."""
        self.restart_all()
        backup, kept = self.new_path("backup"), [records[:] for records in self.now.records]
        self.case.assert_exit(self.run("backup", "-c", self.now.made.path, "--output", backup), 0)
        self.append()
        made = self.new_cluster(len(kept))
        self.case.assert_exit(self.run("restore", "-c", made.path, backup), 0)
        self.begin(made, kept)

    def restore_cut(self) -> None:
        """To just before a drawn record, from a drawn time on."""
        self.archive()
        sources, cut, all_records = self.draw_sources(), self.new_path("cut"), self.now.records
        times = sorted({record.time_ns for records in all_records for record in records})
        if len(times) < 2 or not sources or not all(
                self.is_of_now(sources[-1], group) for group in range(len(all_records))):
            return
        since_ns, until_ns = sorted(self.rng.sample(times, 2))
        done = self.run("archive", "read", *sources, "--since", archive.time_text(since_ns),
                        "--until", archive.time_text(until_ns), "--output", cut)
        if done.returncode != 0:
            self.case.assertRegex(done.stderr, "missing|history|no piece|no whole batch")
            return
        kept = []
        for group, records in enumerate(all_records):
            file = f"{cut}.{group}" if len(all_records) > 1 else str(cut)
            first, end = archive.extent(file)
            self.case.assertTrue(self.run("archive", "read", file).stdout.splitlines()
                                 == [record.data for record in records[first:end]])
            wanted = sum(record.time_ns < until_ns for record in records)
            if first < end:
                self.case.assertEqual(end, wanted)
            if wanted - 1 in holdings(sources[-1], group, [self.now]).offsets:
                self.case.assertLess(first, end, "the cut links the two histories")
            kept.append(records[:end])
        made = self.new_cluster(len(kept))
        self.case.assert_exit(self.run("restore", "-c", made.path, cut), 0)
        self.stateless = set(range(len(kept)))
        self.begin(made, kept)

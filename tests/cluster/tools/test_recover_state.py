"""Backups and `thole recover` keep named sessions, the positions of readers and the tokens of
locks."""
import json
import os
import shutil
import signal
import struct
import subprocess
import time
from pathlib import Path

import harness
from harness import cluster, records, thole
from harness.disks.logfile import PAYLOAD, LogFile, dump, snapshot_offsets
from harness.records import renamed

STATE_FORMAT = 5
RESTORE_MARK = "restore:without-state"
PADDING = [b"x" * 50000] * 25  # More than a segment.
SHOW_TOKEN = ["--", "printenv", "THOLE_LOCK_TOKEN"]


def format_of(path):
    with open(path, "rb") as file:
        return struct.unpack("<8xH", file.read(10))[0]


def restates(entry):
    return any(record["kind"] == "restated" for record in entry.get("records", []))


def write_largest_state(path, record_count):
    """Write a backup by docs/reference/disk-format.md, with 10,000 sessions of 12 runs each."""
    def sealed(data):
        return data + struct.pack("<I", harness.crc32c(data))
    body = struct.pack("<Q", time.time_ns()) + bytes(60000)
    body_crc = harness.crc32c(body)
    names = [b"w%d" % number for number in range(10000)]
    sessions = b"".join(struct.pack("<4QIBB2x40s", number, 2**64 - 1, 13, 1, 1, len(name), 12, name)
                        + struct.pack("<QI", 0, 1) * 12 for number, name in enumerate(names, 1))
    data = b"".join([
        sealed(struct.pack("<8sHBB4x3Q20x", b"THBACKUP", STATE_FORMAT, 1, 6, 7, 0, record_count)),
        *(sealed(struct.pack("<4sIQI", b"THRC", 60000, offset, body_crc)) + body
          for offset in range(record_count)),
        struct.pack("<8s4I", b"THCLIENT", 0, len(names), len(sessions), 0), sessions])
    Path(path).write_bytes(data + sealed(struct.pack(
        "<8s3Q8xI", b"THBACKED", record_count, record_count * 60000, len(data),
        harness.crc32c(data))))


class State(cluster.Light):
    def on(self, log, *words, code=0, says=()):
        """Run a command on a cluster or one of its groups. `--` ends its words, if it has that."""
        at = words.index("--") if "--" in words else len(words)
        done = thole(*map(str, words[:at]), "-c", log.path, *words[at:],
                     cwd=os.path.dirname(log.path))
        self.assert_exit(done, code, *says)
        return done.stdout

    def sessions(self, log):
        found = json.loads(self.on(log, "sessions", "--json"))["sessions"]
        return {one["name"]: one["next"] for one in found}

    def one_node(self, **more):
        return self.healthy(count=1, **more)[0]

    def recovered(self, *words, **more):
        """A new cluster of one node that serves, and the summary of its recovery."""
        new = renamed(self.cluster(1, **more))
        summary = json.loads(self.on(new, "recover", "--json", *words))
        self.assert_exit(thole("log", "verify", new[1].data), 0)
        new.start()
        return new, summary

    def restored(self, path):
        """A new cluster of one node that serves, and the summary of its restore."""
        new = renamed(self.cluster(1), new=f"{harness.crc32c(path.encode()) + 1:016x}")
        summary = json.loads(self.on(new, "restore", path, "--json"))
        new.start()
        return new, summary

    def open_sessions(self, log, count):
        """Open this many named sessions, each with one record."""
        names = [f"writer {number}" for number in range(count)]
        for first in range(0, count, 8):
            harness.together(lambda name: log.append([name], "--session", name),
                             names[first:first + 8])
        return dict.fromkeys(names, 2)


class Kept(State):
    def test_a_repeated_import_appends_only_what_the_new_log_lacks(self):
        old = self.one_node()
        lines = [b"order %d" % number for number in range(1100)]
        old.append(lines[:1000], "--session", "orders", "--first", 1)
        for name in "billing", "gap:billing":
            self.on(old, "position", name, 700)
        self.on(old, "backup", "--output", self.path("running"))
        old[1].kill()
        self.on(old, "log", "backup", old[1].data, "--output", self.path("stopped"))
        for new, summary in (self.recovered(old[1].data), self.restored(self.path("running")),
                             self.restored(self.path("stopped"))):
            self.assertEqual([summary[key] for key in ("state", "sessions", "positions")],
                             ["whole", 1, 1])
            self.assertEqual(self.on(new, "position", "billing"), "700\n")
            self.on(new, "position", "gap:billing", code=1)
            self.assertEqual(new.append(lines, "--session", "orders", "--first", 1),
                             list(range(1100)))
            self.assertEqual(new.read(), lines)

    @harness.part("ci")
    @harness.unsanitized("the leak detector does not work under strace")
    def test_the_state_ends_with_the_records_although_clients_go_on_during_the_backup(self):
        harness.need_programs("strace")
        old = self.one_node()
        old.append(["1", "2"], "--session", "orders")
        names = self.open_sessions(old, 40)  # Several pages of the list.
        trace = Path(self.path("trace"))
        with open(self.path("streamed"), "wb") as stdout:  # It has its end when it opens stdout.
            copy = self.enterContext(subprocess.Popen(
                ["strace", "-D", "-o", trace, "-e", "inject=ioctl:signal=STOP:when=1", "-P",
                 stdout.name, harness.THOLE, "backup", "-c", old.path], stdout=stdout))
        self.addCleanup(copy.kill)
        old.wait(lambda: trace.exists() and "stopped by" in trace.read_text(), "it stops")
        old.append(["3", "4"], "--session", "orders")
        self.on(old, "position", "billing", old.append(["1"], "--session", "young")[0])
        token = int(self.on(old, "lock", "job", *SHOW_TOKEN))
        copy.send_signal(signal.SIGCONT)
        self.assertEqual(copy.wait(harness.PATIENCE_S), 0)
        new, _ = self.restored(self.path("streamed"))
        self.assertEqual(self.sessions(new),
                         names | {"orders": 3, "young": 1, "lock:job": 1, "lease:job": 1})
        self.assertEqual(self.on(new, "position", "billing"), "42\n")
        self.assertGreater(int(self.on(new, "lock", "--wait", "0s", "job", *SHOW_TOKEN)), token)
        new.append(["1", "other"], "--session", "orders", "--first", 1, code=1)
        self.assertEqual(new.append(list("123"), "--session", "orders", "--first", 1), [0, 1, 42])

    @harness.part("ci")
    def test_a_stale_backup_needs_no_leader_and_its_restore_refuses_a_repeated_import(self):
        old, found = self.healthy()
        old.append(["a", "b"], "--session", "orders")
        whole, stale = self.path("whole"), self.path("stale")
        self.on(old, "backup", "--output", whole)
        follower = found["leader"] % 3 + 1
        self.assertEqual(old.read("--node", follower), [b"a", b"b"])
        for node in old.nodes:
            if node.number != follower:
                node.kill()
        self.on(old, "backup", "--output", stale, code=4, says=["--stale"])
        self.on(old, "backup", "--stale", "--output", whole, code=3, says=["--replace"])
        self.on(old, "backup", "--stale", "--output", stale)
        first, second = (self.object_of(thole("backup", "--verify", path, "--json"))
                         for path in (whole, stale))
        self.assertEqual((first["state"], second["state"], second["records"]), ("whole", "none", 2))
        self.assertEqual(int(second["log"], 16), int(first["log"], 16))
        new, _ = self.restored(stale)
        self.assertEqual(self.sessions(new), {RESTORE_MARK: 2})
        new.append(list("abc"), "--session", "orders", "--first", 1, code=1)
        self.assertEqual(new.append(["d"], "--session", "other", "--first", 1), [2])

    def test_a_held_lock_is_free_and_its_tokens_rise_in_a_log_without_records(self):
        old = self.one_node()
        self.assertEqual(self.on(old, "lock", "job", *SHOW_TOKEN), "1\n")
        holder = records.Stream(self, "lock", "-c", old.path, "--lease", "1h", "job", "--", "sh",
                                "-c", "printenv THOLE_LOCK_TOKEN; exec cat")
        holder.wait_lines(1)
        self.assertEqual(holder.lines, [b"3"])
        old[1].kill()
        holder.close()
        new, _ = self.recovered(old[1].data)
        self.assertEqual(self.on(new, "lock", "--wait", "0s", "job", *SHOW_TOKEN), "5\n")

    @harness.part("faults")
    def test_the_state_outlasts_trims_before_and_after_the_recovery(self):
        old = self.one_node()
        names = self.open_sessions(old, 3)
        self.on(old, "position", "late", 0)
        self.on(old, "trim", "--force", "--before", old.append(PADDING)[-1])
        old[1].kill()
        new, summary = self.recovered(old[1].data)
        self.assertGreater(summary["first_offset"], 3)
        self.assertEqual((summary["state"], self.sessions(new)), ("whole", names))
        self.on(new, "trim", "--force", "--before", new.append(PADDING * 2)[-1])
        new[1].kill()
        new.start()
        self.assertEqual(self.sessions(new), names)
        self.assertEqual(self.on(new, "position", "late"), "0\n")

    @harness.part("faults")
    def test_each_group_has_the_state_of_its_best_survivor(self):
        old = self.cluster(1, groups=2)
        old.format()
        old.start()
        for group in old.groups:
            group.append(["a"], "--session", "orders")
        old.stop()
        copy = shutil.copytree(old[1].data, os.path.join(old.folder, "copy"))
        for data, group in (("copy", old.group(0)), ("n1", old.group(1))):
            text = Path(old.path).read_text("ascii")
            Path(old.path).write_text(text.replace("data = n1", f"data = {data}"), "ascii")
            old.start()
            group.append(["b"] * (1 + group.number), "--session", "orders")
            self.on(group, "position", "billing", 1 + group.number)
            old.stop()
            Path(old.path).write_text(text, "ascii")
        shutil.rmtree(os.path.join(copy, "group1"))
        os.remove(os.path.join(old[1].data, "log"))
        new = renamed(self.cluster(1, groups=2))
        new.write_group_files(new.path)
        self.on(new, "recover", old[1].data, copy)
        new.start()
        for group in new.groups:
            self.assertEqual(self.sessions(group), {"orders": 3 + group.number})
            self.assertEqual(self.on(group, "position", "billing"), f"{1 + group.number}\n")


@harness.part("faults")
class Damage(State):
    def damage(self, old, holds):
        entry = next(entry for entry in dump(old[1].data)[0] if holds(entry))
        LogFile(old[1].data).flip(entry["position"] + PAYLOAD)

    def test_the_state_ends_where_the_records_end(self):
        old = self.one_node()
        for offset, line in enumerate("abc"):
            old.append([line], "--session", "orders")
            self.on(old, "position", "billing", offset + 1)
        old.stop()
        self.damage(old, lambda entry: entry["record_count"] > 0 and entry["first_offset"] == 1)
        new, summary = self.recovered(old[1].data, "--accept-damage")
        self.assertEqual((summary["end_offset"], summary["state"]), (1, "whole"))
        self.assertEqual(self.on(new, "position", "billing"), "1\n")
        self.assertEqual(new.append(list("abc"), "--session", "orders", "--first", 1), [0, 1, 2])
        self.assertEqual(new.read(), [b"a", b"b", b"c"])

    def trimmed(self):
        """A stopped node with a session from before its log's start, and one from behind."""
        old = self.one_node()
        old.append(["a"], "--session", "old")
        old.append(PADDING)
        before = old.append(["b"], "--session", "young")[0]
        old.append(["c"])
        self.on(old, "trim", "--before", before)
        old.stop()
        return old, before

    def test_a_log_that_ends_before_its_restated_sessions_says_that_it_may_lack_some(self):
        old, _ = self.trimmed()
        self.damage(old, restates)
        new, summary = self.recovered(old[1].data, "--accept-damage")
        self.assertEqual((summary["state"], self.sessions(new)),
                         ("partial", {RESTORE_MARK: 2, "young": 2}))
        self.on(renamed(self.cluster(1)), "restore", os.path.join(new.folder, "recovered.bak"),
                says=["may lack sessions"])

    def test_sessions_that_are_restated_behind_the_damage_end_where_the_records_end(self):
        old = self.one_node()
        for name in "idle", "busy", "late", "scattered":
            old.append(["1"], "--session", name)
        token = int(self.on(old, "lock", "job", *SHOW_TOKEN))
        old.append(PADDING)
        before = old.append(["2", "3"], "--session", "busy")[0]
        damaged = old.append(["2"], "--session", "late")[0]
        for number in range(2, 15):  # More runs than a session remembers.
            old.append([str(number)], "--session", "scattered")
            old.append([str(number + 2)], "--session", "busy")
        self.on(old, "trim", "--before", before)
        old.stop()
        self.damage(old, lambda entry: entry["record_count"] and entry["first_offset"] == damaged)
        new, summary = self.recovered(old[1].data, "--accept-damage")
        self.assertEqual((summary["end_offset"], summary["state"]), (damaged, "partial"))
        self.assertEqual(self.sessions(new), {RESTORE_MARK: 2, "idle": 2, "busy": 4, "late": 2,
                                              "lock:job": 1, "lease:job": 1})
        self.assertEqual(new.append(["2"], "--session", "late", "--first", 2), [damaged])
        self.assertEqual(new.append(["2", "3", "4"], "--session", "busy", "--first", 2),
                         [before, before + 1, damaged + 1])
        self.assertGreater(int(self.on(new, "lock", "--wait", "0s", "job", *SHOW_TOKEN)), token)

    def test_a_log_without_restated_sessions_keeps_those_that_were_opened_again(self):
        old = self.one_node()
        old.append(["1"], "--session", "orders")
        self.on(old, "lock", "job", *SHOW_TOKEN)
        old.append(PADDING)
        before = old.append(["2"], "--session", "orders")[0]
        token = int(self.on(old, "lock", "job", *SHOW_TOKEN))
        self.on(old, "trim", "--before", before)
        old.stop()
        self.damage(old, restates)
        new, _ = self.recovered(old[1].data, "--accept-damage")
        self.assertEqual(new.append(["2", "3"], "--session", "orders", "--first", 2),
                         [before, before + 1])
        self.assertEqual(int(self.on(new, "lock", "--wait", "0s", "job", *SHOW_TOKEN)), token + 2)

    def test_a_log_without_its_snapshot_keeps_the_sessions_of_its_entries(self):
        old, _ = self.trimmed()
        LogFile(old[1].data).flip_at(*snapshot_offsets(old[1].data))
        new, summary = self.recovered(old[1].data, "--accept-damage")
        self.assertEqual((summary["state"], self.sessions(new)),
                         ("partial", {RESTORE_MARK: 2, "old": 2, "young": 2}))

    def test_of_two_logs_that_end_alike_the_one_with_all_sessions_is_chosen(self):
        old, _ = self.trimmed()
        old.start()
        last = old.append(["last"])[0]
        old.stop()
        file, snapshots = LogFile(old[1].data), snapshot_offsets(old[1].data)
        self.damage(old, lambda entry: entry["record_count"] > 0 and entry["first_offset"] == last)
        better = shutil.copytree(old[1].data, os.path.join(old.folder, "better"))
        file.flip_at(*snapshots)
        for survivors in ([better, old[1].data], [old[1].data, better]):
            self.assertEqual(self.recovered(*survivors, "--accept-damage")[1]["state"], "whole")


@harness.part("commands")
class Formats(State):
    def test_a_backup_that_is_cut_from_one_with_a_state_has_none(self):
        old = self.one_node()
        for line in "ab":
            old.append([line], "--session", "orders")
        old.stop()
        whole, cut = (os.path.join(old.folder, name) for name in ("whole", "cut"))
        self.on(old, "log", "backup", old[1].data, "--output", whole, "--with-state")
        self.assertEqual(thole("archive", "read", whole).stdout, "a\nb\n")
        self.assert_exit(thole("archive", "read", whole, "--before", "1", "--output", cut), 0)
        summary = json.loads(self.on(renamed(self.cluster(1)), "restore", cut, "--json"))
        self.assertEqual((summary["end_offset"], summary["state"]), (1, "none"))

    def test_only_a_backup_without_the_state_has_an_old_format_and_marks_its_restore(self):
        old = self.one_node()
        old.append(["a"])
        self.on(old, "backup", "--output", self.path("empty"))
        old.append(["b"], "--session", "orders")
        self.on(old, "backup", "--without-state", "--output", self.path("running"))
        old.stop()
        self.on(old, "log", "backup", old[1].data, "--without-state", "-o", self.path("stopped"))
        self.on(renamed(self.cluster(1)), "recover", old[1].data, "--without-state", "-o",
                self.path("recovered"))
        for name in "empty", "running", "stopped", "recovered":
            new, summary = self.restored(self.path(name))
            self.assertEqual(
                (format_of(self.path(name)) < STATE_FORMAT, summary["state"], self.sessions(new)),
                (False, "whole", {}) if name == "empty" else (True, "none", {RESTORE_MARK: 2}))
            data = Path(self.path(name)).read_bytes()  # Version 0.9.0 would write no mark.
            released = f"{harness.crc32c(data[:60] + data[-48:-4]):08x}"
            self.assertEqual(summary["restore_id"].endswith(released), name == "empty")

    def test_a_backup_of_another_log_with_the_same_id_is_not_replaced(self):
        for code in 0, 3:
            log = self.one_node()
            log.append(["a"])
            self.on(log, "backup", "--output", self.path("running"), code=code)
            log.stop()
            self.on(log, "log", "backup", log[1].data, "--output", self.path("running"), code=code)

    def test_the_mark_of_a_restore_without_state_outlasts_a_further_backup(self):
        old = self.one_node()
        old.append(["a"], "--session", "orders")
        self.on(old, "backup", "--without-state", "--output", self.path("plain"))
        new, _ = self.restored(self.path("plain"))
        new.append(["b"])
        self.on(new, "backup", "--output", self.path("again"))
        new, _ = self.restored(self.path("again"))
        mark, = json.loads(self.on(new, "sessions", "--json"))["sessions"]
        self.assertEqual((mark["name"], mark["newest_offset"]), (RESTORE_MARK, 0))


@harness.part("faults")
class Limits(State):
    def test_a_full_log_with_many_sessions_is_recovered_and_can_be_trimmed(self):
        old = self.one_node()
        names = self.open_sessions(old, 400)
        old.append(PADDING * 8, code=1)
        old[1].kill()
        new, summary = self.recovered(old[1].data)
        self.on(new, "trim", "--before", summary["end_offset"])
        self.assertEqual(new.append(["last"]), [summary["end_offset"]])
        self.assertEqual(self.sessions(new), names)

    def test_the_largest_state_is_restored_and_its_reserve_counts_towards_a_full_log(self):
        new = self.cluster(1, size="16MiB")
        write_largest_state(self.path("largest"), 160)
        self.on(new, "restore", self.path("largest"), says=["fill the log"])
        new.start()
        # The leader keeps the reserve for the trim, so it has no room even for its no-op.
        new.wait_status(lambda found: "log_full" in [one["name"] for one in found["findings"]],
                        "the log is full")
        summary = json.loads(self.on(new, "backup", "--output", self.path("again"), "--json"))
        self.assertEqual((summary["records"], summary["sessions"]), (160, 10000))
        self.on(new, "trim", "--before", 160)
        self.assertEqual(new.append(["a"], "--session", "w9999", "--first", 13), [160])
        self.assertEqual(len(self.sessions(new)), 10000)

    def test_a_log_that_is_too_small_for_the_sessions_is_refused(self):
        old = self.one_node(size="32MiB")
        self.open_sessions(old, 1800)
        self.on(old, "trim", "--before", old.append(PADDING)[-1])
        old[1].kill()
        small = renamed(self.cluster(1, size="4MiB", segment="512KiB"))
        self.on(small, "recover", old[1].data, code=3, says=["named sessions", "--without-state"])
        self.assertFalse(os.path.exists(small[1].data))
        self.on(small, "recover", old[1].data, "--without-state")


if __name__ == "__main__":
    harness.main()

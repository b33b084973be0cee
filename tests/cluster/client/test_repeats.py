"""`thole append` compares repeats with the log, also after a trim, a recovery or a restore."""
import json
import socket
import subprocess
from pathlib import Path

import harness
from harness import thole
from harness.disks.logfile import PAYLOAD, LogFile, dump
from harness.records import NEW_ID, Light, Stream, renamed

ACCEPT = "--accept-differences"
MARK = "restore:without-state"
PADDING = [b"x" * 50000] * 45  # More than two segments.
RUNS = 16  # More than a session remembers.


def numbered(name, count):
    return [f"{name} {number}" for number in range(1, count + 1)]


def changed(lines, *numbers):
    return [f"{line}!" if number in numbers else line for number, line in enumerate(lines, 1)]


class Repeats(Light):
    def one_node(self):
        return self.healthy(count=1)[0]

    def recovered(self, old):
        old[1].kill()
        new = renamed(self.cluster(1))
        done = thole("recover", "-c", new.path, old[1].data, cwd=new.folder)
        self.assert_exit(done, 0)
        self.assertIn("only asks for that number", done.stdout)
        new.start()
        return new

    def repeat(self, made, lines, *flags, first=1, name="orders", code=0, says=()):
        """Returns the printed offsets. Without `says` the command must be silent."""
        done = thole("append", "-c", made.path, "--session", name, "--first", str(first), *flags,
                     input="".join(f"{line}\n" for line in lines))
        self.assert_exit(done, code, *says)
        if not says:
            self.assertEqual(done.stderr, "")
        return [None if word == "-" else int(word) for word in done.stdout.split()]

    def trim(self, made):
        """Trim all records so far. Returns the end of the log."""
        end = made.append(PADDING)[-1] + 1
        self.assert_exit(thole("trim", "-c", made.path, "--before", str(end)), 0)
        return end

    def stored(self, made):
        return [line.decode() for line in made.read()]

    def interleave(self, made, files, run_count=RUNS):
        """Append the files in turns, each in this many runs. Returns their offsets by name."""
        streams = {name: Stream(self, "append", "-c", made.path, "--session", name)
                   for name in files}
        for run in range(run_count):
            for name, lines in files.items():
                begin, end = (len(lines) * at // run_count for at in (run, run + 1))
                streams[name].put("\n".join(lines[begin:end]).encode())
                streams[name].wait_lines(end)
        for stream in streams.values():
            self.assertEqual(stream.end(), (0, ""))
        return {name: list(map(int, stream.lines)) for name, stream in streams.items()}


class Differences(Repeats):
    def test_another_file_is_refused_unless_a_flag_accepts_it(self):
        made = self.one_node()
        monday = numbered("monday", 30)
        tuesday = changed(numbered("monday", 40), 7, 9)
        self.assertEqual(self.repeat(made, monday[:20], "--check-repeats"), list(range(20)))
        self.assertEqual(self.repeat(made, monday), list(range(30)))
        self.assertEqual(self.repeat(made, tuesday, code=1, says=[
            "line 7 ", "number 7", "offset 6", "--first 31", ACCEPT]), list(range(6)))
        self.assertEqual(self.stored(made), monday)
        self.assertEqual(self.repeat(made, tuesday, ACCEPT), list(range(40)))
        self.assertEqual(self.stored(made), numbered("monday", 40))


@harness.part("ci")
class Command(Repeats):
    def test_a_difference_behind_more_lines_than_the_client_holds_stops_all_new_ones(self):
        made = self.one_node()
        lines = numbered("order", 40000)
        offsets = self.interleave(made, {"orders": lines[:39990], "other": lines[:RUNS]})["orders"]
        for number in 20000, 39990:  # The session has forgotten only the first offset.
            found = self.repeat(made, changed(lines, number), code=1,
                                says=[f"line {number} ", f"offset {offsets[number - 1]}"])
            self.assertEqual(found, offsets[:number - 1])
        self.assertEqual(len(self.stored(made)), 39990 + RUNS)

    def test_a_batch_with_one_other_line_gets_no_offset(self):
        made = self.one_node()
        self.repeat(made, "abc", "--atomic")
        self.assertEqual(self.repeat(made, "abX", "--atomic", code=1, says=["line 3 "]), [])
        self.assertEqual(self.repeat(made, "abc", "--atomic"), [0, 1, 2])

    def test_the_last_byte_and_the_length_of_a_large_line_count(self):
        made = self.one_node()
        line = "x" * 1000000
        self.repeat(made, ["", line])
        self.assertEqual(self.repeat(made, ["", line]), [0, 1])
        for other in line[:-1] + "y", line[:-1], line + "x", "":
            self.repeat(made, ["", other, "new"], code=1, says=["line 2 ", "offset 1"])
        self.assertEqual(len(self.stored(made)), 2)

    def test_messages_count_the_blank_lines_of_json(self):
        made = self.one_node()
        self.repeat(made, "ab")
        lines = ["", '{"data":"a"}', "", '{"data":"X"}']
        self.repeat(made, lines, "--from-json", code=1, says=["line 4 ", "number 2"])

    def test_trimmed_lines_count_only_if_a_later_one_matches(self):
        made = self.one_node()
        self.repeat(made, "abc")
        end = self.trim(made)
        for lines in "X", "abc", "abcd":
            self.assertEqual(self.repeat(made, lines, code=1, says=["trimmed", "--first 4"]), [])
        self.assertEqual(self.repeat(made, "abcde", ACCEPT), [0, 1, 2, end, end + 1])
        self.assertEqual(self.repeat(made, "ab", code=1, says=["line 1 ", "--first 6"]), [])
        self.assertEqual(self.repeat(made, "abcXef", code=1, says=["line 4 ", "--first 6"]), [])
        self.assertEqual(self.repeat(made, "abcdef"), [0, 1, 2, end, end + 1, end + 2])

    def test_more_trimmed_lines_than_the_client_holds_get_no_offset_before_the_match(self):
        made = self.one_node()
        lines = numbered("order", 48000)
        offsets = self.interleave(made, {"orders": lines, "other": lines[:RUNS]})["orders"]
        end = self.trim(made)
        self.repeat(made, ["kept"], first=48001)
        for last in [], ["other", "new"]:
            self.assertEqual(self.repeat(made, lines + last, code=1, says=["--first 48002"]), [])
        found = self.repeat(made, [*lines, "kept", "new"])
        forgotten = found.count(None)
        self.assertIn(forgotten, range(1, len(lines)))
        self.assertEqual(found[forgotten:], offsets[forgotten:] + [end, end + 1])
        done = thole("append", "-c", made.path, "--session", "orders", "--first", "1", ACCEPT,
                     "--json", input="X\n")
        self.assertEqual(json.loads(done.stdout), {"offset": None})

    @harness.part("faults")
    def test_a_damaged_record_fails_a_repeat_unless_it_accepts_differences(self):
        made = self.one_node()
        for number, line in enumerate("abc", 1):
            self.repeat(made, line, first=number)
        made.stop()
        entry = next(one for one in dump(made[1].data)[0]
                     if one["record_count"] > 0 and one["first_offset"] == 1)
        file = LogFile(made[1].data)
        made.start()
        made.append(PADDING * 2)  # They push the entry out of the node's memory.
        file.flip(entry["position"] + PAYLOAD)
        self.repeat(made, "abcd", "--timeout", "3s", code=4,
                    says=["could not be compared", "damaged"])
        self.assertEqual(self.repeat(made, "abc", ACCEPT, "--timeout", "3s"), [0, 1, 2])

    def test_an_unfinished_last_line_fails_with_numbers_and_in_a_batch_from_a_producer(self):
        made = self.one_node()
        numbers, objects = ["--session", "orders", "--first", "1"], '{"data":"a"}\n{"data":"b"}'
        for flags, text, offsets in ((numbers, "a\nb\r", "0\n"), (["--atomic"], "a\nb", ""),
                                     ([*numbers, "--from-json"], objects, "0\n"),
                                     (["--atomic", "--from-json"], objects, "")):
            done = thole("append", "-c", made.path, *flags, input=text)
            self.assert_exit(done, 1, "line end", "--whole-lines")
            self.assertEqual(done.stdout, offsets)
        file = Path(made.folder, "lines")
        file.write_text("b\nc")
        ours, theirs = socket.socketpair()
        with ours:
            ours.sendall(b"X\nY")
        for source, flags, code in ((theirs, ["--atomic"], 1), (file.open(), ["--atomic"], 0),
                                    (file.open(), ["--session", "s", "--first", "1"], 1)):
            with source:
                done = subprocess.run([harness.THOLE, "append", "-c", made.path, *flags],
                                      stdin=source, capture_output=True, text=True, check=False)
            self.assert_exit(done, code)
        self.assertEqual(self.stored(made), list("abcb"))

    def test_an_unfinished_last_line_is_left_out_on_request(self):
        made = self.one_node()
        flags = ["--session", "orders", "--first", "1", "--whole-lines"]
        self.assertEqual(made.append(b"a\r\nb", *flags), [0])
        self.assertEqual(made.append(b"a\r\nbb\n\nc", *flags), [0, 1, 2])
        self.assertEqual(made.append(b"d\ne", "--whole-lines", "--atomic"), [3])
        self.assertEqual(made.append(b'{"data":"f"}\n{"da', "--whole-lines", "--from-json"), [4])
        done = thole("append", "-c", made.path, "--whole-lines", input="gg")
        self.assert_exit(done, 0, "2 bytes")
        self.assertEqual(made.append(b"h"), [5])
        self.assertEqual(self.stored(made), ["a\r", "bb", "", "d", "f", "h"])

    def test_flags_that_cannot_have_an_effect_are_refused(self):
        for flags, word in (([ACCEPT, "--session", "s"], "--first"),
                            (["--check-repeats", ACCEPT, "--session", "s", "--first", "1"],
                             "either")):
            self.assert_exit(thole("append", *flags, input=""), 2, word)


@harness.part("ci")
class Recovered(Repeats):
    def test_new_lines_with_recovered_numbers_are_refused_unless_a_flag_accepts_them(self):
        old = self.one_node()
        self.repeat(old, "abc")
        new = self.recovered(old)
        self.assertEqual(self.repeat(new, "defg", code=1, says=[
            "line 1 ", "recovered", "offset 0", "--first 4"]), [])
        self.assertEqual(self.stored(new), list("abc"))
        self.assertEqual(self.repeat(new, "aXcd", ACCEPT), [0, 1, 2, 3])
        # The fourth record is not a recovered one.
        self.assertEqual(self.repeat(new, "abcde"), [0, 1, 2, 3, 4])
        records = map(json.loads, new.read("--with-sequence"))
        self.assertEqual([one.get("sequence") for one in records], [None, None, None, 4, 5])

    def test_several_writers_repeat_their_files_across_the_recovered_records(self):
        old = self.one_node()
        files = {name: numbered(name, 4000) for name in ("orders", "payments")}
        offsets = self.interleave(old, {name: lines[:2000] for name, lines in files.items()})
        new = self.recovered(old)
        lines = files["orders"]
        self.assertEqual(self.repeat(new, changed(lines, 9), code=1, says=["line 9 ", "number 9"]),
                         offsets["orders"][:8])
        self.assertEqual(self.repeat(new, changed(lines[:2000], 9), ACCEPT),
                         offsets["orders"][:8] + [None] * 492 + offsets["orders"][500:])
        later = self.interleave(new, {name: lines[2000:3900] for name, lines in files.items()})
        for name, lines in files.items():
            found = self.repeat(new, lines, name=name)
            self.assertEqual(found[:3900], offsets[name] + later[name])
            stored = self.stored(new)
            self.assertEqual([stored[offset] for offset in found], lines)
        self.assertEqual(len(stored), 8000)

    def test_a_trimmed_log_is_compared_from_the_first_record_that_it_still_has(self):
        old = self.one_node()
        lines = numbered("order", 1020)
        self.repeat(old, lines[:20])
        self.trim(old)
        offsets = self.interleave(old, {"orders": lines[20:], "b": numbered("b", RUNS)})["orders"]
        new = self.recovered(old)
        before = self.stored(new)
        self.assertEqual(self.repeat(new, lines), [None] * 20 + offsets)
        self.repeat(new, [*changed(lines, 30), "new"], code=1, says=["line 30 "])
        self.repeat(new, numbered("tuesday", 100), code=1, says=["has other bytes"])
        self.assertEqual(self.stored(new), before)

    def test_equal_bytes_do_not_make_a_refused_condition_hold(self):
        old = self.one_node()
        self.repeat(old, ["claim"], "--expect", "0", name="winner")
        self.repeat(old, ["claim"], "--expect", "0", code=1, says=["refused"])
        self.interleave(old, {"other": numbered("other", RUNS), "orders": numbered("order", RUNS)})
        self.assertEqual(self.repeat(self.recovered(old), ["claim"], "--expect", "0", code=1,
                                     says=["--expect"]), [])


@harness.part("ci")
class Restored(Repeats):
    def restored(self, old, *flags, new_id=NEW_ID):
        new = renamed(self.cluster(1), new=new_id)
        backup = Path(new.folder, "log.bak")
        self.assert_exit(thole("backup", "-c", old.path, "-o", backup, *flags), 0)
        self.assert_exit(thole("restore", "-c", new.path, backup), 0)
        new.start()
        return new

    def test_without_the_state_an_old_import_is_refused_and_a_new_one_is_not(self):
        old = self.one_node()
        old.append(PADDING)
        self.repeat(old, "ab")
        new = self.restored(old, "--stale")
        end = len(PADDING) + 2
        for _ in range(2):
            self.assertEqual(self.repeat(new, "abc", code=1, says=[f"offset {end - 2}"]), [])
        self.repeat(new, "XYZ", ACCEPT, code=1, says=[MARK])
        self.assertEqual(self.repeat(new, "de", name="later"), [end, end + 1])
        self.assertEqual(self.repeat(new, "def", name="later"), [end, end + 1, end + 2])
        self.assertEqual(self.repeat(new, "d", name="third"), [end + 3])
        again = self.restored(new, new_id="c8")
        self.repeat(again, "abc", code=1, says=[MARK])
        self.assertEqual(again.append(b"c\n", "--session", "orders"), [end + 4])
        self.assertEqual(self.repeat(again, "cg"), [end + 4, end + 5])

    def test_a_log_without_its_first_records_refuses_imports_until_the_mark_is_ended(self):
        old = self.one_node()
        self.repeat(old, "a")
        self.trim(old)
        self.repeat(old, "b", first=2)
        new = self.restored(old, "--stale")
        self.repeat(new, "ab", code=1, says=[MARK])
        self.trim(new)
        self.repeat(new, "ab", code=1, says=[MARK])
        self.assert_exit(thole("sessions", "-c", new.path, "--end", MARK), 0)
        self.repeat(new, "XY", name="later")


@harness.part("faults")
class Together(Repeats):
    def test_seven_nodes_with_keys_groups_and_an_age_compare_while_their_leader_dies(self):
        settings = {"count": 7, "groups": 2, "size": "16MiB", "storage": "retention_age = 1h\n"}
        old, new = self.cluster(**settings), renamed(self.cluster(**settings))
        new.write_group_files(new.path)
        old.format()
        old.start()
        old.wait_healthy()
        files = {name: numbered(name, 60000) for name in ("orders", "payments")}
        offsets = self.interleave(old.group(1), files)
        self.repeat(old.group(0), "abc")
        old.stop()
        done = thole("recover", "-c", new.path, *(node.data for node in old.nodes), cwd=new.folder)
        self.assert_exit(done, 0)
        new.start()
        new.wait_healthy()
        self.repeat(new.group(0), "aXcd", code=1, says=["line 2 "])
        group = new.group(1)
        stream = Stream(self, "append", "-c", group.path, "--session", "orders", "--first", "1")
        stream.put("\n".join(files["orders"][:20000]).encode())
        stream.wait_lines(1)
        new[group.status()["leader"]].kill()
        stream.put("\n".join([*files["orders"][20000:], "new"]).encode())
        self.assertEqual(stream.end(), (0, ""))
        self.assertEqual(list(map(int, stream.lines)), offsets["orders"] + [120000])


if __name__ == "__main__":
    harness.main()

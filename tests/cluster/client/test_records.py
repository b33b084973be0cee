"""Records through `thole append`, `read` and `tail`, with nodes that die meanwhile."""
import json
import os
import signal
import subprocess
import time

import harness
from harness import cluster
from harness.records import Records, Stream, record_of, run

COMMANDS = "append", "read", "tail"


class Content(Records):
    def test_lines_are_read_back_as_they_are_from_every_node(self):
        made, _ = self.healthy()
        rng = harness.rng(self)
        lines = [b"first", b"", b"", b"\xff\xfe\x00 binary", "h\u00e4nd \U0001f600 \u0000".encode(),
                 b'quote " and \\', b"\xed\xa0\x80", b"\r", b"x" * 60000, b"",
                 rng.randbytes(60000).replace(b"\n", b"-")]
        lines += [rng.randbytes(rng.randrange(0, 3000)).replace(b"\n", b"") for _ in range(300)]
        lines.append(b"no newline at the end")
        out = self.append(made, b"\n".join(lines))
        self.assertEqual(out, b"".join(b"%d\n" % i for i in range(len(lines))))
        self.read_everywhere(made, lines)
        done = run("read", "-c", made.path)
        self.assert_ran(done, 0)
        self.assertEqual(done.stdout, b"".join(line + b"\n" for line in lines))

    def test_json_of_a_record_has_its_fields_in_order(self):
        made, _ = self.healthy(count=1)
        self.assertEqual(self.append(made, b"a\n\xff\n", "--json"), b'{"offset":0}\n{"offset":1}\n')
        done = run("read", "-c", made.path, "--json")
        self.assertRegex(done.stdout.decode(),
                         r'\A\{"offset":0,"term":\d+,"time":"[^"]+Z","time_ns":\d+,"data":"a"\}\n'
                         r'\{"offset":1,"term":\d+,"time":"[^"]+Z","time_ns":\d+,'
                         r'"data_base64":"/w=="\}\n\Z')

    def test_a_closed_stdin_is_refused_and_the_socket_is_not_read_in_its_place(self):
        made, _ = self.healthy(count=1)
        done = subprocess.run(["sh", "-c", 'exec "$@" <&-', "sh", harness.THOLE, "append", "-c",
                               made.path], timeout=120, check=False, capture_output=True)
        self.assert_ran(done, 3, "cannot read line 1 from stdin")
        self.assertEqual(self.read(made), [])

    def test_ranges_are_cut_where_asked(self):
        made, _ = self.healthy(count=1)
        lines = [b"%d" % i for i in range(50)]
        self.append(made, b"\n".join(lines))
        records = list(enumerate(lines))
        self.assertEqual(self.read(made, "--from", "10", "--count", "5"), records[10:15])
        self.assertEqual(self.read(made, "--count", "3"), records[:3])
        self.assertEqual(self.read(made, "--count", "0"), [])
        self.assertEqual(self.read(made, "--from", "10", "--count", "0"), [])
        self.assert_ran(run("read", "-c", made.path, "--from", "51", "--count", "0"), 1, "51")
        self.assertEqual(self.read(made, "--from", "45", "--count", "100"), records[45:])
        self.assertEqual(self.read(made, "--from", "50"), [])
        for more, expected in [([], lines[40:]), (["--from", "48"], lines[48:]),
                               (["-n", "3"], lines[47:]), (["-n3", "--from", "20"], lines[47:]),
                               (["--count=3", "--from", "49"], lines[49:]), (["-n", "0"], []),
                               (["-n", "100"], lines), (["-n", "100", "--from", "30"], lines[30:])]:
            done = run("tail", "-c", made.path, *more)
            self.assert_ran(done, 0)
            self.assertEqual(done.stdout.splitlines(), expected)
        self.assertEqual(run("tail", "-c", made.path, "--from", "49", "--json").stdout[:12],
                         b'{"offset":49')

    def test_an_empty_log_and_an_empty_input_are_no_failure(self):
        made, _ = self.healthy(count=1)
        self.assertEqual(self.append(made, b""), b"")
        self.assertEqual(self.read(made), [])
        self.assert_ran(run("tail", "-c", made.path), 0)

    def test_a_line_too_long_is_named_and_those_before_it_are_appended(self):
        made, _ = self.healthy(count=1)
        for stdin in [b"one\ntwo\n" + b"x" * 1572841 + b"\nfour\n", b"one\ntwo\n" + b"x" * 10**7]:
            done = run("append", "-c", made.path, stdin=stdin)
            self.assert_ran(done, 1, "line 3 was refused", "1572840")
            self.assertEqual(len(done.stdout.splitlines()), 2)
        self.assertEqual([data for _, data in self.read(made)], [b"one", b"two"] * 2)

    def test_a_full_log_refuses_and_names_the_line(self):
        made, _ = self.healthy(count=1)
        line = b"x" * 59990
        done = run("append", "-c", made.path, stdin=b"\n".join([line] * 200))
        self.assert_ran(done, 1, "was refused", "full", "retention")
        appended = len(done.stdout.splitlines())
        self.assertGreater(appended, 30)
        self.assertIn(f"line {appended + 1} was refused", done.stderr.decode())
        self.assertEqual(len(self.read(made)), appended)

    def test_a_trimmed_beginning_exits_1_and_names_the_log_start(self):
        made, _ = self.healthy(count=1, storage="retention = 2MiB\n")
        lines = [b"%d" % i + b"x" * 50000 for i in range(200)]
        self.append(made, b"\n".join(lines))
        self.append(made, b"last")  # It follows the last trim.
        lines.append(b"last")
        records = self.read(made)
        start = records[0][0]
        self.assertGreater(start, 100)
        self.assertEqual(records, list(enumerate(lines))[start:])
        for command in "read", "tail":
            done = run(command, "-c", made.path, "--from", "3")
            self.assert_ran(done, 1, "offset 3 is trimmed", "--from ")
            self.assertEqual(done.stdout, b"")
        self.assert_ran(run("read", "-c", made.path, "--from", str(start + 5)), 0)


class Follow(Records):
    def test_tail_sees_new_records_and_outlives_the_leader(self):
        made, found = self.healthy()
        self.append(made, b"\n".join(b"%d" % i for i in range(20)))
        streams = [Stream(self, "tail", "-c", made.path, "-f"),
                   Stream(self, "tail", "-c", made.path, "-f", "--from", "0"),
                   Stream(self, "tail", "-c", made.path, "-f", "--from", "25", "--json"),
                   Stream(self, "tail", "-c", made.path, "-n", "3", "-f"),
                   Stream(self, "tail", "-c", made.path, "-n", "0", "-f")]
        made.wait(lambda: [len(streams[i].lines) for i in (0, 1, 3)] == [10, 20, 3],
                  "tail prints the last ten, all, and the last three")

        def has_found_the_end():
            self.append(made, b"%d\n" % len(self.read(made)))
            return streams[4].lines
        first = [10, 0, 25, 17, int(made.wait(has_found_the_end, "tail prints new records")[0])]
        self.assertGreaterEqual(first[4], 20)
        next_line = len(self.read(made))
        for victim in [found["leader"], None]:
            for _ in range(10):
                self.append(made, b"%d\n" % next_line)
                next_line += 1
            if victim is not None:
                made[victim].kill()
                made.wait_other_leader(victim)
                made[victim].start()
        for stream, begin in zip(streams, first):
            made.wait(lambda s=stream, b=begin: len(s.lines) >= next_line - b, "tail has it all")
            lines = stream.lines
            if stream is streams[2]:
                lines = [record_of(line)[1] for line in lines]
            self.assertEqual(lines, [b"%d" % i for i in range(begin, next_line)])


class Faults(Records):
    def test_a_leader_killed_between_lines_is_not_noticed(self):
        made, found = self.healthy()
        stream = Stream(self, "append", "-c", made.path)
        stream.put(b"before")
        made.wait(lambda: len(stream.lines) == 1, "the first line is acknowledged")
        time.sleep(0.1)
        made[found["leader"]].kill()
        stream.put(b"after")
        made.wait(lambda: len(stream.lines) == 2, "the second line is acknowledged")
        self.assertEqual(stream.end(), (0, ""))
        made[found["leader"]].start()
        made.wait_healthy()
        self.read_everywhere(made, [b"before", b"after"])

    @harness.part("faults")
    def test_a_leader_killed_under_load_loses_and_doubles_no_line(self):
        made, found = self.healthy(size="64MiB", raft=cluster.HASTY)
        rng = harness.rng(self)
        total = []  # In the log, from offset 0 on.
        for turn in range(4):
            stream = Stream(self, "append", "-c", made.path)
            lines = [b"%d.%d " % (turn, i) + b"x" * rng.randrange(300) for i in range(20000)]
            writer = stream.feed(lines)
            stream.wait_lines(rng.randrange(1, 4000))
            victim = found["leader"]
            made[victim].kill()
            made.wait_other_leader(victim)
            made[victim].start()
            writer.join()
            self.assertEqual(stream.end(), (0, ""))
            found = made.wait_healthy()
            acked = [int(line) for line in stream.lines]
            self.assertEqual(acked, list(range(len(total), len(total) + len(lines))))
            total += lines
            self.assertEqual(self.read(made), list(enumerate(total)))
        self.read_everywhere(made, total)

    def test_nobody_answers_exits_4_and_says_that_nothing_was_taken(self):
        made = self.cluster()
        done = run("append", "-c", made.path, "--timeout", "500ms", stdin=b"a\nb\n")
        self.assert_ran(done, 4, "line 1 and those after it are not in the log", "no answer",
                        "thole start")
        self.assertEqual(done.stdout, b"")
        commands = [["read"], ["read", "--node", "2"], ["tail"], ["tail", "--node", "2"]]
        for done in harness.together(lambda words: run(*words, "-c", made.path), commands):
            self.assert_ran(done, 4, "no answer")
            if "--node" not in done.args:
                self.assert_ran(done, 4, "thole start")

    def test_no_quorum_exits_4_and_a_chosen_node_still_reads(self):
        made, found = self.healthy()
        self.append(made, b"a\nb\n")
        self.read_everywhere(made, [b"a", b"b"])
        left = found["leader"]
        for node in made.nodes:
            if node.number != left:
                node.kill()
        made.wait_status(lambda found: found["leader"] is None, "nobody leads")
        done = run("append", "-c", made.path, "--timeout", "500ms", stdin=b"c\n")
        self.assert_ran(done, 4, "line 1", "not in the log", "none of them leads", "majority")
        self.assert_ran(run("read", "-c", made.path), 4, "none of them leads")
        self.assertEqual(self.read(made, "--stale", "--node", str(left)), [(0, b"a"), (1, b"b")])

    def test_a_file_with_a_follower_alone_finds_the_leader(self):
        made, found = self.healthy()
        follower = found["leader"] % 3
        path = os.path.join(made.folder, "follower.ini")
        address = found["nodes"][follower]["address"]
        with open(path, "w", encoding="ascii") as out:
            out.write(f"[cluster]\nid = {cluster.CLUSTER_ID}\n"
                      f"[node {follower + 1}]\naddress = {address}\n")
        self.assert_ran(run("append", "-c", path, stdin=b"a\n"), 0)
        done = run("read", "-c", path, "--linearizable")
        self.assert_ran(done, 0)
        self.assertEqual(done.stdout, b"a\n")
        done = run("read", "-c", path, "--node", str(found["leader"]))
        self.assert_ran(done, 0)
        self.assertEqual(done.stdout, b"a\n")
        self.assert_ran(run("read", "-c", path, "--node", "9"), 2, "no [node 9]")
        gone = made[found["leader"]]
        gone.kill()
        self.assert_ran(run("read", "-c", path, "--stale", "--node", str(gone.number)), 4,
                        f"no answer from {gone.address}")

    def test_a_paused_leader_is_left_for_another(self):
        made, found = self.healthy()
        self.append(made, b"a\n")
        made[found["leader"]].pause()
        self.assertEqual(self.append(made, b"b\n"), b"1\n")
        self.assertEqual(self.read(made), [(0, b"a"), (1, b"b")])
        made[found["leader"]].resume()
        made.wait_healthy()
        self.assertEqual(self.read(made), [(0, b"a"), (1, b"b")])


class Absence(Records):
    """Time in which the client was stopped or blocked counts towards no time limit."""

    LIMIT_S = 5  # Of appends, as of reads.
    AWAY_S = 6

    def lines_file(self, made, count):
        path = os.path.join(made.folder, "lines")
        with open(path, "wb") as out:
            out.writelines(b"%d\n" % i for i in range(count))
        return path

    def start_append(self, made, stdin, stdout, *more):
        process = subprocess.Popen(
            [harness.THOLE, "append", "-c", made.path, "--timeout", f"{self.LIMIT_S}s", *more],
            stdin=stdin, stdout=stdout, stderr=subprocess.PIPE)
        self.addCleanup(process.kill)
        return process

    def assert_ended(self, process, code, *words):
        said = process.communicate(timeout=harness.PATIENCE_S)[1].decode()
        self.assertEqual(process.returncode, code, said)
        for word in words:
            self.assertIn(word, said)

    def test_an_append_that_was_stopped_goes_on_and_appends_each_line_once(self):
        made, _ = self.healthy()
        count = 10000
        lines = [b"%d" % i for i in range(count)]
        stream = Stream(self, "append", "-c", made.path, "--timeout", f"{self.LIMIT_S}s")
        for first in 0, count // 2:
            writer = stream.feed(lines[first:first + count // 2])
            stream.wait_lines(first + 1)
            stream.process.send_signal(signal.SIGSTOP)
            time.sleep(self.AWAY_S)
            stream.process.send_signal(signal.SIGCONT)
            writer.join()
        self.assertEqual(stream.end(), (0, ""))
        self.assertEqual([int(offset) for offset in stream.lines], list(range(count)))
        self.assertEqual(self.read(made), [(i, b"%d" % i) for i in range(count)])

    def test_an_append_whose_offsets_or_lines_stand_still_goes_on(self):
        made, _ = self.healthy()
        count = 20000
        with open(self.lines_file(made, count), "rb") as lines:
            process = self.start_append(made, lines, subprocess.PIPE, "--json")
        other, _ = self.healthy(count=1)  # So both commands wait at the same time.
        stream = Stream(self, "append", "-c", other.path, "--timeout", f"{self.LIMIT_S}s")
        offsets = []
        for i in range(2):
            offsets.append(process.stdout.readline())
            stream.put(b"late")
            stream.wait_lines(i + 1)
            time.sleep(self.AWAY_S)
        offsets += process.stdout.readlines()
        self.assert_ended(process, 0)
        self.assertEqual([json.loads(line)["offset"] for line in offsets], list(range(count)))
        self.assertEqual(stream.end(), (0, ""))

    def test_readers_that_were_stopped_or_whose_output_stands_still_go_on(self):
        made, _ = self.healthy()
        lines = [b"%d " % i + b"x" * 100 for i in range(5000)]  # More than a pipe holds.
        self.append(made, b"\n".join(lines))
        commands = [["read"], ["read"], ["tail", "-n", "5000"], ["tail", "-f", "--from", "0"]]
        readers = []
        for command in commands:
            process = subprocess.Popen([harness.THOLE, *command, "-c", made.path],
                                       stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            self.addCleanup(process.kill)
            readers.append((process, process.stdout.readline()))
        backup = [harness.THOLE, "backup", "-c", made.path]
        copy = subprocess.Popen(backup, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(copy.kill)
        copied = copy.stdout.read(1000)
        readers[1][0].send_signal(signal.SIGSTOP)
        time.sleep(self.AWAY_S)
        readers[1][0].send_signal(signal.SIGCONT)
        for process, first in readers:
            found = [first] + [process.stdout.readline() for _ in lines[1:]]
            self.assertEqual(found, [line + b"\n" for line in lines])
        copied += copy.stdout.read()
        self.assert_ended(copy, 0, "backed up 5000 records")
        again = subprocess.check_output(backup, stderr=subprocess.DEVNULL)
        self.assertEqual(len(copied), len(again))  # The header names the node, which may differ.
        readers[-1][0].terminate()
        for process, _ in readers[:-1]:
            self.assert_ended(process, 0)
        self.assertEqual(readers[-1][0].communicate()[1], b"")

    @harness.part("ci")
    def test_a_client_that_is_stopped_again_and_again_gives_up_on_a_cluster_that_is_gone(self):
        made = self.cluster()
        process = self.start_append(made, subprocess.PIPE, subprocess.DEVNULL)
        process.stdin.write(b"line\n")
        process.stdin.flush()
        stops = 0
        while process.poll() is None and stops < 1000:
            process.send_signal(signal.SIGSTOP)
            time.sleep(self.LIMIT_S / 10)  # Longer than what one absence may cost.
            process.send_signal(signal.SIGCONT)
            time.sleep(0.02)
            stops += 1
        self.assertGreater(stops, 1)
        self.assert_ended(process, 4, "no answer from 127.0.0.1:")


class Usage(Records):
    def test_wrong_flags_exit_2_and_name_what_is_wrong(self):
        made = self.cluster()
        for command in COMMANDS:
            self.assert_ran(run(command), 2, "-c FILE")
            self.assert_ran(run(command, "-c", "nowhere.ini"), 2, "nowhere.ini")
            self.assert_ran(run(command, "-c", made.path, "extra"), 2, "extra")
        for name in "", "x" * 41:
            self.assert_ran(run("append", "-c", made.path, "--session", name), 2, "--session")
        for flag, value in [("--first", "0"), ("--first", "x"), ("--expect", "-1"),
                            ("--expect", "9223372036854775808")]:
            self.assert_ran(run("append", "-c", made.path, "--session", "s", flag, value), 2, flag)
        self.assert_ran(run("append", "-c", made.path, "--first", "1"), 2, "needs --session")
        for value in "0s", "5", "never":
            self.assert_ran(run("append", "-c", made.path, "--timeout", value), 2, "--timeout")
        for command in "read", "tail":
            for flag in "--from", "--node":
                for value in "x", "-1", "9223372036854775808", "":
                    self.assert_ran(run(command, "-c", made.path, flag, value), 2, flag)
            self.assert_ran(run(command, "-c", made.path, "--node", "4"), 2, "[node 4]")
        self.assert_ran(run("read", "-c", made.path, "--count", "x"), 2, "--count")
        for value in "x", "-1", "":
            self.assert_ran(run("tail", "-c", made.path, "-n", value), 2, "--count: ")
        self.assert_ran(run("tail", "-c", made.path, "-n", "+5"), 2, "--from OFFSET")

    def test_a_reader_that_goes_away_ends_the_command(self):
        made, _ = self.healthy(count=1)
        self.append(made, b"\n".join([b"x" * 50000] * 40))
        reader = subprocess.Popen([harness.THOLE, "read", "-c", made.path],
                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        reader.stdout.read(10)
        reader.stdout.close()
        self.assertEqual(reader.wait(timeout=harness.PATIENCE_S), -signal.SIGPIPE)
        reader.stderr.close()


if __name__ == "__main__":
    harness.main()

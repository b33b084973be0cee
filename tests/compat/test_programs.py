"""Programs written for the newest release work today: against thole.h, with the Python binding,
with the commands, their options and their JSON, and with the configuration file."""
import json
import os
import re
import subprocess
import sys

import harness
import released
from harness import BUILD, cluster, help_texts

LIBRARIES = os.path.join(BUILD, "engine", "client")
COMPILER = os.environ.get("CC", "cc").split()
# thole.h lets later versions add members to these structures.
GROWING = ("thole_settings", "thole_range", "thole_item", "thole_bounds", "thole_query",
           "thole_answer")
# In every version a leader has this figure only after an ACK has been late.
OCCASIONAL_KEY = re.compile(r"follower\.\d+\.network_ns")
REMOVED_OPTIONS = ("upgrade --remove",)
thole = harness.thole

# Every key of the configuration, as version 0.1.0 described it.
EVERY_KEY = """; a comment
[cluster]
id = 9F3c0a4e5b6d7788
[node 1]
address = 127.0.0.1:7001   ; behind a value
data = n1
spec = af_packet:eth0
[node 2]
address: 127.0.0.1:7002
data = /srv/n 2
[net]
spec = udp
[storage]
size = 64MiB
segment = 1MiB
retention = 4MiB
durability = dsync
[raft]
election = 150ms-300ms
heartbeat = 15ms
disk_stall = 1s
catchup = 64MiB
scrub = 4MiB
scrub_every = 1h
"""

# The key and the forms of values that version 0.2.0 added.
FORMS_OF_0_2_0 = """[cluster]
id = b7
[node 63]
address = localhost:7001  # behind a value
data = "n 1"
[storage]
size = 1.5 GB
write_cache = protected
[raft]
election = 150 to 300 ms
catchup = 64MiB/s
scrub_every = 1h 30min
"""

# Run by Python with the binding of the release, and with that of today.
BINDING = """
import sys
import thole

path = sys.argv[1]
with thole.Client(path, session="old") as log:
    assert log.append(b"0") == 0
    appends = [log.submit(b"%d" % number) for number in range(1, 100)]
    log.flush()
    assert [append.result() for append in appends] == list(range(1, 100))
    try:
        log.append(b"x", expect=7)
    except thole.Refused as refused:
        assert (refused.reason, refused.detail) == ("condition", 100), refused
    else:
        raise AssertionError("not refused")
    assert log.append(b"100", expect=100) == 100
    records = list(log.read(linearizable=True))
    assert [(one.offset, one.data) for one in records] == [(n, b"%d" % n) for n in range(101)]
    assert records[5].session == log.session.id and records[5].sequence == 6
    assert [one.offset for one in log.read(7, 3)] == [7, 8, 9]
    assert next(log.tail(1)).offset == 100
    epoch = log.session.epoch
    log.reopen()
    assert log.connect().epoch == epoch + 1
    status = log.status()
    assert status.available and len(status.nodes) == 3
    assert all(node.reachable and node.durable for node in status.nodes)
with thole.Client(path, session="old") as log:
    log.set_first(3)
    assert log.append(b"2") == 2
    assert log.position("reader") is None
    log.set_position("reader", 7)
    assert log.position("reader") == 7
with thole.Client(path) as log:
    with log.lock("job", lease=600):
        assert log.lease_left() > 0
        assert log.append(b"101") == 101
    assert log.lease_left() == 0
with thole.Client(path, group=0) as log:
    assert log.append_batch([b"102", b"103"], expect=102) == 102
    time_ns = next(iter(log.read(102))).time_ns
    assert time_ns is None or log.offset_at(time_ns) <= 102
    assert [one.continues for one in log.read(102)] == [True, False]
    assert [(a.offset, b.offset) for a, b in zip(log.read(0, 2), log.read(5))] == [(0, 5), (1, 6)]
    assert log.group_count() == 1
    assert log.rewind_position("reader", 3) == 3
    assert log.forget_position("reader") and log.position("reader") is None
    assert log.end_session("old")
    largest, longest = b"large" * 314568, [b"%d" % number for number in range(16384)]
    assert log.append(largest) == 104
    assert log.append_batch(longest, expect=105) == 105
    records = list(log.read(104))
    assert [one.data for one in records] == [largest, *longest]
    assert [one.offset for one in records if not one.continues] == [104, 104 + len(longest)]
    import errno
    log.set_position("slow", 1)
    try:
        log.trim(105)
    except thole.Error as error:
        assert error.errno == errno.EBUSY, error
    else:
        raise AssertionError("trimmed past a reader")
    assert log.trim(105, force=True) == next(iter(log.read())).offset <= 105
    assert log.trim(105, up_to_readers=True) <= 105
with thole.Client(path, ack="early") as log:
    offset = log.append(b"early")
    log.flush()
    assert [one.data for one in log.read(offset, linearizable=True)] == [b"early"]
    previous = thole.fingerprint(next(iter(log.read(offset - 1))))
    assert [one.data for one in log.read(offset, previous=previous)] == [b"early"]
    try:
        list(log.read(offset + 1, previous=previous))
    except thole.Error as error:
        assert error.errno == errno.ESTALE, error
    else:
        raise AssertionError("another history was read")
    assert "unconfirmed" in thole.REASONS
for repeats, outcome in (("check", "refused"), ("accept", "committed")):
    with thole.Client(path, session="checked", repeats=repeats) as log:
        log.set_first(1)
        log.append(b"same")
    with thole.Client(path, session="checked", repeats=repeats) as log:
        log.set_first(1)
        append = log.submit(b"other")
        log.flush(check=False)
        assert append.outcome == outcome, append.outcome
for outcome in ("refused", "unknown"):
    with thole.Client(path, session="forgetful") as log:
        log.set_first(1)
        appends = [log.submit(b"x", expect=expect) for expect in (0, None) * 7]
        log.flush(check=False)
        assert appends[0].outcome == outcome
"""

# Functions and members that the examples in C do not use.
FURTHER_CALLS = """
#include <assert.h>
#include <errno.h>
#include <string.h>
#include <thole.h>

int main(int argc, char **argv)
{
    static char data[THOLE_LARGE_RECORD_BYTES_MAX];
    struct thole_settings settings = {.size = sizeof settings, .config_path = argv[argc - 1]};
    struct thole_error error;
    struct thole *client = thole_client_open(&settings, &error);
    assert(client != NULL);
    thole_wake(client);
    assert(thole_serve(client, -1) == -EINTR);

    struct thole_completion done;
    memset(data, 'x', sizeof data);
    assert(thole_append(client, data, sizeof data, 7) == 0);
    assert(strlen(thole_explain_wait(client, 1000000)) > 0);
    while (thole_next(client, &done, 1) == 0) {
        assert(thole_serve(client, -1) >= 0);
    }
    assert(done.outcome == THOLE_COMMITTED && done.tag == 7);

    struct thole_range range = {.size = sizeof range, .from = done.offset, .since_ns = 1};
    struct thole_reader *reader;
    const struct thole_item *item;
    assert(thole_reader_open(client, &range, &reader) == 0);
    assert(thole_reader_next(reader, &item, -1) == -EMSGSIZE);
    range.large = true;
    assert(thole_reader_open(client, &range, &reader) == 0);
    assert(thole_reader_next(reader, &item, -1) == 1);
    assert(item->bytes == sizeof data && memcmp(item->data, data, sizeof data) == 0);
    assert(!thole_reader_meets_untimed(reader));
    thole_close(client);
    return 0;
}
"""


class Programs(cluster.Case):
    release = released.RELEASES[-1]

    @classmethod
    def setUpClass(cls):
        cls.folder = cls.release.unpack(cls.addClassCleanup)

    def kept(self, name):
        with open(self.path(name), encoding="ascii") as file:
            return file.read()

    def run_program(self, *command, stdin="", **env):
        done = subprocess.run(command, env={**os.environ, **env}, text=True, capture_output=True,
                              input=stdin, check=False, timeout=harness.PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout


class Library(Programs):
    def compile(self, source, header=None):
        """A program against the kept header, or one in another folder, with today's library."""
        self.run_program(*COMPILER, source, "-I", header or self.folder, "-L", LIBRARIES,
                         "-lthole", "-o", self.path("program"))
        return self.path("program")

    def test_the_example_of_then_runs_with_the_library_of_today(self):
        made, _ = self.healthy(size="8MiB")
        program = self.compile(self.path("example.c"))
        said = self.run_program(program, made.path, "old", "1000", LD_LIBRARY_PATH=LIBRARIES)
        self.assertIn("1000 committed now, 0 not; 1000 found in the log", said)
        with open(self.path("calls.c"), "w", encoding="ascii") as out:
            out.write(FURTHER_CALLS)
        self.run_program(self.compile(out.name), made.path, LD_LIBRARY_PATH=LIBRARIES)
        for name in "example.c", "example_kv.c":
            self.run_program(*COMPILER, "-fsyntax-only", "-Wall", "-Werror", self.path(name),
                             "-I", os.path.join(harness.REPOSITORY, "engine", "client"))
        made, _ = self.healthy(size="8MiB")
        said = self.run_program(
            self.compile(self.path("example_kv.c")), made.path, self.path("state"),
            stdin="set visits 41\nincr visits\nget visits\n", LD_LIBRARY_PATH=LIBRARIES)
        self.assertEqual(said.split()[-1], "42")

    def declared(self):
        """thole.h without its comments. The calls of thole_compat.h served older programs."""
        return re.sub(r"/\*.*?\*/", "", self.kept("thole.h"), flags=re.S)

    def test_every_function_is_still_there(self):
        names = set(re.findall(r"\b(thole_\w+)\(", self.declared()))
        self.assertGreaterEqual(names, {"thole_client_open", "thole_append_at", "thole_close"})
        source = self.path("functions.c")
        with open(source, "w", encoding="ascii") as out:
            out.write("#include <thole.h>\nvoid (*const all[])(void) = {\n")
            out.writelines(f"    (void (*)(void)){name},\n" for name in sorted(names))
            out.write("};\nint main(void)\n{\n    return all[0] == 0;\n}\n")
        self.run_program(self.compile(source), LD_LIBRARY_PATH=LIBRARIES)

    def test_structures_and_constants_are_as_they_were(self):
        declared = self.declared()
        structures = re.findall(r"^struct (thole_\w+) {(.*?)^}", declared, re.M | re.S)
        constants = re.findall(r"\b(THOLE_\w+)", declared)
        self.assertIn("thole_settings", dict(structures))
        lines = [f'printf("{name} %llu\\n", (unsigned long long){name});'
                 for name in dict.fromkeys(constants)]
        for name, members in structures:
            if name not in GROWING:
                lines.append(f'printf("{name} %zu\\n", sizeof(struct {name}));')
            for member in re.findall(r"(\w+)(?:\[\w+\])*;", members):
                place = f"offsetof(struct {name}, {member})"
                if member == "reserved" and name in GROWING:
                    continue  # Its last bytes move with the end.
                if member == "reserved":  # New members take its first bytes.
                    place += f" + sizeof((struct {name} *)0)->reserved"
                lines.append(f'printf("{name}.{member} %zu\\n", {place});')
        source = self.path("layout.c")
        with open(source, "w", encoding="ascii") as out:
            out.write("#include <stdio.h>\n#include <thole.h>\nint main(void)\n{\n    " +
                      "\n    ".join(lines) + "\n    return 0;\n}\n")
        then = self.run_program(self.compile(source), LD_LIBRARY_PATH=LIBRARIES)
        today = os.path.join(harness.REPOSITORY, "engine", "client")
        now = self.run_program(self.compile(source, today), LD_LIBRARY_PATH=LIBRARIES)
        self.assertEqual(now, then)

    def run_python(self, binding):
        made, _ = self.healthy(size="8MiB")
        self.run_program(sys.executable, "-c", BINDING, made.path, PYTHONPATH=binding,
                         THOLE_LIBRARY=os.path.join(BUILD, released.LIBRARY))

    def test_the_binding_of_then_works_with_the_library_of_today(self):
        self.run_python(self.folder)

    def test_a_program_of_then_works_with_the_binding_of_today(self):
        self.run_python(os.path.join(harness.REPOSITORY, released.BINDING))


class Commands(Programs):
    def kept_flags(self):
        """Of each command its flags: (long, short or "", whether it has a value). The release's
        tests have checked that its completion script has every flag of its help texts."""
        found = {}
        for name, words in re.findall(r"^    '([a-z -]+)'\)\n(.*?);;", self.kept("options.bash"),
                                      re.M | re.S):
            lists = dict(re.findall(r"(\w+)='([^']*)'", words))
            valued = f"{lists['files']} {lists['values']}".split()
            found[name] = [(flag, short, flag in valued) for flag, short in
                           re.findall(r"(--[a-z-]+)(?: (-\w))?", lists["options"])]
        return found

    def test_every_command_has_the_options_that_it_had(self):
        then = self.kept_flags()
        self.assertGreater(len(then), 30)
        self.assertLessEqual(set(then), set(help_texts.commands()))
        for name, flags in then.items():
            now = help_texts.flags(name)
            for flag, short, has_value in flags:
                if f"{name} {flag}" in REMOVED_OPTIONS:
                    continue
                self.assertIn(flag, now, name)
                self.assertIn(short, ("", now[flag][0]), f"{name} {flag}")
                self.assertEqual(now[flag][1] != "", has_value, f"{name} {flag}: a value")

    def assert_keys(self, now, then, place):
        """Every key of then is there, with a value of the same type where both have one."""
        if isinstance(then, dict):
            for key, value in then.items():
                if key not in now and OCCASIONAL_KEY.fullmatch(key):
                    continue
                self.assertIn(key, now, place)
                self.assert_keys(now[key], value, f"{place}.{key}")
        elif isinstance(then, list) and then and now:
            self.assert_keys(now[0], then[0], f"{place}[0]")
        elif then is not None and now is not None:
            self.assertIs(type(now), type(then), place)

    def fell_behind(self, result):
        """Whether a benchmark is invalid for its load alone, as other tests use disk and CPUs."""
        for reason in result.get("invalid_reasons", []):
            self.assertRegex(reason,
                             "of the scheduled sends|the sender's own delay|the backlog grows")
        return result.get("valid") is False

    def test_json_has_the_keys_that_it_had(self):
        harness.need_io_uring()
        made, _ = self.healthy(size="8MiB")
        told = released.read_told(self.folder)
        # Only a leader reports figures of followers, and node 1 has them in the kept output.
        made.wait(lambda: thole("leader", "transfer", "1", "-c", made.path).returncode == 0,
                  "node 1 leads")
        made.append(["one"], "--session", "writer")
        for command in (*released.QUERIES, *released.COMMANDS):
            more = ["-c", made.path] if command in released.QUERIES else []
            done = thole(*command.split(), *more, "--json", cwd=made.folder)
            self.assertIn(done.returncode, (0, 1), done.stderr)
            found = released.objects(done.stdout)
            self.assert_exit(done, 1 if self.fell_behind(found[0]) else 0)
            self.assert_keys(found, told[command], command)


class Configuration(cluster.Case):
    def parsed(self, text):
        """What `thole config` makes of a file."""
        made = self.cluster(0)
        self.folder = made.folder
        with open(made.path, "w", encoding="ascii") as out:
            out.write(text)
        done = thole("config", "-c", made.path, "--json")
        self.assert_exit(done, 0)
        return json.loads(done.stdout)

    def test_a_file_with_the_forms_of_0_2_0_is_read_as_it_was(self):
        found = self.parsed(FORMS_OF_0_2_0)
        self.assertEqual([(node["node"], node["address"], node["data"]) for node in found["nodes"]],
                         [(63, "localhost:7001", self.path("n 1"))])
        self.assertEqual([found["storage"][key] for key in ("size_bytes", "write_cache")],
                         [3 << 29, "protected"])
        self.assertEqual([found["raft"][key] for key in (
            "election_min_ns", "election_max_ns", "catchup_bytes_per_s", "scrub_every_ns")],
            [150 * 10**6, 300 * 10**6, 64 << 20, 5400 * 10**9])

    def test_a_file_with_every_key_is_read_as_it_was(self):
        found = self.parsed(EVERY_KEY)
        self.assertEqual(found["cluster"]["id"], "9f3c0a4e5b6d7788")
        self.assertEqual(
            [(node["address"], node["data"], node["spec"]) for node in found["nodes"]],
            [("127.0.0.1:7001", self.path("n1"), "af_packet:eth0"),
             ("127.0.0.1:7002", "/srv/n 2", "udp")])
        self.assertEqual(found["storage"], {
            "size_bytes": 64 << 20, "segment_bytes": 1 << 20, "retention_bytes": 4 << 20,
            "durability": "dsync"})
        self.assertEqual(found["raft"], {
            "election_min_ns": 150 * 10**6, "election_max_ns": 300 * 10**6,
            "heartbeat_ns": 15 * 10**6, "disk_stall_ns": 10**9, "catchup_bytes_per_s": 64 << 20,
            "scrub_bytes_per_s": 4 << 20, "scrub_every_ns": 3600 * 10**9})


if __name__ == "__main__":
    harness.main()

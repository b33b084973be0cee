"""Configurations as people type, paste and save them, through `thole config`."""
import json
import os
import shutil
import subprocess
import threading

import harness
from harness import Case, thole

CLEAN = """[cluster]
id = 9f3c0a4e5b6d7788
[node 1]
address = 127.0.0.1:7001
data = n1
[node 2]
address = 127.0.0.1:7002
data = n2
[storage]
size = 256MiB
durability = dsync
[raft]
election = 150ms-300ms
heartbeat = 15ms
"""


class Typed(Case):
    def write(self, text, name="typed.ini"):
        """Text, or bytes as they are; returns the path."""
        path = self.path(name)
        with open(path, "wb") as out:
            out.write(text if isinstance(text, bytes) else text.encode())
        return path

    def parsed(self, path, **more):
        process = thole("config", "-c", path, "--json", **more)
        self.assert_exit(process, 0)
        found = self.object_of(process)
        del found["path"]
        return found

    def test_the_same_in_other_words_is_read_the_same(self):
        clean = self.parsed(self.write(CLEAN))
        self.assertEqual(clean["storage"]["size_bytes"], 256 << 20)
        self.assertEqual([node["data"] for node in clean["nodes"]],
                         [self.path("n1"), self.path("n2")])
        changes = {
            "size = 256MiB": ["size = 256M", "size = 256MB", "size = 256 MiB", "SIZE=0.25g ; big",
                              "size = '256 mb'", "size = 262144 K", "size = 256MiB; big"],
            "heartbeat = 15ms": ["heartbeat = 15 ms", "Heartbeat = \"15ms\" # a tenth",
                                 "heartbeat = 0.015 seconds", "heartbeat = 15\u00a0ms"],
            "election = 150ms-300ms": ["election = 150 - 300 ms", "election = 150\u2013300ms"],
            "durability = dsync": ["durability = dsync # safe", "durability = \u201cdsync\u201d"],
            "[raft]": ["[Raft]", "[raft] # times", "# " + "-" * 3000 + "\n[RAFT]"],
            "[node 1]": ["[node  1]", "[Node 1]"],
            "data = n1": ["data = \"n1\"", "data = n1 # first", "data = n1\t; first"],
        }
        for old, others in changes.items():
            for new in others:
                self.assertEqual(self.parsed(self.write(CLEAN.replace(old, new))), clean, new)

    def test_the_same_in_another_file_format_is_read_the_same(self):
        clean = self.parsed(self.write(CLEAN))
        latin = ("; caf\u00e9\n" + CLEAN).encode("latin-1")
        for text in [CLEAN.replace("\n", "\r\n"), CLEAN.replace("\n", "\r"), CLEAN.rstrip("\n"),
                     "\ufeff" + CLEAN, CLEAN.replace("\n", "  \n\n"), latin,
                     "".join(f"\t{line}\n" for line in CLEAN.splitlines())]:
            self.assertEqual(self.parsed(self.write(text)), clean)

    def test_what_is_printed_is_a_configuration_that_means_the_same(self):
        path = self.write(CLEAN.replace("data = n1", 'data = "a # b"')
                          .replace("data = n2", "data = caf\u00e9; 2"))
        found = self.parsed(path)
        self.assertEqual([node["data"] for node in found["nodes"]],
                         [self.path("a # b"), self.path("caf\u00e9; 2")])
        printed = thole("config", path).stdout
        self.assertIn("size = 256MiB\n", printed)
        self.assertIn("segment = 16MiB ; default\n", printed)
        os.mkdir(self.path("elsewhere"))
        again = self.parsed(self.write(printed, os.path.join("elsewhere", "again.ini")))
        self.assertEqual(again.pop("defaults"), ["storage.write_cache"])  # Its default is none.
        self.assertIn("storage.segment", found.pop("defaults"))
        self.assertEqual(again, found)

    def test_what_is_refused_names_cause_line_and_form(self):
        for old, new, words in [
                ("data = n1", "data = ~/n1", [":5: ", "~ is not expanded"]),
                ("size = 256MiB", "size = 1,5GiB", [":10: ", "must be a number with KiB"]),
                ("size = 256MiB", "size = 1MiB", [":10: ", "`size` must be"]),
                ("heartbeat = 15ms", "heartbeat = 15", [":14: ", "e.g. 15ms"]),
                ("heartbeat = 15ms", "hartbeat = 15ms", [":14: ", "allowed are election"]),
                ("data = n1", "data = \"n1", [":5: ", "begins with a quote"]),
                ("heartbeat = 15ms", "heart\x1b[31m = 15ms", [":14: ", "`heart\\x1b[31m`"])]:
            process = thole("config", "-c", self.write(CLEAN.replace(old, new)))
            self.assert_exit(process, 2)
            self.assert_says(process, "typed.ini", *words)
            self.assertNotIn("\x1b", process.stderr)

    def test_utf_16_is_refused_with_the_command_that_converts_it(self):
        for encoding in ["utf-16", "utf-16-le", "utf-16-be"]:
            process = thole("config", "-c", self.write(CLEAN.encode(encoding)))
            self.assert_exit(process, 2)
            self.assert_says(process, "UTF-16 text", "iconv -f UTF-16")

    def test_what_is_no_file_or_too_large_a_one_is_refused_at_once(self):
        for path, words in [(self.folder, "it is a folder"), ("/dev/zero", "longer than 65536"),
                            (self.write(CLEAN + ";" * 65536), "longer than 65536"),
                            (self.path("none.ini"), "No such file")]:
            process = thole("config", "-c", path)
            self.assert_exit(process, 2)
            self.assert_says(process, path, words)

    def test_a_configuration_may_come_through_a_pipe(self):
        clean = self.parsed(self.write(CLEAN))
        process = thole("config", "-c", "/dev/stdin", "--json", input=CLEAN)
        self.assert_exit(process, 0)
        self.assertEqual(json.loads(process.stdout)["storage"], clean["storage"])
        fifo = self.path("fifo.ini")
        os.mkfifo(fifo)
        writer = threading.Thread(target=self.write, args=[CLEAN, "fifo.ini"])
        writer.start()
        self.assertEqual(self.parsed(fifo), clean)
        writer.join()
        process = thole("config", "-c", fifo)
        self.assert_exit(process, 2)
        self.assert_says(process, "no data arrives")

    def test_a_slow_writer_of_a_pipe_is_waited_for(self):
        """Such as `-c <(ssh HOST cat cluster.ini)`, which may ask for a password."""
        source = f"{{ sleep 6; cat {self.write(CLEAN)}; }} | {harness.THOLE} config -c /dev/stdin"
        process = subprocess.run(["sh", "-c", source], capture_output=True, text=True, check=False,
                                 timeout=harness.PATIENCE_S)
        self.assert_exit(process, 0)


class Folders(Case):
    """`data` as programs up to commit 500b0a7 read it: quotes and a first # belong to the name."""

    def configure(self, data):
        path = self.path("cluster.ini")
        with open(path, "w", encoding="utf-8") as out:
            out.write(f"[cluster]\nid = 7\n[node 1]\naddress = 127.0.0.1:7001\ndata = {data}\n"
                      "[storage]\nsize = 8MiB\nsegment = 1MiB\n")
        return path

    def data_of(self, config):
        return self.object_of(thole("config", "-c", config, "--json"))["nodes"][0]["data"]

    def test_a_log_in_the_folder_of_the_old_name_is_the_one_that_counts(self):
        for data in ['"n1"', "'n1'", "#1", "~n1", "$n1", "\u201cn1\u201d"]:
            config = self.configure("plain")
            self.assert_exit(thole("format", "-c", config, "--node", "1"), 0)
            os.rename(self.path("plain"), self.path(data))
            config = self.configure(data)
            self.assertEqual(self.data_of(config), self.path(data))
            process = thole("format", "-c", config, "--node", "1")
            self.assert_exit(process, 3)
            self.assert_says(process, "holds a log already")
            shutil.rmtree(self.path(data))

    def test_without_such_a_log_quotes_are_no_part_of_the_name(self):
        os.mkdir(self.path('"n1"'))
        config = self.configure('"n1"')
        self.assertEqual(self.data_of(config), self.path("n1"))
        self.assert_exit(thole("format", "-c", config, "--node", "1"), 0)
        self.assertEqual(os.listdir(self.path('"n1"')), [])
        self.assert_exit(thole("log", "verify", self.path("n1")), 0)


class Hosts(Case):
    """Host names, with an /etc/hosts of the test's own."""

    def run_with(self, hosts, *arguments):
        own = self.path("hosts")
        with open(own, "w", encoding="ascii") as out:
            out.write(hosts)
        script = f"mount --bind {own} /etc/hosts || exit 125; exec \"$@\""
        try:
            process = thole(*arguments,
                            place=harness.Place([*harness.OWN_MOUNTS, "sh", "-c", script, "sh"]))
        except FileNotFoundError:
            self.skipTest("unshare is not installed")
        if process.returncode == 125 or process.stderr.startswith("unshare:"):
            self.skipTest("cannot mount an /etc/hosts here: " + process.stderr.strip())
        return process

    def configure(self, *hosts):
        path = self.path("cluster.ini")
        with open(path, "w", encoding="ascii") as out:
            out.write("[cluster]\nid = 7\n")
            for number, host in enumerate(hosts, 1):
                out.write(f"[node {number}]\naddress = {host}:7001\n")
        return path

    def test_names_are_looked_up(self):
        config = self.configure("db1.test", "db2.test", "10.0.0.3")
        hosts = "127.0.1.1 db1.test\n10.0.0.9 db1.test\n10.0.0.2 db2.test\n"
        process = self.run_with(hosts, "config", "-c", config, "--json")
        self.assert_exit(process, 0)
        nodes = self.object_of(process)["nodes"]
        self.assertEqual([node["address"] for node in nodes],
                         ["db1.test:7001", "db2.test:7001", "10.0.0.3:7001"])
        self.assertEqual([node["ipv4"] for node in nodes], ["10.0.0.9", "10.0.0.2", "10.0.0.3"])

    def test_two_names_of_one_address_are_refused(self):
        config = self.configure("db1.test", "db2.test")
        process = self.run_with("10.0.0.1 db1.test db2.test\n", "config", "-c", config)
        self.assert_exit(process, 2)
        self.assert_says(process, "cluster.ini:6: [node 2] has the same address as [node 1]",
                         "`db2.test` is 10.0.0.1")


if __name__ == "__main__":
    harness.main()

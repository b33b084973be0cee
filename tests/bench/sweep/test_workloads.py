"""A workload is a file of flags: as people save it, with its errors, and under the command line."""
import configparser
import glob
import os
import re

import harness
from harness import Case, thole

# Without DPDK a run starts sooner.
BRIEF = ["--duration", "20ms", "--warmup", "0", "--no-floor", "--durability", "memory", "--net",
         "udp", "--json"]


class Workloads(Case):
    def run_file(self, text, *flags, command="run"):
        with open(self.path("w.ini"), "wb") as out:
            out.write(text if isinstance(text, bytes) else text.encode())
        return thole("bench", command, *flags, "--workload", "w.ini", cwd=self.folder)

    def result(self, process):
        self.assertIn(process.returncode, [0, 1], process.stderr)
        return self.object_of(process)

    def test_a_file_as_people_save_it_means_the_same_as_the_flags(self):
        found = self.result(self.run_file(
            "\ufeff; saved on Windows\r\n[Workload]\r\n\r\nClosed  # one: each waits\r\n"
            "  CLIENTS = 3\r\n--size=1 KiB ; a comment\r\nLog_Size: '16 MiB'\r\n--nodes 1\r\n"
            'name = "Größe #1"\r\ndurability = Memory\r\nidle = BLOCK\r\nstrict = no\r\n'
            "no floor = Yes\r\nduration = 20 ms\r\nwarmup = 0\r\ntarget = Thole\r\n"
            "net = udp\r\n--json"))
        wanted = self.result(thole("bench", "run", *BRIEF, "--closed", "--clients", "3", "--size",
                                   "1024", "--log-size", "16MiB", "--nodes", "1", "--idle",
                                   "block"))
        for varying in ["cpu_time_limited", "replicas_cpu", "client_cpu"]:
            del found["config"][varying], wanted["config"][varying]
        self.assertEqual(found["config"], wanted["config"])
        self.assertEqual(found["name"], "Größe #1")
        self.assertEqual(found["command_line"], ["thole", "bench", "run", "--workload", "w.ini"])

    def test_the_command_line_overrides_the_file_and_what_it_excludes(self):
        config = self.result(self.run_file("closed\nclients = 4\nsize = 1\nlocal = 5\nseed = 9",
                                           "--rate", "2k", "--size", "2", "--nodes", "1",
                                           *BRIEF))["config"]
        self.assertEqual([config[key] for key in ["rate_per_s", "size_bytes", "nodes", "seed"]],
                         [2000, 2, 1, 9])
        config = self.result(self.run_file("rate = max\noutstanding = 9\nconfig = c.ini",
                                           "--closed", "--local", "1", *BRIEF))["config"]
        self.assertEqual([config["outstanding"], config["rate_max"]], [1, False])

    @harness.part("commands")
    def test_the_shipped_workloads_are_built_in(self):
        paths = glob.glob(os.path.join(harness.REPOSITORY, "bench", "workloads", "*.ini"))
        self.assertEqual(len(paths), 3)
        loads = {}
        for path in paths:
            name = os.path.basename(path).removesuffix(".ini")
            self.assertIn(name, thole("bench", "run", "--workload", "none").stderr)
            config = self.result(thole("bench", "run", "--workload", name.title(), *BRIEF,
                                       "--nodes", "1", cwd=self.folder))["config"]
            file = configparser.ConfigParser()
            with open(path, encoding="ascii") as text:
                file.read_string("[w]\n" + text.read())
            self.assertEqual(config["size_bytes"], int(file["w"]["size"]))
            loads[name] = (config["load"], config["outstanding"])
        self.assertEqual(loads, {"latency": ("closed", 1), "steady": ("open", 1024),
                                 "throughput": ("closed", 4096)})

    def test_every_flag_of_the_help_is_a_name(self):
        for command in ["run", "sweep"]:
            shown = thole("bench", command, "--help").stdout
            names = set(re.findall(r"^ {2,6}(?:-\S, +)?--([a-z-]+)", shown, re.M))
            names -= {"help", "usage", "workload"}
            self.assertGreater(len(names), 30)
            text = "".join(f"{name} = 1\n" for name in names) + "bogus = 1\n"
            self.assert_says(self.run_file(text, command=command),
                             f"w.ini:{len(names) + 1}: `bogus`")

    def test_an_error_names_file_line_and_cause(self):
        for text, *words in [
                ("size = 1\r\n\r\nrate = fast", "w.ini:3: --rate: `fast`"),
                ("# x\ncolour = red", "w.ini:2: `colour`"), ("rates = 1k,2k", "w.ini:1: `rates`"),
                ("closed = maybe", "w.ini:1:", "yes nor no"), ("size", "w.ini:1:", "no value"),
                ("size = 1\nSIZE = 2", "w.ini:2: line 1"), ("name = 'a", "w.ini:1:", "quote"),
                ("[a]\nsize = 1\n[b]", "w.ini:3:", "section"), ("[a", "w.ini:1:", "]"),
                ("workload = steady", "w.ini:1:", "include"), ("= 1", "w.ini:1:"),
                ("closed\nrate = 1k", "w.ini:1 sets closed", "w.ini:2 sets rate"),
                ("rate = \x1b[2J", "\\x1b[2J"), (b"\xff\x80 = 1", "w.ini:1: `\\xff\\x80`"),
                ("size = 64 # a long line\n\0", "w.ini:2:", "NUL"), ("# only this\n", "nothing"),
                ("size = 1".encode("utf-16"), "UTF-16", "iconv"), ("#" * 65537, "64 KiB"),
                ("x" * 65536, "w.ini:1: `xxx")]:
            with self.subTest(text=text[:40]):
                process = self.run_file(text)
                self.assert_exit(process, 2)
                self.assert_says(process, *words)
        self.assert_says(self.run_file("\nsizes = 1,x", command="sweep"), "w.ini:2: --sizes: `x`")

    def test_what_is_no_workload_is_refused(self):
        for names, word in [([self.folder], "directory"), (["/dev/zero"], "64 KiB"),
                            (["steady", "--workload", "latency"], "twice")]:
            process = thole("bench", "run", "--workload", *names)
            self.assert_exit(process, 2)
            self.assert_says(process, word)


if __name__ == "__main__":
    harness.main()

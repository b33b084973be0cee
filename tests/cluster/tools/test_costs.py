"""What the ways in and out of a log cost, in instructions, commits, calls and bytes."""
import json
import re

import harness
from harness import cluster, thole
from harness.records import renamed

MIB = 1 << 20
COUNT = 10000
LINE = json.dumps({f"key{number}": "a short text" for number in range(8)}).encode()


class Costs(cluster.Light):
    def instructions(self, function, *words, **more):
        """Of one function of the command, for each record."""
        harness.need_programs("valgrind")
        done = thole("--tool=callgrind", f"--toggle-collect={function}", "--vgdb=no",
                     "--callgrind-out-file=/dev/null", harness.THOLE, *words, program="valgrind",
                     cwd=self.folder, **more)
        self.assert_exit(done, 0)
        count = int(re.search(r"Collected : (\d+)", done.stderr)[1]) // COUNT
        print(words[:2], count)
        return count

    def transfers(self, *words, code=0):
        """The command's counters of /proc/PID/io."""
        done = thole("-c", f'"$@" >/dev/null; [ $? = {code} ] && cat /proc/$$/io', "sh",
                     harness.THOLE, *words, program="sh", cwd=self.folder)
        self.assert_exit(done, 0)
        return {name: int(value) for name, value in re.findall(r"(\w+): (\d+)", done.stdout)}

    def test_no_record_takes_a_tree_of_json_or_a_call_of_stdio_for_each_field(self):
        made, _ = self.healthy(count=1, groups=1, keys=None)  # Ciphers vary with the CPU.
        lines = (json.dumps({"offset": 7, "data": LINE.decode()}) + "\n") * COUNT
        counts = [self.instructions("append_run", "append", "-c", made.path, "--from-json",
                                    input=lines)]
        made.stop()
        counts += [self.instructions("dump_run", "log", "dump", made[1].data, *flags)
                   for flags in ([], ["--json"])]
        counts += [self.instructions("log_backup_run", "log", "backup", made[1].data, "-o", "b"),
                   self.instructions("read_run", "archive", "read", "b", "--json")]
        for count, budget in zip(counts, [3500, 2200, 3800, 950, 2700], strict=True):
            self.assertIn(count, range(budget // 3, budget))

    def test_conditional_lines_share_commits(self):
        made, status = self.healthy(count=1, groups=1)
        objects = [json.dumps({"data": LINE.decode()}), ""] * COUNT
        for offset, lines, flags in (0, [LINE] * COUNT, []), (COUNT, objects, ["--from-json"]):
            before = status["nodes"][0]["commit_index"]
            self.assertEqual(made.append(lines, "--expect", offset, *flags)[-1], offset + COUNT - 1)
            status = made.status()
            self.assertLess(status["nodes"][0]["commit_index"] - before, COUNT // 50)
        self.assertEqual(made.read(), [LINE] * 2 * COUNT)

    def test_data_passes_once_and_in_blocks(self):
        made, _ = self.healthy(count=1, groups=1, size="48MiB")
        made.append([b"x" * 8000] * (32 * MIB // 8000))
        self.assertLess(self.transfers("backup", "-c", made.path, "-o", "b")["syscw"], 200)
        self.assertLess(self.transfers("backup", "--verify", "b")["syscr"], 500)
        made.stop()
        for words in ["ls"], ["dump", "--from", "20", "--to", "30"], ["backup", "-o", "c"]:
            self.assertLess(self.transfers("log", *words, made[1].data)["rchar"], 56 * MIB, words)
        for code, words in (3, ["log", "backup", "-o"]), (2, ["recover", "-c"]):  # Mistakes.
            found = self.transfers(*words, made.path, made[1].data, code=code)
            self.assertLess(found["wchar"], MIB, words)
        new = renamed(self.cluster(1, groups=1, size="48MiB"))
        self.assertIn(self.transfers("restore", "b", "-c", new.path)["wchar"],
                      range(48 * MIB, 50 * MIB))


if __name__ == "__main__":
    harness.main()

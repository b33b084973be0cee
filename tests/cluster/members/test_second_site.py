"""A learner as a standby: the commands of docs/operating/second-site.md as they are written, with
70 ms between the sites; and the loss of all voters at random moments, after which writers repeat
their files. All machines share a folder."""
import json
import os
import re
import shlex
import time
from pathlib import Path

import harness
from harness import changing, cluster, keys, sites, thole
from harness.records import Stream

PAGE = Path(harness.REPOSITORY, "docs", "operating", "second-site.md")
ROUND_TRIP_S = 0.07
OTHER_SECTIONS = f"[storage]\nsize = 8MiB\nsegment = 512KiB\n[raft]\n{cluster.STEADY}"


def blocks(heading):
    """The code blocks below a heading of the page."""
    section = PAGE.read_text("utf-8").split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"(?ms)^```\w+\n(.*?)^```$", section)


class Page(harness.Case):
    def setUp(self):
        harness.need_io_uring()
        self.sites = sites.Sites(self, ROUND_TRIP_S)
        self.nodes = {}
        self.variables = {}
        self.home = os.path.dirname(keys.write(self.path("cluster.keys"), keys.ALL))

    def add_to(self, name, text):
        with open(self.path(name), "a", encoding="ascii") as out:
            out.write(text)

    def start(self, host, words):
        with open(self.path(f"{host}.said"), "a", encoding="utf-8") as said:
            process = self.sites.place_of(host).popen(
                "setpriv", "--pdeathsig", "KILL", "--", harness.THOLE, *words, "--idle", "block",
                cwd=self.home, stderr=said)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.nodes[int(words[words.index("--node") + 1])] = process

    def on(self, host, line, code=0):
        """Type a line on a machine, and return what it prints."""
        self.variables["N"] = host.split(".")[-1]
        line = re.sub(r"\$(\w+)", lambda found: self.variables[found[1]], line)
        command, _, source = line.partition(" < ")
        program, *words = shlex.split(command)
        self.assertEqual(program, "thole")
        if words[-1] == "&":
            self.start(host, words[:-1])
            return ""
        done = thole(*words, place=self.sites.place_of(host), cwd=self.home,
                     input=Path(self.path(source)).read_text("ascii") if source else "")
        self.assertEqual(done.returncode, code, f"{line}\n{done.stdout}{done.stderr}")
        if words[0] == "recover":
            self.variables["RESTORE_ID"] = re.search(r"--restore-id ([\w-]+)", done.stdout)[1]
        return done.stdout

    def type(self, *texts):
        """Run blocks on the machines that their comments name. Returns the last output."""
        for text in texts:
            comment, *lines = text.splitlines()
            hosts = re.findall(r"10\.\d\.0\.\d", comment)
            output = [self.on(host, line) for host in hosts for line in lines][-1]
        return output

    def add_orders(self, count):
        self.add_to("orders.txt", "".join(f"order {len(self.orders) + number}\n"
                                          for number in range(count)))
        self.orders = Path(self.path("orders.txt")).read_text("ascii").splitlines()

    def token(self, host, flags=""):
        return int(self.on(host, f"thole lock {flags} job -- printenv THOLE_LOCK_TOKEN"))

    def begin_first_site(self):
        voters = "".join(f"[node {number}]\naddress = 10.0.0.{number}:7001\ndata = n{number}\n"
                         for number in (1, 2, 3))
        self.add_to("cluster.ini",
                    f"[cluster]\nid = {cluster.CLUSTER_ID}\n{OTHER_SECTIONS}{voters}")
        self.type("# on 10.0.0.1, 10.0.0.2, 10.0.0.3\nthole format --node $N\n"
                  "thole start --node $N &", "# on 10.0.0.1\nthole check --wait 60s")

    def test_the_page_leads_to_the_second_site_and_back(self):
        self.begin_first_site()
        section, standby, write = blocks("Add the standby")
        self.add_to("cluster.ini", section)
        self.assertRegex(self.type(standby), r"^healthy.*node 4, \d+ records behind")
        began = time.monotonic()
        self.on("10.1.0.4", "thole sessions")
        self.assertGreaterEqual(time.monotonic() - began, ROUND_TRIP_S, "the link is long")
        self.orders = []
        self.add_orders(1000)
        self.type(write, *blocks("Keep the leader near the writers"))
        token = self.token("10.0.0.1")
        self.on("10.0.0.1", "thole position billing 700")
        self.on("10.1.0.4", "thole read --node 4 --linearizable")

        self.nodes[4].terminate()  # So the standby lacks acknowledged records.
        self.nodes[4].wait()
        self.add_orders(50)
        self.type(write)
        for number in (1, 2, 3):
            self.nodes[number].kill()
            self.nodes[number].wait()
        self.on("10.1.0.4", "thole start --node 4 &")
        harness.wait_for(lambda: "only a learner" in self.on("10.1.0.4", "thole check", code=1),
                         "the learner answers")
        said = self.on("10.1.0.4", "thole status", code=1)
        self.assertIn("`thole recover`", said)
        self.assertNotRegex(said, "no node answers|thole member")

        self.nodes[4].terminate()
        self.assertEqual(self.nodes[4].wait(), 0)
        section, *steps = blocks("The first site is lost")
        self.add_to("new.ini", section + OTHER_SECTIONS)
        self.add_orders(50)
        self.assertEqual(self.type(*steps).split(), [str(offset) for offset in range(1100)])
        self.assertGreater(self.token("10.1.0.4", "-c new.ini"), token)

        section, *steps = blocks("Move back")
        self.add_to("new.ini", section)
        self.assertRegex(self.type(*steps), r"^healthy: node 1 leads 3 nodes")
        members = json.loads(self.on("10.0.0.1", "thole member list -c new.ini --json"))["members"]
        self.assertEqual({one["id"]: one["role"] for one in members},
                         {1: "voter", 2: "voter", 3: "voter", 4: "learner"})
        self.assertEqual(self.on("10.0.0.1", "thole position -c new.ini billing"), "700\n")
        for number in (1, 4):
            stored = self.on("10.0.0.1", f"thole read -c new.ini --linearizable --node {number}")
            self.assertEqual(stored.splitlines(), self.orders)


class Standby(changing.Light):
    @harness.part("default")
    def test_a_learner_takes_over_and_a_writer_repeats_what_it_lacks(self):
        made = self.serving(count=1, groups=1)
        learner = made.launch(2)
        self.assert_exit(made.member("add", learner.argument), 0)
        flags = ["--session", "orders", "--first", 1]
        made.append(["a", "b"], *flags)
        made.read("--linearizable", "--node", 2, path=learner.path)
        self.assertEqual(learner.stop(), 0)
        made.append(["a", "b", "lost"], *flags)
        new = self.cluster(count=1, groups=1)
        new.id = "2"
        new.write_all()
        self.assert_exit(thole("recover", "-c", new.path, learner.data, cwd=new.folder), 0)
        new.start()
        self.assertEqual(new.append(["a", "b", "lost"], *flags), [0, 1, 2])
        self.assertEqual(new.read("--linearizable"), [b"a", b"b", b"lost"])


class RandomLosses(changing.Light):
    """Each round adds a learner, loses the voters under load, and recovers from the learner."""
    WRITERS = ("a", "b", "c", "d")
    ROUNDS = 6
    LINES = 600  # Of each writer in each round.
    REPEATS = 20  # In each round.

    def lines(self, name, first, end):
        return [f"{name} {number}".encode() for number in range(first, end)]

    def feed(self, stream, lines, rng):
        """Yield after each small part, so that many entries interleave the writers."""
        at = 0
        while at < len(lines):
            count = rng.randint(1, 12)
            for line in lines[at:at + count]:
                stream.put(line)
            at += count
            yield

    def lose_voters(self, made, learner, first, rng, lags):
        """Returns the first number of each writer that was not confirmed."""
        streams = {name: Stream(self, "append", "-c", made.path, "--session", name, "--first",
                                str(first)) for name in self.WRITERS}
        feeds = [self.feed(stream, self.lines(name, first, first + self.LINES), rng)
                 for name, stream in streams.items()]
        loss = rng.randrange(20, 300)
        pause = rng.randrange(loss - 10) if lags else None
        for step in range(loss):
            next(rng.choice(feeds), None)
            time.sleep(rng.random() / 500)
            if step == pause:
                learner.pause()
        for node in made.nodes:
            node.kill()
        learner.kill()
        for stream in streams.values():
            stream.close()
        return {name: first + len(stream.lines) for name, stream in streams.items()}

    def resume(self, made, name, first, end, stored_end):
        """Repeat from `first`. A writer that is ahead of the log must learn what is missing."""
        flags = ["append", "-c", made.path, "--session", name, "--first"]
        if first > stored_end:
            done = thole(*flags, str(first), input=f"{name} {first}\n")
            self.assert_exit(done, 1, f"numbers {stored_end} to {first - 1}")
            first = stored_end
        lines = self.lines(name, first, end)
        offsets = made.append(lines, *flags[3:], first)
        found = made.read("--linearizable")
        self.assertEqual([found[offset] for offset in offsets], lines)

    def stored(self, made):
        found = made.read("--linearizable")
        return {name: [line for line in found if line.startswith(name.encode())]
                for name in self.WRITERS}

    def repeat(self, made, name, first, lines):
        """Returns the finished command, and the lines that it claims to be stored, by offset."""
        done = thole("append", "-c", made.path, "--session", name, "--first", str(first),
                     input=b"".join(line + b"\n" for line in lines), text=False)
        return done, dict(zip(map(int, done.stdout.split()), lines))

    def repeat_drawn_file(self, made, rng, end):
        """A writer repeats its file or a changed one. Or its name is reused for a new file, or for
        that of another writer. No offset has other bytes."""
        name, other = rng.sample(self.WRITERS, 2)
        kind = rng.choice(["whole", "changed", "reused", "swapped"])
        first = rng.choice([1, rng.randrange(1, end)])
        lines = self.lines({"reused": "tuesday", "swapped": other}.get(kind, name), first, end)
        wrong = {"whole": end, "changed": rng.randrange(first, end)}.get(kind, first)
        if kind == "changed":
            lines[wrong - first] += b" changed"
        stops = kind != "whole"
        step = f"{name}: {kind} file from {first}, wrong at {wrong}"
        before = made.read("--linearizable")
        done, claimed = self.repeat(made, name, first, lines + [b"new"] * stops)
        said = done.stderr.decode()
        false = [offset for offset, line in claimed.items() if before[offset] != line]
        self.assertEqual(done.returncode, int(stops), f"{step}: {said}")
        if stops and kind == "swapped":  # The log has these lines, and old ones have no session.
            wrong = first + len(claimed)
        self.assertEqual(len(claimed), wrong - first if stops else len(lines), step)
        if kind == "whole":
            self.assertEqual((false, said), ([], ""), step)
        else:
            self.assertEqual(false, [], step)
            self.assertIn(f"line {wrong - first + 1} has the number {wrong}", said, step)
        self.assertEqual(made.read("--linearizable"), before, step)

    def test_named_writers_leave_no_duplicate_and_no_hole(self):
        rng = harness.rng(self)
        made = self.serving(groups=1, storage={"size": "32MiB"})
        first = 1
        for number in range(self.ROUNDS):
            learner = made.launch(4)
            self.assert_exit(made.member("add", learner.argument), 0)
            made.read("--linearizable", "--node", 4, path=learner.path)
            unconfirmed = self.lose_voters(made, learner, first, rng, lags=number % 2 == 1)
            made = self.cluster(groups=1, storage={"size": "32MiB"})
            made.id = f"{number + 1:x}"
            made.write_all()
            self.assert_exit(thole("recover", "-c", made.path, learner.data, cwd=made.folder), 0)
            made.start()
            first += self.LINES
            stored_ends = {name: len(lines) + 1 for name, lines in self.stored(made).items()}
            print(f"    unconfirmed from {unconfirmed}, stored before {stored_ends}")
            for name in self.WRITERS:
                begin = rng.choice([1, unconfirmed[name]])
                self.resume(made, name, begin, first, stored_ends[name])
            for _ in range(self.REPEATS):
                self.repeat_drawn_file(made, rng, first)
            self.assertEqual(self.stored(made),
                             {name: self.lines(name, 1, first) for name in self.WRITERS})


if __name__ == "__main__":
    harness.main()

"""An operator takes drawn steps with real processes, and each step is followed by four checks:

- No command prints a record or an offset that contradicts the true history.
- A read that exits with 0 is whole. It fails only if a gap or an unproven link is in its way, and
  it says which.
- Only a forced trim, or a copy by hand, takes records away from the archiver.
- If history is being lost, `thole check` says so.
"""
import json
import pathlib
import random
import re
import subprocess
import sys

import harness
from harness import archive
from harness.archive_model import Holdings, holdings, obstacles
from harness.archive_site import Site

STEP_COUNT = 24
READS_PER_STEP = 2
WEIGHTS = {
    "append": 8, "repeat_import": 3, "archive": 8, "switch_outage": 2, "upload_late": 2,
    "kill_archiver_after_upload": 1, "copy_by_hand": 1, "move_archiver": 2, "lose_folder": 1,
    "trim_archived": 3, "trim_all": 3, "accept_gaps": 1, "add_group": 1, "lose_volume": 1,
    "empty_volumes": 1, "late_volumes": 1, "recover": 3, "restore_cut": 3, "restore_backup": 2,
    "outgrow_retention": 3, "restart_all": 2, "import_other_lines": 1, "import_half_a_line": 1,
}
CAUSES = {"gap": "are missing|not in the archive|has no piece", "link": "another history"}


class Operator(archive.Case):
    def warns(self, site: Site) -> bool:
        done = site.run("check", "-c", site.now.made.path, "--wait", f"{harness.PATIENCE_S}s")
        return "archive" in (done.stdout + done.stderr).replace(str(site.now.made.folder), "")

    def check_losses(self, site: Site, is_uploaded: bool) -> None:
        """After a round that has succeeded, the bucket must also have what the log still has."""
        lost = {}
        for group, records in enumerate(site.now.records):
            places = [site.now.bucket]
            places += [] if is_uploaded else site.now.folders[-1:] + site.rescues
            due = set(range(len(records) if is_uploaded else site.positions(group)[0]))
            lost[group] = due.difference(site.excused[group], *(
                holdings(place, group, [site.now]).offsets for place in places))
            self.assertLessEqual(lost[group], site.given_up[group].union(*(
                holdings(rescue, group, [site.now]).offsets for rescue in site.rescues)))
        if any(lost.values()) or site.is_refused:
            site.now.made.wait(lambda: site.now.made.status()["healthy"], "it is healthy")
            self.assertTrue(self.warns(site), f"`check` is silent, and these are lost: {lost}")

    def judge(self, site: Site, done: subprocess.CompletedProcess[str], group: int,
              wanted: range, in_the_way: set[str]) -> None:
        said = f"{' '.join(done.args[1:])}\n{done.stderr}".replace(f"{site.root}/", "")
        records = site.now.records[group]
        printed = [json.loads(line) for line in done.stdout.splitlines()]
        for one in printed:
            self.assertIn(one["offset"], wanted, said)
            true = records[one["offset"]]
            self.assertTrue((one["data"], one["time_ns"]) == (true.data, true.time_ns),
                            f"offset {one['offset']} is of another history: {said}")
        offsets = [one["offset"] for one in printed]
        if done.returncode != 0:
            self.assertEqual(done.returncode, 1, said)
            self.assertTrue(any(re.search(CAUSES[one], done.stderr) for one in in_the_way),
                            f"in the way: {in_the_way or 'nothing'}; {said}")
        else:
            self.assertEqual(offsets, list(wanted), said)
        self.assertEqual(offsets[1:], [offset + 1 for offset in offsets[:-1]], said)

    def draw_range(self, site: Site, group: int, end: int) -> tuple[list[object], range, range]:
        """Flags, their offsets, and the offsets that a read needs to know where they lie."""
        records = site.now.records[group]
        first, last = sorted(site.rng.randrange(end) for _ in range(2))
        kind = site.rng.choice(["rest", "count", "period"])
        if kind == "rest":
            return ["--from", first], range(first, end), range(first, end)
        if kind == "count" or records[first].time_ns == records[last].time_ns:
            wanted = range(first, last + 1)
            return ["--from", first, "--count", len(wanted)], wanted, wanted
        times = [record.time_ns for record in records]
        wanted = range(times.index(times[first]), times.index(times[last]))
        return (["--since", archive.time_text(times[first]),
                 "--until", archive.time_text(times[last])],
                wanted, range(max(wanted.start - 1, 0), wanted.stop + 1))

    def read_archives(self, site: Site, group: int) -> None:
        paths = site.draw_sources()
        if not paths or not site.is_of_now(paths[-1], group):
            return
        end = max(holdings(paths[-1], group, [site.now]).edges)
        if end > 0:
            flags, wanted, needed = self.draw_range(site, group, end)
            sources = [holdings(path, group, site.histories) for path in paths]
            done = site.run("archive", "read", *paths, "--group", group, "--json", *flags)
            self.judge(site, done, group, wanted, obstacles(sources, group, needed))

    def read_cluster(self, site: Site, group: int) -> None:
        paths: list[pathlib.Path] = site.draw_sources(may_end_early=True)
        start, end = site.positions(group)[0], len(site.now.records[group])
        if not paths or end == 0:
            return
        flags, wanted, needed = self.draw_range(site, group, end)
        sources = [holdings(path, group, site.histories) for path in paths]
        log = Holdings(set(range(start, end)), {start, end}, {site.now})
        in_the_way = obstacles([*sources, log], group, needed)
        if needed.start < start:  # The sources are checked also where the log replaces them.
            in_the_way |= obstacles(sources, group, needed) & {"link"}
        done = site.run("read", "-c", site.now.made.path, "--group", group, "--json", *flags,
                        *(f"--archive={path}" for path in paths))
        self.judge(site, done, group, wanted, in_the_way)

    def take_step(self, site: Site, name: str) -> None:
        has_succeeded = bool(getattr(site, name)())
        self.check_losses(site, has_succeeded)
        if name == "accept_gaps" and has_succeeded:
            self.assertFalse(self.warns(site), "the warning outlasts its cause")
        for _ in range(READS_PER_STEP):
            site.rng.choice([self.read_archives, self.read_cluster])(site, site.any_group())

    def operate(self, seed: int) -> None:
        """Each seed leaves out some kinds of steps, so that the others meet more often."""
        rng = random.Random(seed)
        names = [name for name, weight in WEIGHTS.items() if weight > 3 or rng.random() < 0.7]
        steps = rng.choices(names, [WEIGHTS[name] for name in names], k=STEP_COUNT)
        taken: list[str] = []
        try:
            site = Site(self, rng)
            for name in steps:
                taken.append(name)
                self.take_step(site, name)
        except (AssertionError, subprocess.TimeoutExpired) as failure:
            raise AssertionError(f"{failure}\nseed {seed}, steps: {' '.join(taken)}\nrepeat: "
                                 f"{sys.argv[0]} {harness.THOLE} --seed {seed} -k seed_holds"
                                 ) from failure
        finally:
            self.doCleanups()

    def test_the_seed_holds(self) -> None:
        self.operate(harness.SEED)

    def test_the_following_seeds_hold(self) -> None:
        for seed in range(harness.SEED + 1, harness.SEED + (500 if harness.LONG else 3)):
            with self.subTest(seed=seed):
                self.operate(seed)


if __name__ == "__main__":
    harness.main()

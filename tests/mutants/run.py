#!/usr/bin/env python3
"""Apply one faulty patch at a time to a copy of the tree, and require that the tests find its bug.

A patch begins with a sentence that states the bug, and with one or more of these lines:

    Found by: sim [FAULT]...   the simulator, by another check than an assertion in the patched file
    Found by: test NAME        this test of Meson
    Found by: sanitized NAME   the same, in a build with AddressSanitizer
    Found by: rig              the power cuts of tests/crash, within three runs

Only a search without a FAULT draws focused worlds.
The same seed or test must pass without the patch. A patch must apply without fuzz, because a hunk
that lands elsewhere makes another bug. The exit code is 0 if every bug was found.
"""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

TREE = ["engine", "storage", "net", "bench", "tests", "docs", "meson.build", "meson_options.txt"]
SIM = "tests/sim"
RIG_FOLDER = "tests/crash"
RIG_TEST = "Alone.test_one_node_on_a_file_keeps_what_it_acknowledged"
RIG_RUNS = 3
RIG_TARGETS = ["thole", *(f"{RIG_FOLDER}/crash_{one}" for one in ["recorder", "replay", "writer"])]
FINDER = re.compile(r"sim( --\S+)*|(test|sanitized) \S+|rig")
# Without debug information and link-time optimization a patch builds much faster.
PLAIN = ["-Dc_args=-O2"]
SANITIZED = ["-Db_sanitize=address", "-Db_lundef=false"]
SKIPPED = 77
WORKERS = len(os.sched_getaffinity(0))


@dataclasses.dataclass
class Search:
    """One line `Found by:` of a patch, and its result."""
    patch: pathlib.Path
    file: str  # It has the bug. Later files of the patch only lose assertions that would hide it.
    finder: str
    words: list
    seed: int = None
    what: str = None  # The failure; None: the bug was not found.
    assertions_ignored: int = 0


def call(command, **options):
    return subprocess.run(command, check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace", **options)


def must(command):
    done = call(command)
    if done.returncode != 0:
        sys.exit(f"mutants: {' '.join(map(str, command))} failed:\n{done.stdout}")


def apply(patch, tree, *flags):
    must(["patch", "-p1", "-F0", "-f", "--no-backup-if-mismatch", "-d", tree, "-i", patch, *flags])


def searches_of(patch):
    text = patch.read_text(encoding="utf-8")
    lines = re.findall(r"^Found by: *(.*?)\s*$", text, re.M)
    file = re.search(r"^\+\+\+ b/(\S+)", text, re.M)
    if not (file and lines and all(FINDER.fullmatch(line) for line in lines)):
        sys.exit(f"mutants: {patch} needs a diff, and lines `Found by:` as --help shows them")
    return [Search(patch, file[1], line.split()[0], line.split()[1:]) for line in lines]


class Copy:
    """A copy of the tree with its build."""

    def __init__(self, source: pathlib.Path, scratch: pathlib.Path, options: list[str]) -> None:
        self.scratch = scratch
        self.tree = scratch / "tree"
        self.folder = scratch / "build"
        self.tree.mkdir(parents=True)
        must(["cp", "-a", *(source / name for name in TREE), self.tree])
        must(["meson", "setup", self.folder, self.tree, "--buildtype=plain", "-Dtests=true",
              *options])
        self.tests = {one["name"]: one for one in self.introspect("tests")}
        self.targets = {one["id"]: os.path.relpath(one["filename"][0], self.folder)
                        for one in self.introspect("targets")}

    def introspect(self, what):
        return json.loads((self.folder / "meson-info" / f"intro-{what}.json").read_bytes())

    def build(self, targets):
        must(["ninja", "-C", self.folder, f"-j{WORKERS}", *targets])

    @contextlib.contextmanager
    def patched(self, patch):
        apply(patch, self.tree)
        yield
        apply(patch, self.tree, "-R")

    def keep_sim(self, name):
        """Build the simulator, and return a copy that outlasts the next build."""
        self.build([SIM])
        return shutil.copy(self.folder / SIM, self.scratch / f"sim-{name}")

    def run_test(self, name):
        """The failure of a test, or None."""
        if name not in self.tests:
            sys.exit(f"mutants: Meson has no test `{name}`")
        test = self.tests[name]
        self.build([self.targets[target] for target in test["depends"]])
        try:
            done = call(test["cmd"], cwd=test["workdir"] or self.folder,
                        env=os.environ | test["env"], timeout=test["timeout"])
        except subprocess.TimeoutExpired:
            sys.exit(f"mutants: the test `{name}` has not ended within {test['timeout']} s")
        if done.returncode in (0, SKIPPED):
            return None
        case = re.search(r"^\[  FAILED  \] (\w+)$", done.stdout, re.M)
        return f"{name}: {case[1] if case else f'exit code {done.returncode}'}"

    def run_rig(self):
        """The exit code of one run, its seed, and its violation or None."""
        self.build(RIG_TARGETS)
        with tempfile.TemporaryDirectory(prefix="thole-mutants-", dir=os.getcwd()) as records:
            done = call([sys.executable, self.tree / RIG_FOLDER / "test_crash.py",
                         self.folder / "thole", self.folder / RIG_FOLDER, RIG_TEST],
                        cwd=records, env=os.environ | {"PYTHONPATH": str(self.tree / "tests")})
        seed = re.search(r"^seed (\d+)$", done.stdout, re.M)
        found = re.search(r"violation: [^:]*: (.*)$", done.stdout, re.M)
        return done.returncode, seed and int(seed[1]), found and found[1]


def search_seeds(search, sim, clean_sim, seed_count):
    flags = [*search.words, "--focus", "none"] if search.words else []
    with subprocess.Popen([sim, "--seeds", f"1:{seed_count}", *flags], text=True,
                          stderr=subprocess.PIPE) as process:
        for line in process.stderr:
            found = re.match(r"violation: seed (\d+), [^:]*: (.*)", line)
            if found and found[2].startswith("assertion") and search.file in found[2]:
                search.assertions_ignored += 1
            elif found:
                search.seed, search.what = int(found[1]), found[2]
                process.kill()
                break
    os.remove(sim)
    if search.what is not None:
        must([clean_sim, "--seeds", f"{search.seed}:1", *flags])
    elif process.returncode not in (0, 1):
        sys.exit(f"mutants: with {search.patch.name} the simulator ended with {process.returncode}")
    return search


def find_by_sim(copy, searches, seed_count):
    """The seeds of one patch run while the next ones build."""
    clean_sim = copy.keep_sim("clean") if searches else None
    with concurrent.futures.ThreadPoolExecutor(WORKERS) as pool:
        running = []
        for number, search in enumerate(searches):
            with copy.patched(search.patch):
                sim = copy.keep_sim(number)
            running.append(pool.submit(search_seeds, search, sim, clean_sim, seed_count))
            while running and running[0].done():
                yield running.pop(0).result()
        yield from (one.result() for one in running)


def find_by_tests(copy, searches):
    for name in sorted({search.words[0] for search in searches}):
        if failure := copy.run_test(name):
            sys.exit(f"mutants: a test fails without any patch: {failure}")
    for search in searches:
        with copy.patched(search.patch):
            search.what = copy.run_test(search.words[0])
        yield search


def find_by_rig(copy, searches):
    code, seed, what = copy.run_rig() if searches else (0, None, None)
    if code == SKIPPED:
        return
    if code != 0:
        sys.exit(f"mutants: the power cuts fail without any patch: seed {seed}: {what}")
    for search in searches:
        with copy.patched(search.patch):
            for _ in range(RIG_RUNS):
                _, seed, search.what = copy.run_rig()
                if search.what is not None:
                    search.seed = seed
                    break
        yield search


def find_all(source, searches, seed_count):
    """Yield each search that can run here, with its result."""
    def those_of(finder):
        return [search for search in searches if search.finder == finder]
    with tempfile.TemporaryDirectory(prefix="mutants-") as scratch:
        folder = pathlib.Path(scratch).resolve()
        copy = Copy(source, folder / "plain", PLAIN)
        yield from find_by_sim(copy, those_of("sim"), seed_count)
        yield from find_by_tests(copy, those_of("test"))
        yield from find_by_rig(copy, those_of("rig"))
        if sanitized := those_of("sanitized"):
            yield from find_by_tests(Copy(source, folder / "sanitized", SANITIZED), sanitized)


def parse(names):
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--source", type=pathlib.Path, required=True, help="the tree to copy")
    parser.add_argument("--seeds", type=int, default=2000, help="the most for one bug")
    parser.add_argument("--rig", action="store_true", help="only the bugs that power cuts find")
    parser.add_argument("--only", choices=names, metavar="NAME", action="append",
                        help="only this patch; may be repeated")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--check", action="store_true", help="only try whether each patch applies")
    options = parser.parse_args()
    if options.rig and options.only:
        parser.error("--rig and --only exclude each other")
    if options.seeds < 1:
        parser.error("--seeds must be at least 1")
    return options


def main():
    patches = sorted(pathlib.Path(__file__).resolve().parent.rglob("*.patch"))
    options = parse([patch.stem for patch in patches])
    searches = [search for patch in patches for search in searches_of(patch)
                if (patch.stem in options.only if options.only
                    else search.finder == "rig" or not options.rig)]
    for search in searches:
        apply(search.patch, options.source, "--dry-run")
    if options.check:
        return 0
    ended = []
    for search in find_all(options.source.resolve(), searches, options.seeds):
        ended.append(search)
        if not options.json:
            seed = f"seed {search.seed}: " if search.seed is not None else ""
            print(f"{search.patch.stem}: {seed}{search.what or 'not found'}", flush=True)
    if options.json:
        print(json.dumps([{"bug": one.patch.stem, "file": one.file, "seed": one.seed,
                           "what": one.what or "not found",
                           "assertions_ignored": one.assertions_ignored} for one in ended]))
    if missed := [search.patch.stem for search in ended if search.what is None]:
        sys.exit(f"mutants: not found: {', '.join(missed)}")
    print(f"mutants: {len({search.patch for search in ended})} found", file=sys.stderr)
    if left_out := [search.patch.stem for search in searches if search not in ended]:
        print(f"skipped: power cuts cannot run here, for {', '.join(left_out)}", file=sys.stderr)
        return SKIPPED
    return 0


if __name__ == "__main__":
    sys.exit(main())

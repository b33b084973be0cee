#!/usr/bin/env python3
"""lint.py: run the usual linters of one language.

    shell         shellcheck
    python        flake8, and the syntax of types; outside tests/ also mypy, which requires them
    javascript    eslint on the scripts of the report's page, and tsc on their JSDoc types
    rust          rustfmt and clippy on the crate
    go            gofmt and go vet
    java          javac with all warnings, also those about the Javadoc of public names
    clang-format  the layout of every C and C++ file
    clang-tidy    every C file that --build compiles, without the static analyzer
    analyzer      the static analyzer on those files

tests/lint_exempt.txt lists the shell and Python files that are older than this rule. Exits with 1
when a linter reports anything.
"""
import argparse
import concurrent.futures
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile

CLANG_FORMAT, CLANG_TIDY = "clang-format-22", "clang-tidy-22"
COLUMNS_MAX = 100
CRATE = os.path.join("engine", "rust")
GO_MODULE = os.path.join("engine", "go")
EXEMPT = os.path.join("tests", "lint_exempt.txt")
JAVASCRIPT_TOOLS = os.path.join("tests", "javascript")
TSC_OPTIONS = ["--allowJs", "--checkJs", "--strict", "--noEmit", "--target", "es2020",
               "--skipDefaultLibCheck", "--typeRoots", os.devnull]
OLD_TYPES = re.compile(r"\b(Optional|Union|List|Dict|Tuple|Set|FrozenSet|Type|Deque|DefaultDict)\[")


def language(path):
    """`c`, `python`, `shell`, `javascript` or None, by the ending, else by the first line."""
    if path.endswith((".c", ".h", ".cpp")):
        return "c"
    if path.endswith((".js", ".mjs", ".d.ts")):
        return "javascript"
    if path.endswith(".py"):
        return "python"
    if path.endswith(".sh"):
        return "shell"
    with open(path, "rb") as file:
        first = file.readline(200).decode("ascii", "replace").split()
    if not first or not first[0].startswith("#!"):
        return None
    starts_another = first[0].endswith(("/env", "/busybox")) and first[1:]
    program = os.path.basename(first[1] if starts_another else first[0])
    if program.startswith("python"):
        return "python"
    return "shell" if program in ("sh", "bash", "dash") else None


def find_files(root):
    """All files below `root`, without builds, and without hidden folders except .ci."""
    for folder, names, files in os.walk(root):
        names[:] = [name for name in names if name == ".ci" or
                    not name.startswith((".", "build", "thole-", "__pycache__")) and
                    os.path.join(folder, name) != os.path.join(root, CRATE, "target")]
        for name in files:
            path = os.path.join(folder, name)
            if os.path.isfile(path) and not os.path.islink(path):
                yield os.path.relpath(path, root)


def run(commands):
    """Run each command on its files. Returns 1 if one reports anything, else 0."""
    failed = False
    for command, files in commands:
        print(f"{command[0]}: {len(files)} files", flush=True)
        if files:
            failed |= subprocess.run([*command, *files], check=False).returncode != 0
    return int(failed)


def lint_javascript(files):
    """npm installs the tools outside the tree."""
    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(JAVASCRIPT_TOOLS, folder, dirs_exist_ok=True)
        subprocess.run(["npm", "ci", "--engine-strict", "--ignore-scripts", "--prefer-offline",
                        "--no-audit", "--no-fund"], cwd=folder, check=True)
        tools = os.path.join(folder, "node_modules", ".bin")
        eslint = [f"{tools}/eslint", "--config", os.path.join(folder, "eslint.config.mjs")]
        return run([(eslint, [path for path in files if path.endswith((".js", ".mjs"))]),
                    ([f"{tools}/tsc", *TSC_OPTIONS],
                     [path for path in files if not path.startswith("tests/")])])


def find_old_types(files):
    """Returns 1 if a file has a type from before Python 3.10, else 0."""
    found = False
    for path in files:
        with open(path, encoding="utf-8") as file:
            for number, line in enumerate(file, 1):
                if match := OLD_TYPES.search(line):
                    print(f"{path}:{number}: write `X | None` or `list[X]`, not {match[1]}")
                    found = True
    return int(found)


def lint_rust():
    """Debian's tools go first, because each version of clippy has other lints."""
    with tempfile.TemporaryDirectory() as folder:
        os.environ.update(PATH="/usr/bin:" + os.environ["PATH"], CARGO_TARGET_DIR=folder,
                          THOLE_LIBRARY=os.path.abspath(EXEMPT))  # Any file: clippy does not link.
        outside = [os.path.abspath(path) for path in (  # They are not in the package.
            "engine/rust/tests/tokio/service.rs", "tests/cluster/client/languages/defaults.rs",
            "tests/cluster/client/languages/driver.rs")]
        os.chdir(CRATE)
        commands = [["cargo-fmt", "--check"],
                    ["rustfmt", "--check", "--edition", "2021", *outside],
                    ["cargo-clippy", "clippy", "--frozen", "--all-targets", "--", "-Dwarnings"]]
        return int(any([subprocess.run(one, check=False).returncode for one in commands]))


def files_ending(ending):
    return sorted(os.path.abspath(path) for path in find_files(".") if path.endswith(ending))


def lint_go():
    files = files_ending(".go")
    differences = subprocess.check_output(["gofmt", "-d", *files], text=True)
    print(differences, end="")
    with tempfile.TemporaryDirectory() as folder:
        with open(os.path.join(folder, "libthole.pc"), "w", encoding="utf-8") as file:
            file.write("Name: libthole\nDescription: go vet needs only the header\nVersion: 0\n"
                       f"Cflags: '-I{os.path.abspath('engine/client')}'\n")
        # Go's cache does not notice a change of thole.h.
        os.environ.update(PKG_CONFIG_PATH=folder, GOCACHE=folder, CGO_CFLAGS="-O0",
                          PATH="/usr/bin:" + os.environ["PATH"])
        os.chdir(GO_MODULE)
        programs = [path for path in files if not path.startswith(os.getcwd() + os.sep)]
        return run((["go", "vet"], [one]) for one in ["./...", *programs]) | (differences != "")


def lint_java():
    with tempfile.TemporaryDirectory() as folder:
        javac = ["javac", "-J-XX:TieredStopAtLevel=1", "--release", "17", "-d", folder,
                 "-Xlint:all", "-Xdoclint:all/protected", "-Xdoclint/package:thole", "-Werror"]
        return run([(javac, [path for path in files_ending(".java")
                             if not path.endswith("module-info.java")])])


def lint_c(files, build, options):
    """clang-tidy. The warnings of clang itself are among its checks."""
    units = {}  # Some files are compiled for several programs; one command for each is enough.
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as file:
        for unit in json.load(file):
            path = os.path.relpath(os.path.realpath(os.path.join(unit["directory"], unit["file"])))
            if path in files:
                units.setdefault(path, unit)
    print(f"clang-tidy: {len(units)} files", flush=True)
    with tempfile.TemporaryDirectory() as folder:
        with open(os.path.join(folder, "compile_commands.json"), "w", encoding="utf-8") as file:
            json.dump(list(units.values()), file)
        command = [CLANG_TIDY, "--quiet", "-p", folder, *options]

        def check(path):
            done = subprocess.run([*command, path], stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, text=True, check=False)
            print(re.sub(r"(?m)^\d+ warnings? generated\.\n", "", done.stdout), end="", flush=True)
            return done.returncode != 0
        with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
            return int(any(list(pool.map(check, sorted(units)))) or not units)


def analyzer_options(mode):
    """Choose those checks of .clang-tidy that belong to the analyzer."""
    enabled = subprocess.check_output([CLANG_TIDY, "--list-checks"], text=True)
    checks = ",".join(["-*", *re.findall(r"clang-analyzer-\S+", enabled)])
    return [f"--checks={checks}", *(f"--extra-arg={word}" for word in
                                    ["-Xclang", "-analyzer-config", "-Xclang", f"mode={mode}"])]


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=["shell", "python", "javascript", "clang-format",
                                         "clang-tidy", "analyzer", "rust", "go", "java"])
    parser.add_argument("--root", default=os.path.join(os.path.dirname(__file__), ".."))
    parser.add_argument("--build", default="build-clang", help="a folder configured for clang")
    parser.add_argument("--shallow", action="store_true", help="the analyzer follows fewer calls")
    arguments = parser.parse_args()
    os.chdir(arguments.root)
    whole = {"rust": lint_rust, "go": lint_go, "java": lint_java}
    if arguments.what in whole:
        return whole[arguments.what]()
    with open(EXEMPT, encoding="utf-8") as file:
        exempt = {line.strip() for line in file if not line.startswith("#")}
    found = {"c": [], "python": [], "shell": [], "javascript": []}
    for path in sorted(find_files(".")):
        if path not in exempt and language(path):
            found[language(path)].append(path)
    if arguments.what == "shell":
        return run([(["shellcheck", "--external-sources"], found["shell"])])
    if arguments.what == "python":
        typed = [path for path in found["python"] if not path.startswith("tests/")]
        return find_old_types(found["python"]) | run([
            (["flake8", "--isolated", f"--max-line-length={COLUMNS_MAX}"], found["python"]),
            (["mypy", "--strict", "--no-error-summary", "--scripts-are-modules",
              "--cache-dir", os.devnull], typed)])
    if arguments.what == "javascript":
        return lint_javascript(found["javascript"])
    if arguments.what == "clang-format":
        return run([([CLANG_FORMAT, "--dry-run", "-Werror"], found["c"])])
    options = (["--checks=-clang-analyzer-*"] if arguments.what == "clang-tidy" else
               analyzer_options("shallow" if arguments.shallow else "deep"))
    return lint_c(set(found["c"]), arguments.build, options)


if __name__ == "__main__":
    sys.exit(main())

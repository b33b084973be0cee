#!/usr/bin/env python3
"""lint.py: run the usual linters on Python, shell and JavaScript files.

Usage: tests/lint.py [--root DIR] [--javascript]

Shell files go to shellcheck and Python files to flake8. Python files outside tests/ also need type
annotations, which mypy checks. tests/lint_exempt.txt lists the files that are older than this rule.
With --javascript the scripts of the report's page go to eslint, and their JSDoc types to tsc. These
two need Node.js, so only the suite `long` runs them.
Exits with 1 when a linter reports anything.
"""
import argparse
import json
import os
import subprocess
import sys
import tempfile

COLUMNS_MAX = 100
EXEMPT = os.path.join("tests", "lint_exempt.txt")
# The scripts of a page share their names. tsc sees them together, so it finds the unknown ones.
ESLINT_RULES = {"no-undef": "off", "no-unused-vars": ["error", {"vars": "local"}],
                "max-len": ["error", COLUMNS_MAX], "eqeqeq": "error", "prefer-const": "error",
                "curly": "error", "semi": "error", "max-lines-per-function": ["error", 70]}
ESLINT = {"extends": "eslint:recommended", "parserOptions": {"ecmaVersion": 2020},
          "rules": ESLINT_RULES}
TSC = ["tsc", "--allowJs", "--checkJs", "--strict", "--noEmit", "--target", "es2020",
       "--skipDefaultLibCheck", "--typeRoots", os.devnull]


def language(path):
    """`python`, `shell`, `javascript` or None, by the file's ending, else by its first line."""
    if path.endswith((".js", ".d.ts")):
        return "javascript"
    if path.endswith(".py"):
        return "python"
    if path.endswith(".sh"):
        return "shell"
    with open(path, "rb") as file:
        first = file.readline(200).decode("ascii", "replace").split()
    if not first or not first[0].startswith("#!"):
        return None
    program = os.path.basename(first[1] if first[0].endswith("/env") and first[1:] else first[0])
    if program.startswith("python"):
        return "python"
    return "shell" if program in ("sh", "bash", "dash") else None


def find_files(root):
    """All files below `root`, without builds, and without hidden folders except .ci."""
    for folder, names, files in os.walk(root):
        names[:] = [name for name in names if name == ".ci" or
                    not name.startswith((".", "build", "thole-", "__pycache__"))]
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
    # Only Debian's own Node.js looks there for the modules of Debian's eslint.
    os.environ["NODE_PATH"] = "/usr/share/nodejs"
    with tempfile.NamedTemporaryFile("w", suffix=".json") as config:
        json.dump(ESLINT, config)
        config.flush()
        scripts = [path for path in files if path.endswith(".js")]
        eslint = ["eslint", "--no-eslintrc", "--format", "unix", "--config", config.name]
        return run([(eslint, scripts), (TSC, files)])


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--root", default=os.path.join(os.path.dirname(__file__), ".."))
    parser.add_argument("--javascript", action="store_true", help="instead of Python and shell")
    arguments = parser.parse_args()
    os.chdir(arguments.root)
    with open(EXEMPT, encoding="utf-8") as file:
        exempt = {line.strip() for line in file if not line.startswith("#")}
    found = {"python": [], "shell": [], "javascript": []}
    for path in sorted(find_files(".")):
        if path not in exempt and language(path):
            found[language(path)].append(path)
    if arguments.javascript:
        return lint_javascript(found["javascript"])
    typed = [path for path in found["python"] if not path.startswith("tests/")]
    return run([
        (["shellcheck", "--external-sources"], found["shell"]),
        (["flake8", "--isolated", f"--max-line-length={COLUMNS_MAX}"], found["python"]),
        (["mypy", "--strict", "--no-error-summary", "--cache-dir", os.devnull], typed)])


if __name__ == "__main__":
    sys.exit(main())

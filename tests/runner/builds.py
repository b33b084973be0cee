"""Configuring and building in a build folder."""
import json
import os
import shlex

from . import CPUS, ROOT

CONFIGURED = ["build.ninja", "meson-info/intro-tests.json"]
# Each optional target, its option, and a command that succeeds if what it needs is there.
OPTIONAL = [("thole-libraft", "libraft", "pkg-config --exists 'raft >= 0.15 raft < 0.16 libuv'"),
            ("thole-jni", "java", "javac --release 17 -version >/dev/null 2>&1")]


def introspect(build, what):
    with open(os.path.join(build.path, "meson-info", f"intro-{what}.json"), "rb") as file:
        return json.load(file)


def uses_clang(build):
    return any("clang" in os.path.basename(word) for target in introspect(build, "targets")
               for sources in target["target_sources"] if sources.get("language") == "c"
               for word in sources["compiler"])


def configure_command(build):
    """The shell command that gives the folder its tests and brings its description up to date."""
    folder = shlex.quote(build.path)
    options = shlex.join(["-Dtests=true", "-Dwerror=true", *build.options])
    if not all(os.path.exists(os.path.join(build.path, name)) for name in CONFIGURED):
        # After an interrupted setup, coredata.dat would make Meson call the folder configured.
        linker = f" CC_LD={build.linker}" if build.linker else ""
        return (f"test -f {folder}/{CONFIGURED[0]} -a -f {folder}/{CONFIGURED[1]} || "
                f"{{ rm -f {folder}/meson-private/coredata.dat && CC={build.compiler}{linker} "
                f"meson setup {folder} {shlex.quote(ROOT)} {options}; }}")
    if build.compiler == "gcc" and uses_clang(build):  # bench/quickstart.sh may have chosen it.
        remedy = f"{build.folder}/ uses clang, but the tests need gcc there. Remove that folder."
        return f"{{ echo {shlex.quote(remedy)}; false; }}"
    # bench/quickstart.sh configures without both options. And an optional package may have come.
    values = {option["name"]: option["value"] for option in introspect(build, "buildoptions")}
    targets = {one["name"] for one in introspect(build, "targets")}
    tests = [test for target, option, test in OPTIONAL
             if target not in targets and values.get(option) != "disabled"]
    if not values["tests"] or not values["werror"]:
        return f"meson setup --reconfigure {folder} {shlex.quote(ROOT)} {options}"
    if tests:
        return (f"if {' || '.join(tests)}; then "
                f"meson setup --reconfigure {folder} {shlex.quote(ROOT)}; "
                f"else ninja -C {folder} build.ninja; fi")
    return f"ninja -C {folder} build.ninja"


def ninja_command(build, targets):
    return shlex.join(["ninja", "-C", build.path, "-j", str(CPUS), "--quiet", *sorted(targets)])


def exclusive(script):
    """The command that runs a shell script while no other run builds in this source tree."""
    return ["flock", "--close", ROOT, "sh", "-c", script]


def build_command(build, targets):
    """The command that configures the folder and builds these files of it."""
    steps = [configure_command(build), *([ninja_command(build, targets)] if targets else [])]
    return exclusive(" && ".join(steps))

"""The commands of a Containerfile and a Compose file, run with namespaces and no container engine.

An image is a folder, and its base a clean Debian. An unknown instruction or key fails the test.
"""
import dataclasses
import json
import os
import re
import shlex
import subprocess
from pathlib import Path
from typing import Any

import harness
from harness.network import Network
from harness.platforms import debian_root
from harness.platforms.debian_root import APART, run

SETTINGS = {"USER", "WORKDIR", "ENV", "EXPOSE", "ENTRYPOINT"}
APPLIED = {"entrypoint", "command", "depends_on", "healthcheck", "volumes", "read_only", "cap_drop",
           "security_opt"}
# `ulimits` is not allowed, because an engine may lack the right to raise a limit.
ONLY_FOR_ENGINES = {"image", "pull_policy", "restart", "profiles", "expose"}


@dataclasses.dataclass
class Image:
    root: str
    settings: dict[str, str]  # Those of SETTINGS.


def build(containerfile: str, context: str, base: str) -> dict[str, Image]:
    """Returns the stages by name; the last one is "image". Their folders lie beside `base`."""
    text = Path(containerfile).read_text(encoding="ascii").replace("\\\n", "")
    stages: dict[str, Image] = {}
    for instruction, rest in re.findall(r"(?m)^(\w+) (.*)$", text):
        if instruction == "FROM":
            name = rest.partition(" AS ")[2] or "image"
            stage = stages[name] = Image(f"{base}-{name}", {})
            run("cp", "--archive", base, stage.root)
        elif instruction == "COPY":
            *flags, source, target = rest.split()
            origin = stages[flags[0].removeprefix("--from=")].root if flags else context
            run("sh", "-c", f'cp --archive ./{source} "$0"', stage.root + target, cwd=origin)
        elif instruction == "RUN":
            debian_root.enter(stage.root, shlex.join(["sh", "-c", rest]), network="machine")
        else:
            assert instruction in SETTINGS - set(stage.settings), instruction
            stage.settings[instruction] = rest
    return stages


def first_process(unshare: subprocess.Popen[str]) -> int:
    """The id by which this namespace knows process 1 of `unshare --pid --fork`."""
    children = Path(f"/proc/{unshare.pid}/task/{unshare.pid}/children")
    return int(harness.wait_for(children.read_text, "process 1 exists"))


class Compose:
    """Each service has a host with its name. The volumes are in `folder`."""

    def __init__(self, path: str, image: Image, folder: str) -> None:
        self.path = path
        self.image = image
        self.folder = folder
        # Debian's Python has python3-yaml, and the one that runs the tests may not.
        self.file = json.loads(run("/usr/bin/python3", "-c", "import json, sys, yaml; "
                                   "print(json.dumps(yaml.safe_load(open(sys.argv[1]))))", path))
        self.services: dict[str, dict[str, Any]] = self.file["services"]
        self.network = Network(self.services)
        self.running: dict[str, subprocess.Popen[str]] = {}
        Path(image.root, "etc/hosts").write_text(
            "".join(f"{self.network.address(name)} {name}\n" for name in self.services), "ascii")

    def close(self) -> None:
        for process in self.running.values():
            process.kill()
            process.wait()
        self.network.close()

    def mount(self, volume: str) -> str:
        """The command that mounts it. A new named volume is a copy of the image's folder."""
        name, target, *mode = volume.split(":")
        is_named = name in self.file["volumes"]
        source = os.path.join(self.folder if is_named else os.path.dirname(self.path), name)
        if is_named and not os.path.exists(source):
            run("cp", "--archive", self.image.root + target, source)
        return shlex.join(["mount", "-o", ",".join(["bind", *mode]), source, f".{target}"])

    def place(self, name: str) -> harness.Place:
        """A command there is process 1 of a new container of this service."""
        service = self.services[name]
        assert set(service) <= APPLIED | ONLY_FOR_ENGINES, set(service)
        assert service["read_only"] and service["cap_drop"] == ["ALL"]
        script = ['mount --bind "$0" "$0"', 'cd "$0"', "mount -t proc proc proc",
                  "mount -o bind,ro proc/sys proc/sys", "mount -t sysfs -o ro sysfs sys",
                  *map(self.mount, service["volumes"]), "pivot_root . mnt", "umount -l mnt",
                  "mount -o remount,bind,ro /", f"cd {self.image.settings.get('WORKDIR', '/')}",
                  'exec "$@"']
        no_io_uring = ["python3", str(Path(harness.__file__).parent / "disks/forbid.py"), "EPERM"]
        user, group = self.image.settings["USER"].split(":")
        return harness.Place([
            *self.network[name].prefix,
            *([] if "seccomp=unconfined" in service.get("security_opt", []) else no_io_uring),
            *APART, "sh", "-ec", "\n".join(script), self.image.root,
            "env", "--ignore-environment", "PATH=/usr/bin", self.image.settings["ENV"],
            "setpriv", f"--reuid={user}", f"--regid={group}", "--clear-groups", "--no-new-privs",
            "--bounding-set=-all", "--pdeathsig=KILL"])

    def prepare(self, name: str) -> list[str]:
        """Run the services that this one waits for. Returns its entry point."""
        service = self.services[name]
        for other, wait in service.get("depends_on", {}).items():
            assert wait == {"condition": "service_completed_successfully"}, wait
            self.run(other, *self.services[other]["command"]).check_returncode()
        return list(service.get("entrypoint", json.loads(self.image.settings["ENTRYPOINT"])))

    def run(self, name: str, *words: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        done: subprocess.CompletedProcess[str] = self.place(name).run(
            *self.prepare(name), *words, input=stdin, text=True, capture_output=True)
        return done

    def up(self) -> None:
        awaited = {name for service in self.services.values()
                   for name in service.get("depends_on", {})}
        for name, service in self.services.items():
            if "profiles" not in service and name not in {*self.running, *awaited}:
                self.running[name] = self.place(name).popen(
                    *self.prepare(name), *service["command"], text=True, stdin=subprocess.DEVNULL)

    def stop(self, name: str, number: int) -> int:
        """Send a signal to process 1, and return its exit code."""
        os.kill(first_process(self.running[name]), number)
        self.running[name].wait(harness.PATIENCE_S)
        return self.running.pop(name).returncode

    def is_healthy(self, name: str) -> bool:
        kind, *words = self.services[name]["healthcheck"]["test"]
        assert kind == "CMD"
        return bool(self.place(name).run(*words, capture_output=True).returncode == 0)

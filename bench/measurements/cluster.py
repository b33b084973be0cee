"""Nodes as processes, with their files in a new folder of the working directory."""
import contextlib
import dataclasses
import pathlib
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from typing import Any

from .built import LOAD
from .key_file import draw_keys
from .processes import PATIENCE_S, Failed, call, call_json, running

PORT_BASE = 7000
ENDLESS = 1 << 40  # Records.


@dataclasses.dataclass
class Cluster:
    """In `host` and in the flags of a start, {} stands for the number of the node."""
    build: pathlib.Path
    count: int = 3
    durability: str = "dsync"
    log_mib: int = 128
    host: str = "127.0.0.1"
    port_base: int = PORT_BASE
    like_services: bool = False  # Each node has its own session.
    raft: str = "election = 1s-2s\nheartbeat = 15ms\n"  # A pause of the host causes no election.
    groups: int = 1
    devices: Sequence[str] = ()  # One for each node of each group, in place of the files.
    places: Sequence[Sequence[str]] = ()  # For each node, the words that run it on its host.

    def __post_init__(self) -> None:
        self.thole = self.build / "thole"
        self.nodes = range(1, self.count + 1)
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=".")).resolve()
        self.keys = draw_keys(self.folder)
        self.config = self.write("cluster.ini", self.nodes, self.host, self.durability)
        for number, device in enumerate(self.devices):
            group, place = divmod(number, self.count)
            (self.folder / f"n{place + 1}{f'.{group}' if group else ''}").symlink_to(device)
        for node in self.nodes if self.durability == "dsync" else []:
            call(self.thole, "format", "-c", self.config, "--node", node)

    def change_mode(self, mode: str) -> None:
        """Give the stopped nodes, and their clients, one of key_file.MODES."""
        self.keys = draw_keys(self.folder, mode)
        self.write(self.config.name, self.nodes, self.host, self.durability)
        for node in self.nodes if self.durability == "dsync" else []:
            call(self.thole, "key", "forget", "-c", self.config, "--node", node)

    def address(self, node: int) -> str:
        return f"{self.host.format(node)}:{self.port_base + node}"

    def write(self, name: str, nodes: Sequence[int], host: str, durability: str) -> pathlib.Path:
        sections = "".join(f"[node {node}]\naddress = {host.format(node)}:{self.port_base + node}\n"
                           f"data = n{node}\n" for node in nodes)
        groups = f"groups = {self.groups}\n" if self.groups > 1 else ""
        (self.folder / name).write_text(
            f"[cluster]\nid = 1\n{self.keys}{groups}{sections}"
            f"[storage]\ndurability = {durability}\n"
            f"size = {self.log_mib}MiB\nsegment = 4MiB\nretention = {self.log_mib * 5 // 8}MiB\n"
            f"[raft]\nscrub = 0\n{self.raft}", encoding="ascii")
        return self.folder / name

    @contextlib.contextmanager
    def serving(self, flags: str = "", before: Sequence[object] = (),
                loses_node: bool = False) -> Iterator[list[int]]:
        """Yield the nodes' process ids once they are healthy. `before` precedes each command."""
        messages = self.folder / "messages"
        with contextlib.ExitStack() as stack, messages.open("wb") as file:
            started = [stack.enter_context(running(
                *(self.places[node - 1] if self.places else ()), *before, self.thole, "start", "-c",
                self.config, "--node", node, *flags.format(node).split(), stderr=file,
                own_session=self.like_services))
                for node in self.nodes]

            def require(holds: bool, ended_max: int = 0) -> None:
                if not holds or sum(process.poll() is not None for process in started) > ended_max:
                    raise Failed(f"the nodes do not serve: {messages.read_text('utf-8')[-2000:]}")
            with running(*before, self.thole, "check", "-c", self.config, "--wait",
                         f"{PATIENCE_S}s") as check:
                while check.returncode is None:
                    with contextlib.suppress(subprocess.TimeoutExpired):
                        check.wait(0.1)
                    require(not check.returncode)
            yield [process.pid for process in started]
            require(True, loses_node)

    def load_command(self, seconds: Any, *words: object, config: pathlib.Path | None = None,
                     touches_memory: bool = True) -> list[object]:
        """The command for a load of bench/speed/library_load.c."""
        return [self.build / LOAD, *([] if touches_memory else ["--untouched"]),
                config or self.config, int(seconds * 1000), *words]

    def load(self, seconds: float, *words: object, config: pathlib.Path | None = None,
             before: Sequence[object] = (), touches_memory: bool = True) -> Any:
        return call_json(*before, *self.load_command(seconds, *words, config=config,
                                                     touches_memory=touches_memory))


def mb_per_s(load: Any) -> float:
    return float(load["bytes"] * 1000 / load["ns"])

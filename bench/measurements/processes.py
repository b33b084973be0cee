"""Run programs, so that none outlives the measurement."""
import contextlib
import json
import subprocess
from collections.abc import Iterator
from typing import IO, Any

PATIENCE_S = 120
STOP_S = 10


class Failed(Exception):
    """A measurement has no result. The text says why."""


def finish(command: tuple[object, ...], stdin: str, good: tuple[int, ...]) -> tuple[str, str]:
    """Returns the program's output, and a message for the case that the output is useless."""
    with running(*command, stdin=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        output, errors = (data.decode(errors="replace")
                          for data in process.communicate(stdin.encode()))
    message = (f"{' '.join(map(str, command))}: exit code {process.returncode}: "
               f"{(errors.strip() or output.strip())[-2000:]}")
    if process.returncode in (126, 127):  # The program cannot be started.
        raise OSError(message)
    if process.returncode not in good:
        raise Failed(message)
    return output, message


def call(*command: object, stdin: str = "", good: tuple[int, ...] = (0,)) -> str:
    return finish(command, stdin, good)[0]


def call_json(*command: object, good: tuple[int, ...] = (0,)) -> Any:
    output, message = finish(command, "", good)
    try:
        return json.loads(output[output.index("{"):])  # fio prints its notes first.
    except ValueError as error:
        raise Failed(f"no result from {message}") from error


@contextlib.contextmanager
def running(*command: object, stdin: int = subprocess.DEVNULL, own_session: bool = False,
            stderr: int | IO[bytes] = subprocess.DEVNULL) -> Iterator[subprocess.Popen[bytes]]:
    """The process gets one SIGTERM when the block or this program ends, and no Ctrl-C besides.
    A session of its own is also a scheduler group of its own (docs/operating/cpu.md)."""
    with subprocess.Popen(["setpriv", "--pdeathsig", "TERM", "--", *map(str, command)],
                          stdin=stdin, stdout=subprocess.PIPE, stderr=stderr,
                          process_group=None if own_session else 0,
                          start_new_session=own_session) as process:
        try:
            yield process
        finally:
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(STOP_S)
            process.kill()


def await_line(process: subprocess.Popen[bytes], words: str) -> str:
    """Return the first line of a server's output that has these words."""
    said = ""
    for line in process.stdout or []:
        said += line.decode(errors="replace")
        if words in said:
            return said.splitlines()[-1]
    raise Failed(f"a server has ended before it said `{words}`: {said.strip()[-500:]}")

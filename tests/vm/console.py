"""`console GUEST` in the shell of up.sh: the shell on a guest's serial port.

With a terminal it connects that until Ctrl-]. Otherwise the guest runs the input as a script, whose
output and exit code are those of this program."""
import base64
import os
import pathlib
import re
import select
import socket
import sys
import termios
import tty

LEAVE = b"\x1d"  # Ctrl-]
ANSWER_SECONDS = 60  # For the shell's first answer. QEMU lets a second connection wait.


def connect_terminal(guest: socket.socket) -> int:
    guest.sendall(b"\n")
    before = termios.tcgetattr(0)
    try:
        tty.setraw(0)
        while True:
            for ready in select.select([0, guest], [], [])[0]:
                data = guest.recv(4096) if ready is guest else os.read(0, 4096)
                if not data or ready == 0 and LEAVE in data:
                    return 0
                if ready is guest:
                    os.write(1, data)
                else:
                    guest.sendall(data)
    finally:
        termios.tcsetattr(0, termios.TCSADRAIN, before)


def run_script(guest: socket.socket, script: bytes) -> int:
    """The shell echoes what it reads, so the script is encoded, and its output has two marks."""
    mark = os.urandom(8).hex().encode()
    lines = guest.makefile("rb")
    guest.settimeout(ANSWER_SECONDS)
    for line in [b": >/tmp/script", *(b"echo %s >>/tmp/script" % part
                                      for part in base64.encodebytes(script).split())]:
        guest.sendall(b"%s; echo %s''ok\n" % (line, mark))
        any(mark + b"ok" in answer for answer in lines)
    guest.sendall(b"echo %s''go; sh -c \"$(base64 -d /tmp/script)\" </dev/null; echo %s''end $?\n"
                  % (mark, mark))
    any(mark + b"go" in answer for answer in lines)
    guest.settimeout(None)
    for line in lines:
        end = re.search(mark + rb"end (\d+)", line)
        sys.stdout.buffer.write(line[:end.start()] if end else line.replace(b"\r\n", b"\n"))
        sys.stdout.buffer.flush()
        if end:
            return int(end[1])
    raise ConnectionResetError("the guest has ended")


def main(folder: pathlib.Path, arguments: list[str]) -> int:
    names = sorted(path.name.removesuffix("-guest") for path in folder.glob("*-guest"))
    if len(arguments) != 1 or arguments[0] not in names:
        print(f"console: give one of {', '.join(names)}", file=sys.stderr)
        return 2
    try:
        with socket.socket(socket.AF_UNIX) as guest:
            guest.connect(str(folder / f"{arguments[0]}-guest/console"))
            if os.isatty(0):
                return connect_terminal(guest)
            return run_script(guest, sys.stdin.buffer.read())
    except OSError as error:
        print(f"console: {arguments[0]} is down, or its console is in use: {error}",
              file=sys.stderr)
        return 3
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1]), sys.argv[2:]))

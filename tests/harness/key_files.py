"""Key files and their lines. Tests import these names from keys.py."""
import os
import random

from harness.options import SEED

ROLES = ["reader", "writer", "admin", "node"]
PLAIN = ["send plain", "accept plain node"]


def line(name, role):
    """The same name gives the same key."""
    return f"{name} {role} {random.Random(f'{SEED} {name}').randbytes(32).hex()}"


LINES = {role: line(role, role) for role in ROLES}
ALL = [LINES[role] for role in reversed(ROLES)]
UNENCRYPTED = [*ALL, "encrypt off"]


def write(path, lines, mode=0o600):
    """Replace a key file at once. Returns its path."""
    with open(os.open(path + ".new", os.O_WRONLY | os.O_CREAT, 0o600), "wb") as out:
        out.write("".join(text + "\n" for text in lines).encode())
        os.fchmod(out.fileno(), mode)
    os.replace(path + ".new", path)
    return path


def environment(path):
    """For a process with this key file; None: without one."""
    return {**os.environ, "THOLE_KEYS": path or ""}

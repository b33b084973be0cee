"""The keys of the clusters that the measurements start."""
import os
import pathlib
import secrets

VARIABLE, NONE = "THOLE_KEYS", "none"
# The line that a mode adds to the key. With `encrypt` an older build encrypts too.
MODES = {"plain": "", "authenticated": "encrypt off\n", "encrypted": "encrypt\n"}


def are_keys_off() -> bool:
    return os.environ.get(VARIABLE, "").strip().lower() == NONE


def ignore_users_cluster() -> None:
    """Remove the variables that belong to it. THOLE_KEYS=none stays, and turns all keys off."""
    for name in "THOLE_NET", "THOLE_CONFIG", *([] if are_keys_off() else [VARIABLE]):
        os.environ.pop(name, None)


def draw_keys(folder: pathlib.Path, mode: str = "encrypted") -> str:
    """Write a new key into this folder, and return the line for a configuration there."""
    if mode == "plain":
        return f"keys = {NONE}\n"
    path = folder / "cluster.keys"
    path.touch(0o600)
    path.write_text(f"nodes node {secrets.token_hex(32)}\n{MODES[mode]}", "ascii")
    return f"keys = {path.name}\n"

"""The build backend for pip: meson-python, with a wheel that serves every version of Python.

meson-python takes libthole for an extension module, and tags the wheel for the Python that builds
it. But the package loads the library with ctypes, so only the platform matters.
"""
import base64
import hashlib
import importlib
import pathlib
import re
import zipfile
from typing import Any

mesonpy = importlib.import_module("mesonpy")


def __getattr__(name: str) -> Any:
    """The other hooks are those of meson-python."""
    return getattr(mesonpy, name)


def build_wheel(wheel_directory: str, config_settings: Any = None,
                metadata_directory: str | None = None) -> str:
    built = pathlib.Path(wheel_directory,
                         mesonpy.build_wheel(wheel_directory, config_settings, metadata_directory))
    release, _, _, platform = built.stem.rsplit("-", 3)
    tag = f"py3-none-{platform}"
    with zipfile.ZipFile(built) as archive:
        members = archive.infolist()
        contents = {member.filename: archive.read(member) for member in members}
    set_tag(contents, f"{release}.dist-info", tag)
    built.unlink()
    name = f"{release}-{tag}.whl"
    with zipfile.ZipFile(built.with_name(name), "w") as archive:
        for member in members:
            archive.writestr(member, contents[member.filename])
    return name


def set_tag(contents: dict[str, bytes], folder: str, tag: str) -> None:
    """Change the file WHEEL, and its checksum in RECORD."""
    wheel, record = f"{folder}/WHEEL", f"{folder}/RECORD"
    contents[wheel] = re.sub("(?m)^Tag: .*", f"Tag: {tag}", contents[wheel].decode()).encode()
    digest = base64.urlsafe_b64encode(hashlib.sha256(contents[wheel]).digest()).decode()
    line = f"{wheel},sha256={digest.rstrip('=')},{len(contents[wheel])}"
    contents[record] = re.sub(f"(?m)^{re.escape(wheel)},.*", line,
                              contents[record].decode()).encode()

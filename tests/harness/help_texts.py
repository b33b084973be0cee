"""The commands and flags that the program's help texts show."""
import functools
import re

from harness import thole


@functools.cache
def commands():
    """The names of all commands, as `thole --help` lists them."""
    return re.findall(r"^  ([a-z]+(?: [a-z-]+)?) +[A-Z]", thole("--help").stdout, re.M)


@functools.cache
def flags(command):
    """Of each long flag of a command its short form and the name of its value, or "" for none:
    {"--config": ("-c", "FILE")}."""
    shown = thole(*command.split(), "--help").stdout
    found = re.findall(r"^ {2,6}(?:(-\S), +)?(--[a-z-]+)(?:=(\S+))?", shown, re.M)
    return {flag: (short, value) for short, flag, value in found}

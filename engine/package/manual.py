#!/usr/bin/env python3
"""manual.py: write the manual pages of thole from the texts that there are.

Usage: manual.py THOLE VERSION CONFIGURATION MAN1 MAN5

thole.1 lists the commands by task. Each has a page of its own, and a group shares one: thole-lab.1
has all of `thole lab`. Their texts are those of `--help`, so a page cannot fall behind the program.
thole-configuration.5 is the file CONFIGURATION, which is Markdown. The folders MAN1 and MAN5 are
made anew. reference.py writes the same help texts as Markdown.
"""
import dataclasses
import os
import re
import shutil
import subprocess
import sys

# No line of a help text is broken, so every option and every paragraph is one line.
ENVIRONMENT = {**os.environ, "ARGP_HELP_FMT": "rmargin=9999", "LC_ALL": "C"}
COMMAND = re.compile(r"^  ([a-z-]+(?: [a-z-]+)?) +(\S.*)$", re.MULTILINE)
OPTION = re.compile(r"^ {2,6}((?:-\S+, )*-\S+)(?: +(\S.*))?$")
HEADING = re.compile(r"^ \S.*:$")  # Of a group of options.
OPTIONS_OF_ARGP = "Mandatory or optional arguments to long options"
CELL_WIDE = 24  # Columns of a table with longer cells share the width and are broken into lines.


@dataclasses.dataclass
class Help:
    """The parts of a command's help text."""

    usage: list[str]
    about: list[str]  # Paragraphs before the options.
    options: list[tuple[str, str]]  # Names and text; a heading has no names.
    notes: list[str]  # Paragraphs behind them. Lines with an indent are to be shown as they are.


@dataclasses.dataclass
class Overview:
    """The paragraphs of `thole --help`."""

    usage: str
    about: str
    tasks: dict[str, list[tuple[str, str]]]  # Names and summaries of the commands, by heading.
    exit_codes: list[tuple[str, str]]
    example: list[str]


def read_help(program: str, *arguments: str) -> str:
    return subprocess.run([program, *arguments, "--help"], env=ENVIRONMENT, check=True, text=True,
                          capture_output=True).stdout


def parse_overview(text: str) -> Overview:
    usage, about, *tasks, codes, example = text.split("\n\n")
    return Overview(usage.removeprefix("Usage: "), about.replace("\n", " "),
                    {task.split(":\n")[0]: COMMAND.findall(task) for task in tasks},
                    re.findall(r"(\d+) ([^;]+)", codes.replace("\n", " ").rstrip(".")),
                    example.splitlines())


def parse_help(text: str) -> Help:
    found = Help([], [], [], [])
    for line in text.splitlines():
        usage = re.match(r"^(?:Usage:|  or: ) *(.*)$", line)
        option = OPTION.match(line)
        if usage and not found.options:
            found.usage.append(usage.group(1))
        elif option:
            found.options.append((option.group(1), option.group(2) or ""))
        elif found.options and not found.notes and HEADING.match(line):
            found.options.append(("", line.strip()))
        elif found.options and not found.notes and re.match(r"^ {10,}\S", line):
            found.options[-1] = (found.options[-1][0], line.strip())
        elif line and not line.startswith(OPTIONS_OF_ARGP):
            (found.notes if found.options else found.about).append(line)
    if not found.usage or not found.options:
        raise SystemExit(f"manual.py: a help text without usage or options:\n{text}")
    return found


def escape(text: str) -> str:
    """Text for troff: `code` is bold, and no character of it has a meaning."""
    text = text.replace("\\", r"\e").replace("-", r"\-").replace("'", r"\(aq")
    text = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", text)  # A link of Markdown.
    text = re.sub(r"`([^`]*)`", r"\\fB\1\\fP", text).replace("`", r"\(ga")
    return r"\&" + text if text.startswith(".") else text


def paragraphs(lines: list[str]) -> list[str]:
    """Text as it flows, and indented lines as they are."""
    made = []
    verbatim = False
    for line in lines:
        if line.startswith(" ") != verbatim:
            made.append(".EE\n.RE" if verbatim else ".PP\n.RS 4\n.EX")
            verbatim = not verbatim
        made.append(escape(line[2:]) if verbatim else ".PP\n" + escape(line))
    return made + ([".EE\n.RE"] if verbatim else [])


def describe(command: Help) -> list[str]:
    made = paragraphs(command.about)
    for names, text in command.options:
        made += [".TP", r"\fB" + escape(names) + r"\fP"] if names else [".PP"]
        made.append(escape(text))
    return made + paragraphs(command.notes)


def page(name: str, about: str, version: str, body: list[str], section: int = 1) -> str:
    head = [r"""'\" t""", f'.TH {name.upper()} {section} "" "thole {version}" "thole"',
            ".ad l", ".SH NAME", escape(name) + r" \- " + escape(about)]
    return "\n".join(head + body) + "\n"


def synopsis(usages: list[str]) -> list[str]:
    made = [".SH SYNOPSIS", ".nf"]
    for usage in usages:
        program, *rest = usage.split(" [", 1)
        made.append(r"\fB" + escape(program) + r"\fP" + "".join(" [" + escape(r) for r in rest))
    return [*made, ".fi"]


def page_of_group(program: str, version: str, group: str, commands: dict[str, str]) -> str:
    """The page of a group, or of a command that is alone."""
    helps = {name: parse_help(read_help(program, *name.split())) for name in commands}
    body = synopsis([usage for found in helps.values() for usage in found.usage])
    body.append(".SH DESCRIPTION")
    for name, found in helps.items():
        if len(helps) > 1:
            body.append(f'.SS "thole {escape(name)}"')
        body += describe(found)
    body += [".SH SEE ALSO", ".BR thole (1),", r".BR thole\-configuration (5)"]
    about = next(iter(commands.values()))
    if len(commands) > 1:
        about = f"thole {group} " + ", ".join(name.split()[1] for name in commands)
    return page(f"thole-{group}", about, version, body)


def page_of_program(overview: Overview, version: str) -> str:
    body = synopsis([overview.usage])
    body += [".SH DESCRIPTION", escape(overview.about), *paragraphs(overview.example),
             ".SH COMMANDS"]
    for heading, commands in overview.tasks.items():
        body.append(f'.SS "{escape(heading)}"')
        for name, summary in commands:
            body += [".TP", rf"\fBthole {escape(name)}\fP",
                     rf"{escape(summary)}: \fBthole\-{escape(name.split()[0])}\fP(1)"]
    body.append(".SH EXIT STATUS")
    for code, meaning in overview.exit_codes:
        body += [".TP", rf"\fB{code}\fP", escape(meaning)]
    body += [".SH SEE ALSO", r".BR thole\-configuration (5)"]
    return page("thole", "a durable replicated log", version, body)


def table(lines: list[str]) -> list[str]:
    """A table of Markdown for the preprocessor tbl."""
    rows = [[cell.strip() for cell in line.strip("|").split("|")] for line in lines]
    del rows[1]  # The line below the head.
    wide = [max(map(len, column)) > CELL_WIDE for column in zip(*rows)]
    made = [".TS", " ".join("lb" for _ in wide),
            " ".join("lx" if is_wide else "l" for is_wide in wide) + "."]
    for row in rows:
        made.append("\t".join(f"T{{\n{escape(cell)}\nT}}" if is_wide else escape(cell)
                              for cell, is_wide in zip(row, wide)))
    return [*made, ".TE"]


def from_markdown(text: str) -> list[str]:
    """Headings, paragraphs, lists, tables and code, which stand apart by empty lines."""
    made = []
    for block in text.strip().split("\n\n"):
        lines = block.splitlines()
        if block.startswith("## "):
            made.append(f'.SH "{escape(block[3:].upper())}"')
        elif block.startswith("|"):
            made += table(lines)
        elif block.startswith("```"):
            made += paragraphs(["  " + line for line in lines[1:-1]])
        elif block.startswith("- "):
            for item in re.split(r"\n(?=- )", block):
                made += [r".IP \(bu 2", escape(" ".join(item[2:].split()))]
        else:
            made += paragraphs([" ".join(lines)])
    return made


def write(folder: str, pages: dict[str, str]) -> None:
    shutil.rmtree(folder, ignore_errors=True)
    os.mkdir(folder)
    for name, text in pages.items():
        with open(os.path.join(folder, name), "w", encoding="utf-8") as out:
            out.write(text)


def main() -> None:
    program, version, configuration, man1, man5 = sys.argv[1:]
    text = read_help(program)
    groups: dict[str, dict[str, str]] = {}
    for name, summary in COMMAND.findall(text.partition("\nExit codes")[0]):
        groups.setdefault(name.split()[0], {})[name] = summary
    pages = {"thole.1": page_of_program(parse_overview(text), version)}
    for group, commands in groups.items():
        pages[f"thole-{group}.1"] = page_of_group(program, version, group, commands)
    write(man1, pages)

    name = "thole-configuration"
    with open(configuration, encoding="utf-8") as file:
        _, markdown = file.read().split("\n", 1)  # Its title is the name.
    body = [".SH DESCRIPTION", *from_markdown(markdown), ".SH SEE ALSO", ".BR thole (1)"]
    write(man5, {name + ".5": page(name, "the configuration of a cluster of thole", version, body,
                                   section=5)})


if __name__ == "__main__":
    main()

"""The page of commands and exit codes, from the help texts as manual.py reads them."""
import itertools

import manual

from .markup import code, document, inline, link, table

PAGE = "docs/reference/commands.md"
OPTIONS_OF_ALL = ("-?, --help", "--usage")
INTRODUCTION = """\
`thole COMMAND --help` prints the same texts as this page, and `--usage` prints only the syntax.
The text of an option gives its default in parentheses.
Unless its text says otherwise, the last value of a repeated option counts.
A command warns of that if the option names a target, and also of an option without effect.
Sizes and durations have [the forms of the configuration](configuration.md#values)."""


def paragraphs(lines: list[str]) -> list[str]:
    made = []
    for is_verbatim, group in itertools.groupby(lines, lambda line: line.startswith(" ")):
        made += [code("\n".join(group))] if is_verbatim else [inline(line) for line in group]
    return made


def option_lists(options: list[tuple[str, str]]) -> list[str]:
    """In a table, a browser would break the names at their hyphens."""
    own = [option for option in options if option[0] not in OPTIONS_OF_ALL]
    made = []
    for is_heading, group in itertools.groupby(own, lambda option: not option[0]):
        if is_heading:
            made += [inline(text) for _, text in group]
        else:
            made.append("\n".join(f"- **`{names}`**: {inline(text)}" for names, text in group))
    return made


def describe(program: str, name: str) -> list[str]:
    found = manual.parse_help(manual.read_help(program, *name.split()))
    return [f"### thole {name}", code("\n".join(found.usage)), *paragraphs(found.about),
            *option_lists(found.options), *paragraphs(found.notes)]


def page(program: str) -> str:
    overview = manual.parse_overview(manual.read_help(program))
    index = [(link(task), ", ".join(link(f"`{name}`", f"thole {name}") for name, _ in commands))
             for task, commands in overview.tasks.items()]
    blocks = [code(overview.usage), INTRODUCTION, table(["task", "commands"], index),
              "## Exit codes", table(["code", "meaning"], overview.exit_codes),
              "The texts below add the cases of single commands.\n"
              "[The service](../operating/install.md#the-service) "
              "explains the exit codes of a node."]
    for task, commands in overview.tasks.items():
        blocks.append(f"## {task}")
        for name, _ in commands:
            blocks += describe(program, name)
    return document("Commands and exit codes", "the help texts", blocks)

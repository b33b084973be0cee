"""The tables of the page of counters, from the table of items.

A line `<!-- LIST ... -->` of the page names the lists whose rows follow it.
"""
import pathlib
import re

TABLE = 'engine/base/report/table.h'
PAGE = 'docs/reference/counters.md'

LIST = re.compile(r'^#define (\w+)\(X.*', re.M)
ROW = re.compile(r'\b(?:X|WORD)\(([a-z0-9_, ]+), ([A-Z]+),((?:\s*"[^"]*")+)')
SECTION = re.compile(r'^<!-- ([A-Z_ ]+) -->\n(?:\n?\|.*\n)*', re.M)


def row_line(name: str, kind: str, literals: str) -> str:
    name = name.replace(', ', '.')
    if kind == 'ADDRESSES':
        name, kind = name + '.N', 'TEXT'
    meaning = ''.join(literals.split('"')[1::2])
    return f'| `{name}` | {kind.lower()} | {meaning} |\n'


def updated(page: str, table: str) -> str:
    """The page with the rows of the table. A list that the page does not name is appended."""
    lists = {match[1]: ''.join(row_line(*row) for row in ROW.findall(match[0]))
             for match in LIST.finditer(table.replace('\\\n', ''))}
    named = ' '.join(SECTION.findall(page)).split()
    page += ''.join(f'\n<!-- {name} -->\n' for name in lists if lists[name] and name not in named)

    def section(match: re.Match[str]) -> str:
        rows = ''.join(lists.get(name, '') for name in match[1].split())
        return f'<!-- {match[1]} -->\n\n| item | type | meaning |\n|---|---|---|\n{rows}'
    return SECTION.sub(section, page)


def page(root: pathlib.Path) -> str:
    return updated((root / PAGE).read_text('utf-8'), (root / TABLE).read_text('utf-8'))

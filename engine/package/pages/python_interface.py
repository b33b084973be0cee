"""The page of the Python interface. It parses the package, so it needs no built library."""
import ast
import re
from pathlib import Path

from .markup import code, document, inline, link, prose, table

PAGE = "docs/reference/python.md"
PACKAGE = "engine/python/thole"
COLUMNS_MAX = 88
INTRODUCTION = """\
This page describes the public names of the package `thole`. For an introduction, read
[Python](../coding/python.md). [The C interface](c.md) has the texts of `thole.h`."""
# Each name of __all__ must be here.
SECTIONS = {
    "The blocking client": ["Client", "Append", "Records", "Lock"],
    "The client for asyncio": ["AsyncClient", "AsyncRecords", "AsyncLock"],
    "Results": ["Record", "Bounds", "Session", "Health", "Status", "Node"],
    "Exceptions": ["Error", "NotCommitted", "Refused", "TooManyNames", "Unknown", "Unconfirmed",
                   "Unavailable", "Unnoticed"],
    "Functions": ["fingerprint", "group_of_key", "version"],
    "Constants": ["START", "END", "OUTCOMES", "REASONS", "ROLES", "FORGOTTEN", "UNCOMPARED",
                  "NO_OFFSET", "GROUPS_MAX"],
    "Types of arguments": ["Data", "Time", "Key", "ConfigPath"],
}

Function = ast.FunctionDef | ast.AsyncFunctionDef
Definitions = dict[str, tuple[ast.stmt, list[str]]]  # Each with the lines of its file.


def read_definitions(package: Path) -> Definitions:
    found: Definitions = {}
    for path in sorted(package.glob("*.py")):
        if path.name == "_native.py":  # Its structures have the names of public classes.
            continue
        text = path.read_text("utf-8")
        lines = text.splitlines()
        for node in ast.parse(text).body:
            if isinstance(node, (ast.ClassDef, ast.FunctionDef)):
                found[node.name] = node, lines
            elif isinstance(node, ast.Assign):
                found[ast.unparse(node.targets[0])] = node, lines
    return found


def source_of(node: ast.stmt, lines: list[str]) -> str:
    """A statement with the comments above and behind it."""
    first = node.lineno - 1
    while lines[first - 1].lstrip().startswith("#"):
        first -= 1
    return "\n".join(lines[first:node.end_lineno])


def text_of(name: str, node: Function | ast.ClassDef) -> list[str]:
    text = ast.get_docstring(node)
    if not text:
        raise SystemExit(f"{name} has no text: write its docstring")
    return prose(text, "python")


def call_of(name: str, node: Function, result: str = "") -> str:
    """A name with the parameters of a function, in lines that end between parameters."""
    parameters = re.sub(r"^self(, )?", "", ast.unparse(node.args)).replace("=", " = ")
    first, *rest = re.split(r"(?<=,) (?=\*|\w+:)", f"{name}({parameters}){result}")
    lines = [first]
    for part in rest:
        if len(lines[-1]) + len(part) >= COLUMNS_MAX:
            lines.append(" " * len(name))
        lines[-1] += " " + part
    return "\n".join(lines)


def signature(node: Function) -> str:
    result = ast.unparse(node.returns) if node.returns else "None"
    decorators = [f"@{ast.unparse(decorator)}\n" for decorator in node.decorator_list
                  if ast.unparse(decorator) != "yields_on_error"]  # It changes no call.
    keyword = "async def" if isinstance(node, ast.AsyncFunctionDef) else "def"
    call = call_of(f"{keyword} {node.name}", node, f" -> {result}")
    return code("".join(decorators) + call, "python")


def describe_class(node: ast.ClassDef, definitions: Definitions) -> list[str]:
    """The members of a private base class count as the class's own."""
    bases = [ast.unparse(base) for base in node.bases]
    is_exception = node.name in SECTIONS["Exceptions"]
    fields, methods = [], {}
    for name in [node.name] if is_exception else [*bases, node.name]:
        if name not in definitions:
            continue
        owner, lines = definitions[name]
        for member in owner.body if isinstance(owner, ast.ClassDef) else []:
            if isinstance(member, (ast.FunctionDef, ast.AsyncFunctionDef)):
                methods[member.name] = member
            elif isinstance(member, ast.AnnAssign) and ast.unparse(member.target)[0] != "_":
                fields.append(source_of(member, lines))

    made = text_of(node.name, node)
    if is_exception:
        made.insert(0, code(f"class {node.name}({', '.join(bases)})", "python"))
    elif node.name.endswith("Client"):  # Programs construct no other class.
        made.insert(0, code(call_of(node.name, methods["__init__"]), "python"))
    for name, statement in ("__exit__", "with"), ("__aexit__", "async with"):
        if name in methods and (text := ast.get_docstring(methods[name])):
            made.append(f"The class supports `{statement}`. {inline(text)}")
    if fields:
        made.append(code("\n".join(fields), "python"))
    public = {f"`{node.name}.{name}`": method for name, method in methods.items() if name[0] != "_"}
    if node.name.endswith("Client"):
        made.append(", ".join(link(f"`{public[heading].name}`", heading) for heading in public))
    for heading, method in public.items():
        made += [f"#### {heading}", signature(method), *text_of(heading, method)]
    return made


def describe(name: str, definitions: Definitions) -> list[str]:
    node, lines = definitions[name]
    if isinstance(node, ast.ClassDef):
        return [f"### `{name}`", *describe_class(node, definitions)]
    if isinstance(node, ast.FunctionDef):
        return [f"### `{name}`", signature(node), *text_of(name, node)]
    return [code(source_of(node, lines), "python")]


def page(root: Path) -> str:
    definitions = read_definitions(root / PACKAGE)
    exports, lines = definitions["__all__"]
    for name in re.findall(r'"(\w+)"', source_of(exports, lines)):
        if not any(name in names for names in SECTIONS.values()):
            raise SystemExit(f"{name} is in no section: add it to SECTIONS in {__file__}")

    index, body = [], []
    for title, names in SECTIONS.items():
        body.append(f"## {title}")
        links = []
        for name in names:
            body += describe(name, definitions)
            has_heading = not isinstance(definitions[name][0], ast.Assign)
            links.append(link(f"`{name}`", name if has_heading else title))
        index.append((link(title), ", ".join(links)))
    overview = prose(ast.get_docstring(ast.parse("\n".join(lines))) or "", "python")
    return document("The Python interface", PACKAGE, [
        INTRODUCTION, table(["section", "names"], index), "## Overview", *overview, *body])

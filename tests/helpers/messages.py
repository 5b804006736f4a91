"""Collect the messages in the source, as they are printed, with {} for inserted values."""

import ast
import re
from collections.abc import Iterator
from functools import cache
from typing import NamedTuple

from edgetrain.common.options import flag
from tests.helpers.project import ROOT, tracked_files

#: The functions that spell an option from its name in Python.
SPELLERS = ("option", "or_option", "flag", "as_flag")
MAY_ADVISE = re.compile(r"edgetrain |--[a-z{]|Next|option\(|flag\(")


class Message(NamedTuple):
    """A text in a file. Comments, docstrings and the help of options and fields describe,
    and are not said by a call.
    """

    file: str
    text: str
    is_description: bool = False


@cache
def list_messages() -> list[Message]:
    """Return the texts that may advise something, in Python and in the web app."""
    found: list[Message] = []
    for path in tracked_files():
        is_source = path.suffix in {".py", ".ts", ".html"} and {"tests", "node_modules"}.isdisjoint(path.parts)
        if is_source and MAY_ADVISE.search(source := (ROOT / path).read_text()):
            found += read_messages(str(path), source)
    return [message for message in found if MAY_ADVISE.search(message.text)]


def read_messages(file: str, source: str) -> Iterator[Message]:
    """Yield the texts of a Python file, or the lines of another."""
    if file.endswith(".py"):
        yield Message(file, "\n".join(re.findall(r"#.*", source)), is_description=True)
        yield from _read_node(file, ast.parse(source), is_description=False)
    else:
        yield from (Message(file, re.sub(r"\$\{[^{}]*\}", "{}", line)) for line in source.splitlines())


def _read_node(file: str, node: ast.AST, *, is_description: bool) -> Iterator[Message]:
    if (text := _render(node)) is not None:
        yield Message(file, text, is_description)
    match node:
        case ast.Expr(ast.Constant()) | ast.Call(ast.Name("Option" | "Field" | "optional")):
            is_description = True
    for child in ast.iter_child_nodes(node):
        if text is None or _render(child) is None:
            yield from _read_node(file, child, is_description=is_description)


def _render(node: ast.AST) -> str | None:
    match node:
        case ast.Constant(str(text)):
            return text
        case ast.JoinedStr(parts):
            return "".join(_render(part) or "{}" for part in parts)
        case ast.FormattedValue(value):
            return _render(value)
        case ast.Call(ast.Name(speller), [name, *values]) if speller in SPELLERS:
            return " ".join([flag(_render(name) or "{}"), *(_render(one) or "{}" for one in values[:1])])
    return None

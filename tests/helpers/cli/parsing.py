"""Parse the command lines in texts, without executing them."""

import re
import shlex
from collections.abc import Iterator
from typing import Any, NamedTuple

import typer

from edgetrain.cli.app import app

ROOT_COMMAND = typer.main.get_command(app)
#: A placeholder for a reader's own value: RUN, PATH_OF_THIS_CHECKOUT, {name}, ${name}.
PLACEHOLDER = re.compile(r"(^|=)(?:[A-Z][A-Z0-9_-]*|\$?\{.*\})$")


class Line(NamedTuple):
    """A command line in a text. In a block it must be complete; in a sentence, arguments may be missing."""

    where: str
    text: str
    is_complete: bool


def calls(line: str) -> Iterator[list[str]]:
    """Yield the arguments of each call of `edgetrain` in a line of shell."""
    for inner in re.findall(r"\$\((edgetrain [^()]+)\)", line):
        yield from calls(inner)
    lexer = shlex.shlex(re.sub(r"\$\([^()]*\)", "X", line), posix=True, punctuation_chars=True)
    lexer.whitespace_split = True
    try:
        words = list(lexer)
    except ValueError:  # a line of prose, or a part of a longer text
        return
    simple: list[str] = []
    for word in [*words, ";"]:
        if not set(word) <= set("();<>|&"):
            simple.append(word)
            continue
        if simple[:2] == ["sudo", "-u"]:
            del simple[:3]
        if simple and simple[0].rpartition("/")[2] == "edgetrain":
            yield simple[1:]
        simple = []


def complaint(words: list[str], *, is_complete: bool) -> str | None:
    """Return the error of the command line's own parser for a call, or None. Nothing is executed."""
    words = [word for word in words if word not in {"--verbose", "...", "…"}]
    words = [PLACEHOLDER.sub(r"\g<1>1", word) for word in words]
    command: Any = ROOT_COMMAND
    while hasattr(command, "commands") and words and not words[0].startswith("-"):
        if words[0] == "1":
            return None  # `edgetrain COMMAND`
        if words[0] not in command.commands:
            return f"no such command: {words[0]}"
        command = command.commands[words[0]]
        words = words[1:]
    if command is ROOT_COMMAND:
        return None
    try:
        command.make_context("edgetrain", words)
    except typer.Exit:
        return None
    except Exception as error:
        sentence = error.format_message() if hasattr(error, "format_message") else str(error)
        lacks = sentence.startswith("Missing ") or sentence.endswith("requires an argument.")
        return None if lacks and not is_complete else sentence
    return None


def complaints(lines: Iterator[Line]) -> list[str]:
    return [
        f"{line.where}: {line.text}: {found}"
        for line in lines
        for words in calls(line.text)
        if (found := complaint(words, is_complete=line.is_complete))
    ]

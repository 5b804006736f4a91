"""Change single expressions of a Python file, and keep all its other bytes.

`edgetrain tasks update` adds new classes and columns to a task's file with this (`datasets/task_editing.py`). Writing
the syntax tree back would lose the user's comments and layout, so the tree only locates a node, and the text is changed
there.
"""

import ast
import io
import re
import tokenize
from collections.abc import Sequence
from itertools import accumulate
from typing import Final

#: A node with entries that commas separate: elements, items or arguments.
Listing = ast.Tuple | ast.List | ast.Dict | ast.Call
#: A node that has a position in the text.
Placed = ast.expr | ast.stmt | ast.keyword | ast.alias
#: The comma after an entry.
COMMA: Final = re.compile(rb"[ \t]*,")
#: The rest of a line that has no further code: spaces and a comment, up to the line break.
LINE_END: Final = re.compile(rb"[ \t]*(#[^\r\n]*)?(?=[\r\n])")


class SourceFile:
    """A file's text with its syntax `tree`.

    Each change parses the text again, which may raise `SyntaxError`, and makes the nodes of the earlier tree invalid.
    """

    def __init__(self, body: bytes) -> None:
        self._encoding = tokenize.detect_encoding(io.BytesIO(body).readline)[0]
        self._text = body.decode(self._encoding).encode()  # the tree counts bytes of UTF-8
        self._newline = "\r\n" if b"\r\n" in body else "\n"
        self.tree = ast.parse(self._text.decode())

    @property
    def lines(self) -> list[str]:
        """Return the lines without their ends."""
        return [line.decode() for line in self._text.splitlines()]

    def encode(self) -> bytes:
        """Return the file in its own encoding. A character that this encoding lacks becomes a backslash escape."""
        return self._text.decode().encode(self._encoding, "backslashreplace")

    def find_value(self, name: str) -> ast.expr | None:
        """Return the last value that the module, or one of its classes, assigns to a name."""
        found = None
        for outer in self.tree.body:
            for statement in outer.body if isinstance(outer, ast.ClassDef) else [outer]:
                match statement:
                    case ast.Assign([ast.Name(target)], value) if target == name:
                        found = value
                    case ast.AnnAssign(ast.Name(target), _, annotated) if target == name:
                        found = annotated
        return found

    def replace(self, node: Placed, text: str) -> None:
        """Replace a node."""
        self._splice(*self._locate(node), text)

    def insert_after(self, node: Placed, text: str) -> None:
        """Insert text directly after a node."""
        end = self._locate(node)[1]
        self._splice(end, end, text)

    def add_lines(self, text: str) -> None:
        """Add lines at the end of the file."""
        if not self._text.endswith(b"\n"):
            text = "\n" + text
        self._splice(len(self._text), len(self._text), text)

    def append(self, node: Listing, entries: Sequence[str], *, are_keywords: bool = False) -> None:
        """Add entries after a node's last one, each on a new line if the node is written over several lines.

        Each entry is source text, such as `"cat": 2.0` for a dict. In a call they follow the positional arguments, or
        with `are_keywords` the keyword arguments.
        """
        existing: list[Placed]
        if isinstance(node, ast.Call):
            existing = [*node.args]
            if are_keywords:
                existing += node.keywords
            if node.keywords and not existing:
                self._insert_before(node.keywords[0], entries)
                return
        elif isinstance(node, ast.Dict):
            existing = [*node.values]
        else:
            existing = [*node.elts]
        if not existing:
            # The entries go before the closing bracket. A tuple gets a final comma, which a single entry needs.
            inside = self._locate(node)[1] - 1
            ending = "," if isinstance(node, ast.Tuple) else ""
            self._splice(inside, inside, ", ".join(entries) + ending)
            return
        begin, end = self._locate_entry(existing[-1])
        node_end = self._locate(node)[1]
        if isinstance(node, ast.Call) and end == node_end:
            # A generator that is the only argument shares the call's parentheses, and now needs its own.
            generator = self._text[begin:end].decode().replace(self._newline, "\n")
            self._splice(begin, end, f"({', '.join([generator, *entries])})")
            return
        row = len(self._text[: begin + 1].splitlines())  # the line on which the last entry begins
        comma = COMMA.match(self._text, end)
        rest = LINE_END.match(self._text, comma.end() if comma else end)
        # The entries stay on the same line if code follows the last entry, if the node ends there (a tuple without
        # brackets), or if that entry is on the node's first line.
        if rest is None or rest.end() >= node_end or row == node.lineno:
            self._splice(end, end, "".join(f", {entry}" for entry in entries))
            return
        # Otherwise each gets a line with the last entry's indentation. A comment after that entry stays with it.
        line = self.lines[row - 1]
        added = "".join(f"\n{line.removesuffix(line.lstrip())}{entry}," for entry in entries)
        self._splice(end, rest.end(), f",{rest[0].decode()}{added}")

    def remove(self, entry: ast.expr) -> None:
        """Remove an entry with its comma, and remove its line too if that is then empty."""
        begin, end = self._locate_entry(entry)
        end = comma.end() if (comma := COMMA.match(self._text, end)) else end
        # The spaces after the comma are removed too.
        end = len(self._text) - len(self._text[end:].lstrip(b" \t"))
        # `first` is where the entry's line begins, and `last` where the next line does, or 0 if there is none.
        first = self._text.rfind(b"\n", 0, begin) + 1
        last = self._text.find(b"\n", end) + 1
        if last and not (self._text[first:begin] + self._text[end:last]).strip():
            begin = first
            end = last
        self._splice(begin, end, "")

    def _insert_before(self, keyword: ast.keyword, entries: Sequence[str]) -> None:
        """Insert arguments before a keyword argument, each on its own line if that one begins a line."""
        begin = self._locate(keyword)[0]
        indent = self._text[begin - keyword.col_offset : begin].decode()
        separator = ", " if indent.strip() else f",\n{indent}"
        self._splice(begin, begin, "".join(entry + separator for entry in entries))

    def _locate(self, node: Placed) -> tuple[int, int]:
        """Return where a node begins and ends, in bytes of the text."""
        lengths = [*map(len, self._text.splitlines(keepends=True))]
        begin = sum(lengths[: node.lineno - 1]) + node.col_offset
        return begin, sum(lengths[: (node.end_lineno or 1) - 1]) + (node.end_col_offset or 0)

    def _locate_entry(self, entry: Placed) -> tuple[int, int]:
        """Return where an entry begins and ends, with the parentheses around it, which the tree leaves out."""
        begin, end = self._locate(entry)
        tokens = self._list_tokens()
        before = [(place, text) for place, text in reversed(tokens) if place < begin]
        after = [(place, text) for place, text in tokens if place >= end]
        # The parentheses around a call's only argument belong to the call.
        call_ends = {self._locate(node)[1] for node in ast.walk(self.tree) if isinstance(node, ast.Call)}
        for (left, opening), (right, closing) in zip(before, after, strict=False):
            if (opening, closing) != ("(", ")") or right + 1 in call_ends:
                break
            begin = left
            end = right + 1
        return begin, end

    def _list_tokens(self) -> list[tuple[int, str]]:
        """Return where each token begins, in bytes, and its text. Comments and white space are left out."""
        lines = self.lines
        starts = [0, *accumulate(map(len, self._text.splitlines(keepends=True)))]
        tokens = []
        for token in tokenize.generate_tokens(io.StringIO("\n".join(lines) + "\n").readline):
            if token.string.strip() and token.type != tokenize.COMMENT:
                row, column = token.start
                tokens.append((starts[row - 1] + len(lines[row - 1][:column].encode()), token.string))
        return tokens

    def _splice(self, begin: int, end: int, text: str) -> None:
        """Replace the bytes from `begin` to `end` with `text`, in the file's style of line breaks, and parse again."""
        self._text = self._text[:begin] + text.replace("\n", self._newline).encode() + self._text[end:]
        self.tree = ast.parse(self._text.decode())

"""A scanner for the two small languages in the definition of a state machine.

These are paths, such as `$.items[0]`, and intrinsic functions, such as `States.Format('{}', $.name)`. Their parsers,
`path_syntax.py` and `intrinsics.py`, advance through the text with a `Scanner`.
"""

import re
from typing import Final

#: A number as JSON writes it.
_NUMBER: Final = re.compile(r"-?(?:0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?")


class SyntaxProblem(Exception):
    """A path or an intrinsic function is invalid; the message says where."""


class Scanner:
    """A cursor in `text`. `position` is the index of the next character.

    A method that finds what it looks for moves past it, except for `peek`. White space is skipped only by `spaces`.
    """

    def __init__(self, text: str, position: int = 0) -> None:
        self.text = text
        self.position = position

    @property
    def at_end(self) -> bool:
        return self.position >= len(self.text)

    def peek(self, token: str) -> bool:
        """Return whether `token` follows."""
        return self.text.startswith(token, self.position)

    def take(self, token: str) -> bool:
        """Skip `token` if it follows, and return whether it did."""
        if self.peek(token):
            self.position += len(token)
            return True
        return False

    def expect(self, token: str) -> None:
        """Skip `token`. It is an error if something else follows."""
        if not self.take(token):
            raise self.problem(f"expected '{token}'")

    def spaces(self) -> None:
        """Skip white space."""
        while not self.at_end and self.text[self.position].isspace():
            self.position += 1

    def match(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        """Match `pattern` here, and skip the match."""
        match_here = pattern.match(self.text, self.position)
        if match_here:
            self.position = match_here.end()
        return match_here

    def number(self) -> int | float | None:
        """Read a JSON number, if one follows."""
        match = self.match(_NUMBER)
        if not match:
            return None
        # The groups are the fraction and the exponent.
        return float(match[0]) if match[1] or match[2] else int(match[0])

    def problem(self, what: str) -> SyntaxProblem:
        """Return an error for the caller to raise: `what` is wrong, followed by the position and the text there."""
        rest = self.text[self.position : self.position + 20]
        met = f"'{rest}'" if rest else "the end"
        return SyntaxProblem(f"{what} at character {self.position + 1} of '{self.text}', met {met}")

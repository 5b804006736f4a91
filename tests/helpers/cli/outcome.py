"""The result of a command."""

import json
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True)
class Outcome:
    """The result of a command."""

    code: int
    stdout: str
    stderr: str

    @property
    def document(self) -> Any:
        """The JSON document on standard output. Any other output fails the test."""
        return json.loads(self.stdout)

    @property
    def sentence(self) -> str:
        """The error message for the user."""
        lines = [line for line in self.stderr.splitlines() if line.startswith("edgetrain: ")]
        assert len(lines) == 1, self.stderr
        return lines[0].removeprefix("edgetrain: ")

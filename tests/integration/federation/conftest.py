"""The session's player, and faults for its functions."""

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.helpers.cloud.player import player

__all__ = ["player"]  # fixtures


@pytest.fixture
def once(tmp_path: Path) -> Callable[[str], str]:
    """Return a function that generates a fault for the first call only.

    Functions and tests share files on this machine.
    """

    def fault(statement: str) -> str:
        mark = tmp_path / "happened"
        return (
            "import os, pathlib\n"
            f"def before(event):\n    mark = pathlib.Path({str(mark)!r})\n"
            f"    if not mark.exists():\n        mark.touch()\n        {statement}\n"
        )

    return fault

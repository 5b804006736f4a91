"""The only module that uses private names of psutil."""

from typing import Any


def monotonic_start(process: Any) -> float:
    """Return the start by which psutil identifies a process.

    Its public `create_time` changes when the clock is adjusted.
    """
    return float(process._proc.create_time(monotonic=True))

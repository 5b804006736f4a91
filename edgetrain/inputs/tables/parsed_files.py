"""Cache what was parsed from tables' files, so that several steps can ask for a table and its file is parsed once.

An import, a simulation or `edgetrain train` runs inside `keep_parsed_files`. The readers (`reading.py`, `sheets.py`)
parse through `recall`, which caches nothing outside such a block. A `Spool` keeps arrays in memory up to a limit, and
the rest in a temporary file.
"""

from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from edgetrain.common.spool import Spool


@dataclass
class _Parsed:
    """The cache of one block: its results by their file and question, and the spool that they share."""

    spool: Spool = field(default_factory=Spool)
    results: dict[Hashable, Any] = field(default_factory=dict)


#: The cache of the current `keep_parsed_files` block, or None outside of one.
_PARSED: Final = ContextVar[_Parsed | None]("parsed", default=None)


@contextmanager
def keep_parsed_files() -> Iterator[None]:
    """Make `recall` remember its results until the block ends."""
    # A nested block shares the results of the outer one.
    token = _PARSED.set(_PARSED.get() or _Parsed())
    try:
        yield
    finally:
        _PARSED.reset(token)


def recall[Result](path: Path, question: Hashable, parse: Callable[[Spool], Result]) -> Result:
    """Return the result of `parse`, or the remembered one if the file and the question are the same.

    A remembered result is not copied, so all callers get the same object. Errors are not remembered.

    Args:
        path: the file. Its size and its time of change show whether it is still the same.
        question: everything else on which the result depends.
        parse: reads the file, and may keep large arrays in the spool that it gets.
    """
    if (parsed := _PARSED.get()) is None:
        return parse(Spool())
    status = path.stat()
    key = path, status.st_mtime_ns, status.st_size, question
    if key not in parsed.results:
        parsed.results[key] = parse(parsed.spool)
    result: Result = parsed.results[key]
    return result

"""Remember what was parsed, so that the steps of an import can each ask for a table, and its file is parsed once."""

from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, TypeVar

from edgetrain.common.spool import Spool

Result = TypeVar("Result")


@dataclass
class _Parsed:
    spool: Spool = field(default_factory=Spool)
    results: dict[Hashable, Any] = field(default_factory=dict)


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


def recall(path: Path, question: Hashable, parse: Callable[[Spool], Result]) -> Result:
    """Return the result of `parse`, or the remembered one if the file and the question are the same.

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

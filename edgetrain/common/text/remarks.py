"""Collect what an import leaves out or changes, for the messages at its end."""

from collections import Counter
from collections.abc import Collection

from edgetrain.notes import keep_code


class Remarks:
    """Collects remarks, each with the names that it concerns, and makes one sentence of each.

    For example: `Boxes without area, left out: 2 (000000200365.jpg, 000000550395.jpg)`.
    """

    def __init__(self) -> None:
        self._counts = Counter[str]()
        # Each remark with its names. The inner dictionary serves as a set that keeps its order.
        self._names: dict[str, dict[str, None]] = {}

    def state(self, sentence: str) -> None:
        """Add a sentence that has no number and no names."""
        self._names.setdefault(sentence, {})

    def add(self, remark: str, name: str, count: int = 1) -> None:
        """Count an occurrence in `name`."""
        self._counts[remark] += count
        self.name(remark, name)

    def name(self, remark: str, name: str) -> None:
        """Add a name to a remark that has no number."""
        self._names.setdefault(remark, {})[name if name.isprintable() else repr(name)] = None

    def count(self, *remarks: str) -> int:
        """Return the occurrences of these remarks together."""
        return sum(self._counts[remark] for remark in remarks)

    def drop(self, remark: str, name: str | None = None) -> None:
        """Remove a remark, if it was made; or only one name of a remark that has no number."""
        names = self._names.get(remark, {})
        if name is not None:
            names.pop(name, None)
        if name is None or not names:
            self._names.pop(remark, None)

    def sentences(self, only: Collection[str] | None = None) -> list[str]:
        """Return the remarks, or `only` some, in the order in which they first occurred.

        Each has all its names. A remark that is a `Note` keeps the code by which programs recognise it.
        """
        return [keep_code(self._describe(remark), remark) for remark in self._names if only is None or remark in only]

    def _describe(self, remark: str) -> str:
        names = ", ".join(self._names[remark])
        if remark in self._counts:
            return f"{remark}: {self._counts[remark]:,} ({names})"
        return f"{remark}: {names}" if self._names[remark] else remark

"""Collect what an import leaves out or changes, for the messages at its end."""

from collections import Counter


class Remarks:
    """Sentences with the names that they concern:
    `Boxes without area, left out: 2 (000000200365.jpg, 000000550395.jpg)`.
    """

    def __init__(self) -> None:
        self._counts = Counter[str]()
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

    def sentences(self) -> list[str]:
        """Return the remarks in the order in which they first occurred, each with all its names."""
        return [
            f"{remark}: {self._counts[remark]:,} ({', '.join(names)})"
            if remark in self._counts
            else f"{remark}: {', '.join(names)}"
            if names
            else remark
            for remark, names in self._names.items()
        ]

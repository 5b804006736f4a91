"""Count what an import leaves out or changes, for the messages at its end."""

from collections import Counter
from typing import Final

#: How many names each remark lists.
SHOWN: Final = 3


class Remarks:
    """Sentences with a number and the first names: `Boxes without area, left out: 2 (000000200365.jpg, 000000550395.jpg)`."""

    def __init__(self) -> None:
        self._counts = Counter[str]()
        self._names: dict[str, list[str]] = {}

    def state(self, sentence: str) -> None:
        """Add a sentence that has no number and no names."""
        self._names.setdefault(sentence, [])

    def add(self, remark: str, name: str, count: int = 1) -> None:
        """Count an occurrence in `name`."""
        self._counts[remark] += count
        names = self._names.setdefault(remark, [])
        if len(names) <= SHOWN and name not in names:
            names.append(name)

    def sentences(self) -> list[str]:
        """Return the remarks in the order in which they first occurred."""
        return [
            f"{remark}: {self._counts[remark]:,} ({_listed(names)})" if names else remark
            for remark, names in self._names.items()
        ]


def _listed(names: list[str]) -> str:
    shown = [name if name.isprintable() else repr(name) for name in names[:SHOWN]]
    return ", ".join([*shown, "..."] if len(names) > SHOWN else shown)

"""Collect what an import leaves out or changes, for the messages at its end.

The readers of data in `edgetrain.datasets` and `edgetrain.inputs` pass one `Remarks` around while they read, so that
the user gets one sentence for each kind of event, and not one for each file. A *remark* is the fixed text that
describes such a kind, and also serves as its key. A *name* says where it occurred, and is usually that of a file.
"""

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
        """Add a remark that is a whole sentence, and is shown without a number or names."""
        self._names.setdefault(sentence, {})

    def add(self, remark: str, name: str, count: int = 1) -> None:
        """Count `count` occurrences of a remark in `name`. Its sentence has the form `remark: 3 (a.jpg, b.jpg)`."""
        self._counts[remark] += count
        self.name(remark, name)

    def name(self, remark: str, name: str) -> None:
        """Add a name to a remark without counting. Unless `add` counts it, its sentence has the form `remark: a, b`."""
        # `repr` escapes a name with control characters, such as a line break.
        self._names.setdefault(remark, {})[name if name.isprintable() else repr(name)] = None

    def count(self, *remarks: str) -> int:
        """Return the total number of occurrences that `add` has counted for these remarks."""
        return sum(self._counts[remark] for remark in remarks)

    def drop(self, remark: str, name: str | None = None) -> None:
        """Remove a remark from the sentences, or with `name` only that name. A remark goes with its last name.

        The counts are not changed, so `name` is only for a remark that has no number.
        """
        names = self._names.get(remark, {})
        if name is not None:
            names.pop(name, None)
        if name is None or not names:
            self._names.pop(remark, None)

    def sentences(self, only: Collection[str] | None = None) -> list[str]:
        """Return a sentence for each remark, or for those in `only`, in the order in which they first occurred.

        A sentence lists all names of its remark. If the remark is a `Note`, which is a string with a code by which
        programs recognise it, the sentence has that code too.
        """
        return [keep_code(self._describe(remark), remark) for remark in self._names if only is None or remark in only]

    def _describe(self, remark: str) -> str:
        names = ", ".join(self._names[remark])
        if remark in self._counts:
            return f"{remark}: {self._counts[remark]:,} ({names})"
        return f"{remark}: {names}" if self._names[remark] else remark

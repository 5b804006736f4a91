"""Generate writers of letters and digits, for the task `femnist` without LEAF's files (`--generate-writers`).

FEMNIST, from the benchmark LEAF, has handwritten characters grouped by their writers. Here each writer is a client with
a random personal style (`writing_styles.py`), in which letters from fonts and pen strokes (`glyphs.py`) are drawn. No
person wrote these letters, so the clients' ids begin with `generated`.

`from_options.py` creates the source. Like every `ClientSource`, it yields *parts*: one client's training or test
examples. `hold_out` is the rule that chooses each writer's test examples.
"""

from collections.abc import Iterator, Mapping
from dataclasses import asdict
from importlib import metadata
from typing import Any, ClassVar, Final

import numpy as np

from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.datasets.sources import ClientPart, ClientSource, checked_examples
from edgetrain.datasets.synthetic.glyphs import alphabets, versions
from edgetrain.datasets.synthetic.writing_styles import SIDE, draw_writing_style, write
from edgetrain.errors import UsageError
from edgetrain.tasks.base import Task
from edgetrain.tasks.builtin.femnist import Femnist

#: The version of the generator, which a data set's description records. Raise it whenever the images change.
VERSION: Final = 1
MAX_WRITERS: Final = 10_000
#: Packages of which another version may draw a pixel differently.
DRAWN_BY: Final = ("numpy", "pillow")


class GeneratedWriters(ClientSource):
    """A source of `writers` clients. Each depends on the seed and its own number, not on how many there are."""

    kind: ClassVar[str] = "generated"

    def __init__(self, task: Task, writers: int, seed: int, hold_out: HoldOut) -> None:
        if task.x.shape != (SIDE, SIDE, 1) or task.labels != Femnist.labels:
            raise UsageError(f"task {task.name}: generated writers are only available for femnist")
        if not 1 <= writers <= MAX_WRITERS:
            raise UsageError(f"cannot generate {writers} writers: expected 1 to {MAX_WRITERS:,}")
        self._task = task
        self._writers = writers
        self._seed = seed
        self._hold_out = hold_out
        # An alphabet has a shape for each character, from one font or one set of pen strokes.
        self._alphabets = alphabets()

    def description(self) -> Mapping[str, Any]:
        """Return the seed, the number of writers, and the versions of everything that affects the drawing."""
        return {
            "kind": self.kind,
            "generator": VERSION,
            "writers": self._writers,
            "seed": self._seed,
            "hold_out": asdict(self._hold_out),
            "drawn_by": {**versions(), **{name: metadata.version(name) for name in DRAWN_BY}},
        }

    def __len__(self) -> int:
        """Return the number of parts: a training and a test part for each writer."""
        return 2 * self._writers if self._hold_out.share else self._writers

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts, writer by writer."""
        for number in range(self._writers):
            client = f"generated-{number:05d}"
            x, y = self.writer(number)
            values, labels = checked_examples(self._task, client, x, y)
            # A boolean for each image, which is true for those of the test set.
            held_out = self._hold_out.rows(client, len(y))
            yield ClientPart(client, False, values[~held_out], labels[~held_out])
            if held_out.any():
                yield ClientPart(client, True, values[held_out], labels[held_out])

    def writer(self, number: int) -> tuple[Any, Any]:
        """Return all images [n, 28, 28] and labels [n] of one writer."""
        rng = np.random.default_rng([self._seed, number])
        hand = draw_writing_style(rng, len(self._alphabets))
        # The style also decides the number of the writer's images, and how frequent each label is.
        labels = rng.choice(len(self._task.labels), hand.samples, p=hand.shares)
        return write(hand, labels, self._task.labels, self._alphabets, rng), labels

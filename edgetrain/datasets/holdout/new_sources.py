"""Keep only those test examples of an import whose sources do not train (ADR 61).

The readers divide whole sources. A source can still have both sides if the user has chosen the test set, or if an
earlier import has divided it, because examples keep their sides. Its test examples are then neither tested nor trained.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import compress
from typing import Final

import numpy as np

from edgetrain.common.spool import Spool, SpooledArray
from edgetrain.common.text.option_words import option
from edgetrain.datasets.client_parts import take_rows
from edgetrain.datasets.holdout.known_sides import TEST, KnownSides
from edgetrain.datasets.holdout.sources import Sources
from edgetrain.datasets.sources import ClientPart
from edgetrain.errors import UsageError
from edgetrain.notes import Note
from edgetrain.tasks.example_identity import Mask

#: The fewest sources that have to remain if test examples are left out.
MIN_SOURCES: Final = 3
KNOWN_SOURCES: Final = (
    "The test set that you chose has almost only sources that also train, so new people or recordings may do much "
    "worse: for a verdict on those, let Edgetrain choose it."
)


@dataclass
class NewSources:
    """One import's filter. Its `notes` and `caveats` are complete after the last part.

    Attributes:
        earlier: the sides of earlier imports that this one keeps.
        is_drawn: whether Edgetrain has chosen the test set, and not the user.
    """

    earlier: KnownSides
    is_drawn: bool
    notes: tuple[str, ...] = ()
    caveats: tuple[str, ...] = ()

    def filter(self, parts: Iterable[ClientPart]) -> Iterator[ClientPart]:
        """Yield the parts. Test parts with sources come last, because any later client may train on one of these.

        Raises:
            UsageError: earlier imports have trained on nearly all sources.
        """
        spool = Spool()
        trained = [np.empty(0, np.int64)]
        tests = list[tuple[ClientPart, Sources]]()
        for part in parts:
            if part.sources is not None and part.held_out:
                x = spool.put(part.x) if isinstance(part.x, np.ndarray) else part.x
                tests.append((replace(part, x=x), part.sources))
                continue
            if part.sources is not None:
                trained.append(np.unique(part.sources))
            yield part
        if not tests:
            return
        tested = np.concatenate([sources for _, sources in tests])
        is_new = ~np.isin(tested, np.concatenate(trained))
        is_new &= self.earlier.find(tested.view(np.uint64))["side"] >= TEST
        if not is_new.all():
            is_new = self._keep_enough(tested, is_new)
        ends = np.cumsum([len(sources) for _, sources in tests])
        for (part, _), kept in zip(tests, np.split(is_new, ends[:-1]), strict=True):
            if kept.any():
                yield select_examples(part, kept)

    def _keep_enough(self, tested: Sources, is_new: Mask) -> Mask:
        """Return which test examples are kept, and say why the others are not."""
        remaining = len(np.unique(tested[is_new]))
        if remaining >= MIN_SOURCES:
            left_out = f"{np.count_nonzero(~is_new):,} of {len(tested):,}"
            self.notes = (Note(f"Test examples that do not count, because their sources train: {left_out}", "sources"),)
            return is_new
        if self.is_drawn and len(self.earlier):
            count = len(np.unique(tested))
            raise UsageError(
                f"earlier imports have trained on {count - remaining:,} of the test set's {count:,} sources, "
                "such as people or clips, so a model would look better than it is: "
                f"to start afresh with a test set of whole sources, import again with {option('afresh')}"
            )
        self.caveats = (KNOWN_SOURCES,)
        return np.ones_like(is_new)


def select_examples(part: ClientPart, kept: Mask) -> ClientPart:
    """Return a part with only the `kept` examples."""
    if kept.all():
        return replace(part, x=part.x[:]) if isinstance(part.x, SpooledArray) else part
    return replace(
        part,
        x=part.x[np.flatnonzero(kept)],
        y=part.y[kept],
        pictures=tuple(compress(part.pictures, kept)),
        sample_weight=take_rows(part.sample_weight, kept),
        persons=take_rows(part.persons, kept),
        files=take_rows(part.files, kept),
        sources=take_rows(part.sources, kept),
        group_cells=take_rows(part.group_cells, kept),
    )

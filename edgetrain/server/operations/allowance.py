"""Bound the work of a *tick*, one call of a function that runs each minute (ADR 86).

A fleet may be of any size, but the tick has to end before its time-out. So each of its jobs gets an allowance of time,
and judgements of drift use only a sample of the *sources*, which are the devices and the endpoint. A `WatchRow` has one
source's daily histograms of a model's inputs and answers.
"""

import random
import time
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import NamedTuple

from edgetrain import limits
from edgetrain.contracts.drift import WatchRow


class Allowance(NamedTuple):
    """The time for one of a tick's jobs. The work that is left over waits for the next tick.

    `processor_seconds` limits the time spent computing, and `seconds` the elapsed time, which includes waiting for AWS.
    """

    processor_seconds: float
    seconds: float

    def take[Piece](self, pieces: Iterable[Piece]) -> Iterator[Piece]:
        """Yield pieces of work until either time is used up, and at least one."""
        processor_end = time.process_time() + self.processor_seconds
        end = time.monotonic() + self.seconds
        for piece in pieces:
            yield piece
            if time.process_time() >= processor_end or time.monotonic() >= end:
                return

    def take_shuffled[Piece](self, pieces: Iterable[Piece]) -> Iterator[Piece]:
        """Yield as `take` does, but in a random order.

        In a fixed order, a piece that fails slowly in each tick could keep the later ones waiting for ever.
        """
        shuffled = list(pieces)
        random.shuffle(shuffled)
        return self.take(shuffled)


def take_sample(rows: Iterable[WatchRow], share: float = 1) -> dict[str, WatchRow]:
    """Return the first rows by their sources, up to this share of what one judgement may hold.

    The caller's order decides which rows are taken. In the order of their ids, which are random, the sample is random.
    """
    sample = {}
    histograms = 0
    for row in islice(rows, round(share * limits.MAX_POOLED_SOURCES)):
        sample[row.source] = row
        # The time of a judgement grows with the number of histograms, so that limits the sample, too.
        day = row.watch.last_day or row.watch.today
        histograms += len(day.histograms) if day else 0
        if histograms >= share * limits.MAX_POOLED_HISTOGRAMS:
            break
    return sample

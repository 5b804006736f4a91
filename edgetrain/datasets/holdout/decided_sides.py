"""Remember which of the examples that were read so far are tested, so that their copies can follow them."""

import numpy as np

from edgetrain.tasks.example_identity import Keys, Mask


class DecidedSides:
    """The side of each key, in a few sorted arrays. A dict would need ten times the memory, and a step for each row."""

    def __init__(self) -> None:
        #: Each run is sorted, and much longer than the next. An entry's lowest bit says whether its key is tested, so
        #: that no second array has to be sorted along.
        self._runs = list[Keys]()

    def add(self, keys: Keys, tested: Mask) -> None:
        """Record sides. If a key gets both, training counts."""
        run = keys << 1 | tested
        # Joining only runs of similar lengths sorts each key a few times, however many clients there are.
        while self._runs and len(self._runs[-1]) < 2 * len(run):
            run = np.concatenate([self._runs.pop(), run])
        if len(run):
            self._runs.append(np.sort(run))

    def find(self, keys: Keys) -> tuple[Mask, Mask]:
        """Return which of these keys have a side, and which are tested. This is fastest for rising keys."""
        is_tested = np.zeros(len(keys), np.bool_)
        is_trained = np.zeros(len(keys), np.bool_)
        wanted = keys << 1
        for run in self._runs:
            found = run.take(np.searchsorted(run, wanted), mode="clip")
            is_trained |= found == wanted
            is_tested |= found == wanted + 1
        return is_tested | is_trained, is_tested & ~is_trained

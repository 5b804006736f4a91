"""Remember which of the examples that were read so far are tested, so that their copies can follow them."""

import numpy as np

from edgetrain.tasks.example_identity import Keys, Mask


class DecidedSides:
    """The side of each key, in a few sorted arrays. A dict would need ten times the memory, and a step for each row."""

    def __init__(self) -> None:
        #: Each run has rising keys, and which of them are tested. It is older and much longer than the next.
        self._runs = list[tuple[Keys, Mask]]()

    def add(self, keys: Keys, tested: Mask) -> None:
        """Record sides. A key's latest side counts."""
        if not len(keys):
            return
        # Joining only runs of similar lengths sorts each key a few times, however many clients there are.
        while self._runs and len(self._runs[-1][0]) < 4 * len(keys):
            older_keys, older_tested = self._runs.pop()
            keys = np.concatenate([older_keys, keys])
            tested = np.concatenate([older_tested, tested])
        order = np.argsort(keys, kind="stable")
        self._runs.append((keys[order], tested[order]))

    def find(self, keys: Keys) -> tuple[Mask, Mask]:
        """Return which of these keys have a side, and which are tested. This is fastest for rising keys."""
        is_decided = np.zeros(len(keys), np.bool_)
        tested = np.zeros(len(keys), np.bool_)
        for run_keys, run_tested in self._runs:
            places = np.searchsorted(run_keys, keys, "right") - 1
            is_found = run_keys[places] == keys
            is_decided |= is_found
            tested[is_found] = run_tested[places[is_found]]
        return is_decided, tested

"""Let the previous version answer the same input as the new one, during a staged roll-out (ADR 18).

A difference between their answers then comes from the models, and not from a change of the input. The previous
version's answers are only counted. Its time is limited by a token bucket, so that it cannot slow the device much.

`Counts` are histograms, each with a *subject* such as `answer`. The device sends them to the server in *parts* of a
limited size, and the server judges each stage of the roll-out by them.
"""

import time
from collections.abc import Callable
from typing import Final

from edgetrain.clients.device.models import Running
from edgetrain.contracts.drift import Counts
from edgetrain.errors import InputInvalid, ModelDiverged
from edgetrain.federated.fleet.histograms import rename_subject
from edgetrain.inputs.encoders import Inputs

#: The previous version gets this share of the time, of which it may save up these seconds. Beyond that, it skips input.
TIME_SHARE: Final = 0.2
MAX_SAVED_SECONDS: Final = 10.0


class Shadow:
    """Counts the previous version's answers, which nobody else sees."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._saved_seconds = MAX_SAVED_SECONDS
        self._saved_at = clock()

    def add_answers(self, counts: Counts, previous: Running, inputs: Inputs) -> Counts:
        """Return the new version's counts together with those of the `previous` version for the same inputs.

        If the previous version has used up its time, or cannot answer, the counts are returned unchanged.
        """
        now = self._clock()
        self._saved_seconds = min(self._saved_seconds + TIME_SHARE * (now - self._saved_at), MAX_SAVED_SECONDS)
        self._saved_at = now
        if self._saved_seconds <= 0:
            return counts
        try:
            # `answer` returns the version, its answers, and the doubtful detections.
            answered = previous.answer(inputs)[1].counts
        # The previous version may need other columns or windows. The stage does not depend on this comparison alone.
        except InputInvalid, ModelDiverged:
            answered = None
        self._saved_seconds -= self._clock() - now
        if answered is None:
            return counts
        # The previous version's histograms of answers get the subject `previous`. They come first, because a part that
        # is too large loses its last histograms.
        return Counts(
            answers=counts.answers, histograms=(*rename_subject(answered, "answer", "previous"), *counts.histograms)
        )

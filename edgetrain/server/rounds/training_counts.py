"""Keep the histograms of the rows on which devices and sites train (ADR 84).

Detecting drift needs a reference of the training data, which the cloud never sees in such a run. But the sums for
boosted trees count the rows in each column's bins. CloseRound stores these counts, and `run_reference.py` makes the
reference from them.
"""

from collections import Counter

from edgetrain import keys
from edgetrain.contracts import RunRecord
from edgetrain.contracts.drift import Counts
from edgetrain.federated.learners.trees.quantiles import is_counting
from edgetrain.storage.base import ObjectStore, find_record, write_record


def has_training_counts(run: RunRecord) -> bool:
    """Return whether a run's sums may describe all that its model has learned.

    Only a learner's updates are such sums. Devices or sites have to train, because imported data are known anyway.
    A run with differential privacy (`is_protected`) keeps no counts, and a base version has learned from other rows.
    """
    return run.learner is not None and run.trains_at_owners and not run.is_protected and run.input.base_version is None


def record_training_counts(runs: ObjectStore, run_id: str, number: int, counts: Counts) -> None:
    """Store a round's counts together with the earlier ones, which may have clients that are missing now.

    A bin gets its largest count, and not the sum, because most rows are counted in each round.
    """
    earlier = find_training_counts(runs, run_id, number - 1)
    known = {histogram.name: histogram.bins for histogram in earlier.histograms} if earlier else {}
    histograms = tuple(
        # The union of two counters keeps the larger count of each bin.
        histogram.model_copy(update={"bins": dict(Counter(histogram.bins) | Counter(known.get(histogram.name, {})))})
        for histogram in counts.histograms
    )
    # `Counts` was made for a device's answers. Here `answers` is the number of rows, as the fullest histogram has it.
    joined = Counts(answers=max((histogram.total for histogram in histograms), default=1), histograms=histograms)
    write_record(runs, keys.training_counts(run_id, number), joined)


def find_training_counts(runs: ObjectStore, run_id: str, number: int) -> Counts | None:
    """Return the counts of the rounds up to `number`, if there are any."""
    # Clients count only in some rounds. The record of the latest such round includes the earlier counts.
    last = next(filter(is_counting, range(number, 0, -1)), None)
    return None if last is None else find_record(runs, keys.training_counts(run_id, last), Counts)

"""Choose the round whose model is published when a run's input has `keep: best` (docs/adr/0053)."""

from collections.abc import Mapping
from typing import Final

from edgetrain import keys
from edgetrain.contracts import EvaluatedRound, RunRecord
from edgetrain.contracts.metrics import main_metric
from edgetrain.contracts.round_metrics import BestRound
from edgetrain.models.evaluation.comparison import is_worse
from edgetrain.storage.base import ObjectStore, read_record

#: Without a validation set, the test set is split: odd rows choose the best round, and even rows give the reported metrics.
VALIDATION_HALF: Final = slice(1, None, 2)
TEST_HALF: Final = slice(0, None, 2)


def choose_best_round(runs: ObjectStore, run: RunRecord, number: int, validation: Mapping[str, float]) -> BestRound:
    """Return the best round up to round `number`, whose validation metrics are `validation`. In a tie, the later round wins."""
    metric = main_metric(validation)
    current = BestRound(round=number, metric=metric, value=validation[metric])
    if number == 1:
        return current
    earlier = read_record(runs, keys.evaluated_round(run.run_id, number - 1), EvaluatedRound).best
    if earlier is None or earlier.metric not in validation:
        return current
    return earlier if is_worse(earlier.metric, validation[earlier.metric], earlier.value) else current


def read_kept_round(runs: ObjectStore, run: RunRecord, last: int) -> EvaluatedRound:
    """Return the round that the run publishes if it ends after round `last`."""
    found = read_record(runs, keys.evaluated_round(run.run_id, last), EvaluatedRound)
    if found.best is None or found.best.round == last:
        return found
    return read_record(runs, keys.evaluated_round(run.run_id, found.best.round), EvaluatedRound)

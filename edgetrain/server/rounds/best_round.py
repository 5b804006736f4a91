"""Choose the round whose model is published if a run's input has `keep: best` (docs/adr/0053).

Each round's record names the best round so far, so EvaluateModel only compares the new round with that one. The record
also counts the rounds in which neither the score nor the loss has improved, which end a run that has `patience`.
"""

from collections.abc import Mapping

from edgetrain import keys
from edgetrain.contracts import EvaluatedRound, RunRecord, RunRow
from edgetrain.contracts.learners import LAST_ROUND_WITHOUT_TREE
from edgetrain.contracts.metrics import choose_score, is_score
from edgetrain.contracts.round_metrics import BestRound
from edgetrain.errors import InvalidRunInput, TaskInvalid
from edgetrain.models.evaluation.comparison import is_worse
from edgetrain.models.evaluation.score_notes import ADD_SCORE
from edgetrain.server.state.run_history import read_decline
from edgetrain.storage.base import ObjectStore, read_record


def choose_best_round(
    earlier: BestRound | None,
    run: RunRecord,
    number: int,
    validation: Mapping[str, float],
    classes: int,
    *,
    is_constant: bool = False,
) -> BestRound:
    """Return the best round up to round `number`, whose validation metrics are `validation`.

    `earlier` is the best of the rounds before. In a tie, the later round wins, but it does not count as an improvement.
    `classes` is the task's number of classes, which decides whether a top-k accuracy can serve as a score.
    `is_constant` says that the round's model is only as accurate as one that always answers the same class.

    Raises:
        TaskInvalid: no score is defined on the validation examples.
    """
    metric = choose_score(validation, classes)
    if metric not in validation:
        raise TaskInvalid(f"round {number} has neither a score nor a loss on the validation examples: {ADD_SCORE}")
    best = BestRound(round=number, metric=metric, value=validation[metric])
    has_improved = True
    # The choice starts anew if its metric cannot rank this round: it is missing, or is not a score.
    if earlier is not None and earlier.metric in validation and is_score(earlier.metric, classes=classes):
        value = validation[earlier.metric]
        if is_worse(earlier.metric, value, earlier.value):
            best = earlier
        has_improved = is_worse(earlier.metric, earlier.value, value)
    if run.input.patience is None:
        return best
    before = earlier or best
    loss = validation.get("loss")
    if has_improved or _is_lower(loss, before.lowest_loss) or number <= _count_spared_rounds(run):
        stalled_rounds = 0
    elif is_constant or _is_lower(loss, before.last_loss):
        # A network often overshoots in its first rounds, and answers one class while its loss rises and falls again.
        stalled_rounds = before.stalled_rounds or 0
    else:
        stalled_rounds = (before.stalled_rounds or 0) + 1
    lowest_loss = min((one for one in (loss, before.lowest_loss) if one is not None), default=None)
    return best.model_copy(update={"stalled_rounds": stalled_rounds, "last_loss": loss, "lowest_loss": lowest_loss})


def _is_lower(loss: float | None, other: float | None) -> bool:
    return loss is not None and other is not None and loss < other


def _count_spared_rounds(run: RunRecord) -> int:
    """Return how many of a run's first rounds never count against its patience."""
    # Some of the first rounds of boosted trees add no tree: they find scales and thresholds, or learn the linear part.
    # So the score need not improve in them.
    # `is_standalone` means that the model is the learner's own forest, and not a layer of a network.
    has_trees = run.learner is not None and run.learner.is_standalone
    return LAST_ROUND_WITHOUT_TREE if has_trees else 0


def read_best_round(runs: ObjectStore, run: RunRecord, number: int) -> BestRound | None:
    """Return the best round up to round `number`; None before the first round, or if the run chooses none."""
    return read_record(runs, keys.evaluated_round(run.run_id, number), EvaluatedRound).best if number else None


def check_patience_left(runs: ObjectStore, run: RunRecord, row: RunRow) -> None:
    """Raise `InvalidRunInput` if a run that has succeeded is given more rounds after its patience has run out."""
    if run.input.patience is None or row.status != "SUCCEEDED":
        return
    best = read_best_round(runs, run, row.rounds_done)
    if best is not None and best.exhausts(run.input.patience):
        raise InvalidRunInput(
            f"rounds: run {run.run_id!r} has used up its patience of {run.input.patience} in round {row.rounds_done}, "
            f"so it takes no more rounds: start a new run with --base-version {row.model_version}, "
            "or with a larger --patience"
        )


def check_unconverged(runs: ObjectStore, run: RunRecord, row: RunRow) -> None:
    """Raise `InvalidRunInput` if a run that has succeeded is given more rounds after its learner has converged."""
    if not run.may_converge or row.status != "SUCCEEDED":
        return
    if read_record(runs, keys.evaluated_round(run.run_id, row.rounds_done), EvaluatedRound).has_converged:
        model = "regression" if run.is_regression else "layer"
        raise InvalidRunInput(
            f"rounds: the {model} of run {run.run_id!r} has converged in round {row.rounds_done}, "
            "so it takes no more rounds: start a new run for new data"
        )


def read_kept_round(runs: ObjectStore, run: RunRecord, last: int) -> EvaluatedRound:
    """Return the round that the run publishes if it ends after round `last`, with the thresholds of that last one."""
    if (decline := read_decline(runs, run, last)) is not None:
        earlier = read_record(runs, keys.evaluated_round(run.run_id, decline.round), EvaluatedRound)
        return earlier.model_copy(update={"min_score": decline.min_score, "doubt_score": decline.doubt_score})
    evaluated = read_record(runs, keys.evaluated_round(run.run_id, last), EvaluatedRound)
    if evaluated.best is None or evaluated.best.round == last:
        return evaluated
    kept = read_record(runs, keys.evaluated_round(run.run_id, evaluated.best.round), EvaluatedRound)
    if evaluated.best.metrics is None:
        return kept
    # Only the test set has measured it again, so what clients have measured with the earlier thresholds is left out.
    outdated = {"clients": (), "spread": {}, "is_reported": False}
    measured = {"metrics": evaluated.best.metrics, "threshold_change": evaluated.threshold_change}
    return kept.model_copy(update=outdated | measured)

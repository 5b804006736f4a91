"""What a simulation says about its model at the end.

A `Verdict` says in sentences how good a model is, and its `assessment` has the scores with their confidence intervals.
*Caveats* are warnings that the test set may flatter a model.
A *standalone* model (`spec.is_standalone`) is no network.
"""

import shlex
from collections.abc import Iterator
from typing import Final

from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import option
from edgetrain.contracts import DataIndex, TaskSpec
from edgetrain.contracts.metrics import metric_of
from edgetrain.contracts.verdicts import Verdict
from edgetrain.importing.tasks.growth_advice import TaskData
from edgetrain.models.evaluation.stronger_model import GOOD_ACCURACY
from edgetrain.sdk.runs.results import Result
from edgetrain.tasks.base import Task

#: The scores that reach 1. A model is weak if one of them is below `GOOD_ACCURACY`.
BOUNDED_SCORES: Final = ("accuracy", "balanced_accuracy", "r2_score")


def list_closing_notes(result: Result, task: Task, spec: TaskSpec, index: DataIndex) -> Iterator[str]:
    """Yield the verdict, the data's caveats that it lacks, and whether further columns or more trees would help."""
    verdict = result.verdict
    rounds = result.run.rounds
    if verdict is not None:
        yield from verdict.sentences()
    # `list_caveats` may add one to `caveats`, about testing only on clients that the model has trained on. A verdict
    # that also has results for held-out folds of clients does not need it.
    has_folds = verdict is not None and verdict.new_clients is not None
    for caveat in index.caveats if has_folds else index.list_caveats():
        if verdict is None or caveat not in verdict.summary:
            yield caveat
    if verdict is not None and not spec.is_standalone and _is_weak(verdict):
        yield from _advise_wide_columns(task)
    # The rest is only for trees, which each round extends, and only if `patience` has not ended the run.
    if not spec.is_standalone or verdict is None or verdict.assessment is None or result.run.model.stopped_because:
        return
    metric = spec.score
    # The score after four fifths of the rounds. If the whole interval of the final score is better, the model was still
    # learning.
    earlier = rounds[len(rounds) * 4 // 5 - 1].metrics.get(metric)
    interval = verdict.assessment.intervals.get(metric)
    # `worsening(a, b)` is positive if a is worse than b, whichever direction is better for the metric.
    if interval and earlier is not None and all(metric_of(metric).worsening(earlier, end) > 0 for end in interval):
        yield f"The last rounds still improved the model clearly, so more {option('rounds')} may help."


def _is_weak(verdict: Verdict) -> bool:
    scores = {} if verdict.assessment is None else verdict.assessment.scores
    return verdict.is_poor or any(scores.get(name, 1) < GOOD_ACCURACY for name in BOUNDED_SCORES)


def _advise_wide_columns(task: Task) -> Iterator[str]:
    """Yield how to use the columns that a generated network has left out for their many categories."""
    if names := TaskData(task).list_wide_columns():
        kept = " ".join(option("keep_column", shlex.quote(name)) for name in names)
        yield (
            f"The network does not see {listed(names)}, because of too many categories. "
            f"A task with a new name may do better with `{kept}`, or with `{option('model', 'trees')}`."
        )

"""Tell the user which score decides between models, and how it has chosen a run's round.

A *score* is a metric by which one model can be called better than another. Precision or recall alone is not one,
because a model that nearly always gives the same answer can make it perfect.
"""

from collections.abc import Iterable
from typing import Final

from edgetrain.common.text.figures import counted
from edgetrain.contracts.metrics import BASELINES, is_score
from edgetrain.contracts.round_metrics import RoundChoice
from edgetrain.models.scoring.metric_words import format_metric, name_metric

ADD_SCORE: Final = "add a score such as `balanced_accuracy` or `auc` to the task's `metrics`"


def explain_score(score: str, metrics: Iterable[str]) -> str | None:
    """Return why models are compared by `score`, if the first of a task's `metrics` is unfit for that."""
    # The task's first own metric. The loss and the baselines, such as that of a constant box, are stored among them.
    first = next((name for name in metrics if name != "loss" and name not in BASELINES), score)
    # A top-k accuracy is always perfect on at most k classes. Their number is unknown here, and `value=1` makes
    # `is_score` assume that case, so that a top-k accuracy that was passed over gets the explanation too.
    if first == score or is_score(first, value=1):
        return None
    return f"Models are compared by their {name_metric(score)}, because {explain_one_sided(first)}."


def explain_one_sided(metric: str) -> str:
    """Return why a metric says too little about a model. The text can follow "because"."""
    return f"the {name_metric(metric)} can be perfect for a model that nearly always gives the same answer"


def describe_stop(choice: RoundChoice) -> str | None:
    """Return why a run has ended before its last round, or None if it has not.

    `choice` describes the best round of a run. It has `patience`, the number of rounds without an improvement after
    which a run stops, only if that has stopped the run.
    """
    if choice.patience is None:
        return None
    score = name_metric(choice.metric or "score")
    return f"its {score} on the validation examples had not improved for {counted(choice.patience, 'round')}"


def describe_choice(choice: RoundChoice) -> list[str]:
    """Return the remarks on a run that has chosen the round to publish."""
    if (decline := choice.decline) is not None:
        how = "steadily" if decline.is_steady else "clearly"
        values = (format_metric(decline.metric, value) for value in (decline.value, decline.last_value))
        return [
            f"This is round {choice.round} of {choice.rounds}, because the model later became {how} worse: "
            f"its {name_metric(decline.metric)} went from {' to '.join(values)}.",
            "The test examples have also chosen that round, so its figures may be slightly too good.",
        ]
    by_score = "" if choice.metric is None else f" by its {name_metric(choice.metric)}"
    remarks = [f"This is round {choice.round} of {choice.rounds}, the best{by_score} on the validation examples."]
    if (why := describe_stop(choice)) is not None:
        remarks.append(f"The run stopped early, because {why}.")
    return remarks

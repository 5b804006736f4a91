"""Correct a classifier's results for test examples of classes that its task lacks.

Sites and devices leave such examples out, and report only their number. The model could never answer them correctly, so
ignoring them would flatter it. They count as wrong, in those metrics that can be corrected without the model's answers.

`Omissions` has those reports: `wrong` is the number of such test examples, and `lacking_classes` the most classes that
the task lacks at one owner. `known` is the `Assessment` on the other examples: its scores, their confidence intervals,
and the scores of a constant answer (`baseline`).
"""

from collections.abc import Mapping
from typing import Final

from edgetrain.contracts import SHORT_METRICS, TaskSpec
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.metrics import ACCURACIES
from edgetrain.contracts.omissions import Omissions
from edgetrain.models.scoring.intervals import compute_wilson_interval, estimate_share

#: The metrics that are a share of a classifier's examples.
SHARES_OF_EXAMPLES: Final = ACCURACIES | {
    "top_k_categorical_accuracy",
    "sparse_top_k_categorical_accuracy",
    "micro_precision",
    "micro_recall",
    "micro_f1_score",
}
BALANCED: Final = "balanced_accuracy"


def count_wrong(spec: TaskSpec, omissions: Omissions | None) -> int:
    """Return how many test examples were left out that count as wrong.

    A detector is judged on its own classes, whatever else the images show.
    """
    return omissions.wrong if omissions is not None and spec.kind == "classification" else 0


def find_factors(spec: TaskSpec, known: Assessment, omissions: Omissions | None) -> dict[str, float]:
    """Return the factor that turns each metric on the `known` examples into that metric on all examples.

    Metrics that would need the model's answers for the other examples get no factor.
    """
    wrong = count_wrong(spec, omissions)
    if omissions is None or not wrong:
        return {}
    factors = dict.fromkeys(SHARES_OF_EXAMPLES, known.examples / (known.examples + wrong))
    # The balanced accuracy is a mean over classes, to which each lacking class adds a recall of 0.
    if classes := len(known.list_tested_classes()):
        factors[BALANCED] = classes / (classes + omissions.lacking_classes)
    # A task may also use Keras's short names, such as `acc`.
    factors |= {short: factors[name] for short, name in SHORT_METRICS.items() if name in factors}
    # Metrics that the task's own code computes may mean something else by the same name, so they get no factor.
    return {name: factor for name, factor in factors.items() if name not in (*spec.evaluated, *spec.own_metrics)}


def correct_metrics(metrics: Mapping[str, float], factors: Mapping[str, float]) -> dict[str, float]:
    """Return the metrics with the factors of `find_factors`."""
    return {name: value * factors.get(name, 1.0) for name, value in metrics.items()}


def correct_assessment(
    known: Assessment, metrics: Mapping[str, float], factors: Mapping[str, float], wrong: int
) -> Assessment:
    """Return the assessment with `wrong` further examples. `metrics` are corrected already."""
    examples = known.examples + wrong
    scores = correct_metrics(known.scores, factors)
    values = {**metrics, **scores}
    intervals = dict(known.intervals)
    for name in intervals.keys() & factors.keys():
        # Wilson's interval is for a share of examples, which the balanced accuracy is not. Its interval is scaled.
        if name == BALANCED:
            intervals[name] = intervals[name][0] * factors[name], intervals[name][1] * factors[name]
        elif known.effective_examples is not None:
            intervals[name] = estimate_share(values[name], known.effective_examples)
        else:
            intervals[name] = compute_wilson_interval(values[name], examples)
    baseline = correct_metrics(known.baseline, factors)
    return known.model_copy(
        update={"examples": examples, "scores": scores, "baseline": baseline, "intervals": intervals}
    )

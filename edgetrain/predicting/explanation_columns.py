"""An explanation as the further columns of a CSV file or a DataFrame, and its reference as a sentence."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float64
from edgetrain.models.inference.explanations import Explanation
from edgetrain.models.scoring.decisions import decide_classes

#: The words for each scale, around a label.
SCALE_WORDS: Final = {
    "log_odds": "log odds of {}",
    "logit": "logit of {}",
    "value": "value of {}",
    "log_rate": "log rate of {}",
    "log_hazard_ratio": "log hazard ratio",
}


def list_explanation_columns(
    explanation: Explanation | None, values: Float64, thresholds: Sequence[float] | None
) -> list[tuple[str, Array]]:
    """Return the titles and cells of an explanation, if there is one. The arguments are fields of `Predictions`.

    Of several classes, each row explains the one that was answered. Several labels or numbers each get all columns,
    whose titles then begin with the label.
    """
    if explanation is None:
        return []
    rows = np.arange(len(values))
    labels = explanation.labels
    # By the beginning of the titles: the position of the label that each row explains.
    if explanation.scale == "logit":
        explained = {"": decide_classes(values, thresholds)}
    elif len(labels) == 1:
        explained = {"": np.zeros_like(rows)}
    else:
        explained = {f"{label}_": np.full(len(rows), at) for at, label in enumerate(labels)}
    scales = np.array([SCALE_WORDS[explanation.scale].format(label) for label in labels], object)
    titles = [f"contribution_{name}" for name in explanation.columns]
    totals = explanation.totals
    columns = list[tuple[str, Array]]()
    for prefix, chosen in explained.items():
        of_label = [("scale", scales[chosen]), ("base", explanation.base[chosen])]
        of_label += zip(titles, explanation.contributions[rows, :, chosen].T, strict=True)
        if explanation.clipping is not None:
            of_label.append(("clipping", explanation.clipping[rows, chosen]))
        of_label.append(("total", totals[rows, chosen]))
        columns += [(prefix + title, cells) for title, cells in of_label]
    return columns


def make_unique(titles: Iterable[str], earlier: Iterable[str]) -> Iterator[str]:
    """Yield the titles, with underscores behind those that are taken. A user's label may be called `total`, too."""
    taken = {*earlier}
    for title in titles:
        unique = title
        while unique in taken:
            unique += "_"
        taken.add(unique)
        yield unique


def describe_reference(explanation: Explanation) -> str:
    """Return the sentence that names the row from which contributions are measured."""
    cells = (
        f"{name} = {value:.10g}" if isinstance(value, float) else f"{name} = {value or '(empty)'}"
        for name, value in explanation.reference.items()
    )
    return f"Contributions are measured from a reference row, whose answer is the base: {', '.join(cells)}"

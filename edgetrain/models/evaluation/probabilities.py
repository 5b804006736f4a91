"""Write the sentences and tables about a classifier's probabilities.

There are three topics: the decision thresholds in use; the *trades*, which are tables of the finds and false alarms
that other thresholds would give for a rare class; and the warning about probabilities that are clearly miscalibrated.

*Finds* are the examples of a class that the model gives that class, and *false alarms* are other examples that get it.
An `Assessment` (called `found` below) has a model's results on its test set. A `Verdict` says in words how good the
model is, with a warning and advice. `verdicts.py` and `evaluations.py` add these sentences to it, and the command line
and the reports print the tables. This module only formats what has been measured elsewhere.
"""

import json
from collections.abc import Mapping
from typing import Final

from edgetrain.common.text.figures import format_percent
from edgetrain.contracts.assessment import AnswerResults, Assessment
from edgetrain.contracts.probabilities import RARE, Miscalibration, Trade
from edgetrain.contracts.verdicts import Verdict

#: The most classes whose thresholds a sentence names.
MAX_NAMED_CLASSES: Final = 4
#: The headings of a trade's table. The last column marks the threshold in use.
TRADE_COLUMNS: Final = ("threshold", "finds", "false alarms", "precision", "")
RATIO_RULE: Final = (
    "The model answers the class with the largest probability divided by its threshold, "
    "so a class that reaches its threshold can still lose to another."
)
DISTORTED: Final = "Clipping and noise distort probabilities, so use them only to rank examples."
NEXT_STEP: Final = (
    "For more finds or fewer false alarms, try another with `--threshold`, "
    "and publish it with `edgetrain models choose-thresholds`."
)


def format_threshold(threshold: float) -> str:
    """Format a threshold with three significant digits, or with six if it is close to 1 and might be rounded to it."""
    return f"{threshold:.3g}" if threshold < 0.999 else f"{threshold:.6g}"


def describe_thresholds(thresholds: Mapping[str, float], rare: str | None = None) -> str:
    """Say how a model with these thresholds chooses its class.

    `thresholds` are by class, and must be sorted with the lowest first. Of two classes, the sentence names only the
    `rare` one, or else the first.
    """
    if not thresholds:
        return "It answers the most likely class."
    if len(thresholds) == 2:
        label = rare if rare is not None and rare in thresholds else next(iter(thresholds))
        return f'It answers "{label}" from a probability of {format_threshold(thresholds[label])} on.'
    named = [f'{format_threshold(value)} for "{name}"' for name, value in thresholds.items()]
    ending = ", and no lower ones for the others" if len(named) > MAX_NAMED_CLASSES else ""
    return f"Its thresholds are {', '.join(named[:MAX_NAMED_CLASSES])}{ending}. {RATIO_RULE}"


def list_threshold_remarks(thresholds: Mapping[str, float], found: Assessment | None) -> tuple[str, ...]:
    """Return what a verdict says about a model's thresholds; nothing if it answers the most likely class."""
    if not thresholds:
        return ()
    # `trades` has tables only for rare classes. The first one's class is named.
    rare = found.trades[0].label if found is not None and found.trades else None
    remarks = [f"{describe_thresholds(thresholds, rare)} {NEXT_STEP}"]
    # If sites or devices have measured the model, the server has only their counts, which may not give a table.
    if found is not None and found.classes and not found.trades and found.tested_by in ("sites", "devices"):
        remarks.append(
            f"The counts of the {found.tested_by} give no table of other thresholds, which needs two classes, "
            "the metric `auc` and enough examples. "
            f"They measure one if `edgetrain evaluate` gets `--threshold` and `--{found.tested_by}`."
        )
    return tuple(remarks)


def name_trade(trade: Trade) -> str:
    """Return the title of a class's table."""
    title = f'Thresholds for "{trade.label}", which has {trade.examples:,} of the test examples'
    if trade.is_weighted:
        title += ", by weight"
    return f"{title} (estimated from histograms)" if trade.is_estimate else title


def list_trade_cells(trade: Trade, *, space: str = " ") -> list[list[str]]:
    """Return the rows of a class's table, for the `TRADE_COLUMNS`. `space` comes before a per cent sign."""
    return [
        [
            format_threshold(row.threshold),
            f"{row.found:,}",
            f"{row.false_alarms:,}",
            "-" if row.precision is None else format_percent(row.precision, space=space),
            "current" if row.is_current else "",
        ]
        for row in trade.rows
    ]


def warn_of_miscalibration(verdict: Verdict, *, is_private: bool) -> Verdict:
    """Return the verdict with a warning and its remedy, if the probabilities are clearly off.

    A model that already has a warning must learn better first, so it gets no second one, unless the task's
    `class_weight` is the cause. `is_private` says whether the model was trained with differential privacy.
    """
    found = verdict.assessment
    if found is None or (fault := found.miscalibration) is None or (verdict.warning and not fault.has_class_weight):
        return verdict
    warnings = verdict.warning, _describe_miscalibration(fault)
    remedies = verdict.advice, _advise_on_miscalibration(fault, found, is_private=is_private)
    return verdict.model_copy(
        update={"warning": " ".join(filter(None, warnings)), "advice": " ".join(filter(None, remedies))}
    )


def _describe_miscalibration(fault: Miscalibration) -> str:
    """Return the warning, which compares a mean predicted probability with the share that the test examples show."""
    mean = format_percent(fault.mean_probability, None)
    share = format_percent(fault.share, None)
    # A fault without a class is about the confidence in the most likely one, whichever that is.
    if fault.label is None:
        return (
            f"Warning: this model is overconfident: it gives its most likely class a mean probability of {mean}, "
            f"but that class is right for {share} of the test examples."
        )
    direction = "high" if fault.mean_probability > fault.share else "low"
    return (
        f'Warning: its probabilities of "{fault.label}" are too {direction}: their mean is {mean}, '
        f"but {share} of the test examples have that class."
    )


def _advise_on_miscalibration(fault: Miscalibration, found: Assessment, *, is_private: bool) -> str:
    """Return the remedy for the most likely cause: class weights, privacy, overfitting, or another mix of classes."""
    if fault.has_class_weight:
        return (
            f"The task's `class_weight` shifts them. Replace it with `{write_thresholds_line(found)}`, "
            "which finds the rare classes with true probabilities, and train again."
        )
    if is_private:
        return DISTORTED
    if fault.label is None:
        return (
            "It has probably learned its training examples too closely: train for a shorter time, "
            "or with more examples."
        )
    return "Either the class is rarer or commoner here than in the training data, or the model needs a longer training."


def write_thresholds_line(found: AnswerResults) -> str:
    """Return the line of a task's file that gives each rare class its share of the test examples as its threshold."""
    sizes = {name: counts.amounts.examples for name, counts in found.classes.items() if counts.examples}
    total = max(0 if found.is_weighted else found.examples, sum(sizes.values()))
    rarest_first = sorted(sizes, key=sizes.__getitem__)
    # A class is rare below the share `RARE` of the commonest class's examples. If none is, the line names the smallest.
    rare = [name for name in rarest_first if sizes[name] < RARE * max(sizes.values())] or rarest_first[:1]
    shares = {name: float(f"{sizes[name] / total:.2g}") for name in rare}
    # Callers put the line between backticks, so a backtick in a class's name is written as Python's escape for it.
    return "class_thresholds = " + json.dumps(shares, ensure_ascii=False).replace("`", "\\x60")

"""Describe how a version's thresholds differ from those of the version that it replaces (ADR 53).

A classifier with *thresholds* predicts the class with the largest probability / threshold, so a lower threshold finds
more examples of its class. Without these sentences, a promotion would silently change how many examples of a rare class
are found. They end with the command that keeps the earlier thresholds.

`add_threshold_change` is called for a comparison that a user is shown, and `list_promotion_remarks` for the automatic
decision after a run or a training (`server/comparison/`).

A version's *lineage* says how it was made. Its entry `thresholds` has the thresholds by class, the
lowest first, and at most `MAX_NAMED_THRESHOLDS` of them. It has the entry `task_thresholds` only if an operator has
chosen them. An `InterfaceChange` describes how the inputs or classes of two versions differ.
"""

import math
import shlex
from collections.abc import Mapping
from typing import Final

from edgetrain import keys
from edgetrain.contracts import Manifest
from edgetrain.contracts.assessment import Assessment, ClassCounts
from edgetrain.contracts.probabilities import MAX_NAMED_THRESHOLDS
from edgetrain.contracts.verdicts import Comparison, InterfaceChange
from edgetrain.models.evaluation.assessments import describe_alarms, describe_finds
from edgetrain.models.evaluation.probabilities import MAX_NAMED_CLASSES, format_threshold
from edgetrain.models.evaluation.verdicts import find_rare_class
from edgetrain.models.scoring.metric_words import format_apart, name_metric

#: Thresholds by class, as a lineage has them. Empty if the most likely class is predicted.
Named = Mapping[str, float]
#: Thresholds with a smaller relative difference count as equal. The command in `_advise_keeping` rounds them.
ROUNDING: Final = 1e-4


def add_threshold_change(comparison: Comparison, new: Manifest, old: Manifest) -> Comparison:
    """Return the comparison of two versions with their change of thresholds, if there is one.

    A version with the same weights and other thresholds only trades misses for false alarms. It is therefore not called
    worse, and its summary describes that trade.
    """
    change = describe_threshold_change(new.lineage.thresholds, new.version, old, comparison.interface_change)
    if change is None:
        return comparison
    if _have_same_weights(new, old):
        comparison = comparison.model_copy(update={"summary": _describe_trade(comparison, new, old), "is_worse": False})
    return comparison.model_copy(update={"summary": f"{comparison.summary} {change}", "threshold_change": change})


def list_promotion_remarks(
    thresholds: Named, version: int | None, live: Manifest | None, interface_change: InterfaceChange | None
) -> tuple[str, ...]:
    """Return a sentence about thresholds for a model that may go live without a person's review, or an empty tuple.

    The sentence says that the model changes the `live` version's thresholds, or that it keeps those that an operator
    has chosen. `thresholds` are the model's, and `version` is its number, or None if it is not published yet.
    """
    if live is None:
        return ()
    if (change := describe_threshold_change(thresholds, version, live, interface_change)) is not None:
        return (change,)
    return ("Both have the thresholds that an operator has chosen.",) if live.lineage.has_chosen_thresholds else ()


def describe_threshold_change(
    thresholds: Named, version: int | None, old: Manifest, interface_change: InterfaceChange | None
) -> str | None:
    """Describe how `thresholds` differ from those of the `old` version, with the command that keeps the old ones.

    The result is None if they are the same. `version` is None for a model that is about to be published.
    """
    earlier: Named = old.lineage.thresholds
    if earlier.keys() == thresholds.keys() and not _list_changed(earlier, thresholds):
        return None
    other_classes = interface_change is not None and (
        interface_change.added_classes or interface_change.removed_classes
    )
    is_cut = MAX_NAMED_THRESHOLDS in (len(earlier), len(thresholds))
    # The two sets cannot be matched class by class if the classes differ, or if a lineage names only some of them.
    if other_classes or is_cut or (earlier and thresholds and earlier.keys() != thresholds.keys()):
        return (
            f"The thresholds change from {_list_lowest(earlier)} in version {old.version} to "
            f"{_list_lowest(thresholds)}. "
            f"{_advise_keeping(old.task, version, {})}"
        )
    # Answering the most likely class is the same as having equal thresholds.
    before = earlier or dict.fromkeys(thresholds, 1 / len(thresholds))
    after = thresholds or dict.fromkeys(earlier, 1 / len(earlier))
    names = _list_changed(before, after)
    kept = before
    # With two classes, one threshold determines the other, so only the rare class is named. If that is unknown, the
    # first class is taken, which has the lowest threshold.
    if len(before) == 2:
        rare = find_rare_class(old)
        names = [rare if rare is not None and rare in before else next(iter(thresholds or earlier))]
        kept = {names[0]: before[names[0]]}
    changes = [
        f'"{name}" from {format_threshold(before[name])} to {format_threshold(after[name])}'
        for name in names[:MAX_NAMED_CLASSES]
    ]
    ending = ", and others" if len(names) > MAX_NAMED_CLASSES else ""
    return (
        f"This changes the thresholds of version {old.version}: {', '.join(changes)}{ending}. "
        f"{_advise_keeping(old.task, version, kept)}"
    )


def _list_changed(before: Named, after: Named) -> list[str]:
    """Return the classes whose thresholds differ, those with the largest factor first."""
    factors = {name: abs(math.log(after[name] / before[name])) for name in before}
    return sorted((name for name in before if factors[name] > ROUNDING), key=lambda name: -factors[name])


def _list_lowest(thresholds: Named) -> str:
    """Return the first thresholds as text, such as `(0.2 for "a", 0.8 for "b")`, or "none"."""
    named = [f'{format_threshold(value)} for "{name}"' for name, value in thresholds.items()]
    ending = ", ..." if len(named) > MAX_NAMED_CLASSES else ""
    return f"({', '.join(named[:MAX_NAMED_CLASSES])}{ending})" if named else "none"


def _advise_keeping(task: str, version: int | None, kept: Named) -> str:
    """Return a sentence with the command that gives a version, by default the newest, the `kept` thresholds.

    If `kept` is empty, the command has the placeholder `CLASS=P`.
    """
    pairs = [f"{name}={value:.6g}" for name, value in kept.items()]
    # A backtick would end the code in the sentence.
    if not pairs or any("`" in pair for pair in pairs):
        pairs = ["CLASS=P"]
    options = [] if version is None else ["--version", str(version)]
    # A class such as `-1` would be parsed as an option, unless it follows `--`.
    looks_like_option = any(pair.startswith("-") for pair in pairs)
    words = shlex.join([task, *options, "--", *pairs] if looks_like_option else [task, *pairs, *options])
    return f"To keep the earlier ones, use the version that `edgetrain models choose-thresholds {words}` publishes."


def _have_same_weights(new: Manifest, old: Manifest) -> bool:
    """Return whether two versions have the same files of weights and of the model, by their SHA-256."""
    new_hashes, old_hashes = (
        {file.name: file.sha256 for file in version.files if file.name in (keys.WEIGHTS_FILE, keys.MODEL_FILE)}
        for version in (new, old)
    )
    return bool(new_hashes) and new_hashes == old_hashes


def _describe_trade(comparison: Comparison, new: Manifest, old: Manifest) -> str:
    """Describe what the `new` version finds, compared with the `old` one, which has the same weights."""
    sentences = [f"Version {new.version} has the weights of version {old.version}, with other thresholds."]
    new_results = new.lineage.results
    old_results = old.lineage.results
    # An `Assessment` has a version's test results with counts by class.
    if isinstance(new_results, Assessment) and isinstance(old_results, Assessment):
        # The classes of both versions whose counts have changed. They are sorted so that the rarest comes first.
        names = [
            name for name, counts in new_results.classes.items() if old_results.classes.get(name, counts) != counts
        ]
        names.sort(key=lambda name: new_results.classes[name].amounts.examples)
        is_binary = len(new_results.classes) == 2
        sentences += [
            (
                f'Of "{name}", it finds {_describe_class(new_results.classes[name])}, '
                f"instead of {_describe_class(old_results.classes[name])}."
            )
            for name in names[: 1 if is_binary else MAX_NAMED_CLASSES]
        ]
    if comparison.metric is not None and comparison.value is not None and comparison.other_value is not None:
        shown, other_shown = format_apart(comparison.metric, comparison.value, comparison.other_value)
        doubt = "" if comparison.is_same_data else ", perhaps on different examples"
        sentences.append(f"Its {name_metric(comparison.metric)} is {shown}, compared with {other_shown}{doubt}.")
    return " ".join(sentences)


def _describe_class(counts: ClassCounts) -> str:
    """Return text such as "40 of 50 with 3 false alarms"."""
    return f"{describe_finds(counts)} with {describe_alarms(counts)}"

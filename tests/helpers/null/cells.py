"""The null test's table: each kind of data by each entrance, and what a cell has to show."""

from itertools import product

import pytest

from benchmarks.null.kinds import KINDS, Figure, Kind
from edgetrain.models.scoring.intervals import Z

#: The cells that `make test` runs.
ESSENTIAL = {("named-id", "python"), ("order", "python"), ("unnamed-frames", "python")}
#: Kinds that differ from another only in how their reader finds the sources.
FOUND_LIKE = {
    **dict.fromkeys(("numeric-id", "odd-id", "text"), "named-id"),
    **dict.fromkeys(("named-frames", "copies"), "unnamed-frames"),
    "order": "clock",
    "clips": "sounds",
}
#: One honest 95 % interval in twenty misses chance. Stretched by this factor, one in a thousand does.
STRETCH = 1.7
#: Sources have eight examples. An interval over them is at least so much wider than one over examples.
WIDENING = 1.3


def explain_exclusion(kind: str, entrance: str) -> str | None:
    """Return why a cell cannot be run, or None if it is."""
    if entrance == "best" and not KINDS[kind].generated:
        return "its trainer learns in one round, so there is none to choose"
    if entrance == "personal" and not KINDS[kind].generated:
        return "its task has a trainer, which gets no personal models"
    if entrance in ("site", "device") and KINDS[kind].target.metric != "accuracy":
        return "the sums that owners report give no interval for numbers"
    if entrance in ("central", "site") and kind in FOUND_LIKE:
        return f"it takes seconds, and gets its sources from an import's reader, as for {FOUND_LIKE[kind]}"
    return None


def list_cells(*entrances: str) -> list:
    """Return the parameters of all cells of these entrances that are run."""
    cells = [cell for cell in product(KINDS, entrances) if explain_exclusion(*cell) is None]
    return [pytest.param(*cell, marks=[pytest.mark.essential] if cell in ESSENTIAL else []) for cell in cells]


def check_chance(kind: Kind, figure: Figure) -> None:
    """Check that the figure allows chance, and that its interval does not count examples."""
    score, low, high, _ = figure
    chance = kind.target.chance
    assert score - STRETCH * (score - low) <= chance <= score + STRETCH * (high - score), figure
    assert kind.target.metric != "accuracy" or not counts_examples(figure), figure


def counts_examples(accuracy: Figure) -> bool:
    """Return whether an interval near chance is about as narrow as that of independent examples."""
    return accuracy.high - accuracy.low < WIDENING * Z / accuracy.examples**0.5


def check_remembered(kind: Kind, figure: Figure) -> None:
    """Check that the figure is so far better than chance that `check_chance` would fail."""
    worst = figure.low if kind.target.metric == "accuracy" else 1 - figure.high / (2 * kind.target.chance)
    assert worst > 0.7, f"the model recognises no source, so the null test could not fail: {figure}"

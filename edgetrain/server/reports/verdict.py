"""Build the parts of a report that say how good a model is, for central trainings and for runs.

A `Verdict` has that judgement as sentences, with the results behind it: `quality` for a detector, and `assessment` for
other models. This module only lays them out.

`page.py` and `trainings/page.py` place the results in their pages. `element` builds an HTML element as `Markup`: it
escapes plain text, flattens lists, and leaves out None.
"""

from typing import Final

from edgetrain.common.text.figures import format_percent
from edgetrain.contracts.quality import BoxCounts, Quality
from edgetrain.contracts.verdicts import Verdict
from edgetrain.models.evaluation.detectors import worst_first
from edgetrain.server.reports.assessment import assessment_tables
from edgetrain.server.reports.markup import Markup, element, mark_code, table
from edgetrain.server.reports.sections import section, shown_of

TITLE: Final = "How good it is"
#: A detector's table has rows for at most this many classes, the worst ones.
MAX_CLASSES: Final = 250


def warning(verdict: Verdict | None) -> Markup | None:
    """Build the warning at the top of the page; None unless the verdict has one."""
    if verdict is None or verdict.warning is None:
        return None
    link = element("a", "What to try", href="#verdict")
    return element("div", element("p", element("strong", mark_code(verdict.warning)), " ", link), class_="alert")


def how_good(verdict: Verdict | None) -> Markup | None:
    """Build the section with the verdict and the counts of each class; None if the model was not measured."""
    if verdict is None:
        return None
    quality = verdict.quality
    return section(
        "verdict",
        TITLE,
        [element("p", mark_code(sentence)) for sentence in verdict.sentences()],
        None if quality is None or not quality.test.classes else _by_class(quality),
        None if verdict.assessment is None else assessment_tables(verdict.assessment),
    )


def _by_class(quality: Quality) -> Markup:
    """Build a detector's table of found objects and wrong boxes by class, on test and on training images.

    A box is right if it has an object's class and overlaps it by at least one half. Only boxes from the score threshold
    `min_score` on count. `quality.training` is None if the training images could not be measured.
    """
    test = quality.test
    training = quality.training
    columns = ["class", "objects", "found", "boxes", "wrong"]
    if training is not None:
        columns += ["found in training", "wrong in training"]

    def row(name: str, counts: BoxCounts, trained: BoxCounts | None) -> list[str]:
        found, wrong = _shares(counts)
        cells = [name, f"{counts.objects:,}", found, f"{counts.right + counts.wrong:,}", wrong]
        return cells if training is None else [*cells, *_shares(trained)]

    rows = [
        row(name, counts, None if training is None else training.classes.get(name))
        for name, counts in worst_first(test)[:MAX_CLASSES]
    ]
    caption = f"At the threshold {quality.min_score:g}, the worst class first"
    return table(
        caption + shown_of(len(test.classes), MAX_CLASSES),
        columns,
        [*rows, row("all classes", test, training)],
        # These are the positions of the columns that hold numbers: all but the first.
        numbers=range(1, len(columns)),
    )


def _shares(counts: BoxCounts | None) -> list[str]:
    """Return two cells: the percentage of objects that were found, and that of boxes that are wrong."""
    shares = (None, None) if counts is None else (counts.found_share, counts.wrong_share)
    return ["-" if share is None else format_percent(share, 0) for share in shares]

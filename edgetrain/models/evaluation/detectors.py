"""Say in words how good a detector is, for `edgetrain.models.evaluation.verdicts`.

A poor detector's advice depends on how it does on its own training images. If it fails there, too, it needs a larger
model or a longer training. If it does well there, it needs more images.

A `Verdict` has the sentences that commands and reports show. A `Quality` has a detector's results at its score
threshold: `Findings` on the test images and, if measured, on a sample of the training images. Their `BoxCounts` count
the objects, and the right and the wrong boxes. *AP50* is the average precision if a box has to overlap its object by at
least one half. Unlike the F1 score, it does not depend on the threshold.

This module does not import NumPy.
"""

from collections.abc import Mapping
from typing import Final

from edgetrain.common.text.figures import counted, format_percent
from edgetrain.contracts.assessment import AnswerResults
from edgetrain.contracts.quality import BoxCounts, Findings, Quality, Unmeasured
from edgetrain.contracts.verdicts import Verdict

#: A detector is poor if its AP50 on the test images, or its F1 score at its threshold, is below this.
POOR: Final = 0.5
#: It fails on its training images if its AP50 on them is below this.
FITTED: Final = 0.75
#: The built-in task of detection, the `--model` that the advice proposes for it, and the models that are smaller.
TASK = "detection"
LARGER = "mobilenet-large"
SMALLER = ("centrenet", "mobilenet")
#: The words after a number of test examples, by where they were tested.
TESTED_BY: Final = {"files": "", "cloud": "", "devices": " of devices", "sites": " of sites"}
#: What the summary says about the threshold, by what it was chosen on.
CHOSEN_ON: Final = {
    "validation": "the threshold was chosen on other images",
    "test": "the threshold was chosen on the same images, so this is a little optimistic",
    "base": "the threshold is that of the base version",
    "nothing": "the threshold is the default",
    "version": "the threshold is the version's own",
}
#: Why a detector was not measured on its training images.
UNMEASURED: Final[Mapping[Unmeasured | None, str]] = {
    "remote": "they stay on devices or at sites",
    "private": "a private run publishes nothing about them",
    None: "its training has not recorded such results",
}


def judge_detector(
    metrics: Mapping[str, float], quality: Quality | None, *, is_federated: bool, is_private: bool = False
) -> Verdict:
    """Return the verdict on a detector.

    Args:
        metrics: The version's metrics. Their `ap50` decides if there is no `quality`.
        quality: Its detailed results. They may be missing, such as those of a private run.
        is_federated: Whether a run has trained it, so that the advice names rounds and not epochs.
        is_private: Whether that run was private, which explains a missing `quality`.
    """
    if quality is not None and not quality.test.objects:
        summary = "The test images have no objects, so they do not show how good the detector is."
        training = _on_training(quality.training, quality.unmeasured, is_poor=False)
        return Verdict(is_poor=False, summary=summary, training=training, advice=None, warning=None, quality=quality)
    if quality is None:
        is_poor = metrics["ap50"] < POOR
        result = f"its AP50 is {metrics['ap50']:.3f}"
        summary = f"{_capital(result)}; it has no counts of what its threshold gives."
        training = _on_training(None, "private" if is_private else None, is_poor=is_poor)
    else:
        test = quality.test
        is_poor = min(test.ap50, test.f1) < POOR
        result = f"it {_result(test)}"
        images = counted(test.pictures, "test image") + TESTED_BY[quality.tested_by] + describe_sources(test)
        summary = (
            f"At the threshold {quality.min_score:g} {result}. That is on {images}; {CHOSEN_ON[quality.chosen_on]}."
        )
        training = _on_training(quality.training, quality.unmeasured, is_poor=is_poor)
    return Verdict(
        is_poor=is_poor,
        summary=f"This is a poor detector. {summary}" if is_poor else summary,
        training=training,
        advice=_advice(quality, "rounds" if is_federated else "epochs") if is_poor else None,
        warning=f"Warning: this version is a poor detector: {result}." if is_poor else None,
        quality=quality,
    )


def name_source(found: AnswerResults | Findings) -> str:
    """Return the word for one of the test's sources."""
    if found.clients:
        return "client"
    return "period" if isinstance(found, AnswerResults) and found.are_periods else "source"


def describe_sources(found: AnswerResults | Findings) -> str:
    """Return the words after a number of test examples that say how many sources they have; "" if they have none."""
    sources = found.sources or found.clients
    name = name_source(found)
    # The examples may be "of sites" already.
    start = ", from" if isinstance(found, AnswerResults) and found.tested_by in ("sites", "devices") else " of"
    if sources == 1:
        return f"{start} one {name}, which cannot show how much {name}s differ"
    return f"{start} {sources:,} {name}s" if sources else ""


def counts_in_words(counts: BoxCounts) -> str:
    """Return what a detector does with some objects: `finds 36 % of the objects; 65 % of its boxes are wrong`."""
    found = counts.found_share
    wrong = counts.wrong_share
    boxes = "it draws no boxes" if wrong is None else f"{format_percent(wrong, 0)} of its boxes are wrong"
    if found is None:
        return f"has no objects to find; {boxes}"
    return f"finds {format_percent(found, 0)} of the objects; {boxes}"


def worst_first(findings: Findings) -> list[tuple[str, BoxCounts]]:
    """Return the classes with their counts, the lowest F1 score first."""
    return sorted(findings.classes.items(), key=lambda item: (item[1].f1, item[0]))


def _result(findings: Findings) -> str:
    """Return the words that follow "it": the counts, and the AP50 with its confidence interval if there is one."""
    ends = findings.interval
    confidence = f"95 % confidence, over {name_source(findings)}s"
    interval = "" if ends is None else f", {ends[0]:.3f} to {ends[1]:.3f} with {confidence}"
    score = "weighted AP50" if findings.is_weighted else "AP50"
    return f"{counts_in_words(findings)} ({score} {findings.ap50:.3f}{interval})"


def _on_training(training: Findings | None, unmeasured: Unmeasured | None, *, is_poor: bool) -> str:
    """Return the sentence about the detector's results on its training images, or about why there are none."""
    if training is None or not training.objects:
        why = UNMEASURED[unmeasured] if training is None else "those of the sample have no objects"
        return f"It was not measured on its training images, because {why}."
    result = f"{training.pictures:,} of them it {_result(training)}."
    if not is_poor:
        return f"On {training.pictures:,} of its training images it {_result(training)}."
    if training.ap50 < FITTED:
        return f"It fails on its training images, too: on {result}"
    return f"It does well on its training images: on {result}"


def _advice(quality: Quality | None, passes: str) -> str:
    """Return the advice for a poor detector. `passes` is the option that lengthens training: epochs or rounds."""
    # The boxes are good, and only the F1 score is poor, at a threshold that was not chosen for this model.
    if quality is not None and quality.test.ap50 >= POOR and quality.chosen_on in ("base", "nothing"):
        return (
            "Its AP50 is good enough, so the threshold does not suit it. Try another one (`--min-score` when you "
            "detect). A training or a run without privacy chooses it on validation images."
        )
    # Only the built-in task has a larger model that can be named. If it uses none of the `SMALLER` ones, only a longer
    # training is advised.
    stronger = f"more {passes} (`--{passes}`)"
    if quality is None or quality.task != TASK:
        stronger = f"a larger model and {stronger}"
    elif quality.model in SMALLER:
        stronger = f"the larger model (import or build with `--model {LARGER}`) and {stronger}"
    labels = "check that every object has a label, with the right class and a tight box"
    images = "more and more varied images, like those on which it fails"
    training = None if quality is None else quality.training
    if training is None or not training.objects:
        return f"Try {stronger} first, and {labels}. If that does not help, add {images}."
    if training.ap50 < FITTED:
        return f"More images will not help yet. Try {stronger}, and {labels}."
    return (
        f"More {passes} will not help. "
        f"Add {images}, and check that the test images are labelled in the same way as the training images."
    )


def _capital(text: str) -> str:
    return text[0].upper() + text[1:]

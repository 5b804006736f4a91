"""Count what a detector finds at its score threshold: right boxes, wrong boxes, and the images with most errors.

Average precision sums up all thresholds, but a user runs the detector at one. Verdicts and reports show these counts.

The code that evaluates a detector calls `findings_in` if it has the images' detections: after a run or a central
training, and in the Python API. `findings_of` also works on the counts in clients' tallies. The terms:

- An *object* is a true box, and a *detection* is one that the model predicts, with a *score* for its confidence.
- A detection is *right* if it matches an object of its class with an intersection over union of at least 0.5, and
  otherwise *wrong*. *AP50* is the average precision at that overlap.
- A *crowd* is a true box around many objects, as in COCO. Detections in it are neither right nor wrong.
- A *verdict* is the judgement of a trained model that the user is shown.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import compress
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES
from edgetrain.contracts.assessment import ClientResults
from edgetrain.contracts.quality import BoxCounts, Findings, SeenPicture
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.scoring import Matches, errors_by_image, matches_of, weigh_precision
from edgetrain.models.detection.thresholds import ScoreCounts, counts_by_class
from edgetrain.models.scoring.client_results import average_by_client, rank_clients
from edgetrain.models.scoring.intervals import count_independent, count_sources, spread_of_score

#: For each image, its detections.
Detected = Sequence[Sequence[Detection]]
#: [images, most objects of an image, 6]. Each object is (class, xmin, ymin, xmax, ymax, 1 for a crowd). The class is -1
#: in the rows that only pad an image's objects.
Objects = npt.NDArray[np.float32]
#: The number of worst images that a report shows.
SHOWN: Final = 12
#: In an interval, an image without objects counts as so many, because it can only show wrong boxes.
EMPTY_IMAGE: Final = 0.1


def findings_of(
    counts: Mapping[int, ScoreCounts], labels: Sequence[str], min_score: float, *, images: int, ap50: float
) -> Findings:
    """Return the results at the threshold `min_score`, from each class's detections by their scores.

    `counts` has, by the index of each class, the numbers of right and wrong detections at each score. They may be
    exact, or come from the histograms of a tally, and can then be fractions. `images` and `ap50` are only passed on.
    """
    classes = {}
    for label, of_class in sorted(counts.items()):
        right, wrong = (
            round(float(kind[of_class.scores >= min_score].sum())) for kind in (of_class.right, of_class.wrong)
        )
        if of_class.objects or wrong:
            # Tallies come from clients, and may claim more right boxes than there are objects.
            classes[labels[label]] = BoxCounts(
                objects=of_class.objects, right=min(right, of_class.objects), wrong=wrong
            )
    totals = {name: sum(getattr(of_class, name) for of_class in classes.values()) for name in BoxCounts.model_fields}
    return Findings(**totals, pictures=images, ap50=ap50, classes=classes)


def findings_in(
    detected: Detected,
    objects: Objects,
    labels: Sequence[str],
    min_score: float,
    clients: Sequence[int] = (),
    owners: Sequence[str] = (),
    beside: Mapping[str, Array] | None = None,
) -> Findings:
    """Return a detector's results on test images.

    Args:
        detected: the detections in each image, including those below the threshold.
        objects: the true objects, [images, most, 6].
        labels: the names of the classes.
        min_score: the score threshold.
        clients: the client of each image, if whole clients are tested. These are then the sources.
        owners: the name of each image's client, for the results by client.
        beside: the dict of labels. Its weights count in the AP50, which gets an interval over its sources.
    """
    beside = beside or {}
    weights = beside.get(SAMPLE_WEIGHT, np.ones(len(objects)))
    sources = np.asarray(clients) if clients else beside.get(SOURCES)
    if not weights.all():
        detected = [*compress(detected, weights)]
        owners = [*compress(owners, weights)]
        sources = None if sources is None else sources[weights > 0]
        objects = objects[weights > 0]
        weights = weights[weights > 0]
    matches = matches_of(detected, objects, labels)
    ap50 = weigh_precision(matches, weights)["ap50"]
    findings = findings_of(
        counts_by_class(detected, objects, labels), labels, min_score, images=len(objects), ap50=ap50
    )
    by_client = _rank_by_f1(detected, objects, labels, min_score, owners) if owners else None
    findings = findings.model_copy(update={"by_client": by_client, "is_weighted": len(np.unique(weights)) > 1})
    if sources is None:
        return findings
    findings = _add_interval(findings, matches, sources, weights)
    return findings.model_copy(update={"clients": findings.sources if clients else None})


def _add_interval(findings: Findings, matches: Mapping[int, Matches], sources: Array, weights: Array) -> Findings:
    """Add the number of sources, and the AP50's interval over them."""
    # Only one overlap is needed, which takes a tenth of the time.
    at_half = {label: replace(one, right=one.right[:1], wrong=one.wrong[:1]) for label, one in matches.items()}
    # A source counts by its objects, as it does in the AP50.
    objects = np.bincount(
        np.concatenate([np.arange(0), *(one.object_images for one in matches.values())]), minlength=len(weights)
    )
    spread = spread_of_score(
        lambda rows: weigh_precision(at_half, weights * rows)["ap50"],
        sources,
        weights * np.maximum(objects, EMPTY_IMAGE),
    )
    fields = {"sources": count_sources(sources), "effective_examples": 1.0}
    if spread is None or not findings.objects:
        return findings.model_copy(update=fields)
    # An image with many objects says more than one example that is right or wrong.
    interval = spread._replace(examples=spread.examples * findings.objects / np.count_nonzero(objects)).estimate(
        "share"
    )
    return findings.model_copy(
        update={**fields, "interval": interval, "effective_examples": count_independent(*spread)}
    )


def _rank_by_f1(
    detected: Detected, objects: Objects, labels: Sequence[str], min_score: float, owners: Sequence[str]
) -> ClientResults | None:
    """Rank the clients that have objects or boxes by their F1 score at the threshold.

    Crowds count as neither found nor missed.
    """
    drawn = [[one for one in detections if one.score >= min_score] for detections in detected]
    missed, wrong = errors_by_image(drawn, objects, labels).T
    # For each image: the objects that are neither padding nor crowds, less those that were missed.
    right = ((objects[..., 0] >= 0) & (objects[..., -1] == 0)).sum(1) - missed
    # Both counts are summed over a client's images, and their ratio is the F1 score.
    return rank_clients("f1_score", average_by_client(owners, 2 * right, 2 * right + missed + wrong))


def worst_images(
    detected: Detected, objects: Objects, labels: Sequence[str], min_score: float
) -> tuple[SeenPicture, ...]:
    """Return the images with most missed objects and wrong boxes, the worst first."""
    drawn = [[one for one in detections if one.score >= min_score] for detections in detected]
    # [images, 2]: the missed objects and the wrong boxes.
    errors = errors_by_image(drawn, objects, labels)
    return tuple(
        SeenPicture(
            row=row,
            truths=tuple(
                # A true box gets the score 1, so that it has the form of a detection's row.
                (label, 1.0, *box)
                for label, *box, _ in np.round(objects[row].astype(float), 4).tolist()
                if label >= 0
            ),
            found=tuple(tuple(detection.row()) for detection in drawn[row]),
            missed=int(errors[row, 0]),
            wrong=int(errors[row, 1]),
        )
        for row in np.argsort(-errors.sum(1), kind="stable")[:SHOWN].tolist()
    )


def spread_rows(count: int, most: int = limits.MEASURED_TRAINING_IMAGES) -> npt.NDArray[np.int64]:
    """Return at most `most` of the numbers below `count`, evenly spread.

    Callers use it to choose a sample, such as the training images on which a detector is also measured.
    """
    taken = min(count, most)
    return np.arange(taken) * count // max(1, taken)

"""What a detector's threshold gives, and the words for it."""

import numpy as np
import pytest
from pycocotools.coco import COCO
from pycocotools.cocoeval import COCOeval

from edgetrain.common.text.figures import format_percent
from edgetrain.contracts import Lineage, Manifest
from edgetrain.contracts.quality import Findings, Quality
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.findings import SHOWN, findings_in, spread_rows, worst_images
from edgetrain.models.detection.model_choice import LARGE
from edgetrain.models.evaluation.stronger_model import suggest_stronger_model
from edgetrain.models.evaluation.verdicts import verdict_of, verdict_on
from edgetrain.models.runtime.metrics.evaluation import detections_in
from edgetrain.models.runtime.metrics.tallies import findings_at, tally_of
from tests.helpers.fakes.echoes import detections
from tests.helpers.fakes.qualities import AQUARIUM, findings, quality

IMAGES = 60


def counted_by_coco(detected, objects, min_score):
    """Return [images, classes, (objects, right, wrong)], from the tool's matches of only the boxes that a user gets."""

    def box(xmin, ymin, xmax, ymax):
        return [640 * xmin, 480 * ymin, 640 * (xmax - xmin), 480 * (ymax - ymin)]

    things = [(image, row) for image, rows in enumerate(objects.tolist()) for row in rows if row[0] >= 0]
    truth = COCO()
    truth.dataset = {
        "info": {},
        "images": [{"id": image} for image in range(len(objects))],
        "categories": [{"id": label} for label in range(3)],
        "annotations": [
            {"id": n, "image_id": at, "category_id": int(row[0]), "bbox": box(*row[1:5]), "area": 1, "iscrowd": row[5]}
            for n, (at, row) in enumerate(things, 1)
        ],
    }
    truth.createIndex()
    results = [
        {"image_id": at, "category_id": one.label, "score": one.score, "bbox": box(*one.row()[2:])}
        for at, own in enumerate(detected)
        for one in own
        if one.score >= min_score
    ]
    evaluation = COCOeval(truth, truth.loadRes(results), "bbox")
    evaluation.params.iouThrs = np.array([0.5])
    evaluation.params.areaRng = [[0, 1e10]]
    evaluation.evaluate()
    counts = np.zeros((len(objects), 3, 3), int)
    for case in filter(None, evaluation.evalImgs):
        real = case["gtIgnore"] == 0
        right = np.count_nonzero(case["gtMatches"][0][real])
        counts[case["image_id"], case["category_id"]] = real.sum(), right, (~case["dtIgnore"][0]).sum() - right
    return counts


@pytest.mark.parametrize("min_score", [0.1, 0.6])
def test_the_counts_and_the_worst_images_are_those_of_cocos_matches(min_score):
    program, x, y = detections()
    detected = detections_in(program.spec, x[:IMAGES])
    objects = y[:IMAGES]
    labels = program.spec.labels
    wanted = counted_by_coco(detected, objects, min_score)
    found = findings_in(detected, objects, labels, min_score)
    assert {name: [one.objects, one.right, one.wrong] for name, one in found.classes.items()} == {
        name: row.tolist() for name, row in zip(labels, wanted.sum(0), strict=True) if row.any()
    }
    assert [found.objects, found.right, found.wrong] == wanted.sum((0, 1)).tolist()
    assert 0 < found.right < found.objects < found.pictures == IMAGES, "some are crowds, which do not count"
    things, right, wrong = wanted.sum(1).T
    worst = worst_images(detected, objects, labels, min_score)
    assert [(one.missed, one.wrong) for one in worst] == [((things - right)[one.row], wrong[one.row]) for one in worst]
    assert [one.missed + one.wrong for one in worst] == sorted(things - right + wrong, reverse=True)[:SHOWN]
    assert min(row[1] for one in worst for row in one.found) >= min_score


def test_a_sum_of_tallies_gives_the_counts_of_the_pooled_images():
    program, x, y = detections()
    total = sum(tally_of(program, {}, x[own], {"y": y[own]}) for own in (slice(20), slice(20, IMAGES)))
    exact = findings_in(detections_in(program.spec, x[:IMAGES]), y[:IMAGES], program.spec.labels, 0.3)
    counted = findings_at(program.spec, total, 0.3)
    assert (counted.pictures, counted.objects, counted.classes.keys()) == (
        IMAGES,
        exact.objects,
        exact.classes.keys(),
    )
    for name, own in exact.classes.items():
        assert (counted.classes[name].right, counted.classes[name].wrong) == pytest.approx(
            (own.right, own.wrong), abs=1
        )
    assert findings_at(program.spec, np.zeros_like(total), 0.3) is None


def test_a_box_of_another_class_or_a_second_box_is_wrong():
    objects = np.array([[[0, 0.1, 0.1, 0.5, 0.5, 0]]], np.float32)
    boxes = [Detection(label, score, 0.1, 0.1, 0.5, 0.5) for label, score in ((1, 0.9), (0, 0.8), (0, 0.5), (0, 0.4))]
    found = findings_in([boxes], objects, ("a", "b"), 0.5)
    assert (found.found_share, found.wrong_share, found.classes["b"].found_share) == (1, 2 / 3, None)


def test_a_sample_is_spread_over_all_rows():
    assert [spread_rows(count, 4).tolist() for count in (0, 3, 10)] == [[], [0, 1, 2], [0, 2, 5, 7]]


def said(measured: Quality, *, is_federated: bool = False):
    return verdict_of({}, measured, is_federated=is_federated)


def test_a_poor_detector_that_fails_on_its_training_images_too():
    verdict = said(AQUARIUM)
    assert verdict.sentences() == [
        (
            "This is a poor detector. At the threshold 0.27 it finds 36 % of the objects; "
            "65 % of its boxes are wrong (AP50 0.200). "
            "That is on 63 test images; the threshold was chosen on other images."
        ),
        (
            "It fails on its training images, too: on 63 of them it finds 45 % of the objects; "
            "55 % of its boxes are wrong (AP50 0.340)."
        ),
        (
            "More images will not help yet. Try the larger model (import or build with `--model mobilenet-large`) and "
            "more epochs (`--epochs`), and check that every object has a label, with the right class and a tight box."
        ),
        *suggest_stronger_model(AQUARIUM),
    ]
    assert verdict.warning.startswith("Warning: this version is a poor detector: it finds 36 % of the objects; 65 %")


@pytest.mark.parametrize(
    ("test", "is_poor"),
    [
        (findings(0.20, 36, 67), True),
        (findings(0.49, 60, 30), True),
        (findings(0.80, 20, 0), True),
        (findings(0.50, 50, 50), False),
        (findings(0.60, 55, 24), False),
        (findings(0.85, 90, 30), False),
    ],
)
def test_a_detector_is_poor_if_its_ap50_or_its_f1_is_below_one_half(test, is_poor):
    verdict = said(quality(test=test))
    assert [verdict.is_poor, bool(verdict.warning), bool(verdict.advice), "poor" in verdict.summary] == [is_poor] * 4


@pytest.mark.parametrize(
    ("changes", "present", "absent"),
    [
        ({"model": LARGE}, "Try more rounds (`--rounds`), and check", "larger"),
        ({"task": "insects"}, "Try a larger model and more rounds", "mobilenet"),
        ({"training": findings(0.9, 90, 5)}, "It does well on its training images", "larger"),
        ({"training": findings(0.9, 90, 5)}, "Add more and more varied images", "fails on its training"),
        ({"training": None, "unmeasured": "remote"}, "because they stay on devices or at sites", "will not help"),
        ({"training": None, "unmeasured": "private"}, "because a private run publishes nothing", "will not help"),
        ({"test": findings(0.8, 2, 0), "chosen_on": "nothing"}, "the threshold does not suit it", "larger"),
        ({"test": findings(0.0, 0, 0)}, "finds 0 % of the objects; it draws no boxes", "None"),
        (
            {"tested_by": "sites", "chosen_on": "test"},
            "of sites; the threshold was chosen on the same",
            "other images",
        ),
        ({"test": Findings(objects=0, right=0, wrong=3, pictures=2, ap50=0)}, "have no objects", "poor"),
    ],
)
def test_the_words_follow_what_was_measured(changes, present, absent):
    text = " ".join(said(quality(**changes), is_federated=True).sentences())
    assert present in text
    assert absent not in text


def version(metrics, lineage):
    return Manifest(task="t", version=1, created_at="", files=(), metrics=metrics, lineage=lineage)


def test_a_version_without_counts_is_judged_by_its_metrics():
    earlier = verdict_on(version({"ap50": 0.2, "ap": 0.07}, {"architecture": "central", "doubt_score": 0.3}))
    assert earlier.warning == "Warning: this version is a poor detector: its AP50 is 0.200."
    assert "has not recorded such results" in earlier.training
    private = verdict_on(version({"ap50": 0.85}, {"architecture": "federated", "epsilon": 3.0}))
    assert (private.is_poor, "a private run" in private.training) == (False, True)
    assert verdict_on(version({}, {})) is None
    assert verdict_on(version({"accuracy": 0.1}, {})).summary.startswith(
        "Its accuracy is 10.0 %. It has no results by class"
    )


def test_a_lineage_has_no_classes_and_gives_the_same_words():
    lineage = Lineage().with_results(AQUARIUM)
    assert "fish" in AQUARIUM.model_dump_json()
    assert "fish" not in str(lineage)
    assert verdict_on(version({}, lineage)).sentences() == said(AQUARIUM).sentences()


def test_only_all_and_none_are_round():
    assert [format_percent(share, 0) for share in (0, 0.001, 0.356, 0.999, 1)] == [
        "0 %",
        "1 %",
        "36 %",
        "99 %",
        "100 %",
    ]

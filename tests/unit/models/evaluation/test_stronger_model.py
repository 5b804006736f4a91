"""A weak verdict names the stronger model and its price."""

import re

import numpy as np
import pytest

from edgetrain.contracts import Lineage, Manifest, TensorSpec
from edgetrain.models.evaluation.stronger_model import CLASSIFIERS, DETECTORS
from edgetrain.models.evaluation.verdicts import verdict_of, verdict_on
from edgetrain.models.runtime.metrics.assessing import assess_answers
from edgetrain.tasks.pretrained.table import list_networks
from tests.helpers.fakes.programs import SPEC
from tests.helpers.fakes.qualities import findings, quality
from tests.helpers.project import ROOT


@pytest.mark.parametrize(
    ("changes", "is_named"),
    [
        ({}, True),
        ({"model": "mobilenet-large", "test": findings(0.56, 55, 24)}, True),
        ({"test": findings(0.7, 70, 24)}, False),
        ({"model": "dinov2"}, False),
        ({"model": "centrenet"}, False),
        ({"task": "insects"}, False),
    ],
)
def test_a_weak_detector_with_a_small_model_gets_the_option(changes, is_named):
    assert ("--model dinov2" in verdict_of({}, quality(**changes), is_federated=False).sentences()[-1]) == is_named


def test_the_strongest_detector_is_not_sent_to_a_weaker_one():
    assert "--model" not in verdict_of({}, quality(model="dinov2"), is_federated=False).advice


def judge_classifier(model="efficientnet", shape=(224, 224, 3), right=83, **lineage):
    spec = SPEC.model_copy(update={"model": model, "x": TensorSpec(name="x", shape=shape)})
    truth = np.arange(100) % 2
    metrics = {"accuracy": right / 100}
    found = assess_answers(spec, metrics, truth, np.eye(2, dtype="f4")[truth ^ (np.arange(100) >= right)])
    lineage = Lineage(**lineage).with_results(found)
    return verdict_on(Manifest(task="toy", version=1, created_at="", files=(), metrics=metrics, lineage=lineage))


def test_a_weak_classifier_gets_the_option_with_both_prices():
    size, time = CLASSIFIERS["dinov2"]
    own_size, own_time = CLASSIFIERS["efficientnet"]
    assert judge_classifier().sentences()[-1] == (
        "For a model that is often more accurate, generate a new task with `--model dinov2`. "
        f"It takes about {time} ms for an image on one core instead of {own_time}, "
        f"and has {size} MB instead of {own_size} (docs/central.md#which-model)."
    )


@pytest.mark.parametrize(
    "changes",
    [{"right": 85}, {"model": "dinov2"}, {"model": "model"}, {"model": "small", "shape": (128, 3)}, {"epsilon": 8}],
)
def test_other_classifiers_do_not(changes):
    assert not judge_classifier(**changes).remarks


def test_the_prices_are_those_of_the_manual_for_every_choice():
    page = (ROOT / "docs/central.md").read_text()
    for kind, prices in (("detector", DETECTORS), ("classifier", CLASSIFIERS)):
        rows = re.findall(rf"^\| {kind} \| `(.+?)` \|.* \| ([\d.]+) \| ([\d.,]+) \|$", page, re.MULTILINE)
        assert {name: (float(size), float(time.replace(",", ""))) for name, size, time in rows} == prices
    assert {*CLASSIFIERS} == {*list_networks("images")}

"""A client's training on views, with a tiny detector whose first layer is frozen."""

import sys
from types import SimpleNamespace

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import ClientSettings, ExamplePrivacy
from edgetrain.federated.weights import decode
from edgetrain.models.detection.views import Views
from edgetrain.models.runtime.features import Features
from edgetrain.models.runtime.steps import examples_trained
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.server.reports import planning
from edgetrain.tasks.compiler.building import build_program
from tests.helpers.models.viewed import Tiny, spied

pytestmark = pytest.mark.tensorflow

PRIVATE = {"steps": 3, "example_privacy": ExamplePrivacy(clip_norm=1, noise_multiplier=1, sampling_rate=1)}


@pytest.fixture(scope="module")
def built():
    return build_program(Tiny())


def trained(built, engine=None, seed=0, **settings):
    """Train on five images for four epochs."""
    x = np.zeros((5, 32, 32, 3), np.uint8)
    y = np.full((5, 16, 6), -1, np.float32)
    x[:, 8:20, 12:24] = 200
    y[:, 0] = (0, 12 / 32, 8 / 32, 24 / 32, 20 / 32, 0)
    program = TrainingProgram(built.files[keys.PROGRAM_FILE], built.spec, engine)
    wanted = ClientSettings(**{"epochs": 4, "batch_size": 3, "learning_rate": 0.001, "views": True, **settings})
    base = decode(built.files[keys.WEIGHTS_FILE])
    return program.train(base, x, {"y": y}, wanted, np.random.default_rng(seed), deadline=None)


@pytest.mark.parametrize(("settings", "views"), [({}, 20), ({"full_batch": True}, 5), (PRIVATE, 15)])
def test_every_view_is_new_and_no_call_of_the_frozen_layers_is_wasted(built, monkeypatch, settings, views):
    calls = spied(monkeypatch, Features, "_computed")
    trained(built, "litert", **settings)
    assert len(calls) == -(-views // built.spec.program_batch)
    assert len({image.tobytes() for _, x, rows in calls for image in x[rows]}) == views
    assert not calls[0][0]._places


def test_the_seed_decides_the_views_in_every_engine(built):
    first = trained(built)
    again = trained(built)
    other = trained(built, seed=1)
    in_litert = trained(built, "litert")
    np.testing.assert_equal(first.weights, again.weights)
    assert in_litert.loss == pytest.approx(first.loss, rel=1e-4)
    assert other.loss != pytest.approx(first.loss, rel=1e-3)


@pytest.mark.essential
@pytest.mark.parametrize(("settings", "partners"), [({"mirror": True}, 5), (PRIVATE, 0)])
def test_with_dp_sgd_a_view_shows_only_its_own_example(built, monkeypatch, settings, partners):
    calls = spied(monkeypatch, Views, "of")
    trained(built, **settings)
    assert {(len(views.partners), views.mirror) for views, _, _ in calls} == {(partners, "mirror" in settings)}


@pytest.mark.parametrize(
    ("settings", "cost", "examples"),
    [({"epochs": 3}, None, 8), ({"steps": 50}, None, 8), (PRIVATE, None, 8), ({}, SimpleNamespace(seconds=1), 4)],
)
def test_a_plan_times_the_frozen_layers_for_each_example_without_pillow(built, monkeypatch, settings, cost, examples):
    monkeypatch.setitem(sys.modules, "PIL", None)
    monkeypatch.setattr(planning, "file_of", lambda _, name: SimpleNamespace(key=name, sha256=""))
    monkeypatch.setattr(planning, "read_verified", lambda files, key, _: files[key])
    monkeypatch.setattr(planning, "MEASURED_NUMBERS", 8 * built.spec.x.size)
    calls = spied(monkeypatch, Features, "_computed")
    counted = spied(monkeypatch, planning, "examples_trained")
    stores = SimpleNamespace(models=built.files)
    planning._measured(
        stores, None, SimpleNamespace(frozen_cost=cost), built.spec, ClientSettings(views=True, **settings), 100
    )
    assert sum(len(rows) for _, _, rows in calls) == examples_trained(*counted[0]) == examples

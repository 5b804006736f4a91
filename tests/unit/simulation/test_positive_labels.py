"""Labels that are never negative get no negative answers, in any form of the model."""

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.datasets.samples import distrust_lowest_label
from edgetrain.inputs.tables.survey import Spread
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from edgetrain.models.runtime.frozen import answers_of
from edgetrain.tasks.files.model_file import GENERATED

QUICK = {"clients": 3, "baselines": False, "processes": 1, "say": lambda _: None}
BOUND = "non_negative = True"


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def make_lots(count, seed, level=0):
    rng = np.random.default_rng(seed)
    table = pd.DataFrame({"size": rng.uniform(1, 9, count), "quality": rng.normal(size=count)}).round(3)
    return table.assign(price=(level + 100 * table["size"] * rng.lognormal(0, 0.05, count)).round(2))


def simulate(data, task="prices", **options):
    return edgetrain.simulate(task, data=data, label_column="price", **QUICK, **options)


#: The prices fall with the size, so an unbounded model goes below 0 for some of these.
NEW = pd.DataFrame({"size": np.linspace(-3, 9, 50), "quality": 0.0})


@pytest.mark.parametrize("model", ["trees", pytest.param("network", marks=pytest.mark.tensorflow)])
def test_no_form_of_the_model_answers_below_zero(tmp_path, model):
    result = simulate(make_lots(600, 0), model=model, rounds=8)
    answers = np.ravel(result.predict(NEW))
    assert answers.min() == 0
    np.testing.assert_allclose(answers[NEW["size"] > 2], 100 * NEW["size"][NEW["size"] > 2], rtol=0.2)
    x = NEW.to_numpy(np.float32)
    folder = result.save("saved", "onnx")
    session = load_onnx_runtime().InferenceSession(folder / "model.onnx")
    inputs = {name: NEW[name].to_numpy() for name in NEW}
    np.testing.assert_allclose(session.run(None, inputs)[0].ravel(), answers, atol=0.01)
    np.testing.assert_allclose(answers_of((folder / "model.tflite").read_bytes(), x).ravel(), answers, atol=0.01)
    if model == "network":
        np.testing.assert_allclose(result.keras_model()(x)[:, 0], answers, atol=0.01)
        # Trees that are generated from the network's file keep its bound.
        simulate(make_lots(600, 0), "prices_trees", model="trees", rounds=2)
        assert BOUND in (tmp_path / "prices_trees.py").read_text()


def test_one_negative_label_leaves_the_answers_free(tmp_path):
    table = make_lots(600, 0)
    table.loc[599, "price"] = -1
    assert np.min(simulate(table, model="trees", rounds=3).predict(NEW)) < 0
    assert BOUND not in (tmp_path / "prices.py").read_text()


@pytest.mark.parametrize("is_generated", [True, False])
def test_later_data_with_negative_labels_lift_only_a_generated_bound(tmp_path, is_generated):
    simulate(make_lots(600, 0), model="trees", rounds=2)
    lines = (tmp_path / "prices.py").read_text().splitlines()
    assert any(line.startswith(BOUND) for line in lines)
    kept = [line for line in lines if is_generated or not ("task_origin" in line or GENERATED in line)]
    (tmp_path / "later.py").write_text("\n".join(kept))
    answer = np.ravel(simulate(make_lots(600, 1, -500), "later", rounds=5).predict(NEW.assign(size=2.0)))[0]
    assert answer == pytest.approx(-300 if is_generated else 0, abs=30)


@pytest.mark.parametrize(
    ("labels", "is_bounded"),
    [
        (np.random.default_rng(0).lognormal(8, 1, 100), True),
        (np.random.default_rng(0).lognormal(8, 1, 100) - 1000, False),
        (np.array([1.0, 2, 90]), False),
        (np.full(50, 0.5), False),
        (7 + 6 * np.sin(np.arange(5000)), False),
    ],
    ids=["prices", "profits", "too few", "constant", "temperatures in spring"],
)
def test_a_sample_bounds_the_answers_only_if_its_labels_crowd_near_zero(labels, is_bounded):
    spread = Spread()
    spread.add(labels)
    assert distrust_lowest_label(spread).is_non_negative == is_bounded


@pytest.mark.parametrize(("bounds", "is_bounded"), [(None, False), (["price=0:5000"], True)])
def test_bounds_say_what_a_sample_cannot_show(tmp_path, bounds, is_bounded):
    make_lots(100, 0, 1000).to_csv("sample.csv", index=False)
    edgetrain.new_task("prices", sample="sample.csv", label_column="price", bounds=bounds)
    assert (BOUND in (tmp_path / "prices.py").read_text()) == is_bounded

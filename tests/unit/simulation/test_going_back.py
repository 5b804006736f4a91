"""A simulation that overfits keeps an earlier round, which is better on rows that it has never seen."""

import numpy as np
import pandas as pd
import pytest
from sklearn.metrics import log_loss, mean_absolute_error

import edgetrain
from edgetrain.documents.runs import RunDocument
from tests.helpers.matrix.commands import run_command

QUICKLY = {"clients": 2, "processes": 1, "baselines": False, "progress": False}
EAGER_TREES = """
from edgetrain import Trees
from edgetrain.tables import Columns, Number

labels = ("y",)
kind = "regression"
columns = Columns(*(Number(f"x{number}") for number in range(20)))
learner = Trees(version=1, l2=0, min_gain=0, learning_rate=1)
"""


def make_rows(count: int, seed: int) -> tuple[np.ndarray, np.ndarray]:
    """Return twenty columns, and a noisy number that depends on two of them."""
    rng = np.random.default_rng(seed)
    x = rng.normal(size=(count, 20)).astype(np.float32)
    return x, 2 * np.sign(x[:, 0] * (x[:, 1] + 0.5)) + 2 * rng.normal(size=count)


@pytest.mark.tensorflow
def test_a_network_whose_loss_rises_goes_back():
    import keras

    (x, y), (test_x, test_y), (new_x, new_y) = (make_rows(count, count) for count in (200, 300, 3000))
    keras.utils.set_random_seed(0)
    model = keras.Sequential([keras.Input([20]), keras.layers.Dense(64, "relu"), keras.layers.Dense(2, "softmax")])
    model.compile(keras.optimizers.Adam(0.01), "sparse_categorical_crossentropy", metrics=["accuracy"])
    given = {"data": (x, (y > 0).astype(int)), "test": (test_x, (test_y > 0).astype(int)), "rounds": 30, "alpha": 100}
    kept = edgetrain.simulate(model, **given, **QUICKLY)
    last = edgetrain.simulate(model, keep="last", **given, **QUICKLY)
    number = kept.run.model.round
    assert (last.run.model.round, kept.verdict.assessment.examples) == (30, 300)
    assert f"This is round {number} of 30, because the model later became steadily worse" in str(kept.verdict)
    assert f"steadily worse since round {number}," in str(last.verdict)
    published = kept.keras_model()
    assert log_loss(test_y > 0, published(test_x)[:, 1]) == pytest.approx(kept.run.model.metrics["loss"], rel=1e-3)
    assert log_loss(new_y > 0, published(new_x)[:, 1]) < 0.8 * log_loss(new_y > 0, last.keras_model()(new_x)[:, 1])


def test_the_command_saves_trees_of_an_earlier_round_and_its_report_says_why(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    x, y = make_rows(1000, 0)
    pd.DataFrame(x).add_prefix("x").assign(y=y).to_csv("rows.csv", index=False)
    (tmp_path / "noisy.py").write_text(EAGER_TREES)
    new_x, new_y = make_rows(3000, 1)
    errors = {}
    models = []
    for name, options in (("last", ["--keep", "last"]), ("kept", [])):
        given = ["--task", "noisy.py", "--csv", "rows.csv", "--label-column", "y", "--test-share", 0.4]
        done = run_command(
            "simulate", *given, "--rounds", 40, "--clients", 2, "--no-baselines", "--save", name, "--json", *options
        )
        answers = edgetrain.predict(name, pd.DataFrame(new_x).add_prefix("x"))
        errors[name] = mean_absolute_error(new_y, answers)
        models.append(RunDocument.model_validate_json(done.stdout).model)
    last, model = models
    assert model.verdict.assessment.examples == last.verdict.assessment.examples > 350
    assert errors["kept"] < 0.97 * errors["last"]
    assert f"This is round {model.round} of 40, because" in (tmp_path / "kept" / "report.html").read_text()


def test_a_run_that_has_gone_back_advises_no_further_rounds(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    x, y = make_rows(1000, 0)
    rows = pd.DataFrame(x).add_prefix("x").assign(y=np.random.default_rng(0).permutation(y))
    (tmp_path / "noisy.py").write_text(EAGER_TREES)
    result = edgetrain.simulate("noisy.py", data=rows, label_column="y", rounds=30, save="kept", **QUICKLY)
    assert result.run.model.round < 30
    assert result.verdict.advice.startswith("Try other settings of `Trees`")
    assert "more rounds" not in (tmp_path / "kept" / "report.html").read_text()

"""Labels that are mostly zero get a score that rewards their mean, and no negative answers."""

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.contracts.metrics import MAE, RMSE
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.tables.propose import propose_from_bounds
from edgetrain.inputs.tables.survey import Spread
from edgetrain.models.evaluation.verdicts import verdict_of
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from edgetrain.models.runtime.metrics.assessing import assess_answers
from edgetrain.models.runtime.metrics.evaluation import scores_of
from tests.helpers.fakes.programs import SPEC

QUICK = {"clients": 3, "baselines": False, "processes": 1, "say": lambda _: None}
BY_HAND = """
from edgetrain import Trees
from edgetrain.tables import Columns, Number

labels = ("claims",)
kind = "regression"
columns = Columns(Number("power"), Number("years"))
learner = Trees(version=1)
"""


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def policies(count, seed, level=-1.8):
    rng = np.random.default_rng(seed)
    table = pd.DataFrame({"power": rng.normal(size=count), "years": rng.uniform(0.05, 1, count)}).round(3)
    return table.assign(claims=rng.poisson(table.years * np.exp(level + table.power)))


def simulate(data, **options):
    return edgetrain.simulate("claims", data=data, label_column="claims", **QUICK, **options)


@pytest.mark.parametrize("model", ["trees", pytest.param("network", marks=pytest.mark.tensorflow)])
def test_counts_are_judged_by_their_mean_and_no_form_answers_below_zero(model):
    result = simulate(policies(12_000, 0), learn="numbers", model=model, rounds=20)
    found = result.verdict.assessment
    assert found.metric == RMSE
    assert found.scores[MAE] > found.baseline[MAE]
    assert not result.verdict.is_poor

    new = policies(2000, 1).drop(columns="claims")
    new["power"] *= 2
    answers = np.ravel(result.predict(new))
    assert answers.min() == 0
    folder = result.save("saved", "onnx", columns=True)
    session = load_onnx_runtime().InferenceSession(folder / "model.onnx")
    inputs = {
        one.name: new[one.name].to_numpy(np.float32 if "float" in one.type else None) for one in session.get_inputs()
    }
    np.testing.assert_allclose(session.run(None, inputs)[0].ravel(), answers, atol=1e-4)
    if model == "network":
        np.testing.assert_allclose(result.keras_model()(new.to_numpy(np.float32))[:, 0], answers, atol=1e-4)


@pytest.mark.parametrize(
    ("lines", "level", "score"), [("", -1.8, RMSE), ("", 2, MAE), (f"metrics = ({MAE!r}, 'r2_score')", -1.8, MAE)]
)
def test_a_task_that_names_no_metrics_gets_them_from_its_labels(tmp_path, lines, level, score):
    (tmp_path / "claims.py").write_text(BY_HAND + lines)
    assert simulate(policies(600, 0, level), rounds=3).verdict.assessment.metric == score


def test_other_numbers_keep_the_absolute_error():
    result = simulate(policies(600, 0, level=2), learn="numbers", model="trees", rounds=3)
    assert result.verdict.assessment.metric == MAE


def test_amounts_with_refunds_may_be_negative(tmp_path):
    table = policies(600, 0)
    table["claims"] *= np.where(table.years < 0.5, -1.5, 1.5)
    assert simulate(table, learn="numbers", model="trees", rounds=3).verdict.assessment.metric == RMSE
    assert "non_negative" not in (tmp_path / "claims.py").read_text()


@pytest.mark.parametrize(("bounds", "may_be_zero"), [("0:5", True), ("1:5", False), ("-5:5", False)])
def test_bounds_from_zero_may_be_those_of_counts(bounds, may_be_zero):
    source = propose_from_bounds(DataOptions(label_column="claims", bounds=["age=18:90", f"claims={bounds}"])).source
    assert (RMSE in source) == may_be_zero
    assert ("non_negative = True" in source) == (not bounds.startswith("-"))


@pytest.mark.parametrize("is_informed", [True, False])
def test_a_few_large_counts_do_not_hide_whether_a_model_beats_the_mean(is_informed):
    table = policies(800, 3)
    truth = table[["claims"]].to_numpy(np.float32)
    rates = (table.years * np.exp(-1.8 + table.power)).to_numpy(np.float32)[:, None]
    answers = rates if is_informed else truth.mean() + 0.01 * (rates - rates.mean()) * (np.arange(800) < 5)[:, None]
    spec = SPEC.model_copy(update={"kind": "regression", "labels": ("claims",), "metrics": (RMSE,)})
    metrics = scores_of(spec, answers, truth)
    found = assess_answers(spec, metrics, truth, answers)
    assert found.intervals[RMSE][1] > found.baseline[RMSE]
    assert verdict_of(metrics, found, is_federated=True).is_poor != is_informed


def test_the_share_of_zeros_is_that_of_all_clients():
    spread = Spread()
    spread.add(np.array([0.0, 0, 0, np.nan]))
    spread.add(np.array([1.0, 2]))
    assert spread.zero_share == pytest.approx(3 / 5)


@pytest.mark.tensorflow
def test_intermittent_demand_is_forecast_by_its_mean(tmp_path):
    rng = np.random.default_rng(0)
    days = pd.date_range("2022-01-01", periods=900)
    (tmp_path / "parts").mkdir()
    for number, level in enumerate([0.05, 0.1, 0.2, 0.4, 0.6, 0.8]):
        demand = rng.poisson(level * np.where(days.day_of_week < 5, 1.3, 0.25))
        pd.DataFrame({"day": days, "demand": demand}).to_csv(tmp_path / "parts" / f"{number}.csv", index=False)
    options = {**QUICK, "clients": None}
    result = edgetrain.simulate("demand", csv="parts", label_column="demand", ahead="1d", **options)
    found = result.verdict.assessment
    assert found.metric == RMSE
    assert found.scores["r2_score"] > 0.15
    assert abs(found.numbers["demand"].bias) < 0.15 * found.numbers["demand"].mean
    assert min(found.plotted["demand"].answers) >= 0

"""A generated forecast, from the logs to the answers of its saved model."""

from contextlib import chdir

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.common.text.durations import MONTH
from edgetrain.errors import InvalidRunInput

pytestmark = pytest.mark.tensorflow

HOURS = pd.date_range("2024-03-01", periods=900, freq="h")
NOISE = 0.1


def make_log(seed, level=1):
    """Return a load that crosses zero, with a daily wave, a peak on weekdays,
    and an effect of the heat two hours before.
    """
    rng = np.random.default_rng(seed)
    heat = rng.normal(0, 0.5, len(HOURS))
    usual = np.sin(HOURS.hour * np.pi / 12) + (HOURS.hour == 7) * (HOURS.weekday < 5)
    kwh = usual + np.roll(heat, 2) + rng.normal(0, NOISE, len(HOURS))
    return pd.DataFrame({"time": HOURS, "heat": heat, "kwh": level * kwh})


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    with chdir(folder := tmp_path_factory.mktemp("forecast")):
        (folder / "logs").mkdir()
        for seed, level in enumerate([0.001, 1, 1000, 0]):
            make_log(seed, level).to_csv(f"logs/{seed}.csv", index=False)
        edgetrain.simulate("load", data="logs", label_column="kwh", ahead="2h", baselines=False, save="model")
    return folder


def forecast(folder, log):
    return np.ravel(edgetrain.predict(folder / "model", log).values)


@pytest.mark.parametrize("level", [0.001, 1, 1e6])
def test_clients_of_any_level_learn_together_and_from_the_other_channel(folder, level):
    log = make_log(9, level)
    error = np.abs(forecast(folder, log)[:-2] - log.kwh[169:]).mean() / level
    assert 0.7 * NOISE < error < 2 * NOISE  # the noise alone gives 0.8 times its deviation, and the heat 4 times


def test_changing_later_readings_changes_no_earlier_forecast(folder):
    log = make_log(9).drop([298, 299])
    log.loc[290:297, "heat"] = None
    changed = log.copy()
    changed.loc[300:, ["heat", "kwh"]] *= 1000
    is_equal = forecast(folder, log) == forecast(folder, changed)
    assert is_equal.tolist() == (log.index[167:] < 300).tolist()


@pytest.mark.parametrize("reading", [0, -3.5])
def test_a_meter_that_stands_still_is_forecast_to_stay(folder, reading):
    assert {*forecast(folder, make_log(9).assign(kwh=reading))} == {reading}


@pytest.mark.parametrize("option", ["example_epsilon", "epsilon"])
def test_noise_is_refused_with_what_a_forecast_offers(folder, option):
    with chdir(folder), pytest.raises(InvalidRunInput, match="secure_aggregation=True hides"):
        edgetrain.simulate("load", data="logs", **{option: 3})


def test_one_dataframe_with_dates_in_its_index_is_one_series(folder):
    with chdir(folder):
        log = make_log(0).set_index("time")
        result = edgetrain.simulate("single", data=log, label_column="kwh", ahead="2h", baselines=False)
    assert "on 147 test examples" in result.verdict.summary
    assert result.verdict.warning is None


@pytest.mark.parametrize(("non_negative", "first", "sign"), [(True, 0, 0), (True, -0.1, -1), (False, 0, -1)])
def test_a_forecast_is_negative_only_if_readings_can_be(non_negative, first, sign):
    windows = edgetrain.inputs.Windows(channels=("kwh",), rate=1, length=8, hop=1, ahead=1)
    model = edgetrain.backbones.forecast(windows, non_negative=non_negative)
    model.get_layer("change").bias.assign([-2])
    assert np.sign(model(np.array([first, 7, 6, 5, 4, 3, 2, 1.0])[None, :, None])) == sign


@pytest.mark.parametrize(("step", "year"), [("MS", 12), ("QE", 4)])
def test_a_short_series_with_a_trend_and_a_growing_season_is_forecast_near_its_noise(tmp_path, step, year):
    rng = np.random.default_rng(0)
    rows = np.arange(140)
    usual = (100 + 2 * rows) * rng.uniform(0.6, 1.4, year)[rows % year]
    sales = usual * rng.normal(1, 0.02, len(rows))
    log = pd.DataFrame({"time": pd.date_range("1980-01-01", periods=len(rows), freq=step), "sales": sales})
    with chdir(tmp_path):
        result = edgetrain.simulate(f"sales{year}", data=log, ahead="1row", baselines=False, save="model")
    answers = edgetrain.predict(tmp_path / "model", log).to_frame()
    joined = answers.assign(time=pd.to_datetime(answers["at"])).merge(log, on="time")
    assert len(joined) == len(answers) - 1
    tested = result.verdict.assessment.examples
    error = (joined.prediction - joined.sales).abs().tail(tested).mean()
    assert error == pytest.approx(result.verdict.assessment.scores["mean_absolute_error"], rel=1e-4)
    assert error < 1.6 * np.abs(sales - usual)[-tested:].mean()


@pytest.mark.parametrize("reading", [0, -3.5, 1e12])
def test_months_that_stand_still_are_forecast_to_stay(reading):
    windows = edgetrain.inputs.Windows(
        channels=("sales",), rate=1 / MONTH, length=24, hop=1, ahead=1, version=2, steps="months"
    )
    assert edgetrain.backbones.forecast(windows)(np.full((1, 24, 1), reading)) == np.float32(reading)


@pytest.mark.parametrize(
    ("readings", "expected"),
    [
        ([10, 12, 14, 16, 18, 20, 22, 25], 30),
        ([90, 92, 94, 96, 98, 100, 102, 1], 5),
        ([90, 92, 94, 96, 98, 100, 1, 4], 9),
        ([90, 92, 94, 96, 98, 100, 0, 104], 108),
    ],
)
def test_a_running_total_continues_its_last_rise_and_never_falls(readings, expected):
    windows = edgetrain.inputs.Windows(channels=("kwh",), rate=1, length=8, hop=1, ahead=2, version=2, is_total=True)
    model = edgetrain.backbones.forecast(windows)
    x = np.array(readings, np.float32)[None, :, None]
    assert model(x) == expected
    model.get_layer("change").bias.assign([-50])
    assert readings[-1] <= model(x) <= expected

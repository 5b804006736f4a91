"""A generated forecast, from the logs to the answers of its saved model."""

from contextlib import chdir

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.errors import InvalidRunInput

pytestmark = pytest.mark.tensorflow

HOURS = pd.date_range("2024-03-01", periods=900, freq="h")
NOISE = 0.1


def make_log(seed, level=1):
    """Return a load that crosses zero, with a daily wave, a peak on weekdays, and an effect of the heat two hours before."""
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

"""An hourly meter, and a version whose forecasts for it are easy to compute."""

import json

import numpy as np
import pandas as pd
import pytest

from edgetrain import keys
from edgetrain.inputs import Windows
from edgetrain.models.inference.made_up_inputs import make_self_test
from tests.helpers.fakes.predictors import spec_for

FORECAST = Windows(channels=("kwh",), rate=1 / 3600, length=12, hop=5, ahead=2, has_calendar=True)
#: A Tuesday.
FIRST_HOUR = pd.Timestamp("2024-12-31")


def make_meter(hours, seed=0, level=1):
    """Return a log with a daily wave and some noise."""
    wave = 2 + np.sin(np.arange(hours) * np.pi / 12) + np.random.default_rng(seed).normal(0, 0.05, hours)
    return pd.DataFrame({"time": pd.date_range(FIRST_HOUR, periods=hours, freq="h"), "kwh": (level * wave).round(3)})


def describe_forecaster(settings=FORECAST):
    return spec_for(settings.shape, settings.channels[:1], "regression", input_kind=settings.to_json())


def make_forecaster(settings=FORECAST):
    """Return the files of a `MatrixModel` that adds a window's first reading, its last one,
    and any hour of the week.
    """
    spec = describe_forecaster(settings)
    weights = np.zeros(settings.shape)
    weights[0, 0] = weights[-1, 0] = weights[-1, -1] = 1
    model = json.dumps(weights.reshape(-1, 1).tolist()).encode()
    files = {keys.SPEC_FILE: spec.model_dump_json().encode(), keys.MODEL_FILE: model}
    return files | {keys.SELF_TEST_FILE: make_self_test(model, spec)}


def expect_forecasts(meter, length=12, ahead=2):
    """Return that model's start, end, time and value at each row that has a whole window."""
    expected = []
    for first, last in zip(meter.itertuples(), meter[length - 1 :].itertuples(), strict=False):
        times = first.time, last.time, last.time + pd.Timedelta(hours=ahead)
        value = first.kwh + last.kwh + 24 * last.time.weekday() + last.time.hour
        expected.append((*(f"{time:%Y-%m-%dT%H}:00:00.000" for time in times), pytest.approx(value)))
    return expected


def make_long_table(hours):
    """Return two meters' rows in the order of their times,
    and each one's name with each result of `expect_forecasts`.
    """
    meters = {7: make_meter(hours), 12: make_meter(hours, seed=1, level=100)}
    table = pd.concat(meter.assign(meter=name) for name, meter in meters.items()).sort_values("time", kind="stable")
    return table, [(str(name), one) for name, meter in meters.items() for one in expect_forecasts(meter)]


def list_named_forecasts(documents):
    """Return the series of each answer of the API or a device, with its result of `list_forecasts`."""
    return [*zip((one["series"] for one in documents), list_forecasts(documents), strict=True)]


def list_forecasts(documents):
    """Return the same from the answers of the API or a device."""
    return [(one["start"], one["end"], one["at"], one["values"]["kwh"]) for one in documents]

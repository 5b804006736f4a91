"""A forecast is tested on its latest period, beside the naive answers, and its equal windows are no copies."""

import numpy as np
import pandas as pd
import pytest

from edgetrain import keys
from edgetrain.common.reporter import SILENT
from edgetrain.common.text.durations import MONTH
from edgetrain.contracts import InputSpec, Lineage, Manifest, TensorSpec
from edgetrain.contracts.metrics import MAE, RMSE
from edgetrain.datasets.from_options import choose_source
from edgetrain.datasets.one_client import make_reader_task
from edgetrain.datasets.options import DataOptions
from edgetrain.federated.weights import decode
from edgetrain.importing.client_data import import_clients
from edgetrain.inputs import Windows
from edgetrain.models.evaluation.naive_answers import NaiveComparison
from edgetrain.models.evaluation.verdicts import verdict_of
from edgetrain.models.runtime.metrics.assessing import assess_answers
from edgetrain.models.runtime.metrics.naive_answers import name_naive_forecasts
from edgetrain.models.runtime.metrics.tallies import assess_tally, metrics_of, tally_of, tally_size
from edgetrain.models.scoring.intervals import SKEW
from edgetrain.server.reports.verdict import how_good
from edgetrain.storage.base import write_record
from tests.helpers import linear
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.programs import SPEC

WINDOWS = Windows(channels=("kwh",), rate=1 / 3600, length=168, hop=1, ahead=1, version=1)
LOAD = SPEC.model_copy(
    update={
        "kind": "regression",
        "labels": ("kwh",),
        "loss": "mean_squared_error",
        "metrics": (MAE,),
        "x": TensorSpec(name="x", shape=WINDOWS.shape),
        "y": (TensorSpec(name="y", shape=(1,)),),
        "input_spec": InputSpec(kind=WINDOWS.to_json()),
    }
)
HOURS = np.arange(1500)
READINGS = np.float32(HOURS % 24 + HOURS / 64)
LAGS = {"the last value": 1, "the same time a day before": 24, "the same time a week before": 168}


class TwoDaysBefore(linear.Program):
    """A model that is twice as wrong as the reading of a day before."""

    def infer(self, _weights, x):
        return x[:, -48]


def import_meters(federation, folder, meters, *, test_examples=10_000, **options):
    for name, readings in meters.items():
        times = pd.date_range("2024-01-01", periods=len(readings), freq="h")
        pd.DataFrame({"time": times, "kwh": readings}).to_csv(folder / f"{name}.csv", index=False)
    task = make_reader_task(LOAD)
    source = choose_source(DataOptions(csv=folder, **options), task, 3, SILENT)
    return import_clients(federation, task, source, test_examples=test_examples)


@pytest.mark.parametrize("is_from_sums", [False, True])
def test_the_naive_errors_are_those_of_the_shifted_series(is_from_sums):
    x = np.lib.stride_tricks.sliding_window_view(READINGS[:-1], 168)[..., None]
    y = READINGS[168:, None]
    program = TwoDaysBefore(LOAD)
    total = sum(tally_of(program, {}, x[rows], {"y": y[rows]}) for rows in (slice(100), slice(100, None)))
    metrics = metrics_of(LOAD, total)
    found = assess_tally(LOAD, total) if is_from_sums else assess_answers(LOAD, metrics, y, program.infer({}, x), x=x)
    for name, lag in LAGS.items():
        errors = pd.Series(READINGS).diff(lag)[168:]
        assert found.naive[name] == pytest.approx({MAE: errors.abs().mean(), RMSE: (errors**2).mean() ** 0.5})
    assert verdict_of(metrics, found, is_federated=True).warning == (
        "Warning: this model is no better than copying the same time a day before (mean absolute error "
        "0.750 and 0.375)."
    )


def test_errors_that_look_alike_get_the_digits_that_tell_them_apart():
    won = NaiveComparison("the last value", "mean_absolute_error", error=17.3446, own=17.3018)
    assert won.describe("mean_absolute_error").endswith("gives 17.3446, against the model's 17.3018")
    lost = NaiveComparison("the last value", "mean_absolute_error", error=11.1034, own=11.1241)
    assert lost.describe_loss().endswith("11.1241 and 11.1034)")


@pytest.mark.parametrize("is_total", [False, True])
def test_owners_send_the_errors_of_the_year_before_and_of_the_last_change(is_total):
    windows = Windows(channels=("kwh",), rate=1 / MONTH, length=48, hop=1, ahead=1, version=2, is_total=is_total)
    spec = LOAD.model_copy(
        update={"x": TensorSpec(name="x", shape=windows.shape), "input_spec": InputSpec(kind=windows.to_json())}
    )
    series = pd.Series(READINGS[:200])
    x = np.lib.stride_tricks.sliding_window_view(READINGS[:199], 48)[..., None]
    y = READINGS[48:200, None]
    total = sum(tally_of(TwoDaysBefore(spec), {}, x[rows], {"y": y[rows]}) for rows in (slice(9), slice(9, None)))

    changes = series.diff().clip(lower=0 if is_total else None)
    answers = {"the last value": series.shift(1), "the last change": series.shift(1) + changes.shift(1)}
    if is_total:
        answers["the change a year before"] = series.shift(1) + changes.shift(12)
    else:
        answers["the same time a year before"] = series.shift(12)
    found = {name: errors[MAE] for name, errors in assess_tally(spec, total).naive.items()}
    assert found == pytest.approx({name: (one - series)[48:].abs().mean() for name, one in answers.items()})


def test_a_stored_forecast_keeps_the_tally_of_earlier_clients_and_a_new_one_needs_a_feature():
    assert name_naive_forecasts(LOAD) == [*LAGS]
    assert WINDOWS.list_features() == ("forecasts",)
    assert WINDOWS.model_copy(update={"version": 2}).list_features() == ("forecasts", "calendar_forecasts")


def test_other_regressions_keep_the_tally_of_earlier_clients():
    windows = WINDOWS.model_copy(update={"ahead": 0})
    of_logs, of_arrays = (
        LOAD.model_copy(update={"input_spec": one}) for one in (InputSpec(kind=windows.to_json()), InputSpec())
    )
    assert tally_size(of_logs) == tally_size(of_arrays) < tally_size(LOAD)


def test_the_report_plots_the_last_week_of_one_client_also_from_a_sample(tmp_path):
    federation = memory_federation()
    index = import_meters(federation, tmp_path, {"a": READINGS, "b": -READINGS}, test_examples=400)
    assert sum(one.num_examples for one in index.client_tests) > index.test_examples
    test = decode(federation.data.get(index.test.key))
    found = assess_answers(LOAD, {}, test["y"], test["x"][:, -1], owners=index.test_row_owners, x=test["x"])
    assert found.timeline.truths == pytest.approx(READINGS[-168:])
    assert found.timeline.answers == pytest.approx(READINGS[-169:-1])
    assert (found.timeline.times[48], found.timeline.unit) == (2, "days")
    assert "The latest forecasts of a" in how_good(verdict_of({}, found, is_federated=True))
    assert "timeline" not in Lineage().with_results(found).model_dump_json()


@pytest.mark.parametrize(("share", "known"), [(0.2, []), (0.5, [None])])
def test_a_grown_log_with_equal_windows_is_tested_on_its_latest_period(tmp_path, share, known):
    federation = memory_federation()
    readings = np.float32(HOURS % 100 + 0.5)
    first = import_meters(federation, tmp_path, {"a": readings[:1168], "zero": 0 * readings})
    lineage = {"dataset_id": first.dataset_id}
    version = Manifest(task=LOAD.task, version=1, created_at="now", files=(), metrics={}, lineage=lineage)
    write_record(federation.models, keys.model_file(LOAD.task, 1, keys.MANIFEST_FILE), version)
    grown = import_meters(federation, tmp_path, {"a": readings[:1268]}, test_share=share)
    tested = decode(federation.data.get(grown.client_tests[0].key))["y"]
    assert tested.ravel().tolist() == readings[1268 - round(1100 * share) : 1268].tolist()
    assert (first.caveats, grown.caveats, [*grown.trained_tests.values()]) == ((), (), known)
    assert [note.partition(" from ")[0] for note in grown.notes] == ["The test set has the windows that end"]


def test_the_interval_is_that_of_ten_periods_which_the_clients_share():
    from scipy import stats

    by_period = np.random.default_rng(0).uniform(1, 3, 10)
    errors = np.r_[np.repeat(by_period, 30), np.repeat(by_period, 20)][:, None]
    found = assess_answers(LOAD, {}, 0 * errors, errors, owners=["b"] * 300 + ["a"] * 200)
    low, high = stats.ttest_1samp(by_period, 0).confidence_interval()
    margin = (high - low) / 2
    assert found.intervals[MAE] == pytest.approx((low, high + SKEW * margin**2 / by_period.mean()), rel=1e-3)
    assert (found.clients, found.sources, found.are_periods) == (None, 10, True)

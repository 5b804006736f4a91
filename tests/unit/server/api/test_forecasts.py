"""Forecasts name their time, are the same by every entrance, and are monitored without their level."""

import json
from pathlib import Path

import numpy as np
import pytest
from jsonschema import Draft202012Validator
from numpy.lib.stride_tricks import sliding_window_view
from typer.testing import CliRunner

import edgetrain
from edgetrain import keys
from edgetrain.cli.app import app
from edgetrain.contracts.drift import Watch
from edgetrain.federated.fleet.drift import advance_watch
from edgetrain.inputs.logs.summaries import summarize
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.references import sample_reference
from edgetrain.predicting.at_endpoint import predict_at_endpoint
from tests.helpers.api.bad_requests import sent
from tests.helpers.api.openapi import schema_of
from tests.helpers.fakes.predictors import use_matrices
from tests.helpers.meters import (
    FORECAST,
    describe_forecaster,
    expect_forecasts,
    list_forecasts,
    list_named_forecasts,
    make_forecaster,
    make_long_table,
    make_meter,
)

METER = make_meter(24)
EXPECTED = expect_forecasts(METER)
MODEL = Path("model")


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    use_matrices(monkeypatch)
    monkeypatch.chdir(tmp_path)
    METER.to_csv("log.csv", index=False)
    MODEL.mkdir()
    save_model(FORECAST)


def save_model(settings):
    for name, body in make_forecaster(settings).items():
        (MODEL / name).write_bytes(body)


def list_rows(found):
    return [*zip(found.starts, found.ends, found.at, found.values[:, 0], strict=True)]


def run_predict(*options):
    return CliRunner().invoke(app, ["predict", "./model", "log.csv", *options]).stdout


def test_python_finds_the_times_in_a_column_or_in_the_index():
    indexed = METER.set_index("time")
    unnamed = indexed.rename_axis(None)
    as_text = METER.astype(str).set_index("time")
    for data in ("log.csv", METER, METER[::-1], indexed, unnamed, unnamed.kwh, unnamed.to_period(), as_text):
        assert list_rows(edgetrain.predict(MODEL, data)) == EXPECTED
    assert edgetrain.predict(MODEL, unnamed.tz_localize("Europe/Berlin")).at[-1] == "2025-01-01T01:00:00.000+01:00"


def test_the_api_and_the_endpoint_name_the_time_that_is_forecast(api):
    api.endpoints.predictors["pumps"] = Predictor(MODEL)
    api.endpoints.version = "1"
    api.versions.publish("pumps", 1, make_forecaster())
    api.versions.promote("pumps", 1)
    assert list_rows(predict_at_endpoint(api.versions, api.endpoints, "pumps", "log.csv")) == EXPECTED
    rows = METER.astype({"time": str}).to_dict("records")
    for kind, body in {"text/csv": Path("log.csv").read_bytes(), "application/json": sent(instances=rows)}.items():
        reply = api.ask("POST", "/predictions?task=pumps", headers={"content-type": kind}, body=body).json
        Draft202012Validator(schema_of("POST /predictions", 200)).validate(reply)
        assert list_forecasts(reply["predictions"]) == EXPECTED


def test_every_entrance_names_the_series_of_a_long_table(api):
    settings = FORECAST.model_copy(update={"series_columns": ("meter",)})
    save_model(settings)
    table, expected = make_long_table(24)
    table.to_csv("log.csv", index=False)
    api.endpoints.predictors["pumps"] = Predictor(MODEL)
    api.endpoints.version = "1"
    api.versions.publish("pumps", 1, make_forecaster(settings))
    api.versions.promote("pumps", 1)
    names = [name for name, _ in expected]

    at_endpoint = predict_at_endpoint(api.versions, api.endpoints, "pumps", "log.csv")
    for found in (edgetrain.predict(MODEL, "log.csv"), edgetrain.predict(MODEL, table.set_index("time")), at_endpoint):
        assert [*zip(found.series, list_rows(found), strict=True)] == expected
        assert found.to_frame().series.tolist() == names
    assert [line.split(",")[0] for line in run_predict().split()] == ["series", *names]
    assert json.loads(run_predict("--json"))["series"] == names
    rows = table.astype({"time": str}).to_dict("records")
    for kind, body in {"text/csv": Path("log.csv").read_bytes(), "application/json": sent(instances=rows)}.items():
        reply = api.ask("POST", "/predictions?task=pumps", headers={"content-type": kind}, body=body).json
        Draft202012Validator(schema_of("POST /predictions", 200)).validate(reply)
        assert list_named_forecasts(reply["predictions"]) == expected


@pytest.mark.parametrize(("label", "column"), [("kwh", "kwh"), ("at", "prediction")])
def test_the_command_writes_the_times_in_the_logs_own_unit(label, column):
    save_model(FORECAST.model_copy(update={"channels": (label,), "has_calendar": False, "time_column": "minutes"}))
    Path("log.csv").write_text(f"minutes,{label}\n" + "".join(f"{60 * hour},{hour}\n" for hour in range(13)))
    assert run_predict().split() == [f"start,end,at,{column}", "0.0,660.0,780.0,11", "60.0,720.0,840.0,13"]
    assert json.loads(run_predict("--json"))["at"] == [780, 840]


def test_a_relative_step_is_the_last_ones_share_of_four():
    x = np.array([[99, 0, 1, 3, 6, 2], [99, 5, 5, 5, 5, 5]])[..., None]
    assert summarize(FORECAST, x)["relative step of kwh"].tolist() == [-0.4, 0]


def test_another_level_and_sign_are_usual_and_a_stuck_meter_is_a_fault():
    settings = FORECAST.model_copy(update={"has_calendar": False})
    save_model(settings)
    (MODEL / keys.MODEL_FILE).write_text(json.dumps([[1 / 12]] * 12))
    tests = sliding_window_view(make_meter(300).kwh, 12)[..., None]
    reference = sample_reference(describe_forecaster(settings), tests, lambda x: x.mean(1))
    (MODEL / keys.REFERENCE_FILE).write_text(reference.model_dump_json())
    predictor = Predictor(MODEL)

    readings = np.append(make_meter(3 * 72 + 7, seed=1, level=-1000).kwh, np.full(3 * 72 + 4, 5))
    watch = Watch(version=1)
    states = []
    for day in np.split(sliding_window_view(readings, 12)[..., None], 6):
        answers = predictor.predict(day, count=True)
        assert answers.notes == ()
        watch = advance_watch(watch, answers.counts, reference.counts, ends_day=True)
        states.append(watch.drift.state)
    assert states == ["learning", "steady", "steady", "changed", "changed", "stuck"]

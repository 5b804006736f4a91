"""The routes for predictions, in front of a real predictor."""

import json
from pathlib import Path
from typing import Any

import pytest
from jsonschema import Draft202012Validator

from edgetrain import limits
from edgetrain.contracts.predictions import PredictionsReply
from edgetrain.errors import ServiceBusy
from edgetrain.models.inference.predictor import Predictor
from edgetrain.server.api import samples
from edgetrain.server.api.predictions.messages import PredictionRequest, ServedTask
from tests.helpers.api.bad_requests import AS_JPEG, JSON, sent
from tests.helpers.api.gateway import Answer, Api
from tests.helpers.api.openapi import schema_of
from tests.helpers.fakes.images import jpeg, png
from tests.helpers.fakes.predictors import spec_for, use_matrices, write_pumps

ROWS = [{"Heat": 81.5, "Line": "B", "Age": None}, {"Heat": -3, "Line": "A", "Age": 2}]
CSV = "Heat;Line;Age;Größe\r\n81,5;B;;x\r\n-3;A;2;y\r\n"


@pytest.fixture
def pumps(api: Api, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Api:
    """Return the API with two versions of task `pumps`, of which the first is live."""
    use_matrices(monkeypatch)
    write_pumps(tmp_path)
    api.endpoints.predictors["pumps"] = Predictor(tmp_path)
    for version in (1, 2):
        api.versions.publish("pumps", version, {path.name: path.read_bytes() for path in tmp_path.iterdir()})
    api.versions.promote("pumps", 1)
    return api


def predict(api: Api, body: bytes, kind: str = "application/json", query: str = "task=pumps") -> Answer:
    return api.ask("POST", f"/predictions?{query}", headers={"content-type": kind}, body=body)


def test_rows_are_answered_in_order_with_the_version(pumps: Api) -> None:
    answer = predict(pumps, sent(instances=ROWS))
    Draft202012Validator(schema_of("POST /predictions", 200)).validate(answer.json)
    one_by_one = [predict(pumps, sent(instances=[row])).json["predictions"][0] for row in ROWS]
    assert answer.json["predictions"] == one_by_one
    assert one_by_one[0] != one_by_one[1]
    assert (answer.headers["X-Model-Version"], answer.headers["Cache-Control"]) == ("3", "no-store")
    assert not pumps.images.kept


@pytest.mark.parametrize(
    ("encoding", "kind", "passed_on"),
    [
        ("utf-8", "text/csv", "text/csv"),
        ("utf-8-sig", 'Text/CSV; header=present; charset="UTF-8"', "text/csv; charset=utf-8"),
        ("cp1252", "text/csv; charset=windows-1252", "text/csv; charset=windows-1252"),
        ("cp1252", "application/vnd.ms-excel", "text/csv"),
        ("utf-16", "application/octet-stream", "text/csv"),
    ],
)
def test_a_csv_file_reaches_the_predictor_unchanged(pumps: Api, encoding: str, kind: str, passed_on: str) -> None:
    answer = predict(pumps, CSV.encode(encoding), kind)
    assert pumps.endpoints.asked[0][1:3] == (CSV.encode(encoding), passed_on)
    assert answer.json["predictions"] == predict(pumps, sent(instances=ROWS)).json["predictions"]


def test_a_csv_file_that_api_gateway_has_damaged_is_refused_with_the_remedy(pumps: Api) -> None:
    arrived = "Heat,Line,Age\n1,Süd,2\n".encode("cp1252").decode(errors="replace").encode()
    answer = predict(pumps, arrived, "text/csv")
    assert (answer.status, answer.json["error"]["message"]) == (
        400,
        "line 2 of the body is not UTF-8: send UTF-8, or the file with Content-Type: application/octet-stream",
    )


@pytest.mark.parametrize(
    ("body", "kind", "passed_on"),
    [(jpeg(), "image/jpg", "image/jpeg"), (png(), "application/octet-stream", "image/png")],
    ids=["JPEG", "PNG"],
)
def test_an_image_and_a_detectors_thresholds_are_passed_on(api: Api, body: bytes, kind: str, passed_on: str) -> None:
    assert predict(api, body, kind, "task=objects&min_score=0.2&max_detections=3").status == 200
    assert api.endpoints.asked == [("objects", body, passed_on, 0.2, 3)]


@pytest.mark.parametrize("setting", ["min_score=0.5", "max_detections=2"])
def test_thresholds_are_refused_for_other_tasks(pumps: Api, setting: str) -> None:
    answer = predict(pumps, sent(instances=ROWS), query=f"task=pumps&{setting}")
    assert answer.status == 400
    assert setting.partition("=")[0] in answer.json["error"]["message"]


def test_too_many_bytes_do_not_reach_the_endpoint(pumps: Api) -> None:
    body = sent(instances=ROWS).ljust(limits.PREDICTION_BYTES)
    assert predict(pumps, body).status == 200
    pumps.endpoints.raises = AssertionError("the endpoint was called")
    assert predict(pumps, body + b" ").error == "input_too_large"


def test_a_charset_that_is_no_name_is_refused(pumps: Api) -> None:
    assert predict(pumps, CSV.encode(), "text/csv; charset=größe").error == "input_type"


def test_no_input_is_logged(pumps: Api, log: Any, capsys: pytest.CaptureFixture[str]) -> None:
    assert predict(pumps, sent(instances=[{**ROWS[0], "Line": "secret"}])).status == 200
    refused = predict(pumps, sent(instances=[ROWS[0], {**ROWS[0], "Heat": "secret"}]))
    assert all(word in refused.json["error"]["message"] for word in ("row 1", "Heat", "secret"))
    assert predict(pumps, sent(instances=ROWS), query="task=secret").status == 404
    pumps.endpoints.raises = ServiceBusy("busy", code="endpoint_busy")
    assert predict(pumps, sent(instances=[{**ROWS[0], "Line": "secret"}])).status == 503
    assert [line["status"] for line in log() if "status" in line] == [200, 400, 404, 503]
    assert "secret" not in json.dumps([log(), *capsys.readouterr()])


def test_detections_of_a_table_name_the_route_for_it(pumps: Api) -> None:
    answer = pumps.ask("POST", "/detections?task=pumps", headers=AS_JPEG, body=jpeg())
    assert (answer.status, answer.error, pumps.images.kept) == (409, "not_a_detector", {})


def test_only_tasks_with_a_live_version_are_listed_and_described(pumps: Api) -> None:
    pumps.versions.publish("waiting", 1, {"model.tflite": b"m"})
    listed = pumps.get("/predictions").json["tasks"]
    assert [(one["task"], one["version"], one["kind"], one["takes"]) for one in listed] == [
        ("objects", 1, "detection", "pictures"),
        ("pumps", 1, "regression", "rows"),
    ]
    for task in ("waiting", "detection", "unknown"):
        refused = pumps.get(f"/predictions/{task}")
        assert refused.status == 404
        assert f"edgetrain models promote {task}" in refused.json["error"]["message"]


def test_a_description_has_an_example_that_is_answered_and_changes_with_the_version(pumps: Api) -> None:
    first = pumps.get("/predictions/pumps")
    Draft202012Validator(schema_of("GET /predictions/{task}", 200)).validate(first.json)
    assert [column["name"] for column in first.json["columns"]] == ["Heat", "Line", "Age"]
    assert predict(pumps, sent(instances=[first.json["example"]])).status == 200
    assert pumps.get("/predictions/pumps", if_none_match=first.headers["ETag"]).status == 304
    pumps.versions.promote("pumps", 2)
    assert pumps.get("/predictions/pumps", if_none_match=first.headers["ETag"]).json["version"] == 2


def test_a_description_has_the_thresholds(pumps: Api) -> None:
    spec = spec_for((5,), ("ok", "fails")).with_thresholds((0.9, 0.1))
    pumps.versions.publish("pumps", 3, {"model.tflite": b"m", "task.json": spec.model_dump_json().encode()})
    pumps.versions.promote("pumps", 3)
    assert pumps.get("/predictions/pumps").json["thresholds"] == [0.9, 0.1]


def test_a_description_names_the_columns_that_are_ignored_on_purpose(pumps: Api, tmp_path: Path) -> None:
    files = {path.name: path.read_bytes() for path in tmp_path.iterdir()}
    spec = json.loads(files["task.json"])
    spec["input_spec"]["columns"]["ignored"] = ["Id"]
    pumps.versions.publish("pumps", 3, files | {"task.json": json.dumps(spec).encode()})
    assert "ignored" not in pumps.get("/predictions/pumps").json
    pumps.versions.promote("pumps", 3)
    assert pumps.get("/predictions/pumps").json["ignored"] == ["Id"]


def test_a_first_model_is_described_once_it_is_registered() -> None:
    api = Api()
    assert api.get("/predictions").json == {"tasks": []}
    assert "edgetrain setup" in api.get("/predictions/objects").json["error"]["message"]


def test_the_examples_of_the_description_are_valid(pumps: Api) -> None:
    ServedTask.model_validate(samples.INTERFACE)
    for name, instance in samples.INSTANCES.items():
        PredictionRequest(instances=[instance])
        PredictionsReply.model_validate(samples.ANSWERS[name])
    body = sent(instances=[samples.INSTANCES["row"]])
    assert pumps.ask("POST", "/predictions?task=pumps", headers=JSON, body=body).status == 200


@pytest.mark.parametrize("path", ["/predictions", "/prediction-files/f1"])
def test_an_explanation_is_refused_with_the_remedy(pumps: Api, path: str) -> None:
    answer = pumps.ask("POST", f"{path}?task=pumps&explain", headers=JSON, body=sent(instances=ROWS))
    assert (answer.status, answer.error) == (400, "parameter_invalid")
    assert "edgetrain predict FOLDER FILE --explain" in answer.json["error"]["message"]

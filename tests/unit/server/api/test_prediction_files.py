"""A file that is sent in pieces gets the answers of `edgetrain predict`, only for its sender, and is not kept."""

import gzip
import time
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import count
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import numpy as np
import pytest
from jsonschema import Draft202012Validator

import edgetrain
from edgetrain import keys, limits
from edgetrain.errors import ServiceBusy
from edgetrain.models.inference.predictor import Predictor
from edgetrain.server.operations import answer_file as worker
from edgetrain.server.operations.expired_files import delete_expired_files
from edgetrain.storage.base import StoredVersion
from edgetrain.tables import Category, Columns, Date, Number
from tests.helpers.api.gateway import Answer, Api
from tests.helpers.api.openapi import schema_of
from tests.helpers.fakes.predictors import spec_for, use_matrices, write_notes, write_pumps, write_version

PATH = "/prediction-files/f1"
ADA = {"sub": "ada"}
TABLE = ("Pumps in May\nHeat;Line;Age;Who\n" + "".join(f"{at},5;{'ABZ'[at % 3]};;Zoë\n" for at in range(7))).encode()


@dataclass
class Service:
    """The API with the live task `pumps`. A file's job runs only when `work` is called."""

    api: Api

    def serve(self, folder: Path) -> None:
        self.api.endpoints.predictors["pumps"] = Predictor(folder)
        self.api.endpoints.version = "1"
        self.api.versions.publish("pumps", 1, {path.name: path.read_bytes() for path in folder.iterdir()})
        self.api.versions.promote("pumps", 1)

    def send_piece(self, body: bytes, content_type: str = "application/octet-stream", **query: Any) -> Answer:
        path = f"{PATH}?{urlencode({'task': 'pumps', 'name': 'new.csv', 'size': len(body), **query})}"
        return self.api.ask("POST", path, headers={"content-type": content_type}, body=body, claims=ADA)

    def send(self, body: bytes = TABLE, **query: Any) -> None:
        for offset in range(0, len(body), 50):
            assert self.send_piece(body[offset : offset + 50], size=len(body), offset=offset, **query).status == 204

    def work(self) -> None:
        endpoints: Any = self.api.endpoints
        for file in self.api.started:
            worker.answer_file(self.api.versions, endpoints, file)

    def get(self, part: int = 0, sender: str = "ada") -> Answer:
        return self.api.ask("GET", f"{PATH}?part={part}", claims={"sub": sender})

    def delete(self, sender: str = "ada") -> None:
        assert self.api.ask("POST", f"{PATH}/delete", claims={"sub": sender}).status == 204

    def list_parts(self) -> list[Any]:
        parts = [self.get().json]
        while not parts[-1]["is_last"]:
            parts.append(self.get(len(parts)).json)
        for part in parts:
            Draft202012Validator(schema_of("GET /prediction-files/{file}", 200)).validate(part)
        return parts

    def list_heats(self) -> list[float]:
        return [one["values"]["heat"] for part in self.list_parts() for one in part["predictions"]]

    def list_stored(self) -> list[str]:
        return [one.key.split("/f1/")[1] for one in self.api.federation.runs.versions(keys.PREDICTIONS_PREFIX)]


@pytest.fixture
def service(api, tmp_path, monkeypatch):
    use_matrices(monkeypatch)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(limits, "PREDICTION_ROWS", 3)
    monkeypatch.setattr(time, "sleep", lambda _: None)
    made = Service(api)
    made.serve(write_pumps(tmp_path / "model"))
    return made


@pytest.mark.parametrize("encoding", ["utf-8", "cp850", "utf-16"])
@pytest.mark.parametrize("whole_bytes", [0, 2**20])
def test_a_table_gets_the_answers_lines_and_notes_of_the_command(service, monkeypatch, encoding, whole_bytes):
    monkeypatch.setattr(worker, "MAX_WHOLE_BYTES", whole_bytes)
    Path("new.csv").write_bytes(body := TABLE.decode().replace("3,5", "3e9").encode(encoding))
    wanted = edgetrain.predict("model", "new.csv")
    service.send(body)
    assert service.get().status == 202
    service.work()
    parts = service.list_parts()
    assert [(len(part["predictions"]), part["version"]) for part in parts] == [(3, 1), (3, 1), (1, 1)]
    values = [[*one["values"].values()] for part in parts for one in part["predictions"]]
    np.testing.assert_array_equal(values, wanted.values)
    assert [line for part in parts for line in part["lines"]] == wanted.lines.tolist() == [*range(3, 10)]
    notes = [note.replace("the command edgetrain predict --encoding", "encoding=") for note in parts[-1]["notes"]]
    assert notes == [*wanted.notes] != []
    assert sum("not UTF-8, read as" in note for note in notes) == (encoding == "cp850")


def test_the_file_is_gone_before_its_first_answer_and_the_answers_after_their_deletion(service, monkeypatch):
    seen = []
    predict = service.api.endpoints.predict
    monkeypatch.setattr(
        service.api.endpoints, "predict", lambda *to: seen.append(service.list_stored()) or predict(*to)
    )
    service.send()
    assert "pieces/0" in service.list_stored()
    service.work()
    assert sorted(seen[0]) == ["begun", "job.json"]
    service.delete()
    assert (service.list_stored(), service.get().error) == ([], "prediction_file_not_found")


def test_nobody_else_reads_or_deletes_the_answers(service):
    service.send()
    service.work()
    assert service.get(sender="bo").error == "prediction_file_not_found"
    service.delete(sender="bo")
    assert service.get().status == 200


def test_repeated_pieces_are_answered_once(service):
    service.send()
    service.send()
    service.work()
    assert (len(service.api.started), len(service.api.endpoints.asked), len(service.list_heats())) == (2, 3, 7)


def test_a_deletion_during_the_work_leaves_nothing(service, monkeypatch):
    predict = service.api.endpoints.predict
    monkeypatch.setattr(service.api.endpoints, "predict", lambda *to: service.delete() or predict(*to))
    service.send()
    service.work()
    assert service.list_stored() == []


@pytest.mark.parametrize(
    ("body", "query", "code"),
    [
        (b"a", {"size": limits.PREDICTION_FILE_BYTES + 1}, "input_too_large"),
        (b"", {}, "input_invalid"),
        (b"", {"size": 5}, "body_invalid"),
        (b"abc", {"size": 5, "offset": 3}, "body_invalid"),
        (b"a", {"content_type": "text/csv"}, "input_type"),
        *((b"a", {"name": name}, "parameter_invalid") for name in ("../a.csv", "..", "a\0", "é" * 200)),
    ],
)
def test_an_invalid_piece_is_refused_before_anything_is_stored(service, body, query, code):
    assert (service.send_piece(body, **query).error, service.list_stored(), service.api.started) == (code, [], [])


@pytest.mark.parametrize(
    ("body", "query", "code", "words"),
    [
        (TABLE + b"warm;A;;Bo\n", {}, "input_invalid", "new.csv, line 10: Heat is 'warm'"),
        (b'Heat,Line,Age\n"1,250",A,1\n', {}, "input_invalid", "a choice of the decimal mark: point or comma"),
        (TABLE, {"rate": 5}, "input_invalid", "the rate has no effect on new.csv"),
        (TABLE, {"task": "other"}, "task_not_found", "no version of task other"),
    ],
)
def test_a_refused_file_leaves_only_the_reason(service, body, query, code, words):
    service.send(body, **query)
    service.work()
    assert service.get().error == code
    assert words in service.get().json["error"]["message"]
    assert sorted(service.list_stored()) == ["begun", "job.json", "refusal.json"]


def test_the_options_say_how_the_file_is_written(service):
    service.send(b'Heat,Line,Age\n"1,250",A,1\n', decimal_mark="point")
    service.work()
    assert service.list_heats() == [1250]


def test_a_missing_piece_is_named(service):
    service.send_piece(b"abc", size=8, offset=5)
    service.work()
    assert "the piece at offset 0 is missing" in service.get().json["error"]["message"]


@pytest.mark.parametrize(("name", "value"), [("PREDICTION_FILE_ANSWERS", 6), ("MAX_SECONDS", -1)])
def test_too_much_work_is_refused(service, monkeypatch, name, value):
    monkeypatch.setattr(limits if hasattr(limits, name) else worker, name, value)
    service.send()
    service.work()
    assert (service.get().error, service.api.endpoints.asked) == ("input_too_large", [])


def test_texts_are_sent_in_requests_that_are_full_of_tokens_and_never_to_a_browser(api, tmp_path, monkeypatch):
    use_matrices(monkeypatch)
    monkeypatch.setattr(limits, "PREDICTION_TOKENS", 9)
    service = Service(api)
    service.serve(write_notes(tmp_path))
    service.send(b"note\nhelp\nslow\nprice\nmy router is slow\nplease help\nmy invoice\n")
    service.work()
    lengths = [sum(at >= 0 for at in one["values"].values()) for one in service.get().json["predictions"]]
    assert (lengths, len(api.endpoints.asked)) == ([3, 3, 3, 6, 4, 4], 3)
    assert api.get("/predictions/pumps").json["not_in_browser"] == "tokens"


def test_a_slow_endpoint_gets_fewer_examples_at_once(service, monkeypatch):
    predict = service.api.endpoints.predict
    calls = count()

    def predict_slowly(*request):
        if next(calls) % 3 == 0:
            raise ServiceBusy("starting", code="endpoint_busy")
        return predict(*request)

    monkeypatch.setattr(service.api.endpoints, "predict", predict_slowly)
    service.send()
    service.work()
    assert service.list_heats() == [at + 0.5 for at in range(7)]
    assert len(service.api.endpoints.asked) > 3


def test_an_endpoint_that_still_runs_the_earlier_version_answers_with_it(service):
    files = {path.name: path.read_bytes() for path in Path("model").iterdir()}
    service.api.versions.publish("pumps", 2, files)
    service.api.versions.promote("pumps", 2)
    service.send()
    service.work()
    assert {part["version"] for part in service.list_parts()} == {1}


def test_a_promotion_after_the_first_answers_is_refused_instead_of_mixing_versions(service, monkeypatch):
    endpoints = service.api.endpoints
    predict = endpoints.predict

    def predict_by_next_version(*request):
        if "answers/0.json" in service.list_stored():
            endpoints.version = "2"
        return predict(*request)

    monkeypatch.setattr(endpoints, "predict", predict_by_next_version)
    monkeypatch.setattr(worker, "MAX_WHOLE_BYTES", 0)
    monkeypatch.setattr("edgetrain.inputs.tables.encode.BATCH_NUMBERS", 1)
    service.send()
    service.work()
    assert service.get().error == "version_changed"


def test_an_unexpected_failure_is_reported_without_its_message(service):
    service.api.endpoints.raises = ValueError("Zoë")
    service.send()
    with pytest.raises(RuntimeError, match="ValueError at") as raised:
        service.work()
    assert ("Zoë" in str(raised.value), raised.value.__suppress_context__) == (False, True)
    assert service.get().error == "endpoint_failed"


def test_nobody_waits_for_work_that_has_not_begun_or_has_died(service):
    service.send()
    service.api.clock += 121
    assert service.get().error == "endpoint_busy"
    service.api.started[0].claim()
    assert service.get().status == 202
    service.api.clock += limits.LAMBDA_TIMEOUT_SECONDS
    assert service.get().error == "input_too_large"


@pytest.mark.parametrize(("minute", "wanted"), [(0, ["old"]), (1, [])])
def test_what_was_left_behind_is_deleted_after_an_hour(minute, wanted):
    now = datetime(2026, 1, 2, 3, minute, tzinfo=UTC)
    deleted = []

    class Runs:
        delete = deleted.extend

        def versions(self, prefix):
            assert prefix == "predictions/"
            ages = {"old": 3_601, "new": 3_599}
            return [StoredVersion(key, "1", now.timestamp() - age, is_latest=True) for key, age in ages.items()]

    runs: Any = Runs()
    delete_expired_files(runs, {}, now)
    assert [one.key for one in deleted] == wanted


def test_the_sample_row_has_the_rounded_means_of_the_task(api, tmp_path, monkeypatch):
    use_matrices(monkeypatch)
    columns = Columns(
        Number("area", mean=2079.9, deviation=918.4),
        Number("lat", mean=47.560053, deviation=0.1386),
        Number("rooms", mean=3.37, deviation=0.93),
        Number("waterfront", mean=0.0075, deviation=0.0865),
        Number("unscaled"),
        Date("sold", ["year"], mean=14.82),
        Category("zone", ["a", "b"]),
    )
    spec = spec_for((columns.width,), ("price",), "regression", table_columns=columns.to_json())
    Service(api).serve(write_version(tmp_path, spec, np.ones((columns.width, 1))))
    example = api.get("/predictions/pumps").json["example"]
    assert [*example.values()] == [2000, 47.6, 3, 0, 0, "2014-10-15 12:00", "a"]


@pytest.mark.parametrize(("groups", "wanted"), [("[admins]", "closed"), ("[operators]", None)])
def test_a_caller_learns_that_a_version_is_closed_to_them(service, groups, wanted):
    assert "not_in_browser" not in service.api.get("/predictions/pumps").json
    access = b'{"is_open": false, "decided_at": "2026-01-01T00:00:00Z"}'
    service.api.versions.put(keys.model_file("pumps", 1, keys.ACCESS_FILE), access)
    described = service.api.ask("GET", "/predictions/pumps", claims={"cognito:groups": groups}).json
    assert described.get("not_in_browser") == wanted


def test_a_compressed_file_is_answered_within_the_limit_of_its_content(service, monkeypatch):
    service.send(gzip.compress(TABLE), name="new.csv.gz")
    service.work()
    assert service.list_heats() == [at + 0.5 for at in range(7)]
    service.delete()
    monkeypatch.setattr(limits, "PREDICTION_FILE_BYTES", 1_000)
    service.send(gzip.compress(TABLE * 100), name="new.csv.gz")
    service.work()
    assert "has more than 1,000 bytes when it is unpacked" in str(service.get().json)

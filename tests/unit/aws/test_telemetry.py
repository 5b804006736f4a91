"""The output of functions: log lines with ids, and metrics in CloudWatch's embedded metric format."""

import json
import logging
from collections.abc import Iterator
from typing import Any

import pytest

from edgetrain.aws import telemetry
from edgetrain.aws.telemetry import KINDS, Measures
from edgetrain.deployment.handlers.lambda_runtime import Handler, Telemetry, stem_of
from tests.helpers.rounds.handlers import STATES, Context
from tools import metrics, pages

NAMESPACE = "SomeStack"
EVENT = {"run_id": "r", "round": 3, "secret": "not to be told"}
IDS = {"run_id": "r", "round": 3, "function_request_id": "id"}


def settings(service: str) -> dict[str, str]:
    return {"POWERTOOLS_SERVICE_NAME": service, "POWERTOOLS_METRICS_NAMESPACE": NAMESPACE}


@pytest.fixture(autouse=True)
def service(monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest) -> str:
    """Return a separate service for each test, because a logger keeps the standard output that existed when
    it was created.
    """
    name = f"train_client_{request.node.name}"
    monkeypatch.setenv("POWERTOOLS_SERVICE_NAME", name)
    return name


def played(put_down: Measures, handler: Handler) -> Handler:
    return Telemetry(put_down, settings("train_client")).observed(handler)


def metrics_in(output: str) -> list[dict[str, Any]]:
    return [line for line in map(json.loads, output.splitlines()) if "_aws" in line]


def directive(line: dict[str, Any]) -> dict[str, Any]:
    (found,) = line["_aws"]["CloudWatchMetrics"]
    return found


def test_measures_are_written_once_with_the_invocations_ids(capsys: pytest.CaptureFixture[str]) -> None:
    put_down = Measures()

    def step(_event: dict[str, Any]) -> dict[str, Any]:
        put_down.add("TrainClientSeconds", 1.5)
        put_down.add("TrainClientSeconds", 2.5)
        put_down.add("TrainClientBytes", 1024)
        return {}

    handler = played(put_down, step)
    handler(EVENT, Context())  # type: ignore[arg-type]
    (line,) = metrics_in(capsys.readouterr().out)
    assert directive(line) == {
        "Namespace": NAMESPACE,
        "Dimensions": [["service"]],
        "Metrics": [
            {"Name": "TrainClientColdStart", "Unit": "Count"},
            {"Name": "TrainClientSeconds", "Unit": "Seconds"},
            {"Name": "TrainClientBytes", "Unit": "Bytes"},
        ],
    }
    assert line["service"] == "train_client"
    assert (line["TrainClientSeconds"], line["TrainClientBytes"], line["TrainClientColdStart"]) == (
        [1.5, 2.5],
        [1024],
        [1],
    )
    assert line.items() >= IDS.items()
    assert "secret" not in line
    handler(EVENT, Context())  # type: ignore[arg-type]
    (line,) = metrics_in(capsys.readouterr().out)
    assert "TrainClientColdStart" not in line, "the second invocation of a process is warm"


def test_a_reason_is_a_dimension_in_addition_to_the_sum(capsys: pytest.CaptureFixture[str]) -> None:
    put_down = Measures()

    def step(_event: dict[str, Any]) -> dict[str, Any]:
        for reason in ("UpdateLate", "UpdateMissing", "UpdateLate"):
            put_down.add("TrainClientRefused", reason=reason)
        return {}

    played(put_down, step)(EVENT, Context())  # type: ignore[arg-type]
    total, *by_reason = metrics_in(capsys.readouterr().out)
    assert sum(total["TrainClientRefused"]) == 3
    assert directive(total)["Dimensions"] == [["service"]]
    assert {line["reason"]: line["TrainClientRefused"] for line in by_reason} == {
        "UpdateLate": [2],
        "UpdateMissing": [1],
    }
    for line in by_reason:
        assert sorted(directive(line)["Dimensions"][0]) == ["reason", "service"]
        assert line.items() >= IDS.items()


def test_a_task_is_a_dimension_and_there_is_no_sum(capsys: pytest.CaptureFixture[str]) -> None:
    put_down = Measures()

    def step(_event: dict[str, Any]) -> dict[str, Any]:
        put_down.add("DetectObjectsBestScore", 92.5, task="objects")
        return {}

    played(put_down, step)(EVENT, Context())  # type: ignore[arg-type]
    *_, line = metrics_in(capsys.readouterr().out)
    assert (line["task"], line["DetectObjectsBestScore"]) == ("objects", [92.5])
    assert sorted(directive(line)["Dimensions"][0]) == ["service", "task"]
    assert directive(line)["Metrics"] == [{"Name": "DetectObjectsBestScore", "Unit": "Percent"}]


def test_a_step_that_fails_has_its_measures_written(capsys: pytest.CaptureFixture[str]) -> None:
    put_down = Measures()

    def step(_event: dict[str, Any]) -> dict[str, Any]:
        put_down.add("SealRoundSpare", -1)
        raise ValueError

    with pytest.raises(ValueError):
        played(put_down, step)(EVENT, Context())  # type: ignore[arg-type]
    assert metrics_in(capsys.readouterr().out)[0]["SealRoundSpare"] == [-1]
    assert put_down.take() == ()


def test_more_values_than_one_line_takes_lose_nothing(capsys: pytest.CaptureFixture[str]) -> None:
    put_down = Measures()

    def step(_event: dict[str, Any]) -> dict[str, Any]:
        for value in range(250):
            put_down.add("TrainClientSeconds", value)
        return {}

    played(put_down, step)(EVENT, Context())  # type: ignore[arg-type]
    lines = metrics_in(capsys.readouterr().out)
    assert [value for line in lines for value in line.get("TrainClientSeconds", [])] == list(range(250))
    for line in lines:
        assert len(line["TrainClientSeconds"]) <= 100
        assert line.items() >= IDS.items()


@pytest.fixture
def package_logger(monkeypatch: pytest.MonkeyPatch) -> Iterator[logging.Logger]:
    logger = logging.getLogger("edgetrain")
    handlers = logger.handlers
    level = logger.level
    propagate = logger.propagate
    yield logger
    logger.handlers = handlers
    logger.propagate = propagate
    logger.setLevel(level)


def test_lines_of_the_steps_are_structured_and_name_run_round_and_client(
    capsys: pytest.CaptureFixture[str], package_logger: logging.Logger
) -> None:
    steps = logging.getLogger("edgetrain.server.rounds.train_client")

    def step(_event: dict[str, Any]) -> dict[str, Any]:
        steps.info("client trained", extra={"client": "writer-7"})
        return {}

    Telemetry(Measures(), {**settings("x"), "AWS_LAMBDA_FUNCTION_NAME": "f"}).observed(step)(EVENT, Context())  # type: ignore[arg-type]
    found = [line for line in map(json.loads, capsys.readouterr().out.splitlines()) if "_aws" not in line]
    assert [line["message"] for line in found] == ["client trained"]
    assert found[0].items() >= {**IDS, "client": "writer-7"}.items()
    assert package_logger.propagate is False, "the runtime's own handler would write it once more"


def test_a_metric_has_a_reason_if_its_kind_requires_one() -> None:
    put_down = Measures()
    with pytest.raises(ValueError, match="TrainClientRefused: expected a reason"):
        put_down.add("TrainClientRefused")
    with pytest.raises(ValueError, match="TrainClientBytes: expected no reason"):
        put_down.add("TrainClientBytes", reason="x")
    with pytest.raises(ValueError, match="DetectObjectsBestScore: expected a task"):
        put_down.add("DetectObjectsBestScore")
    with pytest.raises(KeyError):
        put_down.add("TrainClientByte")


def test_measures_are_named_after_the_states_that_make_them() -> None:
    stems = {stem_of(folder) for folder in [*STATES, "add_device_report", "detect_objects", "watch_fleet"]}
    for name in KINDS:
        assert any(name.startswith(stem) for stem in stems), name
    assert not [name for name in KINDS if name.endswith(telemetry.COLD_START)]


def test_the_page_describes_every_metric() -> None:
    assert pages.standing(metrics.PAGE) == metrics.table(), "run: make generate"

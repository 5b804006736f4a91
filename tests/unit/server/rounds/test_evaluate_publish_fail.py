"""The last steps: evaluate, publish, fail. Two executions of one run may reach them concurrently."""

import json

import pytest

from edgetrain import keys
from edgetrain.contracts import EvaluatedRound, FailRunRequest, FrozenWeight, Manifest, PublishModelRequest, RunFailure
from edgetrain.errors import DataInvalid, ModelDiverged, ObjectNotFound
from edgetrain.federated import weights
from edgetrain.federated.templates import fill_template
from edgetrain.server.rounds.fail_run import fail_run
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.state.causes import failure_of
from edgetrain.storage.base import read_record
from tests.helpers.fakes.programs import SPEC
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.rounds.federation import ARN, RUN, Federation


def publish(world: Federation, run_id: str = RUN) -> int:
    return publish_model(world.stores, PublishModelRequest(run_id=run_id), clock=world.clock).version


def test_metrics_are_written_once(started: Federation) -> None:
    started.play()
    body = started.runs.get(keys.evaluated_round(RUN, 1))
    started.now += 10
    assert started.evaluate().next_round == 2
    assert started.runs.get(keys.evaluated_round(RUN, 1)) == body
    metrics = started.record(keys.evaluated_round(RUN, 1), EvaluatedRound).metrics
    assert metrics.keys() == {"loss", "accuracy"}
    assert 0 <= metrics["accuracy"] <= 1


def test_a_round_that_is_not_closed_cannot_be_evaluated(started: Federation) -> None:
    with pytest.raises(ObjectNotFound, match=r"closed\.json"):
        started.evaluate()


def test_a_model_whose_bytes_differ_is_not_evaluated(started: Federation) -> None:
    started.play()
    del started.runs.objects[keys.evaluated_round(RUN, 1)]
    started.runs.put(keys.global_model(RUN, 1), b"nonsense")
    with pytest.raises(DataInvalid, match="globals/00001"):
        started.evaluate()


def test_a_model_without_numbers_ends_the_run(started: Federation) -> None:
    started.play()
    del started.runs.objects[keys.evaluated_round(RUN, 1)]
    closed = started.closed()
    tensors = {name: array * float("nan") for name, array in weights.decode(started.model()).items()}
    stored = started.runs.put(closed.next.key, weights.encode(tensors))
    record = closed.model_copy(update={"next": closed.next.model_copy(update={"sha256": stored.sha256})})
    started.runs.objects[keys.closed_round(RUN, 1)] = [record.model_dump_json().encode()]
    with pytest.raises(ModelDiverged):
        started.evaluate()


def test_a_slower_execution_takes_nothing_back(federation: Federation) -> None:
    """Two executions play one run: the slower one still reports a round that was finished long ago."""
    federation.start(rounds=2)
    federation.play(1)
    federation.play(2)
    version = publish(federation)
    assert federation.evaluate(1).next_round == 2
    row = federation.state_table.run(RUN)
    assert (row.rounds_done, row.status, row.model_version) == (2, "SUCCEEDED", version)


def test_a_round_whose_row_was_not_written_is_played_from_its_records(federation: Federation) -> None:
    federation.start(rounds=2)
    federation.play(1)
    federation.state_table.change_run(RUN, lambda row: row.model_copy(update={"rounds_done": 0}))
    before = dict(federation.runs.objects)
    assert federation.start("again", rounds=2, run_id=RUN).next_round == 1
    federation.now += 100
    assert federation.play(1).next_round == 2
    assert federation.runs.objects == before
    assert federation.programs.program.calls == 6


def test_publishing_twice_is_publishing_once(federation: Federation) -> None:
    federation.start(rounds=1)
    federation.play()
    models = federation.stores.models
    assert isinstance(models, MemoryStore)
    assert publish(federation) == 1
    before = dict(models.objects)
    federation.now += 100
    assert publish(federation) == 1
    assert models.objects == before


def test_a_version_has_its_manifest_last(federation: Federation, monkeypatch: pytest.MonkeyPatch) -> None:
    federation.start(rounds=1)
    federation.play()
    written: list[str] = []
    put = MemoryStore.put
    monkeypatch.setattr(MemoryStore, "put", lambda self, key, *a, **k: written.append(key) or put(self, key, *a, **k))
    publish(federation)
    assert [key.rsplit("/", 1)[1] for key in written] == [
        keys.WEIGHTS_FILE,
        keys.PROGRAM_FILE,
        keys.SPEC_FILE,
        keys.MANIFEST_FILE,
    ]


@pytest.mark.parametrize(
    ("loss", "more"), [("softmax_cross_entropy", {}), ("centres", {keys.DETECTOR_FILE: b'{"task": "toy"}'})]
)
def test_a_program_with_a_template_gives_a_frozen_model(
    federation: Federation, loss: str, more: dict, monkeypatch
) -> None:
    """A detector's version can be served: `edgetrain.server.state.central.promoting` needs no other files."""
    answers = iter((b" gives 1.00001", b" gives 1.00002"))
    monkeypatch.setattr("edgetrain.server.rounds.publish_model.make_self_test", lambda model, _: model + next(answers))
    places = (FrozenWeight(name="kernel", offset=12, axes=(1, 0)), FrozenWeight(name="bias", offset=2, axes=(0,)))
    spec = SPEC.model_copy(
        update={"frozen": places, "kind": "detection" if loss == "centres" else "classification", "loss": loss}
    )
    built = {keys.SPEC_FILE: spec.model_dump_json().encode(), keys.TEMPLATE_FILE: b"abcde", **more}
    for name, body in built.items():
        federation.stores.models.put(keys.program_file("toy", "p1", name), body)
    federation.start(rounds=1)
    federation.play()
    manifest = read_record(
        federation.stores.models, keys.model_file("toy", publish(federation), keys.MANIFEST_FILE), Manifest
    )
    files = {entry.name: federation.stores.models.get(entry.key) for entry in manifest.files}
    trained = weights.decode(federation.model())
    assert files.pop(keys.SELF_TEST_FILE) == files[keys.MODEL_FILE] + b" gives 1.00001"
    assert files.pop(keys.MODEL_FILE) == fill_template(b"abcde", spec, trained)
    assert files.keys() == {keys.WEIGHTS_FILE, keys.PROGRAM_FILE, keys.SPEC_FILE, *more}
    assert {name: files[name] for name in more} == more
    # An attempt that ended before the manifest is repeated on a processor that rounds differently.
    key = keys.model_file("toy", manifest.version, keys.MANIFEST_FILE)
    federation.stores.models.delete([*federation.stores.models.versions(key)])
    publish(federation)
    assert read_record(federation.stores.models, key, Manifest).files == manifest.files


def test_the_row_has_the_strategy_and_the_last_result_also_after_a_late_repetition(federation: Federation) -> None:
    federation.start(rounds=2, strategy={"name": "fedadam"})
    federation.play(1)
    federation.play(2)
    federation.evaluate(1)
    row = federation.state_table.run(RUN)
    last = federation.record(keys.evaluated_round(RUN, 2), EvaluatedRound)
    assert row.strategy == "fedadam"
    assert row.result.model_dump() == {"round": 2, "metric": "accuracy", "value": last.metrics["accuracy"]}


def test_two_runs_get_two_versions(federation: Federation) -> None:
    federation.start(rounds=1)
    federation.play()
    assert publish(federation) == 1
    assert federation.state_table.claim_version("toy", "another") == 2
    assert publish(federation) == 1


# --- failing ---------------------------------------------------------------------------------------------------


def fail(world: Federation, name: str = RUN, **request: object) -> tuple[str, str]:
    failure = fail_run(world.stores, FailRunRequest(execution_arn=ARN + name, **request))  # type: ignore[arg-type]
    return failure.error, failure.cause


def test_a_failed_run_gives_the_reason_in_one_sentence(federation: Federation) -> None:
    federation.start()
    cause = json.dumps({"errorMessage": "round 1: 2 updates", "errorType": "QuorumNotReached", "stackTrace": ["..."]})
    assert fail(federation, input={"task": "toy"}, error="QuorumNotReached", cause=cause) == (
        "QuorumNotReached",
        "round 1: 2 updates",
    )
    row = federation.state_table.run(RUN)
    assert (row.status, row.error, row.cause) == ("FAILED", "QuorumNotReached", "round 1: 2 updates")


def test_a_run_that_never_was_has_no_row(federation: Federation) -> None:
    assert fail(federation, input={"run_id": 5}, error="InvalidRunInput", cause="x") == ("InvalidRunInput", "x")
    assert fail(federation, input="nonsense", error="InvalidRunInput", cause="x") == ("InvalidRunInput", "x")
    assert federation.state_table.runs() == []


def test_only_the_execution_that_plays_a_run_fails_it(federation: Federation) -> None:
    federation.start()
    federation.start("resumes", run_id=RUN)
    fail(federation, error="States.Timeout", cause="the first one was slow")
    assert federation.state_table.run(RUN).status == "RUNNING"
    fail(federation, "resumes", input={"run_id": RUN}, error="E", cause="c")
    assert federation.state_table.run(RUN).status == "FAILED"


@pytest.mark.parametrize(
    ("cause", "expected"),
    [
        ("plain", "plain"),
        ("", ""),
        ('{"errorMessage": "m"}', "m"),
        ('{"errorMessage": 5}', '{"errorMessage": 5}'),
        ("[1]", "[1]"),
        ("{broken", "{broken"),
    ],
)
def test_a_cause_becomes_a_sentence(cause: str, expected: str) -> None:
    assert failure_of("E", cause) == RunFailure(error="E", cause=expected)


@pytest.mark.parametrize(
    ("described", "error", "cause"),
    [
        ({"Status": "FAILED", "Error": "QuorumNotReached", "Cause": "2 updates"}, "QuorumNotReached", "2 updates"),
        ({"Status": "TIMED_OUT"}, "States.TaskFailed", "execution arn:part ended TIMED_OUT"),
    ],
)
def test_an_execution_that_took_over_the_run_fails_it_with_its_error(
    described: dict[str, str], error: str, cause: str
) -> None:
    caught = json.dumps({"ExecutionArn": "arn:part", **described})
    assert failure_of("States.TaskFailed", caught) == RunFailure(error=error, cause=cause)


def test_a_cause_is_cut(federation: Federation) -> None:
    assert len(fail(federation, error="E", cause="x" * 40_000)[1]) == 2000

"""StartRun: errors name the field, and a run exists once, however often it is started."""

from typing import Any

import pytest

from edgetrain import keys
from edgetrain.contracts import (
    STARTED_BY,
    DataIndex,
    Encoding,
    FailRunRequest,
    PublishModelRequest,
    RunPosition,
    RunRecord,
    StartRunRequest,
)
from edgetrain.errors import DataNotFound, InvalidRunInput, RunInputDiffers, RunTakenOver, TaskChanged, TaskNotBuilt
from edgetrain.ids import checked_id, run_id_from
from edgetrain.server.rounds.fail_run import fail_run
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.start_run import start_run
from edgetrain.server.state.current_task import read_index
from edgetrain.storage.base import read_record
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import ARN, RUN, Federation, put_data, put_program


@pytest.mark.parametrize(
    ("given", "field", "expected"),
    [
        ({}, "task", "missing"),
        ({"task": 7}, "task", "string"),
        ({"task": "../etc"}, "task", "expected 1 to 64 of"),
        ({"task": "toy\n"}, "task", "expected 1 to 64 of"),
        ({"task": "toy", "rounds": 0}, "rounds is 0", "expected 1 or more"),
        ({"task": "toy", "rounds": "three"}, "rounds is 'three'", "integer"),
        ({"task": "toy", "rounds": "3"}, "rounds is '3'", "integer"),
        ({"task": "toy", "rounds": True}, "rounds is True", "integer"),
        ({"task": "toy", "rounds": 2.5}, "rounds is 2.5", "integer"),
        ({"task": "toy", "rounds": None}, "rounds is None", "integer"),
        ({"task": "toy", "round": 3}, "round is not a field", "rounds"),
        ({"task": "toy", "colour": "red"}, "colour", "a newer version of Edgetrain has it, run `edgetrain up`"),
        ({"task": "toy", "seed": -1}, "seed", "greater than or equal to 0"),
        ({"task": "toy", "client": {"learning_rate": 0}}, "client.learning_rate", "greater than 0"),
        ({"task": "toy", "client": {"epochs": "many"}}, "client.epochs", "integer"),
        ({"task": "toy", "client": 5}, "client", "object"),
        ({"task": "toy", "strategy": {"name": "magic"}}, "strategy.name", "'fedavg'"),
        ({"task": "toy", "strategy": {"name": "fedavg", "nesterov": 1}}, "strategy.nesterov", "not a field"),
        ({"task": "toy", "strategy": {"momentum": 0.5}}, "strategy", "momentum is for fedavgm, not for fedavg"),
        ({"task": "toy", "strategy": {"name": "fedadagrad", "beta_2": 0.5}}, "beta_2", "fedadam, fedyogi"),
        ({"task": "toy", "strategy": {"name": "fedadam", "beta_1": 1}}, "strategy.beta_1 is 1", "less than 1"),
        ({"task": "toy", "strategy": {"name": "fedadam", "tau": 0}}, "strategy.tau is 0", "greater than 0"),
        ({"task": "toy", "strategy": {"name": ["fedadam"]}}, "strategy.name", "'fedavg'"),
        ({"task": "toy", "strategy": {"schedule": {"name": "cosine"}}}, "strategy.schedule", "cosine needs final"),
        (
            {"task": "toy", "client": {"schedule": {"name": "step", "gamma": 0.5}}},
            "client.schedule",
            "step needs every",
        ),
        (
            {"task": "toy", "client": {"schedule": {"name": "exponential", "gamma": 0.5, "final": 0}}},
            "client.schedule",
            "final is for cosine, not for exponential",
        ),
        ({"task": "toy", "client": {"epochs": 1, "steps": 2}}, "client", "epochs and steps: expected one"),
        ({"task": "toy", "client": {"full_batch": True, "batch_size": 2}}, "client", "expected no batch_size"),
        ({"task": "toy", "client": {"proximal_mu": -1}}, "client.proximal_mu is -1", "greater than or equal to 0"),
        ({"task": "toy", "client": {"clip_norm": 0}}, "client.clip_norm is 0", "greater than 0"),
        ({"task": "toy", "evaluation_clients": 10}, "evaluation_clients is 10", "at most 9"),
        (
            {"task": "toy", "rounds": 2, "clients_per_round": 1, "cohorts": [["client-000"]]},
            "cohorts",
            "one for each of 2",
        ),
        ({"task": "toy", "rounds": 1, "clients_per_round": 2, "cohorts": [["a", "a"]]}, "round 1 has 1", "(2)"),
        (
            {"task": "toy", "rounds": 1, "clients_per_round": 1, "cohorts": [["nobody"]]},
            "cohorts",
            "nobody is not one of",
        ),
        ({"task": "toy", "max_update_norm": 0}, "max_update_norm is 0", "greater than 0"),
        ({"task": "toy", "target": {"metric": "accuracy"}}, "target.value", "missing"),
        ({"task": "toy", "target": {"metric": "f1", "value": 1}}, "target.metric is 'f1'", "loss, accuracy"),
        ({"task": "toy", "clients_per_round": 11}, "clients_per_round is 11", "at most 10"),
        ({"task": "toy", "clients_per_round": 3, "min_clients": 4}, "min_clients", "clients_per_round (3)"),
        ({"task": "toy", "max_abs_delta": 6}, "max_abs_delta is 6", "power of two"),
        ({"task": "toy", "rounds_per_execution": 0}, "rounds_per_execution is 0", "greater than or equal to 1"),
        ({"task": "toy", "rounds": 9999, "rounds_per_execution": 1}, "rounds is 9999", "at most 12500"),
        ({"task": "toy", "max_examples": 1000}, "max_examples is 1000", "power of two"),
        ({"task": "toy", "round_timeout_seconds": 100_000}, "round_timeout_seconds", "less than or equal to"),
        ({"task": "toy", "run_id": "a/b"}, "run_id", "expected 1 to 64 of"),
        ("toy", "'toy'", "JSON object"),
        (None, "None", "JSON object"),
        ([], "[]", "JSON object"),
    ],
)
def test_a_mistake_is_named(federation: Federation, given: Any, field: str, expected: str) -> None:
    request = StartRunRequest(execution_arn=ARN + "x", execution_name="x", input=given)
    with pytest.raises(InvalidRunInput) as caught:
        start_run(federation.stores, request)
    assert field in str(caught.value)
    assert expected in str(caught.value)
    assert len(federation.runs) == 0
    assert federation.state_table.runs() == []


def test_everything_but_the_task_has_a_default(federation: Federation) -> None:
    request = StartRunRequest(execution_arn=ARN + "x", execution_name="x", input={"task": "toy"})
    start_run(federation.stores, request)
    record = federation.record(keys.run_record("x"), RunRecord)
    given = record.input
    assert (given.rounds, given.clients_per_round, given.quorum, given.strategy.server_learning_rate) == (10, 10, 8, 1)
    assert record.client.epochs == 2  # the task's own
    assert federation.runs.get(keys.global_model("x", 0)) == federation.stores.models.get(
        keys.program_file("toy", "p1", keys.WEIGHTS_FILE)
    )


def test_small_federations_train_all_their_clients(federation: Federation) -> None:
    def start(name: str, **given: Any) -> RunPosition:
        return start_run(federation.stores, StartRunRequest(execution_arn=ARN + name, execution_name=name, input=given))

    put_data(federation.stores, 3)
    start(RUN, task="toy")
    given = federation.record(keys.run_record(RUN), RunRecord).input
    assert (given.clients_per_round, given.quorum) == (3, 2)
    with pytest.raises(InvalidRunInput, match="min_clients is 4: expected at most 3, the number of clients"):
        start("strict", task="toy", min_clients=4)
    put_data(federation.stores, 10)
    assert start("another", task="toy", run_id=RUN).more_rounds, "the same input, typed again"
    with pytest.raises(RunInputDiffers, match="clients_per_round was 3, now 10"):
        start("another", task="toy", run_id=RUN, clients_per_round=10)


@pytest.mark.parametrize(("cohort", "quorum"), [(1, 1), (2, 2), (3, 2), (4, 3), (5, 4), (6, 5), (10, 8), (11, 9)])
def test_the_quorum_is_four_fifths_rounded_up_and_one_may_fail(
    federation: Federation, cohort: int, quorum: int
) -> None:
    put_data(federation.stores, 11)
    federation.start(clients_per_round=cohort)
    assert federation.record(keys.run_record(RUN), RunRecord).input.quorum == quorum


def test_no_data_and_no_program_have_errors_of_their_own() -> None:
    empty = Federation()
    with pytest.raises(DataNotFound, match="edgetrain data import --task toy"):
        empty.start()
    put_data(empty.stores, 10)
    with pytest.raises(TaskNotBuilt, match="edgetrain tasks build toy"):
        empty.start()


def test_the_pretrained_detector_coco_is_not_told_to_import_its_data() -> None:
    with pytest.raises(DataNotFound, match=r"cannot be trained, not even on corrections.*--task detection"):
        read_index(Federation().stores.data, "coco")


def test_data_and_a_program_of_other_labels_start_no_run(federation: Federation) -> None:
    """The task was changed and built, but its data were not imported again."""
    stores = federation.stores
    key = keys.dataset_index("toy", "d1")
    index = read_record(stores.data, key, DataIndex)
    encoding = Encoding(version=1, labels=("yes", "no"), x=SPEC.x, y=SPEC.y)
    source = {"kind": "csv"}
    stores.data.put(key, index.model_copy(update={"encoding": encoding, "source": source}).model_dump_json().encode())
    with pytest.raises(TaskChanged) as caught:
        federation.start()
    assert str(caught.value) == (
        "the data of task 'toy' were imported for the labels yes, no, and its program has no, yes: "
        "import them again with `edgetrain data import --task toy --csv DIR` (for a task of your own, give its file)"
    )
    assert (len(federation.runs), federation.state_table.runs()) == (0, [])


def test_a_run_is_resumed_at_its_position(federation: Federation) -> None:
    federation.start(rounds=3)
    federation.play(1)
    federation.state_table.change_run(
        RUN, lambda row: row.model_copy(update={"status": "FAILED", "error": "X", "cause": "y"})
    )
    federation.now += 3600
    position = federation.start("another", rounds=3, run_id=RUN)
    assert (position.run_id, position.next_round, position.more_rounds) == (RUN, 2, True)
    row = federation.state_table.run(RUN)
    assert (row.status, row.execution_arn, row.error, row.cause) == ("RUNNING", ARN + "another", None, None)
    assert row.created_at == federation.record(keys.run_record(RUN), RunRecord).created_at


def test_a_stored_run_with_a_target_that_is_no_longer_valid_continues(federation: Federation) -> None:
    target = {"metric": "accuracy", "value": 95}
    with pytest.raises(InvalidRunInput, match=r"target\.value is 95: expected a share"):
        federation.start(target=target)
    federation.start(target=target | {"value": 0.95})
    key = keys.run_record(RUN)
    stored = federation.runs.get(key).replace(b"0.95", b"95.0")
    federation.runs.objects[key] = [stored]
    assert federation.start("another", run_id=RUN, target=target).more_rounds


@pytest.mark.parametrize("status", ["SUCCEEDED", "FAILED"])
def test_an_execution_that_has_ended_does_not_begin_again(federation: Federation, status: str) -> None:
    """Lambda may repeat an event at any later time, and nothing would record the run's end again."""
    federation.start(rounds=3)
    ended = federation.state_table.change_run(
        RUN, lambda row: row.model_copy(update={"status": status, "rounds_done": 3})
    )
    assert not federation.start(rounds=3).more_rounds
    assert federation.state_table.run(RUN) == ended


def test_another_input_does_not_resume_a_run(federation: Federation) -> None:
    federation.start(rounds=3)
    with pytest.raises(RunInputDiffers, match="rounds was 3, now 2"):
        federation.start("another", rounds=2, run_id=RUN)
    # The execution that was refused does not fail the run either.
    fail_run(
        federation.stores,
        FailRunRequest(execution_arn=ARN + "another", input={"run_id": RUN}, error="RunInputDiffers", cause="c"),
    )
    assert federation.state_table.run(RUN).status == "RUNNING"


@pytest.mark.parametrize(
    ("stood", "given", "words"),
    [
        ({"client": {"epochs": 5}}, {"client": {"epochs": 3}}, "client.epochs was 5, now 3"),
        ({"rounds": 3, "seed": 1}, {"rounds": 2, "seed": 2}, "rounds was 3, now 2"),
        ({}, {"target": {"metric": "loss", "value": 1}}, "target was None, now {'metric': 'loss', 'value': 1.0}"),
        ({"strategy": {"name": "fedavgm"}}, {}, "strategy.name was 'fedavgm', now 'fedavg'"),
    ],
)
def test_the_first_field_that_differs_is_named_with_both_values(
    federation: Federation, stood: dict[str, Any], given: dict[str, Any], words: str
) -> None:
    federation.start(**stood)
    with pytest.raises(RunInputDiffers) as caught:
        federation.start("another", run_id=RUN, **given)
    assert str(caught.value) == f"run '{RUN}' exists and has a different input: {words}"


def test_defaults_that_are_typed_are_no_difference(federation: Federation) -> None:
    federation.start()
    assert federation.start("another", run_id=RUN, rounds=10, strategy={"name": "fedavg"}).next_round == 1


def test_an_execution_that_lost_the_run_does_not_take_it_back(federation: Federation) -> None:
    """Lambda repeats its StartRun after the run was resumed."""
    federation.start(rounds=3)
    federation.start("second", run_id=RUN, rounds=3)
    row = federation.state_table.run(RUN)
    assert (row.execution_arn, row.earlier_executions) == (ARN + "second", (ARN + RUN,))
    assert federation.start(rounds=3).next_round == 1
    assert federation.state_table.run(RUN) == row
    federation.start("third", run_id=RUN, rounds=3)
    assert federation.state_table.run(RUN).earlier_executions == (ARN + RUN, ARN + "second")


@pytest.mark.parametrize(("stopped", "resumed"), [(RUN, f"{RUN}.2"), (f"{RUN}.9", f"{RUN}.10")])
def test_the_slow_start_of_a_stopped_execution_leaves_the_run_to_the_next(federation, stopped, resumed) -> None:
    federation.start(resumed, run_id=RUN)
    federation.start(stopped, run_id=RUN)
    assert federation.state_table.run(RUN).execution_arn == ARN + resumed
    federation.start("by-hand", run_id=RUN)
    assert federation.state_table.run(RUN).execution_arn == ARN + "by-hand"


# --- a run that is handed over


def continued(world: Federation, started_by: str = ARN + RUN, **more: Any) -> RunPosition:
    given = {"run_id": RUN, STARTED_BY: started_by, **more}
    return start_run(world.stores, StartRunRequest(execution_arn=ARN + "part", execution_name="part", input=given))


def test_a_run_is_handed_over_after_the_same_rounds_by_any_execution(federation: Federation) -> None:
    federation.start(rounds=5, rounds_per_execution=2)
    assert [federation.play(number).hand_over for number in (1, 2)] == [False, True]
    position = continued(federation)
    assert (position.run_id, position.next_round, position.more_rounds, position.hand_over) == (RUN, 3, True, False)
    assert federation.play(3).hand_over is False
    # It was stopped there and resumed, and the remaining part has its previous length.
    again = federation.start("again", run_id=RUN, rounds=5, rounds_per_execution=2)
    assert (again.next_round, again.hand_over) == (4, False)
    assert federation.play(4).hand_over is True
    last = federation.play(5)
    assert (last.more_rounds, last.hand_over) == (False, False)


def test_the_runs_row_keeps_the_execution_that_handed_over(federation: Federation) -> None:
    federation.start(rounds=5, rounds_per_execution=1)
    federation.play(1)
    continued(federation)
    assert federation.state_table.run(RUN).execution_arn == ARN + RUN


def test_who_has_lost_the_run_does_not_hand_it_over(federation: Federation) -> None:
    federation.start(rounds=5)
    federation.start("another", run_id=RUN, rounds=5)
    with pytest.raises(RunTakenOver, match=r"was taken over by execution .*:another from .*:run-1"):
        continued(federation)


@pytest.mark.parametrize("more", [{"task": "toy"}, {"run_id": "a/b"}, {STARTED_BY: 5}])
def test_a_part_has_no_separate_input(federation: Federation, more: dict[str, Any]) -> None:
    federation.start(rounds=5)
    with pytest.raises(InvalidRunInput, match=f"the input has {STARTED_BY}: expected a run_id"):
        continued(federation, **more)


def test_a_run_that_is_complete_stays_as_it_is(federation: Federation) -> None:
    federation.start(rounds=1)
    federation.play(1)
    publish_model(federation.stores, PublishModelRequest(run_id=RUN))
    row = federation.state_table.run(RUN)
    assert federation.start("again", run_id=RUN, rounds=1).more_rounds is False
    assert continued(federation, ARN + "again").more_rounds is False
    assert federation.state_table.run(RUN) == row


def test_a_program_built_meanwhile_does_not_change_a_run(federation: Federation) -> None:
    """The first attempt wrote the record and ended. Before the second one, another program became current."""
    federation.start()
    initial = federation.model(0)
    del federation.runs.objects[keys.global_model(RUN, 0)]
    put_program(federation.stores, "p2", scale=0.5)
    federation.start()
    assert federation.model(0) == initial
    assert federation.record(keys.run_record(RUN), RunRecord).program_id == "p1"
    assert federation.play().next_round == 2


@pytest.mark.parametrize(
    ("name", "run_id"),
    [("run-7", "run-7"), ("a" * 64, "a" * 64), ("a" * 80, None), ("with.dot", None), ("-x", None), ("line\n", None)],
)
def test_an_executions_name_becomes_an_id(name: str, run_id: str | None) -> None:
    found = run_id_from(name)
    assert checked_id(found, "run_id") == found
    assert found == run_id if run_id else found.startswith("run-")

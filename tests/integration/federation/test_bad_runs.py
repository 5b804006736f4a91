"""Failed runs end with one typed error and one message for the user."""

from typing import Any

import pytest

from edgetrain.runs.records import read_run_state
from tests.helpers.cloud.player import Player


@pytest.mark.account("Refused: wrong input, by its field")
@pytest.mark.parametrize(
    ("given", "words"),
    [
        ({"rounds": 0}, ["rounds", "0", "expected 1 or more"]),
        ({"rounds": "many"}, ["rounds", "'many'", "integer"]),
        ({"clients_per_round": 4, "min_clients": 5}, ["min_clients", "at most clients_per_round (4)"]),
        ({"clients_per_round": 500}, ["clients_per_round", "500", "at most 8"]),
        ({"colour": "red"}, ["colour", "not a field"]),
        ({"strategy": {"name": "magic"}}, ["strategy.name", "magic", "fedavg"]),
        ({"clients_per_round": 4, "target": {"metric": "beauty", "value": 1}}, ["target.metric", "beauty", "accuracy"]),
        ({"max_abs_delta": 3.0}, ["max_abs_delta", "power of two"]),
        ({"run_id": "../../etc"}, ["run_id"]),
    ],
    ids=lambda value: "-".join(value) if isinstance(value, dict) else None,
)
def test_wrong_input_is_named(player: Player, given: dict[str, Any], words: list[str]) -> None:
    player.data(clients=8, seed=1)
    ended = player.play(**given)
    assert (ended.status, ended.error) == ("FAILED", "InvalidRunInput")
    assert ended.cause is not None
    assert [word for word in words if word not in ended.cause] == [], ended.cause
    assert "\n" not in ended.cause


@pytest.mark.parametrize("document", ["[]", "7", '"digits"', "null", "{}"])
def test_an_input_that_is_no_run_is_refused(player: Player, document: str) -> None:
    machine = player.federation.outputs.state_machine_arn
    arn = player.steps.start_execution(stateMachineArn=machine, input=document)["executionArn"]
    ended = player.wait(arn)
    assert (ended.status, ended.error) == ("FAILED", "InvalidRunInput")


@pytest.mark.account("Refused: a task without data or program")
def test_a_task_without_data_or_program_says_what_to_type(player: Player) -> None:
    ended = player.play(task="tulips")
    assert ended.status == "FAILED"
    assert ended.error in {"DataNotFound", "TaskNotBuilt"}
    assert ended.cause is not None
    assert "edgetrain " in ended.cause


@pytest.mark.account("Refused: another input under a run's id")
def test_another_input_under_the_same_id_is_refused_and_harms_nobody(player: Player) -> None:
    player.data(clients=8, seed=1)
    given = {"run_id": "mine", "rounds": 1, "clients_per_round": 2}
    assert player.play(**given).status == "SUCCEEDED"
    ended = player.play(**{**given, "clients_per_round": 3})
    assert (ended.status, ended.error) == ("FAILED", "RunInputDiffers")
    assert "clients_per_round was 2, now 3" in (ended.cause or "")
    assert read_run_state(player.federation, "mine").status == "SUCCEEDED"

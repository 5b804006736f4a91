"""A run's input: numbers may be written in the style of any program,
and errors name the field and the likely intention.
"""

import pytest

from edgetrain.contracts import RunInput, TrainingInput
from edgetrain.errors import InvalidRunInput
from edgetrain.server.validation.inputs import parse_as, parse_input
from edgetrain.server.validation.resuming import check_same


def refusal(**given):
    with pytest.raises(InvalidRunInput) as caught:
        parse_input({"task": "digits"} | given)
    return str(caught.value)


def test_whole_numbers_may_have_a_point():
    read = parse_input(
        {"task": "digits", "rounds": 5.0, "client": {"epochs": 2.0}, "target": {"metric": "ap", "value": 1.0}}
    )
    assert (read.rounds, read.client.epochs, read.target.value) == (5, 2, 1.0)
    check_same(
        "run 'a'",
        parse_input({"task": "digits", "rounds": 5, "client": {"epochs": 2}, "target": read.target.model_dump()}),
        read,
    )
    assert parse_as(TrainingInput, {"task": "digits", "epochs": 3.0}).epochs == 3


def test_a_number_in_quotes_is_refused():
    assert refusal(rounds="5") == "rounds is '5': input should be a valid integer, without quotes"
    assert refusal(rounds="five") == "rounds is 'five': input should be a valid integer"


@pytest.mark.parametrize(
    ("given", "meant"),
    [
        (
            {"client": {"lr": 0.1}},
            "client.lr is not a field of client (did you mean client.learning_rate?): expected one of momentum,",
        ),
        (
            {"client": {"schedule": {"gama": 1}}},
            "client.schedule (did you mean client.schedule.gamma?): expected one of name, final,",
        ),
        ({"task": " digits "}, "task is ' digits ': expected 1 to 64 of A-Z a-z 0-9 - _"),
        (
            {"cohort": {"lamda": 1}},
            "cohort.lamda is not a field of cohort (did you mean cohort.lambda?): expected one of lambda, device",
        ),
        ({"clientsPerRound": 5}, "the input (did you mean clients_per_round?): expected one of task, rounds,"),
        ({"round_timeout": 5}, "(did you mean round_timeout_seconds?)"),
        ({"rouns": 5}, "(did you mean rounds?)"),
        ({"learning-rate": 0.1}, "(did you mean client.learning_rate?)"),
        ({"client": {"rounds": 5}}, "client.rounds is not a field of client (did you mean rounds?)"),
        ({"colour": "red"}, "colour is not a field of the input: expected one of task, rounds,"),
        ({"red\x1b[2J": 1}, r"'red\x1b[2J' is not a field of the input"),
        ({"": 1}, " is not a field of the input: expected one of task, rounds,"),
        ({"strategy": "fedadam"}, "strategy is 'fedadam': expected an object with name, server_learning_rate,"),
    ],
)
def test_the_fields_that_there_are_and_the_one_that_was_meant(given, meant):
    assert meant in refusal(**given)


def test_a_misspelt_field_is_named_before_a_missing_one():
    with pytest.raises(InvalidRunInput, match=r"^Task is not a field of the input \(did you mean task\?\)"):
        parse_input({"Task": "digits"})


@pytest.mark.parametrize(
    ("metric", "value", "message"),
    [
        ("accuracy", 95, "target.value is 95: expected a share from 0 to 1 (95 % are 0.95)"),
        ("ap50", -0.1, "target.value is -0.1: expected a share from 0 to 1 (95 % are 0.95)"),
        ("loss", -1, "target.value is -1: expected 0 or more"),
        ("mae", -1, "target.value is -1: expected 0 or more"),
        (
            "Accuracy",
            0.9,
            (
                "target.metric is 'Accuracy': expected loss or a metric of the task, "
                "such as accuracy or mean_absolute_error"
            ),
        ),
    ],
)
def test_a_target_that_no_run_reaches(metric, value, message):
    target = {"metric": metric, "value": value}
    assert refusal(target=target) == message
    stored = parse_input({"task": "digits", "target": target}, stored=True)
    assert RunInput.model_validate_json(stored.model_dump_json()).target.value == value


@pytest.mark.parametrize(("metric", "value"), [("loss", 2.5), ("mean_absolute_error", 300), ("r2", -0.5)])
def test_a_target_that_is_not_a_share_has_its_own_range(metric, value):
    assert parse_input({"task": "digits", "target": {"metric": metric, "value": value}}).target.value == value

"""The command in a report reproduces the run's input."""

import json
import shlex

import pytest
import typer
from hypothesis import given, settings
from hypothesis import strategies as st

from edgetrain.cli.commands.federate import federate
from edgetrain.cli.groups import Commands
from edgetrain.contracts import RunInput
from edgetrain.runs.inputs import compose
from edgetrain.server.reports.reproduce import federate_command
from edgetrain.server.validation.run_options import OPTIONS


def typed(command: str) -> RunInput:
    """Parse a command line with the command itself, and return the run's input."""
    app = Commands()
    app.command()(federate)
    line, _, document = command.partition(" <<< ")
    words = shlex.split(line)
    assert words[:2] == ["edgetrain", "federate"]
    context = typer.main.get_command(app).make_context("federate", words[2:], resilient_parsing=False)
    given = context.params
    options = {name: given[name] for name in OPTIONS if given[name] is not False}
    assert not document or str(given["input_file"]) == "-"
    return RunInput.model_validate(
        compose(given["task"], options, json.loads(shlex.split(document)[0]) if document else None).input
    )


def test_the_option_that_refusals_of_devices_advise_reaches_the_input():
    assert typed("edgetrain federate --task digits --devices 2 --max-device-examples 4000").max_device_examples == 4000


@pytest.mark.parametrize(
    "document",
    [
        {"task": "digits", "run_id": "a"},
        {"task": "digits", "run_id": "a", "rounds": 20, "seed": 7, "client": {"epochs": 5, "learning_rate": 0.1}},
        {"task": "digits", "run_id": "a", "target": {"metric": "loss", "value": 0.2}, "min_clients": 3},
        {"task": "digits", "run_id": "a", "max_update_norm": 1.5, "strategy": {"name": "fedadam", "tau": 0.01}},
        {"task": "digits", "run_id": "a", "client": {"full_batch": True, "schedule": {"name": "cosine", "final": 0.1}}},
        {"task": "digits", "run_id": "a", "updates_per_tile": 3, "round_timeout_seconds": 5, "evaluation_clients": 9},
        {"task": "digits", "run_id": "a", "norm_statistics": "local"},
        {"task": "digits", "run_id": "a", "strategy": {"name": "fedprox"}},
        {"task": "digits", "run_id": "a", "strategy": {"name": "fedmuon"}},
        {"task": "digits", "run_id": "a", "strategy": {"name": "fedmuon", "schedule": None}},
        {"task": "digits", "run_id": "a", "strategy": {"name": "fedadam", "server_learning_rate": 1.0}},
        {"task": "digits", "run_id": "a", "strategy": {"name": "fedprox"}, "client": {"proximal_mu": 0}},
        {"task": "digits", "run_id": "a", "client": {"momentum": 0.9, "nesterov": True, "weight_decay": 0.1}},
        {"task": "digits", "run_id": "a", "client": {"nesterov": False, "beta_1": 0.5}},
    ],
)
def test_the_command_is_the_run(document) -> None:
    run_input = RunInput.model_validate(document)
    assert typed(federate_command(run_input)) == run_input


@settings(max_examples=30, deadline=None)
@given(
    seed=st.integers(0, 2**63 - 1),
    rate=st.floats(1e-9, 100, exclude_min=True),
    mu=st.floats(0, 100),
    rounds=st.integers(1, 10_000),
)
def test_no_digit_is_lost(seed: int, rate: float, mu: float, rounds: int) -> None:
    document = {
        "task": "t",
        "run_id": "r",
        "seed": seed,
        "rounds": rounds,
        "client": {"learning_rate": rate, "proximal_mu": mu},
    }
    run_input = RunInput.model_validate(document)
    assert typed(federate_command(run_input)) == run_input

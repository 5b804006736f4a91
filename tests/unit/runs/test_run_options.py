"""One table of options for `simulate`, `federate` and `plan`."""

import numpy as np
import pytest
import typer

from edgetrain.cli.app import app
from edgetrain.contracts import ClientSettings, RunInput
from edgetrain.errors import InvalidRunInput
from edgetrain.runs.inputs import compose, overridden
from edgetrain.server.validation.run_options import FLAGS, RunOptions


def test_every_field_of_the_input_is_a_keyword():
    assert RunInput.model_fields.keys() - RunOptions.__annotations__.keys() == {"task"}


@pytest.mark.parametrize("name", ["simulate", "federate", "plan"])
def test_a_command_has_every_option(name):
    flags = {flag for parameter in typer.main.get_command(app).commands[name].params for flag in parameter.opts}
    assert {*FLAGS.values(), "--update-norm", "--input", "--task"} <= flags


def test_options_are_added_to_whole_fields_in_any_order():
    options = {
        "epochs": np.int64(2),
        "client": ClientSettings(shuffle=False),
        "weighting": "uniform",
        "strategy": {"name": "fedadam"},
    }
    assert compose("digits", options, {"seed": 7, "rounds": 1}).input == {
        "task": "digits",
        "seed": 7,
        "rounds": 1,
        "client": {"shuffle": False, "epochs": 2},
        "strategy": {"name": "fedadam", "weighting": "uniform"},
    }


def test_the_command_simulate_overrides_a_file_as_federate_does():
    document = {
        "seed": 7,
        "strategy": {"name": "fedavg", "weighting": "uniform"},
        "client": {"epochs": 3, "shuffle": False},
    }
    options = {"strategy": "fedavgm", "epochs": 2}
    assert compose("digits", overridden(document, options)).input == compose("digits", options, document).input


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"round": 3}, "round is not an option of a run: did you mean rounds="),
        ({"local_epochs": 2}, "did you mean epochs="),
        ({"validation_split": 0.2}, "did you mean test_share="),
        ({"validation_data": ()}, "did you mean test= of `simulate`"),
        ({"sample_weight": [1]}, r"as in data=\(x, y, weights\)"),
        ({"restore_best_weights": True}, 'did you mean keep="best"'),
        ({"fraction_fit": 0.5}, "did you mean clients_per_round="),
        ({"initial_epoch": 1}, "not an option of a run: expected options such as"),
        ({"local_rate": 1}, "not an option of a run: expected options such as"),
        ({"npz": "dir"}, "npz is an option of the data, not of a run: expected it in `simulate`"),
        ({"initial_seed": 1, "base_version": 1}, "initial_seed and base_version: expected one of them"),
    ],
)
def test_a_wrong_option_is_named(options, words):
    with pytest.raises(InvalidRunInput, match=words):
        compose("digits", options)

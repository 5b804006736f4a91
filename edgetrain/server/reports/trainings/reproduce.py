"""Build the command that repeats a central training."""

import json
import shlex
from typing import Final

from edgetrain.contracts import TrainingDefaults, TrainingInput
from edgetrain.server.reports.numbers import exact

#: Fields that the command leaves out. A repetition gets a new id, and `min_feedback` would make it gather accepted
#: feedback into the data again.
OWN: Final = {"training_id", "min_feedback"}
#: Fields with an option of `edgetrain train`; the others are passed in the state machine's input.
OPTIONS: Final = frozenset(
    {
        *("task", "model", "epochs", "learning_rate", "seed", "mirror", "views", "tune_backbone", "base_version"),
        *("optimizer", "margin", "instance_type", "spot", "max_seconds"),
    }
)
#: Included even if they equal the defaults, which may change.
ALWAYS: Final = frozenset({"task", "epochs"})


def train_command(training_input: TrainingInput, defaults: TrainingDefaults | None = None) -> str:
    """Return `edgetrain train` with this input, or a command of the AWS CLI if a setting has no option.

    `defaults` are the task's own. Settings that equal their default are left out, except for `ALWAYS`.
    """
    empty_input = TrainingInput(task=training_input.task)
    usual = dict(empty_input if defaults is None else defaults.fill(empty_input))
    wanted = {
        name: value
        for name, value in training_input.model_dump(exclude=OWN).items()
        if name in ALWAYS or (value != usual[name] and value is not None)
    }
    if not wanted.keys() <= OPTIONS:
        # CENTRAL_TRAINING_ARN is a placeholder, which the user replaces with the state machine's ARN.
        start = ["aws", "stepfunctions", "start-execution", "--state-machine-arn", "CENTRAL_TRAINING_ARN", "--input"]
        return shlex.join([*start, json.dumps(wanted)])
    words = ["edgetrain", "train"]
    for name, value in wanted.items():
        words.append(f"--{'no-' if value is False else ''}{name.replace('_', '-')}")
        if not isinstance(value, bool):
            words.append(exact(value) if isinstance(value, int | float) else value)
    return shlex.join(words)

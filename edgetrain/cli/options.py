"""Declare the arguments and options that several commands share.

Each is an `Annotated` type, which a command uses as the type of a parameter. Typer reads the option's name and help
from it, and takes the default from the command's signature. An option without a name here is named after the parameter.

The two functions are for `predict`, `evaluate` and `models download`, whose `ModelArgument` is either a task in a
deployment or a local folder with a model.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from enum import StrEnum
from pathlib import Path
from typing import Annotated

import typer

from edgetrain.cloud.clouds import CLOUD_VARIABLE, DATA_DIR_VARIABLE
from edgetrain.common.text.paths import from_home
from edgetrain.deployment.naming import COCO_VARIABLE, STACK_VARIABLE
from edgetrain.errors import CloudNotRunning, ModelNotFound, NotDeployed, TaskNotFound, UsageError


class CloudName(StrEnum):
    """The cloud that a command uses."""

    LOCAL = "local"
    AWS = "aws"


#: Arguments and options for a task, a run or a version.
TaskOption = Annotated[
    str,
    typer.Option(
        "--task",
        help="Name of the task (`edgetrain tasks list`), or the Python file of your own task.",
        show_default=False,
    ),
]
TaskOrFileArgument = Annotated[
    str,
    typer.Argument(
        metavar="TASK",
        help="Name of the task (`edgetrain tasks list`), or the Python file of your own task.",
        show_default=False,
    ),
]
TaskArgument = Annotated[
    str, typer.Argument(metavar="TASK", help="Name of the task (`edgetrain tasks list`).", show_default=False)
]
RunArgument = Annotated[
    str, typer.Argument(metavar="RUN", help="Id of the run (`edgetrain runs list`).", show_default=False)
]
VersionArgument = Annotated[
    int, typer.Argument(metavar="VERSION", min=1, help="The model version.", show_default=False)
]
VersionOption = Annotated[
    int | None, typer.Option("--version", min=1, help="Model version (default: the newest).", show_default=False)
]

#: A command gets the next four options by naming a parameter `as_json`, `data_dir`, `cloud` or `stack`
#: (`edgetrain.cli.groups`).
Json = Annotated[bool, typer.Option("--json", help="Print the result as one JSON document.")]
DataDir = Annotated[
    Path | None,
    typer.Option(
        "--data-dir",
        envvar=DATA_DIR_VARIABLE,
        help="Data directory of the embedded cloud (default: .edgetrain in the project).",
        show_default=False,
    ),
]
Cloud = Annotated[
    CloudName,
    typer.Option(
        "--cloud",
        envvar=CLOUD_VARIABLE,
        help="`local`: the embedded cloud, or the endpoint in AWS_ENDPOINT_URL. `aws`: AWS, with your credentials.",
    ),
]
Stack = Annotated[
    str | None,
    typer.Option(
        "--stack",
        envvar=STACK_VARIABLE,
        metavar="NAME",
        help="Your own stack with the construct FederatedTraining (default: Edgetrain's application).",
        show_default=False,
    ),
]
Cores = Annotated[
    int | None,
    typer.Option(
        min=1, metavar="N", help="Train and evaluate on at most this many cores (default: all).", show_default=False
    ),
]
OperatorOption = Annotated[
    str | None,
    typer.Option(
        metavar="NAME",
        help=(
            "Create this person's account with the operator role, and print its password once. "
            "Given an e-mail address, mail it."
        ),
        show_default=False,
    ),
]
CocoOption = Annotated[
    bool,
    typer.Option(
        "--coco/--no-coco",
        envvar=COCO_VARIABLE,
        help=(
            "Serve DETR, a detector of COCO's 80 classes, as task `coco`. "
            "Downloads 167 MB from the Hugging Face hub once."
        ),
    ),
]


MaskedCounts = Annotated[
    bool | None,
    typer.Option(
        "--secure-aggregation/--no-secure-aggregation",
        help="Sites or devices mask their counts, so that only the sum is read.",
        show_default="for a learner's version, one that was trained with masks, and if sites require it",
    ),
]
ThresholdOption = Annotated[
    list[str] | None,
    typer.Option(
        metavar="CLASS=P",
        help=(
            "A class's threshold, such as fails=0.1; repeat it for others. The class with the largest probability / "
            "threshold is answered, so one of two classes from its threshold on."
        ),
        show_default="the version's",
    ),
]
ModelArgument = Annotated[
    str,
    typer.Argument(
        metavar="MODEL",
        help="A task's name or file, or the folder of `models download` or `simulate --save`.",
        show_default=False,
    ),
]


def is_model_folder(model: str) -> bool:
    """Return whether a `ModelArgument` names a model's folder, and not a task.

    A task may have the same name as the folder with its data. So a name without a slash counts as a folder only if that
    folder contains a model.

    Raises:
        UsageError: it has a slash, names no Python file, and does not exist.
    """
    folder = from_home(model)
    # A value with `.py` is a task's file, which is checked when the task is loaded.
    if "/" in model and ".py" not in model and not folder.exists():
        raise UsageError(f"{model} does not exist: expected the folder of `simulate --save` or `models download`")
    # The last name is in the folder of `train --local`.
    names = ("model.tflite", "task.json", "model/task.json")
    has_model = any((folder / name).exists() for name in names) or (folder / "models").is_dir()
    return folder.is_dir() and ("/" in model or has_model)


@contextmanager
def naming_missing_folder(model: str) -> Iterator[None]:
    """Extend the block's errors about a missing cloud or task by "there is no folder `model` with a model".

    The block treats a `ModelArgument` as a task. A user who has mistyped a folder would otherwise read only that no
    cloud is running, or that there is no such task.
    """
    try:
        yield
    except (CloudNotRunning, NotDeployed, ModelNotFound, TaskNotFound) as error:
        # The error stays as it is if the user clearly means a task: `model` is a Python file, or a cloud has answered
        # and no folder has that name.
        has_cloud = isinstance(error, ModelNotFound | TaskNotFound)
        if ".py" in model or (has_cloud and not from_home(model).is_dir()):
            raise
        raise type(error)(f"there is no folder {model} with a model, and {error}") from error

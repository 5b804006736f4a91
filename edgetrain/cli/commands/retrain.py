"""`edgetrain feedback retrain`: start a central training with the accepted feedback.

Feedback is images whose objects were corrected, and that a reviewer has accepted. `edgetrain.cli.groups` turns the
parameter `as_json` into `--json`, and `deployment` into the options that choose a deployment.
"""

from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli.commands.train import TuneBackbone, start_and_follow
from edgetrain.cli.confirming import InterfaceOption
from edgetrain.cli.numbers import parse_version
from edgetrain.cli.options import TaskOption

if TYPE_CHECKING:
    from edgetrain.sdk.deployment import Deployment


def retrain(
    *,
    task: TaskOption,
    least: Annotated[
        int, typer.Option("--min", min=1, help="Train only if there are at least this many new accepted images.")
    ] = 1,
    epochs: Annotated[
        int | None, typer.Option(min=1, help="Passes over the data.", show_default="the trainer's default")
    ] = None,
    base_version: Annotated[
        int | None,
        typer.Option(
            parser=parse_version, metavar="N|live", help="Start from the weights of this version.", show_default=False
        ),
    ] = None,
    tune_backbone: TuneBackbone = False,
    detach: Annotated[bool, typer.Option("--detach", "-d", help="Start the training in the background.")] = False,
    yes: InterfaceOption = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Train on the imported data and all accepted feedback, and promote the model if it scores well enough."""
    # None selects a setting's default, so a switch that was not given is passed as None and not as False.
    training_input = {"task": task, "min_feedback": least, "epochs": epochs, "base_version": base_version}
    start_and_follow(
        training_input | {"tune_backbone": tune_backbone or None}, deployment, detach=detach, yes=yes, as_json=as_json
    )

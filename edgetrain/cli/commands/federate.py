"""`edgetrain federate`: start a federated run and follow it.

`Deployment.federate` validates and starts the run, and `follow_started` prints its progress until it ends. Most of the
command's options are not declared here:

- `with_run_options` adds an option for each field of `RunOptions`, and passes those that are set as `run_options`.
- `cli/groups.py` fills in `deployment` and `as_json` from the common options, such as `--cloud` and `--json`.

`Layout` only arranges the help: first the examples and the `summary` of the usual options, then all options by topic.
"""

from functools import partial
from typing import TYPE_CHECKING, Annotated, Any

import typer

from edgetrain.cli import console
from edgetrain.cli.confirming import InterfaceOption, confirm_change
from edgetrain.cli.display.following import follow_started
from edgetrain.cli.layout import Layout
from edgetrain.cli.option_tables import InputFile, TaskName, read_input, with_run_options
from edgetrain.server.validation.run_options import RUN_TOPICS

if TYPE_CHECKING:
    from edgetrain.sdk.deployment import Deployment


@Layout(
    examples=(
        "edgetrain federate --task digits --rounds 10",
        "edgetrain federate --task pumps.py --devices 2 --promote",
        "edgetrain federate --task heart --sites north,south --example-epsilon 3",
    ),
    summary={
        "task": "The task's name, or its Python file.",
        "rounds": "Number of rounds.",
        "clients_per_round": "Imported clients that train in each round.",
        "devices": "Devices that train in each round.",
        "sites": "The sites that train.",
        "promote": "Serve the result if it is no worse.",
        "detach": "Start the run in the background.",
    },
    topics=RUN_TOPICS,
)
@with_run_options()
def federate(
    *,
    task: TaskName = None,
    run_options: dict[str, Any],
    input_file: InputFile = None,
    detach: Annotated[bool, typer.Option("--detach", "-d", help="Start the run in the background.")] = False,
    yes: InterfaceOption = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Start a federated run and follow it.

    Ctrl-C stops following; the run continues. To train a task of your own with the latest changes,
    give its file as --task.
    """
    from edgetrain.documents.runs import StartedDocument

    run = deployment.federate(
        task,
        # The run's input as a JSON document, from `--input`.
        read_input(input_file),
        # A detached run may start with too few enrolled devices, and wait for them. A followed one is refused.
        require_enrolled=not detach,
        # Called if the result would be promoted, and has other inputs or outputs than the live version.
        confirm=partial(confirm_change, yes=yes),
        **run_options,
    )
    if not detach:
        follow_started(run, as_json=as_json)
    elif as_json:
        console.emit(StartedDocument(run_id=run.run_id, execution_arn=run.execution_arn))
    else:
        console.result(run.run_id)
        console.note(f"Follow it with `edgetrain runs follow {run.run_id}`.")

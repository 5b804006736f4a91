"""`edgetrain models rollout` and `rollback`: choose the version that devices run.

`edgetrain.cli.groups` supplies the parameters `deployment` (the Python API for the chosen cloud) and `as_json`
(`--json`). *Counts* are the histograms of a model's answers that devices may share, by which stages are judged.
"""

from functools import partial
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.confirming import confirm_worse
from edgetrain.cli.numbers import parse_percent
from edgetrain.cli.options import TaskArgument, VersionArgument
from edgetrain.common.text.printable import printable

if TYPE_CHECKING:
    from edgetrain.contracts.devices import RolloutDocument
    from edgetrain.sdk.deployment import Deployment

CountsOption = Annotated[
    bool | None,
    typer.Option(
        "--with-counts/--without-counts",
        help="Let no stage pass without comparing the devices' answers, or never compare them.",
        show_default="compare those of devices that share counts",
    ),
]


def rollout(
    task: TaskArgument,
    version: VersionArgument,
    *,
    percent: Annotated[
        int | None,
        typer.Option(
            "--percent",
            parser=parse_percent,
            metavar="1 TO 100",
            help="Share of the devices that run it, in per cent.",
            show_default="100",
        ),
    ] = None,
    stages: Annotated[
        str | None,
        typer.Option(
            metavar="10,50,100",
            help="Advance through these percentages while the version's devices run it without failure.",
            show_default=False,
        ),
    ] = None,
    wait: Annotated[
        str | None,
        typer.Option(metavar="DURATION", help="The shortest time of each stage, such as 30m or 2d.", show_default="1d"),
    ] = None,
    with_counts: CountsOption = None,
    follow: Annotated[
        bool,
        typer.Option(
            "--follow", help="Wait for the last stage, and exit with 1 after a halt. Ctrl-C ends only the waiting."
        ),
    ] = False,
    force: Annotated[
        bool,
        typer.Option(
            "--force", help="Also roll out a version that is worse than the devices', or than a constant box."
        ),
    ] = False,
    yes: Annotated[
        bool, typer.Option("--yes", help="As --force, and do not ask before a change of interface.")
    ] = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Change what devices run: roll a version out to some or all of them. The endpoint keeps its version.

    The roll-out halts automatically if the version fails on too many devices. `edgetrain models rollback` undoes it.

    For a task with its own trainer, give its file, as for a promotion.
    Only devices with ONNX Runtime get its model.onnx.

    A version that is worse than the one on the devices needs --force, or a confirmation in a terminal.
    There, another interface needs a confirmation, too.
    """
    document = deployment.models.rollout(
        task,
        version,
        percent=percent,
        stages=stages,
        wait=wait,
        needs_counts=with_counts,
        follow=follow,
        force=force or yes,
        confirm=None if yes else partial(confirm_worse, is_forced=force),
    )
    _show(document, as_json=as_json)
    if document.state == "HALTED":
        raise typer.Exit(1)


def rollback(task: TaskArgument, *, deployment: "Deployment", as_json: bool) -> None:
    """Change what devices run: return all of them to the version before the last roll-out.

    This undoes `edgetrain models rollout`. A schedule pauses, and undoes its own promotion of that version.

    The endpoint keeps its version if you have promoted that:
    use `edgetrain models promote TASK --version N` with the earlier version.
    """
    _show(deployment.models.rollback(task), as_json=as_json)


def print_progress(document: "RolloutDocument") -> None:
    """Print why a roll-out has halted or waits, or how far its stages are, if any of these applies."""
    # Every start of the command line imports this module, so the import waits until it is needed.
    from edgetrain.federated.fleet.stage_plans import describe_progress

    if (progress := describe_progress(document)) is not None:
        # A halt's reason may quote a device, so control characters are replaced and the text is kept on one line.
        console.result_with_advice(" ".join(printable(progress).split()))


def _show(document: "RolloutDocument", *, as_json: bool) -> None:
    """Print a roll-out as JSON, as the progress of its stages, or as the share of devices that get its version."""
    if as_json:
        console.emit(document)
        return
    if document.stages is not None:
        print_progress(document)
        return
    others = "no model yet" if document.previous_version is None else f"version {document.previous_version}"
    rest = "" if document.percent == 100 else f"; the other devices run {others}"
    console.result(
        f"{document.task} version {document.version} is rolled out to {document.percent} % of the devices (currently "
        f"{document.chosen}){rest}"
    )
    if document.waiting is not None:
        console.note(document.waiting.sentence)

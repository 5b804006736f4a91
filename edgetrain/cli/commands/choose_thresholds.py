"""`edgetrain models choose-thresholds`: publish a classifier's weights with other thresholds."""

from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.display.verdicts import note_trades, note_verdict
from edgetrain.cli.options import MaskedCounts, TaskArgument, VersionOption

if TYPE_CHECKING:
    from edgetrain.sdk.deployment import Deployment


# With two classes, the rule in the help means that a class is the answer once its probability reaches its threshold.
# `edgetrain.cli.groups` fills `deployment` and `as_json` from the options that commands share.
def choose_thresholds(
    task: TaskArgument,
    thresholds: Annotated[
        list[str],
        typer.Argument(
            metavar="CLASS=P...",
            help="Such as fails=0.1, or only 0.1 for the rare one of two classes.",
            show_default=False,
        ),
    ],
    *,
    version: VersionOption = None,
    sites: Annotated[
        str | None, typer.Option(metavar="A,B,...", help="Measure them at these sites.", show_default=False)
    ] = None,
    devices: Annotated[
        int | None, typer.Option(min=1, help="Measure them on this many devices.", show_default=False)
    ] = None,
    secure_aggregation: MaskedCounts = None,
    force: Annotated[
        bool,
        typer.Option("--force", help="Measure a private version without noise. Neither version has an epsilon then."),
    ] = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Publish a classifier's weights with other thresholds, as a new version.
    Nothing is trained, and nothing goes live.

    The class with the largest probability / threshold is answered, so one of two classes from its threshold on.
    Classes that you leave out share the rest of 1.

    `edgetrain models show` lists what each threshold finds. The new ones are measured on the imported test set,
    unless that would cost privacy.
    """
    from edgetrain.contracts import Lineage

    document = deployment.models.choose_thresholds(
        task,
        thresholds,
        version=version,
        sites=sites,
        devices=devices,
        secure_aggregation=secure_aggregation,
        force=force,
    )
    if as_json:
        console.emit(document)
        return
    # The *verdict* says how good the new version is. Its *trades* are tables of the finds and false alarms that other
    # thresholds would give.
    note_verdict(document.verdict)
    note_trades(document.verdict)
    weights_of = Lineage.model_validate(document.lineage).weights_of
    console.result(
        f"{document.task} version {document.version} has the weights of version {weights_of} with the new thresholds"
    )
    console.note(f"Next: `edgetrain models promote {task} --version {document.version}`, or roll it out.")

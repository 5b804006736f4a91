"""`edgetrain evaluate`: measure a version without training it."""

from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.display.verdicts import show_evaluation
from edgetrain.cli.numbers import parse_version
from edgetrain.cli.option_tables import with_measuring_options
from edgetrain.cli.options import MaskedCounts, ModelArgument, ThresholdOption, is_model_folder, naming_missing_folder
from edgetrain.common.phases import showing_progress
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.sdk.deployment import Deployment


# The decorator replaces the parameter `options` by the options that name and read labelled files, and passes their
# values in it.
@with_measuring_options
def evaluate(
    model: ModelArgument,
    *,
    version: Annotated[
        list[int] | None,
        typer.Option(
            parser=parse_version,
            metavar="N|live",
            help="The task's version. Give two to compare them.",
            show_default="the newest",
        ),
    ] = None,
    data: Annotated[
        Path | None,
        typer.Option(metavar="DIR|FILE", help="Labelled files in any format of an import.", show_default=False),
    ] = None,
    sites: Annotated[
        str | None, typer.Option(metavar="A,B,...", help="Measure on the test sets of these sites.", show_default=False)
    ] = None,
    devices: Annotated[
        int | None, typer.Option(min=1, help="Measure on the test sets of this many devices.", show_default=False)
    ] = None,
    secure_aggregation: MaskedCounts = None,
    device_wait: Annotated[
        int | None,
        typer.Option(metavar="SECONDS", help="Time to wait for devices or sites.", show_default="300; 960 for sites"),
    ] = None,
    threshold: ThresholdOption = None,
    by: Annotated[
        list[str] | None,
        typer.Option(
            metavar="COLUMN",
            help="Also measure each group of this column. Numbers get bands, which age=50,65,80 names.",
            show_default=False,
        ),
    ] = None,
    force: Annotated[
        bool, typer.Option("--force", help="Measure a private version without noise. It has no epsilon afterwards.")
    ] = False,
    options: DataOptions,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Measure a version without training it: on labelled files of this machine, at sites, on devices,
    or else on the imported test set.

    Sites and devices measure as in a run, under their own policies and budgets.
    If files have their own test part, only that is used.
    """
    # With data options, `--data` becomes one of them. Otherwise it is a plain path, or None if it was not given.
    files = replace(options, files=data) if options.given() else data
    column = by[0] if by else None
    if by and len(by) > 1:
        raise UsageError("--by is given several times: expected one column for each evaluation")
    if is_model_folder(model):
        from edgetrain.sdk.models.evaluating import evaluate as evaluate_folder

        if files is None or version or sites or devices or secure_aggregation is not None or device_wait or force:
            raise UsageError(f"{model} is a folder: expected only labelled files of this machine, as by --data")
        with showing_progress(console.note):
            document = evaluate_folder(model, files, thresholds=threshold or None, by=column)
    else:
        with naming_missing_folder(model):
            document = deployment.evaluate(
                model,
                version=version or None,
                data=files,
                sites=sites,
                devices=devices,
                secure_aggregation=secure_aggregation,
                device_wait_seconds=device_wait,
                thresholds=threshold or None,
                by=column,
                force=force,
            )
    if as_json:
        console.emit(document)
        return
    show_evaluation(document)
    # Both are set if two versions were compared.
    if document.other is not None and document.comparison is not None:
        show_evaluation(document.other)
        console.result(document.comparison.summary)

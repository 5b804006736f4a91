"""`edgetrain report`: write an HTML report of a run or a central training, or a comparison of several runs."""

from pathlib import Path
from typing import Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.cloud import connection, federation
from edgetrain.cli.options import Cloud, CloudName, DataDir, Json
from edgetrain.errors import UsageError


def report(
    runs: Annotated[
        list[str],
        typer.Argument(
            metavar="RUN...",
            help="Ids of runs (`edgetrain runs list`), or the id of a central training (`edgetrain trainings list`).",
            show_default=False,
        ),
    ],
    *,
    out: Annotated[
        Path,
        typer.Option("--out", "-o", metavar="FILE", help="Output file; an existing file is replaced."),
    ] = Path("report.html"),
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Write an HTML report of a run: curves, clients, refused updates, time, data transfer, cost, settings and how to reproduce it.

    The report of a central training shows the promotion decision, curves, scores by class, images with detections, cost and settings.

    The file works offline. With several runs, the report compares them.
    """
    from edgetrain.sdk.run_documents import ReportDocument
    from edgetrain.sdk.whole_files import replace_file

    body = _page(runs, cloud, data_dir).encode()
    try:
        replace_file(out, body)
    except OSError as error:
        raise UsageError(f"{out}: {error.strerror or error}: expected a file that can be written") from error
    if as_json:
        console.emit(ReportDocument(runs=tuple(runs), file=str(out.absolute()), size=len(body)))
    else:
        console.result(f"{out}: {len(body):,} bytes")


def _page(ids: list[str], cloud: CloudName, data_dir: Path | None) -> str:
    from edgetrain.sdk.reporting import is_training, write_page, write_training_page
    from edgetrain.stores.jobs import SageMakerJobs

    deployed = federation(cloud, data_dir)
    if len(ids) == 1 and is_training(deployed, ids[0]):
        jobs = SageMakerJobs(connection(cloud, data_dir).client("sagemaker"))
        return write_training_page(deployed, jobs, ids[0])
    return write_page(deployed, ids)

"""`edgetrain report`: write an HTML report of a run or a central training, or a comparison of several runs.

The Python API (`Deployment.report`) builds the HTML, and this module saves it. `cli/app.py` registers the command.
`cli/groups.py` fills in the parameters `deployment` and `as_json`, from options such as `--cloud` and `--json`. The
function's docstring is the help text.
"""

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console

if TYPE_CHECKING:
    from edgetrain.sdk.deployment import Deployment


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
    with_examples: Annotated[
        bool,
        typer.Option(
            "--with-examples",
            help="Also show the worst examples with their inputs, and rank the clients. Do not hand that file on.",
        ),
    ] = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Write an HTML report of a run: curves, clients, refused updates, time, data transfer, cost,
    settings and how to reproduce it.

    The report of a central training shows the promotion decision, curves, scores by class, cost and settings.

    The file works offline. With several runs, the report compares them.
    """
    from edgetrain.common.whole_files import check_writable, is_stream, save_file
    from edgetrain.documents.runs import ReportDocument

    # A path that cannot be written is refused before the work of building the report.
    check_writable(out)
    body = deployment.report(*runs, with_examples=with_examples).encode()
    save_file(out, body)
    if as_json:
        console.emit(ReportDocument(runs=tuple(runs), file=str(out.absolute()), size=len(body)))
    # A pipe or a device may be standard output, where this line would become part of the report.
    elif not is_stream(out):
        console.result(f"{out}: {len(body):,} bytes")

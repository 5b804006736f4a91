"""`edgetrain env`: settings that let other tools use the embedded cloud.

`edgetrain.cli.groups` turns the parameters `data_dir` and `as_json` into the options `--data-dir` and `--json`. An
additional account is a further process of the embedded cloud that stands for another AWS account, such as a site's.
"""

import shlex
from pathlib import Path
from typing import Annotated

import typer

from edgetrain.cli import console
from edgetrain.cloud.clouds import connect_to_embedded, locate_data_dir
from edgetrain.deployment.targets import TARGET_VARIABLE


def env(
    *,
    account: Annotated[
        str | None,
        typer.Option(
            metavar="ID",
            help="An additional account of the embedded cloud (`edgetrain status` lists them).",
            show_default=False,
        ),
    ] = None,
    data_dir: Path | None,
    as_json: bool,
) -> None:
    """Print shell settings for the embedded cloud.

    After `eval "$(edgetrain env)"`, AWS clients such as boto3, `aws` and `cdk` use it.
    """
    # Every start of the command line imports this module, so what only this command needs is imported here.
    from edgetrain.cloud.accounts import connect_account

    folder = locate_data_dir(data_dir)
    connection = connect_to_embedded(folder) if account is None else connect_account(folder, account)
    # With the target "host", the CDK application packages its functions for this machine, and not for Lambda.
    variables = {**connection.environment(), TARGET_VARIABLE: "host"}
    if as_json:
        console.emit(variables)
        return
    for name, value in variables.items():
        console.result(f"export {name}={shlex.quote(value)}")

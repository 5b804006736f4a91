"""`edgetrain token`: print a bearer token for a script."""

import sys
from typing import Annotated

import typer

from edgetrain.cli.cloud import connection
from edgetrain.cli.options import Cloud, CloudName, DataDir


def token(
    name: Annotated[
        str, typer.Argument(metavar="NAME", help="A machine user (`edgetrain users list`).", show_default=False)
    ],
    *,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
) -> None:
    """Print a new bearer token for a machine user. It is valid for one hour.

    For example: curl -H "Authorization: Bearer $(edgetrain token scanner)" "$API_URL/labels/objects"
    """
    from edgetrain.sdk.tokens import fetch_token

    sys.stdout.write(f"{fetch_token(connection(cloud, data_dir), name)}\n")

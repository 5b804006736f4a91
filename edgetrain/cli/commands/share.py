"""`edgetrain web share`: open the embedded cloud's web app to the local network.

`web.py` registers this function in the group `web`, and its docstring is the command's help. The parameter `data_dir`
becomes the option `--data-dir` by its name (`cli/groups.py`). `cli/sharing.py` does the work.
"""

from pathlib import Path
from typing import Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.interrupts import signals_interrupt
from edgetrain.cli.sharing import shared, until_interrupted
from edgetrain.cloud.clouds import find_connection


def share(
    *,
    host: Annotated[
        str | None,
        typer.Option(help="This machine's address on the network.", show_default="detected"),
    ] = None,
    data_dir: Path | None,
) -> None:
    """Share the web app with phones and other devices on the same network, until Ctrl-C.

    Uses HTTPS, because browsers allow the camera, sign-in and models only on secure pages.
    The certificate is self-signed, so each browser shows a warning once.
    Only the web app, its API, the sign-in and presigned files are accessible.
    """
    from edgetrain.cloud.outputs import read_outputs
    from edgetrain.operating.setup.web_site import parse_site

    cloud = find_connection("local", data_dir, None)
    # The web app's local URL is among the outputs of the deployed stacks.
    url = parse_site(read_outputs(cloud), cloud).url
    # During the block, `shared` runs HTTPS servers that forward to the cloud and to the web app, and `address` is the
    # URL for phones. `signals_interrupt` makes `kill` and a closed terminal act like Ctrl-C, so the servers are closed.
    with signals_interrupt(), shared(str(cloud.endpoint), url, host, console.note) as address:
        console.result(f"{address}/")
        until_interrupted("Press Ctrl-C to stop sharing; the cloud keeps running.", console.note)

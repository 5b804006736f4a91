"""`edgetrain web serve`: open the web app of a deployment without CloudFront."""

from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

from edgetrain import limits
from edgetrain.cli import console
from edgetrain.cli.interrupts import signals_interrupt
from edgetrain.cli.options import CloudName
from edgetrain.errors import PortInUse, UsageError
from edgetrain.sdk.cloud.clouds import find_connection


def serve(*, cloud: CloudName, stack: str | None, data_dir: Path | None) -> None:
    """Serve the web app of a deployment with `-c cloudfront=no` to this machine's browsers, until Ctrl-C."""
    from cheroot.wsgi import Server

    from edgetrain.sdk.cloud.local_site import LocalSite
    from edgetrain.sdk.cloud.outputs import Outputs, read_outputs
    from edgetrain.sdk.detection.api_client import http_send
    from edgetrain.storage.s3 import S3ObjectStore

    connection = find_connection(cloud, data_dir, stack)
    outputs = Outputs.parse(read_outputs(connection), connection)
    url = outputs.require("web_url")
    port = urlsplit(url).port
    if outputs.distribution_id is not None or port is None:
        raise UsageError(f"this deployment serves the web app itself: open {url}/")
    files = S3ObjectStore(connection.client("s3"), outputs.require("web_bucket"))
    server = Server(("127.0.0.1", port), LocalSite(outputs, files, http_send()), request_queue_size=64)
    server.max_request_body_size = limits.HTTP_API_PAYLOAD_BYTES
    try:
        server.prepare()
    except OSError as error:
        raise PortInUse(
            f"port {port}, to which the sign-in returns, is not free: stop the program that uses it, or deploy with -c web_port=N"
        ) from error
    try:
        with suppress(KeyboardInterrupt), signals_interrupt():
            console.result(f"{url}/")
            console.note("Press Ctrl-C to stop serving it.")
            server.serve()
    finally:
        server.stop()

"""Keep an embedded cloud on the same port from one start to the next.

Devices and sites have stored the port as part of the API's URL, and would lose the API if it changed.
"""

import re
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final
from urllib.parse import urlsplit

from edgetrain.common.whole_files import replace_file
from edgetrain.errors import PortInUse

if TYPE_CHECKING:
    from edgetrain.deployment.process import RunningCloud

#: The file of a data directory with the port of its last start, and on a second line the directory's path at that time.
LAST_PORT: Final = "last-port"
ANY_PORT: Final = 0


def start_on_port(
    start: "Callable[..., RunningCloud]", data_dir: Path, port: int | None, note: Callable[[str], None]
) -> "RunningCloud":
    """Start a cloud, and warn if its port differs from that of its last start.

    Args:
        start: Starts the cloud. It takes the keyword `port`.
        data_dir: The cloud's data directory, where the port is recorded.
        port: None for the default port. 0 for any free one: the last one is then tried first, unless the directory is a
            copy, which leaves that port to the original.
        note: Gets the warning.
    """
    record = data_dir / LAST_PORT
    place = str(data_dir.resolve())
    # Group 1 is the last port, and group 2 the directory's path at that time. A damaged record counts as missing.
    known = re.fullmatch(r"([0-9]{1,5})\n(.*)", record.read_text(), re.DOTALL) if record.exists() else None
    last = None if known is None else int(known[1])
    running = None
    if port == ANY_PORT and known is not None and known[2] == place:
        with suppress(PortInUse):  # the warning below follows
            running = start(port=last)
    running = running or (start() if port is None else start(port=port))
    current = urlsplit(running.endpoint).port
    if last not in {None, current}:
        note(
            f"Warning: the port has changed from {last} to {current}, "
            "so devices and sites that have enrolled no longer reach the API. If there are any, "
            f"start the cloud on port {last} again, or give devices the new URL: `edgetrain device run --api URL`."
        )
    data_dir.mkdir(parents=True, exist_ok=True)
    replace_file(record, f"{current}\n{place}".encode())
    return running

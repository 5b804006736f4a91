"""Stop the notebook instance on which this program runs after a time without activity,
because a running instance costs money.

python -m notebooks.stop_when_idle REGION MINUTES: use it only on a notebook instance.
It needs only Python and the AWS CLI.
"""

import json
import ssl
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime
from pathlib import Path
from typing import Any, Final
from urllib.error import HTTPError
from urllib.request import urlopen

#: Jupyter on a notebook instance, which has a self-signed certificate.
SESSIONS: Final = "https://localhost:8443/api/sessions"
METADATA: Final = Path("/opt/ml/metadata/resource-metadata.json")
LOOK_SECONDS: Final = 60


def last_activity(open_ones: Iterable[Mapping[str, Any]], before: float, now: float) -> float:
    """Return the time of the last activity, in seconds since the epoch: now while a kernel is busy,
    and never earlier than `before`.
    """
    kernels = [session["kernel"] for session in open_ones if session.get("kernel")]
    if any(kernel["execution_state"] == "busy" for kernel in kernels):
        return now
    return max([before, *(datetime.fromisoformat(kernel["last_activity"]).timestamp() for kernel in kernels)])


def wait_until_idle(
    ask: Callable[[], Any],
    seconds: float,
    clock: Callable[[], float] = time.time,
    sleep: Callable[[float], None] = time.sleep,
) -> None:
    """Return after `seconds` without activity.

    `ask` returns Jupyter's sessions, or raises the errors of `urlopen` and `json`.
    """
    active = clock()
    while clock() - active < seconds:
        sleep(LOOK_SECONDS)
        try:
            active = last_activity(ask(), active, clock())
        except (HTTPError, ValueError) as error:
            # Jupyter runs but does not answer properly: keep the instance, so that no work is lost.
            active = clock()
            sys.stderr.write(f"Jupyter does not say what runs: {error}\n")
        except OSError as error:
            # Jupyter does not run, so the instance is not in use.
            sys.stderr.write(f"Jupyter does not answer: {error}\n")


def sessions() -> Any:
    """Return Jupyter's list of open notebooks."""
    own = ssl._create_unverified_context()  # noqa: S323  # this machine's own server
    with urlopen(SESSIONS, context=own, timeout=LOOK_SECONDS) as reply:
        return json.load(reply)


def main(region: str, minutes: int) -> None:
    """Stop the instance after `minutes` without activity; if that is refused, retry after the same time."""
    while True:
        wait_until_idle(sessions, 60 * minutes)
        name = json.loads(METADATA.read_text())["ResourceName"]
        stop = ["aws", "sagemaker", "stop-notebook-instance", "--region", region, "--notebook-instance-name", name]
        subprocess.run(stop, check=False)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))

"""Add the pretrained detector `coco` to an embedded cloud in the background.

`edgetrain up` should not wait for the download, so `start_coco` runs this module as a separate process. That process
(`main`) writes its progress to a log, and ends when the detector is live or the cloud stops.
"""

import os
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Final

from edgetrain.cli import console
from edgetrain.common.gc_tuning import collect_rarely

#: The process's output, in the cloud's data directory.
LOG_FILE: Final = "coco.log"
#: Seconds between two checks that the cloud still runs.
CHECK_SECONDS: Final = 0.1
STOPPED: Final = "The cloud has stopped. The next `edgetrain up` continues."


def start_coco(folder: Path, *, report_end: bool) -> None:
    """Start the process that adds the detector. It ends with the cloud at the latest.

    Args:
        folder: The data directory of the running cloud.
        report_end: Print a note when the process ends, if this command is still running then.
    """
    log = folder / LOG_FILE
    with log.open("wb") as output:
        child = subprocess.Popen(
            [sys.executable, "-u", "-m", __name__, str(folder)],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            # The process is detached from the terminal, so that it can outlive `edgetrain up --detach`.
            start_new_session=True,
            # The model is downloaded from Hugging Face, whose progress bars would fill the log.
            env=os.environ | {"HF_HUB_DISABLE_PROGRESS_BARS": "1"},
        )
    console.note(f"The detector coco is being added in the background. Its progress and errors are in {log}")

    def wait_for_end() -> None:
        code = child.wait()
        if report_end:
            console.note("The detector coco is live." if code == 0 else f"The detector coco was not added: see {log}")

    threading.Thread(target=wait_for_end, name="coco", daemon=True).start()


def main(folder: Path) -> int:
    """Add the detector, and print the outcome. Return exit code 0 if it is live."""
    # This import and those in `_add_detector` are needed only in the separate process, and not by `start_coco`.
    from edgetrain.deployment import process

    running = process.status(folder)
    if running is None:
        _log(STOPPED)
        return 1

    def end_with_cloud() -> None:
        # The status has the cloud's process id and start time, so a cloud that was restarted counts as stopped, too.
        while process.status(folder) == running:
            time.sleep(CHECK_SECONDS)
        _log(STOPPED)
        os._exit(1)  # a download cannot be cancelled from another thread

    threading.Thread(target=end_with_cloud, name="cloud", daemon=True).start()
    return _add_detector(running.endpoint)


def _add_detector(endpoint: str) -> int:
    """Serve the detector in the cloud at `endpoint`, and return the exit code."""
    from edgetrain.cloud.connection import Connection
    from edgetrain.cloud.federation import connect
    from edgetrain.operating.setup.first_detectors import serve_coco

    connection = Connection.embedded(endpoint)
    outcome = serve_coco(connection, connect(connection), _log)
    _log(outcome.describe())
    return 0 if outcome.state == "live" else 1


def _log(line: str) -> None:
    sys.stdout.write(f"{line}\n")


if __name__ == "__main__":
    collect_rarely()
    sys.exit(main(Path(sys.argv[1])))

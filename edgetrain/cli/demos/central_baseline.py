"""Train the demo's task centrally in a separate process, as the baseline for its federation.

It runs while the cloud starts and deploys, so the comparison adds little time.
"""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from edgetrain.errors import RunFailed

if TYPE_CHECKING:
    from edgetrain.documents.general import TrainDocument

#: How long the process may take to end after each signal.
GRACE_SECONDS = 10
#: The name that the demo gives the training's log file.
LOG = "central.log"


@dataclass(frozen=True)
class CentralTraining:
    """A running `edgetrain train --local`."""

    process: "subprocess.Popen[bytes]"
    log: Path

    def result(self) -> "TrainDocument":
        """Wait for the training and return its result.

        Raises:
            RunFailed: the training failed; the message names the log file.
        """
        # With the import here, the training is already running while the documents' module loads.
        from edgetrain.documents.general import TrainDocument

        # With `--json`, standard output has only the result. The progress goes to the log.
        printed, _ = self.process.communicate()
        if self.process.returncode != 0:
            raise RunFailed(f"central training ended with exit code {self.process.returncode}: see {self.log}")
        return TrainDocument.model_validate_json(printed)


@contextmanager
def central_training(task: str, folder: Path, log: Path) -> Iterator[CentralTraining]:
    """Train `task` centrally in the background. The process and its children are stopped at the end of the block.

    The model is written into `folder`, and the command's standard error into the file `log`.
    """
    command = [
        sys.executable,
        "-m",
        "edgetrain.cli",
        "train",
        "--task",
        task,
        "--local",
        "--json",
        "--out",
        str(folder),
    ]
    with log.open("wb") as output:
        process = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=output, start_new_session=True
        )
    try:
        yield CentralTraining(process, log)
    finally:
        _end(process)


def _end(process: "subprocess.Popen[bytes]") -> None:
    """Stop the process and its children: first by SIGTERM, and then by SIGKILL.

    The second signal follows once the process has ended, or after `GRACE_SECONDS`. It is sent in both cases, because
    children may have outlived the process.
    """
    for number in (signal.SIGTERM, signal.SIGKILL):
        try:
            # The process leads its own session, so its id is also that of the group with its children.
            os.killpg(process.pid, number)
            process.wait(GRACE_SECONDS)
        except ProcessLookupError, subprocess.TimeoutExpired:
            continue
    if process.stdout is not None:
        process.stdout.close()

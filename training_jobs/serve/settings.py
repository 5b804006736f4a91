"""Read the container's settings from its environment and its command line.

The container serves predictions behind a SageMaker endpoint. The *registry* is the published versions in ModelsBucket.
The *model folder* is where SageMaker unpacks a model's files.
"""

import argparse
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from edgetrain.common.cores import usable_cores
from edgetrain.errors import UsageError
from edgetrain.ids import checked_id
from training_jobs.folders import JobFolders

#: Set by SageMaker if a container must not use port 8080.
PORT_VARIABLE: Final = "SAGEMAKER_BIND_TO_PORT"
# The address to listen on. The embedded cloud sets it to the loopback address.
HOST_VARIABLE: Final = "SERVE_HOST"
TASK_VARIABLE: Final = "EDGETRAIN_TASK"
BUCKET_VARIABLE: Final = "MODELS_BUCKET"
#: The state table, which gets the counts of the answers. Without it, nothing is counted.
TABLE_VARIABLE: Final = "LEDGER_TABLE"
#: Megabytes for the loaded versions of all tasks.
MEMORY_VARIABLE: Final = "LOADED_MODELS_MB"
DEFAULT_LOADED_MB: Final = 1024
DEFAULT_PORT: Final = 8080
#: SageMaker sends its requests from outside the container.
DEFAULT_HOST: Final = "0.0.0.0"  # noqa: S104


@dataclass(frozen=True, kw_only=True)
class Settings:
    """The serving settings. Without a bucket there is no registry, and the model in the model folder is served.

    Without a task, all tasks of the registry are served.
    """

    task: str | None
    models_bucket: str | None
    model_dir: Path
    state_table: str | None = None
    host: str = DEFAULT_HOST
    port: int = DEFAULT_PORT
    # The usable processors. If only one task is served, its model's pool of interpreters uses them all.
    workers: int = 1
    loaded_mb: int = DEFAULT_LOADED_MB


def read_settings(arguments: Sequence[str], environment: Mapping[str, str] = os.environ) -> Settings:
    """Return the settings of this container.

    Raises:
        UsageError: a variable is missing or wrong; the message names it.
    """
    parser = argparse.ArgumentParser("python -m training_jobs.serve", description="Serve models over HTTP.")
    parser.add_argument("--model-dir", type=Path, default=JobFolders.from_environment().model)
    options = parser.parse_args(arguments)
    task = environment.get(TASK_VARIABLE, "")
    try:
        # The task may be missing only with a bucket. Otherwise, the check raises for the empty name.
        if task or not environment.get(BUCKET_VARIABLE):
            checked_id(task, TASK_VARIABLE)
    except ValueError as error:
        raise UsageError(str(error)) from error
    port = environment.get(PORT_VARIABLE, str(DEFAULT_PORT))
    if not port.isdecimal() or not 0 < int(port) < 2**16:
        raise UsageError(f"{PORT_VARIABLE} is {port!r}: expected a port number")
    memory = environment.get(MEMORY_VARIABLE, str(DEFAULT_LOADED_MB))
    if not memory.isdecimal():
        raise UsageError(f"{MEMORY_VARIABLE} is {memory!r}: expected a whole number of megabytes")
    return Settings(
        task=task or None,
        models_bucket=environment.get(BUCKET_VARIABLE) or None,
        model_dir=options.model_dir,
        state_table=environment.get(TABLE_VARIABLE) or None,
        host=environment.get(HOST_VARIABLE, DEFAULT_HOST),
        port=int(port),
        workers=usable_cores(),
        loaded_mb=int(memory),
    )

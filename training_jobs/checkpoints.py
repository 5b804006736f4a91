"""Save a central training's state after each epoch, in the folder that SageMaker copies to S3.

SageMaker restores that folder when it restarts an interrupted job, as on a spot instance. `fitting.py` then continues
from `read_newest`, so an interruption usually loses only the unfinished epoch. If the newest checkpoint has not reached
S3 completely, the job continues from an older one, or starts again if none is usable. After the last epoch,
`fitting.py` restores the best epoch's weights with `read_tensors`.

A checkpoint is one safetensors file, such as `epoch-00003.safetensors`. Its metadata have the `State` as JSON.
"""

import hashlib
import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import numpy as np
import numpy.typing as npt
import safetensors
from pydantic import BaseModel, ConfigDict

from edgetrain.federated import weights

ENDING: Final = ".safetensors"
#: The key of the `State` in a file's metadata.
STATE_KEY: Final = "state"
#: How many recent checkpoints are kept:
#: the newest, and an older one in case SageMaker has not stored the newest completely.
KEPT_CHECKPOINTS: Final = 2

Tensors = Mapping[str, npt.NDArray[Any]]


class State(BaseModel):
    """The state of a job after an epoch.

    `job` is a hash of its settings and data, so that checkpoints of other jobs are ignored.
    """

    model_config = ConfigDict(frozen=True, extra="forbid")

    job: str
    #: Metrics of each epoch, beginning with epoch 1.
    history: tuple[dict[str, float], ...] = ()
    #: The epoch, counted from 1, whose weights are the result so far. Without early stopping, it is the last one.
    best: int = 0
    #: The job's run time so far, including that before any interruptions.
    seconds: float = 0.0

    @property
    def epoch(self) -> int:
        """Return the number of finished epochs."""
        return len(self.history)


class Checkpoints:
    """The checkpoints in a folder. Each epoch's file has the weights, the optimiser's state and the job's `State`."""

    def __init__(self, folder: Path, job: str) -> None:
        """`job` is the result of `compute_job_hash`. `read_newest` ignores checkpoints with another hash."""
        self._folder = folder
        self._job = job

    def read_newest(self) -> tuple[State, dict[str, npt.NDArray[Any]]] | None:
        """Return the state and the tensors of this job's last complete checkpoint, or None.

        A checkpoint is skipped if the file of its best epoch is missing, because training ends by restoring that one.
        """
        # Epochs have five digits in the names, so the newest file sorts last, and is tried first.
        for file in sorted(self._folder.glob(f"epoch-*{ENDING}"), reverse=True):
            checkpoint = _read_checkpoint(file)
            if checkpoint is not None and checkpoint[0].job == self._job and self._file(checkpoint[0].best).is_file():
                return checkpoint
        return None

    def write(self, state: State, tensors: Tensors) -> None:
        """Write a checkpoint atomically, and delete all but the best one and the `KEPT_CHECKPOINTS` newest."""
        self._folder.mkdir(parents=True, exist_ok=True)
        file = self._file(state.epoch)
        # With the leading dot, the unfinished file does not match the pattern of checkpoints.
        temporary = file.with_name(f".{file.name}")
        with temporary.open("wb") as opened:
            opened.write(weights.encode(tensors, {STATE_KEY: state.model_dump_json()}))
            opened.flush()
            os.fsync(opened.fileno())
        temporary.replace(file)
        kept = {
            self._file(epoch) for epoch in (state.best, *range(state.epoch - KEPT_CHECKPOINTS + 1, state.epoch + 1))
        }
        for old in self._folder.glob(f"epoch-*{ENDING}"):
            if old not in kept:
                old.unlink()

    def read_tensors(self, epoch: int) -> dict[str, npt.NDArray[Any]]:
        """Return the tensors of an existing epoch."""
        return weights.decode(self._file(epoch).read_bytes())

    def _file(self, epoch: int) -> Path:
        """Return the path of an epoch's checkpoint."""
        return self._folder / f"epoch-{epoch:05d}{ENDING}"


def compute_job_hash(settings: Mapping[str, Any], *arrays: npt.NDArray[Any]) -> str:
    """Return a hash of everything that affects what a job learns: its settings, and its data and initial weights."""
    digest = hashlib.sha256(json.dumps(settings, sort_keys=True).encode())
    for array in arrays:
        digest.update(np.ascontiguousarray(array).data)
    return digest.hexdigest()


def _read_checkpoint(file: Path) -> tuple[State, dict[str, npt.NDArray[Any]]] | None:
    """Return a checkpoint's state and tensors, or None if the file is incomplete or is not a checkpoint."""
    try:
        with safetensors.safe_open(file, "numpy") as opened:
            metadata = opened.metadata() or {}
            state = State.model_validate_json(metadata[STATE_KEY])
            return state, {name: opened.get_tensor(name) for name in opened.keys()}  # noqa: SIM118
    except OSError, ValueError, KeyError, safetensors.SafetensorError:
        return None

"""What a site has: a task's description, and real data."""

import hashlib
import os
from pathlib import Path

import numpy as np
import pytest

from edgetrain.contracts import TaskSpec
from edgetrain.tasks.base import Task
from edgetrain.tasks.compiler.specs import task_spec


def spec_of(task: Task) -> TaskSpec:
    """Return a task's description as a site gets it: as JSON."""
    spec = task_spec(task, "model", ())
    return TaskSpec.model_validate_json(spec.model_dump_json())


def real(name: str) -> Path:
    """Return a folder of outside data, or skip the test."""
    path = Path(os.environ.get("EDGETRAIN_DATASETS", ""), name).absolute()
    if "EDGETRAIN_DATASETS" not in os.environ or not path.exists():
        pytest.skip(f"needs {name} in the folder EDGETRAIN_DATASETS")
    return path


def is_held_out(x: np.ndarray) -> bool:
    """Return whether a device tests on this input.

    If this rule changes, devices test on examples that earlier runs trained on.
    """
    return int.from_bytes(hashlib.sha256(bytes(8) + np.float32(x).tobytes()).digest()[:8]) < 0.2 * 2**64

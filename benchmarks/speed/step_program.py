"""Edgetrain's worker for `benchmarks.speed.step`: `python -m benchmarks.speed.step_program THREADS`."""

import hashlib
import sys
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any, Final

import numpy as np

from benchmarks.speed.step_turns import BATCH, RATE, SEED, Loaded, Work, serve
from edgetrain import keys
from edgetrain.contracts import ClientSettings, TaskSpec
from edgetrain.federated import weights
from edgetrain.models.runtime.engines import engine_of
from edgetrain.models.runtime.training_program import TrainingProgram

SETTINGS: Final = ClientSettings(epochs=1, batch_size=BATCH, optimizer="sgd", learning_rate=RATE)
Weights = Mapping[str, np.ndarray[Any, np.dtype[np.float32]]]


def program_in(folder: Path, threads: int = 1) -> TrainingProgram:
    """Return the program of a build."""
    spec = TaskSpec.model_validate_json((folder / keys.SPEC_FILE).read_text())
    return TrainingProgram((folder / keys.PROGRAM_FILE).read_bytes(), spec, threads=threads)


def weights_in(folder: Path) -> Weights:
    """Return the initial weights of a build."""
    return weights.decode((folder / keys.WEIGHTS_FILE).read_bytes())


def noise(examples: int, shape: tuple[int, ...], classes: int, ids: int | None = None) -> tuple[Any, Any]:
    """Return the same random `x` and `y` every time. `x` has whole numbers below `ids`, or else numbers from 0 to 1."""
    rng = np.random.default_rng(SEED)
    size = (examples, *shape)
    x = rng.integers(0, ids, size).astype(np.float32) if ids else rng.random(size, np.float32)
    return x, rng.integers(0, classes, examples).astype(np.int32)


def train(program: TrainingProgram, base: Weights, x: Any, y: Any) -> Weights:
    """Load `base`, train on the examples once, in batches, and return the new weights."""
    return program.train(base, x, {"y": y}, SETTINGS, np.random.default_rng(SEED), deadline=None).weights


def digest(trained: Weights) -> str:
    """Return a hash of the weights' bytes."""
    return hashlib.sha256(b"".join(array.tobytes() for array in trained.values())).hexdigest()


def load(work: Work, threads: int) -> Loaded:
    """Return the network's client, its engine, and the largest difference between a trained weight and TensorFlow's."""
    program = program_in(Path(work.folder), threads)
    examples = np.load(work.examples)
    client = partial(train, program, weights_in(Path(work.folder)), examples["x"], examples["y"])
    trained = client()
    apart = None
    if work.trained.exists():
        pairs = zip(trained.values(), np.load(work.trained).values(), strict=True)
        apart = max(float(np.abs(ours - theirs).max()) for ours, theirs in pairs)
    return Loaded({"": client}, {"engine": engine_of(program.spec), "weights_apart": apart}, digest)


if __name__ == "__main__":
    serve(partial(load, threads=int(sys.argv[1])))

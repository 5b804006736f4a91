"""Results that must agree between processors. This module needs only a device's packages.

python -m tests.helpers.platforms.arithmetic PROGRAM_FOLDER OUT.npz writes this machine's results.
"""

import hashlib
import sys
from collections.abc import Iterator
from pathlib import Path

import numpy as np

from edgetrain import keys
from edgetrain.contracts import ClientSettings, NumberFormat, TaskSpec
from edgetrain.federated import weights
from edgetrain.federated.masking.streams import Mask
from edgetrain.federated.masking.updates import quantize_and_mask
from edgetrain.federated.privacy.noise import discrete_gaussian
from edgetrain.federated.sums.aggregation import add_scaled
from edgetrain.models.runtime.native.draws import fill_uniform
from edgetrain.models.runtime.native.library import load_library
from edgetrain.models.runtime.native.noise import SecretNoise
from edgetrain.models.runtime.native.sums import fastest_sums
from edgetrain.models.runtime.training_program import TrainingProgram
from tests.helpers import boosting, linear

SEED = bytes(range(32))
#: Not a multiple of any vector length.
COUNT = 40_003
ENGINES = ("native", "litert")

Results = Iterator[tuple[str, np.ndarray]]


def numbers(name: str, count: int) -> np.ndarray:
    """Return float32 numbers between -1 and 1, of many magnitudes. No rounded function takes part."""
    words = np.frombuffer(hashlib.shake_128(name.encode()).digest(4 * count), "<i4")
    return np.ldexp((words >> 8).astype(np.float32), -23 - (words & 31)).astype(np.float32)


def exact(folder: Path) -> Results:
    """Yield sums, masks, noise, random numbers and trees, which must have the same bits everywhere."""
    library = load_library()
    spec = _spec(folder)
    assert library is not None, "the engine in C does not load"
    for name, add in (("NumPy", add_scaled), ("C", fastest_sums())):
        total = np.zeros(COUNT, np.int64)
        for examples in (1, 3, 77, 999, 65_535):
            delta = numbers(f"update of {examples}", COUNT)
            delta[:6] = np.float32([0.5, 1.5, 2.5, -0.5, -0.0, 1e-36]) * np.float32(2**-24)  # ties, and a subnormal
            assert add(delta, np.float64(examples * 2**24), 1.0, total, np.empty(COUNT))
        yield f"sum in {name}", total
    update = {tensor.name: numbers(tensor.name, tensor.size) for tensor in spec.weights}
    for size in (6, 8):
        form = NumberFormat(cohort_size=10, max_abs_delta=1.0, max_examples=1000, fraction_bits=24, masked_bytes=size)
        yield f"update masked with {size} bytes", quantize_and_mask(update, spec, form, 77, Mask((SEED,)))
    for sigma in (0.7, 1234.5, 2.0**40):
        yield f"noise of a round, sigma {sigma:g}", discrete_gaussian(SEED, 5, COUNT, sigma)
    for sigma in (1234.5, 2.0**40):
        SecretNoise(sigma).fill(noise := np.empty(COUNT, np.int64), SEED)
        yield f"noise of DP-SGD, sigma {sigma:g}", noise
    fill_uniform(library, np.random.default_rng(1), draws := np.empty(COUNT, np.float32))
    yield "random numbers of dropout", draws
    for task in (("regression", 1), ("classification", 5)):
        batch = boosting.make_batch(*boosting.make_mixed_rows(500, *task))
        forest = boosting.train(boosting.make_learner(boosting.MIXED, *task), [batch], 6)
        yield f"trees for {task[0]}", np.frombuffer(boosting.join_bytes(forest), np.uint8)
        layer = linear.solve(linear.make_spec(batch.x.shape[1], task[1], task[0]), batch.x, batch.y)
        yield f"a linear layer for {task[0]}", np.vstack(layer)
    for task in (("regression", 2), ("classification", 2), ("classification", 5)):
        batch = boosting.make_batch(*boosting.make_mixed_rows(500, *task))
        forest = boosting.train(boosting.make_learner(boosting.MIXED, *task, version=3), [batch], 9)
        yield f"trees of version 3 for {task}", np.frombuffer(boosting.join_bytes(forest), np.uint8)


def steps(folder: Path) -> Results:
    """Yield the change of all weights in one training step of each engine. It may differ by rounding."""
    spec = _spec(folder)
    before = weights.decode((folder / keys.WEIGHTS_FILE).read_bytes())
    count = spec.program_batch
    pixels = np.frombuffer(hashlib.shake_128(b"pixels").digest(count * spec.x.size), np.uint8)
    x = (pixels / np.float32(256)).reshape(count, *spec.x.shape)
    y = {"y": np.arange(count) % len(spec.labels)}
    settings = ClientSettings(steps=1, batch_size=count, shuffle=False, learning_rate=1.0)
    for engine in ENGINES:
        program = TrainingProgram((folder / keys.PROGRAM_FILE).read_bytes(), spec, engine)
        after = program.train(before, x, y, settings, np.random.default_rng(0), deadline=None).weights
        yield engine, np.concatenate([(after[name] - before[name]).ravel() for name in sorted(before)])


def _spec(folder: Path) -> TaskSpec:
    return TaskSpec.model_validate_json((folder / keys.SPEC_FILE).read_bytes())


if __name__ == "__main__":
    program_folder, out = map(Path, sys.argv[1:])
    np.savez(out, **dict(exact(program_folder)), **dict(steps(program_folder)))

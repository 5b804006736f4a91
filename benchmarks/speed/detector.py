"""Measure the overhead of Edgetrain's code around a detector: `python -m benchmarks.speed.detector`.

Training: the central trainer's epochs (augmented images, validation with AP, checkpoints, reproducible results)
alternate with a plain Keras loop with the same network, loss, batches and images. Detection: a device's processing of a
photograph (decode, rotate, scale, model, boxes) alternates with the plain interpreter on a prepared tensor.
"""

import argparse
import json
import platform
import statistics
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import keras
import numpy as np
import tensorflow as tf
from ai_edge_litert.interpreter import Interpreter

from edgetrain.cli.demos.photographs import photograph
from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.datasets.boxes.images import ImageSource
from edgetrain.datasets.synthetic.scenes import GeneratedScenes
from edgetrain.inputs.images.decoding import read_image
from edgetrain.models.runtime.detector import Detector
from edgetrain.tasks.base import Examples
from edgetrain.tasks.builtin.objects import pretrained_files
from edgetrain.tasks.compiler.losses import KERAS_LOSSES
from edgetrain.tasks.registry import get_task
from training_jobs.fitting import fit
from training_jobs.hyperparameters import Hyperparameters

TASK = get_task("detection")
BATCH = 32


def scenes(count: int) -> Examples:
    """Return generated images, a tenth of them for testing."""
    parts = list(ImageSource(TASK, GeneratedScenes(count, 0), HoldOut()))

    def joined(*, held_out: bool) -> tuple[Any, Any]:
        chosen = [part for part in parts if part.held_out == held_out]
        return np.concatenate([part.x[:] for part in chosen]), np.concatenate([part.y for part in chosen])

    return Examples(*joined(held_out=False), *joined(held_out=True))


def ours(data: Examples, epochs: int) -> float:
    """Return the seconds between the first epoch's line and the last one's."""
    lines: list[float] = []
    wanted = Hyperparameters(task=TASK.name, epochs=epochs + 1, batch_size=BATCH)
    with tempfile.TemporaryDirectory() as folder:
        fit(TASK, "centrenet", data, wanted, Path(folder), lambda _: lines.append(time.perf_counter()))
    return lines[epochs] - lines[0]


def bare(data: Examples, epochs: int) -> float:
    """Return the seconds of as many epochs of `Model.fit` with validation, after one to warm up."""
    cut = len(data.x) // 10
    parts = (slice(cut, None), slice(None, cut))
    train, validation = (
        tf.data.Dataset.from_tensor_slices((data.x[part], data.y[part]))
        .batch(BATCH, drop_remainder=True)
        .map(lambda x, y: (tf.cast(x, tf.float32), y))
        .prefetch(2)
        for part in parts
    )
    model = TASK.models()["centrenet"]()
    model.compile(keras.optimizers.Adam(1e-3), KERAS_LOSSES[TASK.loss])
    model.fit(train, validation_data=validation, verbose=0)
    began = time.perf_counter()
    model.fit(train, validation_data=validation, epochs=epochs, verbose=0)
    return time.perf_counter() - began


def looks(count: int) -> dict[str, float]:
    """Return the median milliseconds for a device's processing of a photograph, and for the interpreter only."""
    body = photograph("astronaut")
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        for file, content in pretrained_files().items():
            (folder / file).write_bytes(content)
        detector = Detector(folder)
        interpreter = Interpreter(model_path=str(folder / "model.tflite"), num_threads=1)
        interpreter.allocate_tensors()
        calls: dict[str, Callable[[], Any]] = {
            "device": lambda: detector.detect(read_image(body).rgb),
            "interpreter": interpreter.invoke,
        }
        times: dict[str, list[float]] = {name: [] for name in calls}
        for _ in range(count):
            for kind, call in calls.items():
                began = time.perf_counter()
                call()
                times[kind].append(1000 * (time.perf_counter() - began))
    return {name: statistics.median(milliseconds[count // 10 :]) for name, milliseconds in times.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--scenes", type=int, default=800)
    parser.add_argument("--epochs", type=int, default=2, help="of each in a turn")
    parser.add_argument("--repeats", type=int, default=3, help="turns")
    parser.add_argument("--looks", type=int, default=200)
    parser.add_argument("--json", action="store_true", help="print one JSON document")
    chosen = parser.parse_args()
    data = scenes(chosen.scenes)
    pairs = [(ours(data, chosen.epochs), bare(data, chosen.epochs)) for _ in range(chosen.repeats)]
    ratio = statistics.median(theirs / mine for mine, theirs in pairs)
    rate = chosen.epochs * len(data.x) / statistics.median(mine for mine, _ in pairs)
    seen = looks(chosen.looks)
    if chosen.json:
        print(json.dumps({"pictures_per_second": rate, "ratio": ratio, "look_ms": seen}))
        return
    print(f"Python {platform.python_version()}, {chosen.repeats} turns of {chosen.epochs} epochs, {len(data.x)} images")
    print(f"training  {rate:.0f} images/s, {ratio:.2f} of the bare loop's")
    print(f"a look    {seen['device']:.1f} ms, only the interpreter {seen['interpreter']:.1f} ms")


if __name__ == "__main__":
    main()

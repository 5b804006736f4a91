"""Build the training programs of networks from `keras.applications`, without pretrained weights,
and train each for a few steps.

    python -m benchmarks.speed.applications [NAME ...] [--side 96] [--write]

The build is measured as in `benchmarks.speed.step`. Training uses all cores. Linux only.
"""

import argparse
import os
import sys
import tempfile
import time
from pathlib import Path
from typing import Final

import numpy as np

from benchmarks.speed.step_build import BUILD_HEAD, build_cells, compare_build, file_that_calls
from benchmarks.speed.step_program import program_in, weights_in
from benchmarks.tables import Table, add_write_option
from edgetrain.common.quiet import quiet
from edgetrain.contracts import ClientSettings

NAMES: Final = ("MobileNet", "MobileNetV2", "MobileNetV3Small", "MobileNetV3Large", "EfficientNetB0", "ResNet50")
CLASSES: Final = 10
STEPS: Final = 8
SETTINGS: Final = ClientSettings(steps=STEPS, optimizer="adam", learning_rate=0.001)
HEAD: Final = ("network", *BUILD_HEAD, "step, s", f"loss in {STEPS} steps", "`model.tflite`")


def measured(name: str, side: int) -> tuple[str, ...]:
    """Return the row of one network: it learns the labels of one batch of noise by heart."""
    with tempfile.TemporaryDirectory(prefix="edgetrain-application-") as scratch:
        folder = Path(scratch)
        shape = (side, side, 3)
        call = f"applications.{name}(weights=None, input_shape={shape}, classes={CLASSES})"
        built = compare_build(file_that_calls("keras", call, folder), folder)
        with quiet():
            program = program_in(folder, len(os.sched_getaffinity(0)))
            base = weights_in(folder)
    rng = np.random.default_rng(0)
    x = 255 * rng.random((SETTINGS.batch_size, *shape), np.float32)
    y = {"y": np.arange(SETTINGS.batch_size) % CLASSES}
    began = time.monotonic()
    trained = program.train(base, x, y, SETTINGS, rng, deadline=None).weights
    step = (time.monotonic() - began) / STEPS
    losses = f"{program.loss(base, x, y):.2f} to {program.loss(trained, x, y):.2f}"
    return name, *build_cells(built), f"{step:.2f}", losses, "yes" if program.spec.frozen else "no"


def main() -> None:
    """Print the table. With `--write`, the page gets each row as soon as it is measured."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", default=NAMES, help="functions of `keras.applications`")
    parser.add_argument("--side", type=int, default=96, help="of the images, in pixels")
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    table = Table("applications", *HEAD, order=NAMES)
    for name in arguments.names:
        sys.stderr.write(f"benchmarks: {name}\n")
        table.add_row(*measured(name, arguments.side))
        if arguments.write:
            table.write(arguments.write)
    print(table)


if __name__ == "__main__":
    main()

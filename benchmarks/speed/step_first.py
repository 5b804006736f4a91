"""Do one step in a new process, and print as JSON what it has cost since the process started. Linux only.

    python -m benchmarks.speed.step_first keras TASK_FILE
    python -m benchmarks.speed.step_first program FOLDER_OF_A_BUILD

Each kind imports only what it needs.
"""

import json
import os
import runpy
import sys
import time
from pathlib import Path

import numpy as np

from benchmarks.speed.step_turns import BATCH


def in_keras(file: Path) -> None:
    """Create a task file's model, compile it for plain SGD, and train it on one batch."""
    import keras

    model = runpy.run_path(str(file))["model"]()
    model.compile("sgd", keras.losses.SparseCategoricalCrossentropy(from_logits=True))
    x = np.random.default_rng(0).random((BATCH, *model.input_shape[1:]), np.float32)
    model.train_on_batch(x, np.zeros(BATCH, np.int32))


def in_program(folder: Path) -> None:
    """Load a built program, and train it on one batch."""
    from benchmarks.speed.step_program import noise, program_in, train, weights_in

    program = program_in(folder)
    train(program, weights_in(folder), *noise(BATCH, program.spec.x.shape, len(program.spec.labels)))


def cost() -> dict[str, float]:
    """Return this process's age, its processor seconds with those of its children,
    and the peak of its resident memory.
    """
    ticks = int(Path("/proc/self/stat").read_text().rpartition(")")[2].split()[19])
    # Unlike `getrusage`, this does not include the memory of the process that started this one.
    peak_kb = int(Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0])
    return {
        "seconds": round(time.clock_gettime(time.CLOCK_BOOTTIME) - ticks / os.sysconf("SC_CLK_TCK"), 2),
        "cpu_seconds": round(sum(os.times()[:4]), 2),
        "peak_mb": round(peak_kb / 1024),
    }


if __name__ == "__main__":
    {"keras": in_keras, "program": in_program}[sys.argv[1]](Path(sys.argv[2]))
    print(json.dumps(cost()))

"""Compare `device run` with `predict` on a long table in the order of time: `python -m benchmarks.speed.many_series`.

It trains a monthly and an hourly forecast, and rolls them out to a device of an embedded cloud in a temporary folder.
The device then answers the table as a file and from a pipe. Its forecasts have to be those of `predict`.
"""

import argparse
import io
import json
import os
import shlex
import subprocess
import sys
import tempfile
from contextlib import chdir
from pathlib import Path
from typing import Final

import numpy as np
import pandas as pd

from benchmarks.speed.video import EDGETRAIN

#: Task -> the frequency of its rows in pandas' words, its horizon, the rows of a series, and the rows in a cycle.
TASKS: Final = {"monthly": ("MS", "1month", 48, 12), "hourly": ("h", "1h", 240, 24)}
TRAINED_SERIES: Final = 6


def write_table(path: Path, task: str, series: int, rows: int) -> None:
    """Write the sales of some stores, with one row for each store before the next time."""
    frequency, _, _, cycle = TASKS[task]
    times = pd.date_range("2022-01-01", periods=rows, freq=frequency)
    index = pd.MultiIndex.from_product([times, [f"s{store}" for store in range(series)]], names=["time", "store"])
    season = np.repeat(1 + 0.3 * np.sin(2 * np.pi * np.arange(rows) / cycle), series)
    sales = 200 * season * np.random.default_rng(0).normal(1, 0.04, len(index))
    index.to_frame(index=False).assign(sales=sales.round(1)).to_csv(path, index=False)


def run(command: str, piped: bytes = b"") -> tuple[str, float]:
    """Run a command of Edgetrain, and return its output and its processor seconds."""
    before = os.times()
    done = subprocess.run([*EDGETRAIN, *shlex.split(command)], input=piped, stdout=subprocess.PIPE, check=True)
    after = os.times()
    seconds = after.children_user + after.children_system - before.children_user - before.children_system
    return done.stdout.decode(), seconds


def roll_out(task: str) -> None:
    """Train a forecast, save it in the folder of its name, and roll it out to a new device."""
    _, ahead, rows, _ = TASKS[task]
    write_table(Path("few.csv"), task, TRAINED_SERIES, rows)
    data = f"--csv few.csv --client-column store --label-column sales --ahead {ahead}"
    run(f"simulate --task {task} {data} --no-baselines --save {task}")
    run(f"models import-pretrained {task}")
    enrol = run(f"devices enrol {task}")[0].removeprefix("edgetrain ")
    run(f"{enrol} --folder {task}_device")
    run(f"models rollout {task} 1 --yes")


def sort_by_series(answers: pd.DataFrame) -> pd.DataFrame:
    """Return the answers by series, and within each in the order in which they came."""
    return answers.sort_values("series", kind="stable", ignore_index=True)


def compare(task: str, series: int) -> dict[str, object]:
    """Return the processor seconds of `predict`, and those of the device as multiples of them."""
    write_table(table := Path("many.csv"), task, series, TASKS[task][2])
    output, seconds = run(f"predict {task} {table}")
    expected = sort_by_series(pd.read_csv(io.StringIO(output)))
    figures: dict[str, object] = {"task": task, "answers": len(expected), "predict_seconds": round(seconds, 1)}
    device = f"device run --task {task} --folder {task}_device --once --input"
    for name, source, piped in (("file_ratio", table, b""), ("pipe_ratio", "-", table.read_bytes())):
        output, spent = run(f"{device} {source}", piped)
        answers = pd.DataFrame(line | line["values"] for line in map(json.loads, output.splitlines()))
        pd.testing.assert_frame_equal(sort_by_series(answers)[expected.columns], expected, rtol=1e-4)
        figures[name] = round(spent / seconds, 2)
    return figures


def main() -> None:
    """Print a line of figures for each task."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--series", type=int, default=1_000)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        os.environ["EDGETRAIN_DATA_DIR"] = str(Path(folder, "cloud"))
        run("up --detach --no-web --no-coco --port 0")
        try:
            for task in TASKS:
                roll_out(task)
                sys.stdout.write(json.dumps(compare(task, options.series)) + "\n")
        finally:
            run("down")


if __name__ == "__main__":
    main()

"""Measure the default task for logs on people who took no part,
beside a random forest on the usual statistics of the same windows.

`--hapt` has person-01.csv to person-30.csv, with the columns time, six channels and activity:
the six basic activities of UCI's set 341 (Reyes-Ortiz et al. 2015).
`--barbell` is the folder PythonCode/data of github.com/daveebbelaar/tracking-barbell-exercises (Dave Ebbelaar,
commit 41e5b85): a wristband's own files, with an accelerometer at 12.5 Hz and a gyroscope at 25 Hz.
"""

import argparse
import time
from collections.abc import Sequence
from contextlib import chdir
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import numpy as np
import pandas as pd
from ai_edge_litert.interpreter import Interpreter
from sklearn.ensemble import RandomForestClassifier

import edgetrain
from benchmarks.tables import add_write_option, markdown, show
from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.opening import FolderOptions, open_folder
from edgetrain.tasks.registry import load_task

PUBLISHED: Final = [f"person-{number:02}" for number in (2, 4, 9, 10, 12, 13, 18, 20, 24)]
CALLS: Final = 2000


def write_barbell(raw: Path, folder: Path) -> None:
    """Write each set's two files as one log, in which a row has one sensor's readings.

    Person E has copies of A's recordings, and only these two have rests, so both E and the rests are left out.
    """
    for path in sorted(raw.glob("[A-D]-*Accelerometer*.csv")):
        person, exercise, *_ = path.name.split("-")
        other = path.with_name(path.name.replace("Accelerometer_12.500", "Gyroscope_25.000"))
        if exercise != "rest" and other.exists():
            log = pd.concat([pd.read_csv(path), pd.read_csv(other)]).sort_values("epoch (ms)", kind="stable")
            (folder / person).mkdir(parents=True, exist_ok=True)
            log.assign(activity=exercise).to_csv(folder / person / path.name, index=False)


def compute_statistics(x: Array) -> Array:
    """Return each channel's moments, quantiles and spectrum, and the channels' covariances."""
    change = x - x.mean(1, keepdims=True)
    bands = [band.mean(1) for band in np.array_split(np.abs(np.fft.rfft(change, axis=1)), 16, 1)]
    covariances = (change.transpose(0, 2, 1) @ change).reshape(len(x), -1)
    return np.hstack([x.mean(1), x.std(1), *np.quantile(x, [0, 0.25, 0.5, 0.75, 1], 1), *bands, covariances])


def time_window(model: Path, window: Array) -> float:
    """Return the processor's milliseconds for one window on one core."""
    interpreter = Interpreter(str(model), num_threads=1)
    interpreter.allocate_tensors()
    interpreter.set_tensor(interpreter.get_input_details()[0]["index"], window[None])
    begin = time.thread_time()
    for _ in range(CALLS):
        interpreter.invoke()
    return 1000 * (time.thread_time() - begin) / CALLS


def measure(name: str, folder: Path, folds: Sequence[Sequence[str]], model: str | None) -> list[str]:
    """Return a row's figures, over the windows of all `folds` of test people."""
    data = edgetrain.DataOptions(csv=folder, label_column="activity", window="2.56s")
    results = [
        edgetrain.simulate(name, data=data, model=model, test_clients=fold, baselines=False, folder=f"{name}-{at}")
        for at, fold in enumerate(folds)
    ]
    parts = [*open_folder(folder, FolderOptions(format="csv", hold_out=HoldOut(0))).source(load_task(name, print))]
    x = np.concatenate([part.x[:] for part in parts])
    y = np.concatenate([part.y for part in parts])
    people = np.concatenate([np.full(len(part.y), part.client) for part in parts])
    statistics = compute_statistics(x)
    scores = []
    sizes = []
    for fold, result in zip(folds, results, strict=True):
        tested = np.isin(people, fold)
        forest = RandomForestClassifier(random_state=0).fit(statistics[~tested], y[~tested])
        scores.append((result.history["accuracy"][-1], forest.score(statistics[tested], y[tested])))
        sizes.append(tested.sum())
    own, peer = np.average(scores, 0, sizes)
    file = next(Path(f"{name}-0").rglob(keys.MODEL_FILE))
    cost = f"{file.stat().st_size / 1000:.0f} kB", f"{time_window(file, x[0]):.2f} ms"
    return [f"{sum(sizes):,}", f"{100 * own:.1f} %", f"{100 * peer:.1f} %", f"{(1 - own) / (1 - peer):.2f}", *cost]


def main() -> None:
    parser = argparse.ArgumentParser("python -m benchmarks.accuracy.motion", description=__doc__)
    for name in ("--hapt", "--barbell"):
        parser.add_argument(name, type=lambda text: Path(text).resolve(), metavar="FOLDER")
    add_write_option(parser, "benchmarks/README.md")
    options = parser.parse_args()
    rows = []
    if not (options.hapt or options.barbell):
        parser.error("expected --hapt or --barbell")
    with TemporaryDirectory() as scratch, chdir(scratch):
        if options.hapt:
            rows.append(["HAPT, the nine published test people", *measure("hapt", options.hapt, [PUBLISHED], None)])
            rows.append(["the same with `--model small`", *measure("hapt_small", options.hapt, [PUBLISHED], "small")])
        if options.barbell:
            write_barbell(options.barbell, logs := Path("logs").resolve())
            folds = [[person.name] for person in sorted(logs.iterdir())]
            rows.append(
                ["five barbell exercises, each of four people left out", *measure("barbell", logs, folds, None)]
            )
    scores = ["accuracy", "forest's accuracy", "errors, relative to the forest's"]
    head = ["data", "test windows", *scores, "model's size", "time for a window"]
    show(markdown(head, rows), "motion", options.write)


if __name__ == "__main__":
    main()

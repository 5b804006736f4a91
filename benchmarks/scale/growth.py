"""Time jobs at their usual size and at ten times that: `python -m benchmarks.scale.growth`.

A ratio of up to 10 means that the time grows no faster than the job. All data are generated.
It takes about a quarter of an hour.
"""

import argparse
import json
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import chdir
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import numpy as np
from PIL import Image

import edgetrain
from benchmarks.tables import Table, add_write_option, say
from benchmarks.trees import run_watched

CLIENTS = 10_000
IMAGES = 500
ROUNDS = 30
ROWS = 20
COLUMNS = 8
COHORT = 100
FACTORS: Final = (1, 10)
Figures = Iterator[tuple[str, float]]


def time_call(call: Callable[[], object]) -> float:
    """Return the seconds that a call takes."""
    began = time.perf_counter()
    call()
    return time.perf_counter() - began


def simulate_table(file: Path) -> None:
    """Generate a task for a table, and print the seconds until its first round has ended."""
    began = time.perf_counter()
    ends = list[float]()
    with chdir(file.parent):
        edgetrain.simulate(
            file.stem,
            data=edgetrain.DataOptions(csv=file, client_column="client"),
            baselines=False,
            rounds=1,
            clients_per_round=COHORT,
            on_round=lambda _: ends.append(time.perf_counter()),
            progress=False,
        )
    print(json.dumps({"seconds": ends[0] - began}))


def measure_table(folder: Path, factor: int) -> Figures:
    """Simulate many clients of one table, in another process."""
    rng = np.random.default_rng(0)
    file = folder / "many.csv"
    x = rng.normal(size=(factor * CLIENTS * ROWS, COLUMNS))
    rows = np.column_stack([np.arange(len(x)) // ROWS, x, x.sum(1) > 0])
    head = ",".join(["client", *(f"x{number}" for number in range(COLUMNS)), "label"])
    np.savetxt(file, rows, ["c%d", *["%.3f"] * COLUMNS, "%d"], ",", header=head, comments="")
    found = run_watched([sys.executable, "-m", "benchmarks.scale.growth", "--table", file])
    yield f"from a table of {CLIENTS:,} clients to the first round, s", found["seconds"]
    yield "its peak memory, MB", found["peak_mb"]


def measure_cloud(folder: Path, factor: int) -> Figures:
    """Import images, and run many rounds, in a new embedded cloud."""
    rng = np.random.default_rng(0)
    cloud = folder / "cloud"
    for number in range(factor * IMAGES):
        (place := folder / "images" / str(number % 5)).mkdir(parents=True, exist_ok=True)
        Image.fromarray(rng.integers(0, 256, (24, 32, 3), np.uint8)).resize((640, 480)).save(place / f"{number}.jpg")
    try:
        operator = edgetrain.up(cloud, stacks=["EdgetrainFederated"], progress=False)
        operator.import_data("digits", clients=2)
        with chdir(folder):
            data = edgetrain.DataOptions(images="images")
            seconds = time_call(lambda: operator.import_data(f"images{factor}", data=data, clients=5, model="small"))
        yield f"import of {IMAGES} images, s", seconds
        yield f"{ROUNDS} rounds, s", time_call(operator.federate("digits", rounds=factor * ROUNDS, run_id="long").wait)
        yield "their report, s", time_call(lambda: operator.report("long"))
        yield "`verify`, s", time_call(lambda: operator.verify("long"))
        edgetrain.down(cloud)
        yield (
            "`up` on that history, s",
            time_call(lambda: edgetrain.up(cloud, stacks=["EdgetrainFederated"], progress=False)),
        )
    finally:
        edgetrain.down(cloud)


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--table", type=Path, help="only simulate this table")
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    if arguments.table:
        simulate_table(arguments.table)
        return
    figures = defaultdict[str, list[float]](list)
    for measure in (measure_cloud, measure_table):
        for factor in FACTORS:
            with TemporaryDirectory() as folder:
                for name, value in measure(Path(folder), factor):
                    say(f"{name}: {value:.1f} at {factor} times the size")
                    figures[name].append(value)
    table = Table("growth", "", "usual", "ten times", "ratio")
    for name, (usual, large) in figures.items():
        table.add_row(name, f"{usual:,.1f}", f"{large:,.1f}", f"{large / usual:.1f}")
    table.show(arguments.write)


if __name__ == "__main__":
    main()

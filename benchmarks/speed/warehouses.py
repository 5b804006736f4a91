"""Measure a simulation of a large export up to its first round, beside pandas. Linux only.

The same generated trips are a folder of Parquet partitions and one `.csv.gz`.
Edgetrain begins with an empty cache, and generates its task.
pandas is measured twice: only reading, and also making the arrays that a first round needs.
"""

import argparse
import gzip
import sys
import tempfile
from pathlib import Path
from typing import Final

import numpy as np
import pyarrow as pa
from pyarrow import csv, parquet

from benchmarks.speed.commands import ONE_THREAD, PEER, measure
from benchmarks.tables import Table, add_write_option, say

CITIES: Final = 10
DAYS: Final = 100
#: The command, which ends where its rounds would begin.
UNTIL_ROUNDS: Final = """
import sys
from importlib import import_module
from edgetrain.cli import main
import_module("edgetrain.sdk.simulation.simulate").execute_rounds = lambda *_, **__: sys.exit(0)
main()
"""


def generate_trips(count: int) -> pa.Table:
    """Return trips in the order of their days, with three columns of words, one of dates, and seven of numbers."""
    rng = np.random.default_rng(0)
    distance = rng.lognormal(1, 0.8, count).round(2)
    minutes = (distance * rng.gamma(8, 0.4, count)).round(1)
    rating = rng.integers(1, 6, count)
    columns = {
        "city": rng.choice([f"city{number}" for number in range(CITIES)], count),
        "day": (np.datetime64("2026-01-01") + np.arange(count) * DAYS // count).astype(str),
        "payment": rng.choice(["card", "cash", "app", "voucher"], count),
        "passengers": rng.integers(1, 7, count),
        "distance": distance,
        "minutes": minutes,
        "fare": (3 + 1.6 * distance + 0.3 * minutes + rng.normal(0, 1, count)).round(2),
        "toll": np.where(rng.random(count) < 0.1, 6.5, 0),
        "wait": rng.exponential(4, count).round(2),
        "rating": rating,
        "tipped": np.where(rating + rng.normal(0, 1, count) > 3, "yes", "no"),
    }
    return pa.table(columns)


def write_exports(folder: Path, count: int) -> dict[str, Path]:
    """Write the trips in both forms, and return their paths by their descriptions."""
    trips = generate_trips(count)
    parquet.write_to_dataset(trips, folder / "trips", partition_cols=["city", "day"])
    with gzip.open(folder / "trips.csv.gz", "wb", compresslevel=3) as file:
        csv.write_csv(trips, file, csv.WriteOptions(quoting_style="none"))
    return {f"{CITIES * DAYS:,} partitions": folder / "trips", "one `.csv.gz`": folder / "trips.csv.gz"}


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=10_000_000)
    add_write_option(parser, "benchmarks/README.md")
    given = parser.parse_args()
    headings = "processor seconds", "ratio to reading", "ratio to preparing", "peak MB", "the script's MB"
    table = Table("warehouses", f"{given.rows:,} rows in", *headings)
    with tempfile.TemporaryDirectory(prefix="edgetrain-") as scratch:
        for name, path in write_exports(Path(scratch), given.rows).items():
            say(name)
            folder = Path(tempfile.mkdtemp(dir=scratch))
            reading, _ = measure([sys.executable, "-P", PEER, "read", path], folder, ONE_THREAD)
            preparing, peer_mb = measure([sys.executable, "-P", PEER, "prepare", path], folder, ONE_THREAD)
            options = "--task", "trips", "--client-column", "city", "--label-column", "tipped"
            command: list[str | Path] = [sys.executable, "-c", UNTIL_ROUNDS, "simulate", "--csv", path, *options]
            ours, mb = measure(command, folder, {"XDG_CACHE_HOME": str(folder / "cache")})
            ratios = f"{ours / reading:.1f}", f"{ours / preparing:.1f}"
            table.add_row(name, f"{ours:.1f}", *ratios, f"{mb:,.0f}", f"{peer_mb:,.0f}")
    table.show(given.write)


if __name__ == "__main__":
    main()

"""Measure whole commands on their defaults, beside the short scripts of commands_peer.py. Linux only.

Each side is a new process that reads the same files, trains, and scores.
Edgetrain begins with an empty cache, generates its task, and also trains its baselines.
`--tables` is the folder of benchmarks.accuracy.public_tables, and `--hapt` that of benchmarks.accuracy.motion.
Without them, only generated tables are measured.
"""

import argparse
import os
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np

from benchmarks.peers import python_of
from benchmarks.tables import Table, add_write_option, say
from benchmarks.trees import LOOK_SECONDS, Tree

PEER: Final = Path(__file__).with_name("commands_peer.py")
ONE_THREAD: Final = dict.fromkeys(("OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS"), "1")
#: The rows and the clients of the generated tables.
GENERATED: Final = ((100_000, 10), (100_000, 100), (1_000_000, 10))
COLUMNS: Final = 20
PREDICTED_ROWS: Final = 200_000
SIMULATE: Final = ("simulate", "--task", "mine", "--save", "model")


class Job(NamedTuple):
    """The arguments of `edgetrain` and of the peer. If it `continues`, it uses the models of the previous job."""

    name: str
    ours: Sequence[str | Path]
    peer: Sequence[str | Path]
    continues: bool = False


def list_jobs(scratch: Path, tables: Path | None, hapt: Path | None) -> Iterator[Job]:
    """Yield the jobs, each after writing its input."""
    if tables is not None:
        houses = tables.absolute() / "houses/houses.csv"
        yield describe_training("houses, network", houses, "zipcode", "price", "--model", "network")
        yield describe_training("houses, trees", houses, "zipcode", "price")
        header, *rows = houses.read_text().splitlines()
        new = scratch / "new.csv"
        new.write_text("\n".join([header, *np.random.default_rng(0).choice(rows, PREDICTED_ROWS)]))
        ours: list[str | Path] = ["predict", "./model", new, "--out", "answers.csv"]
        yield Job(f"`predict` {PREDICTED_ROWS:,} houses with these trees", ours, ["predict", new], continues=True)
    if hapt is not None:
        logs = hapt.absolute()
        yield Job(
            "HAPT's logs", [*SIMULATE, "--csv", logs, "--label-column", "activity", "--window", "2.56s"], ["logs", logs]
        )
    for count, clients in GENERATED:
        write_table(file := scratch / "generated.csv", count, clients)
        yield describe_training(f"{count:,} rows at {clients} clients, trees", file, "client", "label")


def describe_training(name: str, file: Path, client: str, label: str, *options: str) -> Job:
    """Return the job of training on a table."""
    ours: list[str | Path] = [*SIMULATE, "--csv", file, "--client-column", client, "--label-column", label, *options]
    return Job(name, ours, ["table", file, client, label])


def write_table(file: Path, rows: int, clients: int) -> None:
    """Write a table with two classes, which depend on eight of its columns."""
    rng = np.random.default_rng(0)
    x = rng.normal(size=(rows, COLUMNS))
    label = x[:, 0] * x[:, 1] + np.sin(2 * x[:, 2]) + x[:, 3:8].sum(1) / 2 + rng.normal(0, 0.5, rows) > 0
    names = ",".join(["client", *(f"x{at}" for at in range(COLUMNS)), "label"])
    table = np.column_stack([rng.integers(clients, size=rows), x, label])
    np.savetxt(file, table, "c%d," + "%.4f," * COLUMNS + "%d", header=names, comments="")


def measure(command: Sequence[str | Path], folder: Path, variables: dict[str, str]) -> tuple[float, float]:
    """Return the processor seconds and the peak megabytes of a command and its processes. Exit if it fails."""
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    with subprocess.Popen(command, cwd=folder, env=os.environ | variables, stdout=sys.stderr) as process:
        tree = Tree(process.pid, memory=True)
        while tree.look():
            time.sleep(LOOK_SECONDS)
    if process.returncode:
        raise SystemExit(f"{' '.join(map(str, command))} ended with {process.returncode}: see its output above")
    return max(sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before, tree.cpu_seconds), tree.peak_mb


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tables", type=Path, metavar="FOLDER")
    parser.add_argument("--hapt", type=Path, metavar="FOLDER")
    add_write_option(parser, "benchmarks/README.md")
    given = parser.parse_args()
    python = python_of("lightgbm")
    table = Table("commands", "job", "processor seconds", "the script's", "ratio", "peak MB", "the script's MB")
    with tempfile.TemporaryDirectory(prefix="edgetrain-") as scratch:
        folder = Path(scratch)
        for job in list_jobs(Path(scratch), given.tables, given.hapt):
            say(job.name)
            if not job.continues:
                folder = Path(tempfile.mkdtemp(dir=scratch))
            peer, peer_mb = measure([python, "-P", PEER, *job.peer], folder, ONE_THREAD)
            command = [sys.executable, "-m", "edgetrain", *job.ours]
            ours, mb = measure(command, folder, {"XDG_CACHE_HOME": str(folder / "cache")})
            table.add_row(job.name, f"{ours:.1f}", f"{peer:.1f}", f"{ours / peer:.1f}", f"{mb:,.0f}", f"{peer_mb:,.0f}")
    table.show(given.write)


if __name__ == "__main__":
    main()

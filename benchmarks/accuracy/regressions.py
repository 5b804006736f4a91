"""Compare `--model regression` on tables with real centres with statsmodels on their pooled rows.

python -m benchmarks.accuracy.regressions
"""

import argparse
import csv
import json
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

import numpy as np

from benchmarks.peers import python_of
from benchmarks.speed.commands import ONE_THREAD, measure
from benchmarks.tables import Table, add_write_option

PEER: Final = Path(__file__).with_name("regressions_peer.py")
PAIRS: Final = 3
#: The name and the rows of the one table that is not public, which shows how the time grows.
GENERATED: Final = "generated"
MANY_ROWS: Final = 1_000_000


class Study(NamedTuple):
    """A table of Rdatasets, statsmodels' model for it, and its columns. `other` has the events, or repeated people."""

    name: str
    family: str
    centre: str
    label: str
    inputs: str
    other: str | None = None


STUDIES: Final = (
    Study("medicaldata/indo_rct", "Logit", "site", "outcome", "age risk gender sod pep recpanc rx"),
    Study("mlmRev/Contraception", "Logit", "district", "use", "livch age urban"),
    Study("HSAUR/respiratory", "Logit", "centre", "status", "treatment sex age month", "subject"),
    Study("COUNT/medpar", "MNLogit", "provnum", "type", "los hmo white age80"),
    Study("medicaldata/opt", "OLS", "Clinic", "Birthweight", "Group Age BMI Diabetes Hypertension"),
    Study("mlmRev/Mmmec", "Poisson", "nation", "deaths", "expected uvb"),
    Study("survival/cancer", "PHReg", "inst", "time", "age sex ph.ecog wt.loss", "status"),
    Study("survival/nwtco", "PHReg", "study", "edrel", "histol stage age", "rel"),
    Study(GENERATED, "Logit", "centre", "ill", " ".join(f"x{number}" for number in range(20))),
)


def write_table(study: Study, python: Path, folder: Path) -> None:
    """Write the study's `table.csv`."""
    columns = [study.centre, study.label, *study.inputs.split(), *filter(None, [study.other])]
    if study.name != GENERATED:
        subprocess.run([python, "-P", PEER, "write", study.name, *columns], cwd=folder, check=True)
        return
    rng = np.random.default_rng(0)
    x = rng.normal(size=(MANY_ROWS, len(columns) - 2))
    is_ill = x @ rng.normal(0, 0.3, x.shape[1]) + rng.logistic(size=MANY_ROWS) > 1
    rows = np.column_stack([rng.integers(0, 10, MANY_ROWS), is_ill, x])
    np.savetxt(folder / "table.csv", rows, "%.4g", ",", header=",".join(columns), comments="")


def read_results(file: Path) -> np.ndarray:
    """Return the estimates and the standard errors of a table of coefficients."""
    with file.open(encoding="utf-8-sig", newline="") as rows:
        return np.array([(row["estimate"], row["std_error"]) for row in csv.DictReader(rows) if row["estimate"]], float)


def compare(study: Study, python: Path, folder: Path) -> list[str]:
    """Return the study's row of the table."""
    write_table(study, python, folder)
    ours = [sys.executable, "-m", "edgetrain", "simulate", "--csv", "table.csv", "--client-column", study.centre]
    ours += ["--label-column", study.label, "--test-share", "0"]
    ours += ["--event-column", str(study.other)] if study.family == "PHReg" else ["--model", "regression"]
    peer: list[str | Path] = [python, "-P", PEER, "fit", study.family, study.centre, study.label, study.other or "-"]
    times = []
    for pair in range(PAIRS):
        cache = {"XDG_CACHE_HOME": str(folder / f"cache{pair}")}
        seconds, _ = measure([*ours, "--task", f"study{pair}", "--save", "model"], folder, cache)
        times.append((seconds, measure([*peer, *study.inputs.split()], folder, ONE_THREAD)[0]))
    run = json.loads(
        subprocess.run([*ours, "--task", "study0", "--json"], cwd=folder, check=True, capture_output=True).stdout
    )
    differences = np.abs(read_results(folder / "model" / "coefficients.csv") / read_results(folder / "peer.csv") - 1)
    return [
        study.name,
        study.family,
        f"{run['rounds'][-1]['examples']:,}",
        str(len(run["rounds"])),
        *(f"{one:.0e}" for one in differences.max(0)),
        f"{median(one for one, _ in times):.1f}",
        f"{median(one / other for one, other in times):.2f}",
    ]


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    add_write_option(parser, "benchmarks/README.md")
    given = parser.parse_args()
    python = python_of("statsmodels")
    table = Table(
        "regressions", "table", "model", "rows", "rounds", "estimates", "errors", "processor seconds", "ratio"
    )
    for study in STUDIES:
        with tempfile.TemporaryDirectory(prefix="edgetrain-") as scratch:
            table.add_row(*compare(study, python, Path(scratch)))
    table.show(given.write)


if __name__ == "__main__":
    main()

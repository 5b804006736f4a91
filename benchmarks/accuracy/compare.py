"""Recreate the comparisons of docs/papers.md: `python -m benchmarks.accuracy.compare digits` (or `femnist`,
`shakespeare`).

A separate cloud is started, data are imported, the deployed state machine executes a run, and `edgetrain compare`
compares it with central training. Everything is done with the command `edgetrain`, as a user would type it.

Central training has the clients' optimizer, batch size and learning rate, and one thread.
With large batches, batch size and learning rate are multiplied alike, after a warm-up (Goyal et al.
2017, arXiv:1706.02677). Epochs are the examples trained, divided by all examples.
Owners send their data once for central training, and in a federation the updates that counted;
each selected client receives the model.
The networks have 38,282 parameters (digits), 117,694 (femnist) and 27,472 (shakespeare).
"""

import argparse
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from benchmarks.papers.trials import data_folder
from benchmarks.tables import add_write_option, show
from edgetrain.cli.cloud import deploy_application
from edgetrain.cli.demos.federation import fresh_cloud
from edgetrain.documents.runs import RunDocument
from edgetrain.errors import DatasetUnavailable

STACKS: Final = ("EdgetrainFederated",)


@dataclass(frozen=True)
class Recipe:
    """Arguments for `data import`, `federate` and `compare`."""

    data: tuple[str, ...]
    run: tuple[str, ...]
    compare: tuple[str, ...]


RECIPES: Final = {
    "digits": Recipe(("--clients", "20", "--alpha", "0.3"), ("--rounds", "20", "--seed", "1"), ()),
    "femnist": Recipe(
        ("--model", "small"), ("--rounds", "100", "--seed", "1"), ("--central-epochs", "4", "--warm-up-epochs", "1")
    ),
    "shakespeare": Recipe(
        ("--dataset", "shakespeare"), ("--rounds", "30"), ("--central-epochs", "1", "--warm-up-epochs", "1")
    ),
}


def main() -> None:
    """Run and compare; the results are written to the folder."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("task", choices=RECIPES)
    parser.add_argument("--out", type=Path, default=Path("build/compare"), help="a folder (build/compare)")
    add_write_option(parser, "docs/papers.md")
    options = parser.parse_args()
    folder = options.out / options.task
    recipe = RECIPES[options.task]
    task = ("--task", options.task)
    try:
        data = (*recipe.data, *(writers() if options.task == "femnist" else ()))
    except DatasetUnavailable as error:
        parser.error(str(error))
    folder.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as scratch, fresh_cloud(Path(scratch) / "cloud") as running:
        deploy_application(running.endpoint, only=STACKS)
        edgetrain("data", "import", *task, *data, data_dir=running.data_dir)
        printed = edgetrain("federate", *task, *recipe.run, "--json", data_dir=running.data_dir)
        (folder / "run.json").write_text(printed)
        run = RunDocument.model_validate_json(printed)
        compared = ("--run", run.run_id, *recipe.compare, "--out", str(folder))
        printed = edgetrain("compare", *task, *compared, data_dir=running.data_dir)
    show("\n".join(line for line in printed.splitlines() if line.startswith("|")), options.task, options.write)
    print(f"{describe(run)}\nall of it is in {folder}/")


def writers() -> tuple[str, str]:
    """Return the option that imports FEMNIST's real writers."""
    folder = data_folder("femnist")
    return "--npz" if any(folder.glob("*.npz")) else "--leaf", str(folder)


def edgetrain(*words: str, data_dir: Path) -> str:
    """Return a command's output; its progress is shown in the terminal."""
    command = [sys.executable, "-m", "edgetrain.cli", *words, "--data-dir", str(data_dir)]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


def describe(run: RunDocument) -> str:
    """Describe the beginning, course and end of a run in one line."""
    count = len(run.rounds)
    looks = sorted({1, *(count * share // 4 for share in (1, 2, 3)), count} & set(range(1, count + 1)))
    course = ", ".join(f"round {number} {100 * (run.rounds[number - 1].accuracy or 0):.1f} %" for number in looks)
    return f"{course}; {sum(round_.seconds for round_ in run.rounds):.0f} s"


if __name__ == "__main__":
    main()

"""Recreate the figures of docs/compare.md: `python -m benchmarks.compare digits` (or `femnist`, `shakespeare`).

A separate cloud is started, data are imported, the deployed state machine executes runs, and `edgetrain compare` compares the first of them
with central training. Everything is done with the command `edgetrain`, as a user would type it.
"""

import argparse
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from benchmarks.tables import add_write_option, show
from edgetrain.cli.cloud import deploy_application
from edgetrain.cli.demos.federation import fresh_cloud
from edgetrain.cli.plot import CENTRAL, FEDERATED, METADATA, SETTINGS
from edgetrain.sdk.run_documents import RunDocument

STACKS: Final = ("EdgetrainFederated",)


@dataclass(frozen=True)
class Recipe:
    """Arguments for `data import`, for every `federate` and for `compare`, and the strategies to run: the first is compared."""

    data: tuple[str, ...]
    run: tuple[str, ...]
    compare: tuple[str, ...]
    strategies: tuple[str, ...]


RECIPES: Final = {
    "digits": Recipe(("--clients", "20", "--alpha", "0.3"), ("--rounds", "20", "--seed", "1"), (), ("fedavg",)),
    "femnist": Recipe(
        ("--model", "small", "--generate-writers", "100", "--seed", "1"),
        ("--rounds", "100", "--seed", "1"),
        ("--central-epochs", "2", "--warm-up-epochs", "1"),
        ("fedavg", "fedavgm"),
    ),
    "shakespeare": Recipe(
        ("--clients", "50"), ("--rounds", "30"), ("--central-epochs", "2", "--warm-up-epochs", "1"), ("fedavg",)
    ),
}
#: FedAvg on people's handwriting after 1,500 rounds: S. Reddi et al., "Adaptive Federated Optimization" (ICLR 2021), table 1, EMNIST CR.
PUBLISHED: Final = 84.9
NAMES: Final = {"fedavg": "FedAvg", "fedavgm": "FedAvgM"}
STYLES: Final = {"fedavg": (FEDERATED, "-"), "fedavgm": ("#009E73", "--")}


def main() -> None:
    """Run, compare and plot; the results are written to the folder."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("task", choices=RECIPES)
    parser.add_argument("--out", type=Path, default=Path("build/compare"), help="a folder (build/compare)")
    add_write_option(parser, "docs/compare.md")
    options = parser.parse_args()
    folder, recipe = options.out / options.task, RECIPES[options.task]
    folder.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as scratch, fresh_cloud(Path(scratch) / "cloud") as running:
        deploy_application(running.endpoint, only=STACKS)
        runs = play(options.task, recipe, running.data_dir, folder)
        compared = ("--run", runs[recipe.strategies[0]].run_id, *recipe.compare, "--out", str(folder))
        printed = edgetrain("compare", "--task", options.task, *compared, data_dir=running.data_dir)
    show("\n".join(line for line in printed.splitlines() if line.startswith("|")), options.task, options.write)
    for strategy, run in runs.items():
        print(f"{NAMES[strategy]}: {describe(run)}")
    if len(runs) > 1:
        draw_runs(runs, folder / "runs.png")
    print(f"all of it is in {folder}/")


def play(task: str, recipe: Recipe, data_dir: Path, folder: Path) -> dict[str, RunDocument]:
    """Import the data and execute a run for each strategy; `run-STRATEGY.json` is its document."""
    edgetrain("data", "import", "--task", task, *recipe.data, data_dir=data_dir)
    runs = {}
    for strategy in recipe.strategies:
        words = ("--task", task, "--strategy", strategy, "--run-id", f"{task}-{strategy}", *recipe.run)
        printed = edgetrain("federate", *words, "--json", data_dir=data_dir)
        (folder / f"run-{strategy}.json").write_text(printed)
        runs[strategy] = RunDocument.model_validate_json(printed)
    return runs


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


def draw_runs(runs: dict[str, RunDocument], file: Path) -> None:
    """Plot each run's accuracy after each round, and the published figure."""
    import matplotlib as mpl
    from matplotlib.figure import Figure

    with mpl.rc_context(SETTINGS):
        figure = Figure(figsize=(9, 4.6), layout="constrained")
        axes: Any = figure.subplots()
        for strategy, run in runs.items():
            colour, line = STYLES[strategy]
            points = [(round_.round, 100 * round_.accuracy) for round_ in run.rounds if round_.accuracy is not None]
            label = f"{NAMES[strategy]}: {points[-1][1]:.1f} % after round {points[-1][0]}"
            axes.plot(*zip(*points, strict=True), color=colour, linestyle=line, linewidth=2, label=label)
        published = f"published: FedAvg on 3,400 people's handwriting, round 1,500 ({PUBLISHED} %)"
        axes.axhline(PUBLISHED, color=CENTRAL, linestyle=":", label=published)
        first = next(iter(runs.values()))
        axes.set_title(f"{first.input.task}: generated writers, {first.input.clients_per_round} a round", fontsize=13)
        axes.set_xlabel("round")
        axes.set_ylabel("accuracy on held-out examples (%)")
        axes.set_ylim(0, 100)
        axes.set_xlim(left=0)
        axes.grid(color="#e6e6e6", linewidth=0.8)
        axes.set_axisbelow(True)
        axes.legend(loc="lower right", framealpha=0.9, edgecolor="none")
        figure.savefig(file, dpi=150, facecolor="white", metadata=METADATA["png"])


if __name__ == "__main__":
    main()

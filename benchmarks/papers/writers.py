"""The strategies on real writers of FEMNIST, each with its default settings, over three seeds.

The writers are in the folder `femnist` of `EDGETRAIN_DATASETS`, as LEAF's files or as one .npz for each.

The 105 writers of the manual, with 14,708 training and 1,685 test characters, are the 20 pairs of
files in `data/femnist/data` of github.com/slz-ai/leaf-torch, commit 5a94e3b7, whose training file has less than 4 MiB.
Writers with many characters are missing, and 70 % of the test characters are digits. Clients have the task's settings:
two epochs, batches of 20, SGD at 0.1. The seeds select the writers and draw the initial weights.
An own model reads its writer's test characters, so all rows are measured on the same characters.
"""

from collections.abc import Mapping, Sequence
from statistics import mean, median_high
from typing import Any, Final

from benchmarks.papers.cells import DEVIATION, first_round, over_seeds
from benchmarks.papers.trials import Curves, Store, Trial, data_folder
from benchmarks.tables import markdown

SEEDS: Final = (1, 2, 3)
ROUNDS: Final = 100
#: Single rounds differ by more than the strategies, so a figure is the mean of this many.
LAST: Final = 10
EARLY: Final = 30
TARGET: Final = 0.75
#: Own models are measured for all writers of the sample, whose test sets together are the common one.
WRITERS: Final = 105
#: Row -> its options.
ROWS: Final[dict[str, Mapping[str, Any]]] = {
    **{name: {"strategy": name} for name in ("fedavg", "fedavgm", "fedadam", "fedadagrad", "scaffold", "fednova")},
    "ditto": {"strategy": "ditto", "evaluation_clients": WRITERS},
    "local": {"local_layers": ["logits"], "evaluation_clients": WRITERS},
}
#: The rows in which each writer has a model of its own, and their titles.
PERSONAL: Final = {"ditto": "ditto, own models", "local": "local last layer, own models"}


def _inputs() -> dict[str, Any]:
    return {"task": "femnist", "data": data_folder("femnist")}


def trials_of(row: str) -> list[Trial]:
    """Return a row's run for each seed, which selects the clients and draws the initial weights."""
    options = {"model": "small", "rounds": ROUNDS, **ROWS[row]}
    return [Trial(f"writers/{row}-{seed}", {**options, "seed": seed, "initial_seed": seed}, _inputs) for seed in SEEDS]


TRIALS: Final = tuple(trial for row in ROWS for trial in trials_of(row))


def accuracy_of(run: Curves) -> list[float]:
    """Return the accuracy on all test characters after each round.

    If writers have their own models, each reads its own characters.
    """
    return run.figures.get("own models' weighted accuracy", run.accuracy)


def percent_until(run: Curves, round_: int) -> float:
    """Return the mean accuracy of the ten rounds that end with this one."""
    return 100 * mean(accuracy_of(run)[round_ - LAST : round_])


def span_until(round_: int) -> str:
    """Return the name of these rounds."""
    return f"rounds {round_ - LAST + 1} to {round_}"


def describe_first_round(runs: Sequence[Curves]) -> str:
    """Return the median of the rounds in which the runs first reached the target accuracy, or "never"."""
    if not runs:
        return ""
    middle = median_high(first_round(accuracy_of(run), TARGET) or ROUNDS + 1 for run in runs)
    return str(middle) if middle <= ROUNDS else "never"


def table(store: Store) -> str:
    """Return each row's accuracy early and at the end, and when its median seed first reached the target accuracy."""
    rows = []
    for name in ROWS:
        runs = store.finished(trials_of(name))
        early, late = (over_seeds([percent_until(run, end) for run in runs], len(SEEDS)) for end in (EARLY, ROUNDS))
        rows.append([PERSONAL.get(name, name), *early, *late, describe_first_round(runs)])
    spans = [span_until(EARLY), DEVIATION, span_until(ROUNDS), DEVIATION]
    return markdown(["accuracy, %", *spans, f"first round at {100 * TARGET:.0f} %, median seed"], rows)

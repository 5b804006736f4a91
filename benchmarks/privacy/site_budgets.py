"""Measure what a site's privacy budget costs in accuracy on the four heart hospitals.

    python -m benchmarks.privacy.site_budgets FOLDER [--choose]

benchmarks/README.md names the files that FOLDER has to contain. The task is that of `edgetrain tasks new` with public bounds, and the
noise that of a first run without options. Figures are means over several splits of the patients. `--choose` compares other settings,
and sees only each split's validation rows.
"""

import argparse
import itertools
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import numpy as np
import pandas as pd

import edgetrain
from benchmarks.privacy.example_privacy import HEART, HEART_LABEL, HOSPITALS, Rows
from edgetrain import keys
from edgetrain.clients.site.declaring import declaration_of
from edgetrain.contracts import ClientSettings, DataIndex, ExampleUses, RunDefaults, RunInput, SitePolicy, Spent
from edgetrain.datasets.tables.propose import source_from_bounds
from edgetrain.federated import weights
from edgetrain.federated.privacy.planning import plan_example_privacy
from edgetrain.federated.protocol.assignment import make_client_rng
from edgetrain.federated.schedules import compute_rate_factor
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.server.validation.client_settings import settings_of_run
from edgetrain.server.validation.site_needs import needs_of
from edgetrain.tasks.base import columns_of
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.registry import get_task

LABEL: Final = "ill"
BUDGETS: Final = (8, 4, 2, 1, 0.5)
#: Splits of the patients, and runs on each.
SPLITS, SEEDS = 12, 5
#: For `--choose`: the budgets, the runs on each split, and the ways to train: rounds, steps, sampling rate, momentum, learning rate.
TRIED, TRIES = (1, 8), 3
WAYS: Final = ((10, 30, 0.1, 0.0, 0.3), (25, 2, 1.0, 0.0, 1.5), (25, 2, 1.0, 0.5, 1.0))
Tables = dict[str, pd.DataFrame]


@dataclass(frozen=True)
class Hospitals:
    """Each hospital's patients: three fifths for training, and a fifth each for validation and for the test."""

    train: Tables
    validation: Tables
    test: Tables


def read(folder: Path, split: int = 0) -> Hospitals:
    """Return the hospitals. Split 0 is that of `benchmarks.privacy.example_privacy`."""
    rng, found = np.random.default_rng(split), Hospitals({}, {}, {})
    for name in HOSPITALS:
        table = pd.read_csv(folder / "heart" / f"processed.{name}.data", header=None, na_values="?")
        table = table.rename(columns=dict(enumerate(HEART))).replace({"cholesterol": {0: np.nan}})
        table = table[[*HEART]].assign(**{LABEL: np.where(table[HEART_LABEL] > 0, "yes", "no")})
        fifth = len(table) // 5
        parts = np.split(rng.permutation(len(table)), [fifth, 2 * fifth])
        found.validation[name], found.test[name], found.train[name] = (table.iloc[rows] for rows in parts)
    return found


class Federation:
    """The task from public bounds, trained by the sites' own code. The server's step is FedAvg's, or FedAvgM's."""

    def __init__(self, folder: Path) -> None:
        source = source_from_bounds(edgetrain.DataOptions(label_column=LABEL, classes="no,yes", bounds=HEART))
        file = folder / "heart.py"
        file.write_text(source)
        task = get_task(str(file))
        built, columns = load_or_build(task), columns_of(task)
        assert columns is not None
        self._columns, self._first = columns.columns, weights.decode(built.files[keys.WEIGHTS_FILE])
        self._spec = built.spec
        self._program = TrainingProgram(built.files[keys.PROGRAM_FILE], self._spec)

    def run(self, budget: float | None, defaults: RunDefaults | None = None, **client: float) -> RunInput:
        """Return the input that a first run without options gets at sites with this budget. `defaults` replace the task's."""
        spec, shares = self._spec, ["noisy_metrics"] if budget else []
        policy = SitePolicy.model_validate({"max_example_epsilon": budget, "tasks": {spec.task: {"shares": shares}}})
        given = RunInput.model_validate({"task": spec.task, "sites": ["site"], "client": client})
        defaults = defaults or given.defaults_for(spec, DataIndex.without_data(spec.task))
        given = given.fitted_to(None, defaults)
        needs = needs_of(given, spec, {"site": declaration_of(policy, Spent())}, defaults)
        return given if needs is None else needs.filled_into(given)

    def describe_epsilon(self, run: RunInput) -> str:
        """Return the epsilon per example of a run's model, as text; empty without noise."""
        if run.example_privacy is None:
            return ""
        client = settings_of_run(run, self._spec, b"")
        return f"{plan_example_privacy(client, run.rounds, ExampleUses(), run.example_privacy.delta).epsilon:.3g}"

    def hits(
        self, run: RunInput, train: Tables, measured: Tables, seeds: int, *, averages: bool = False
    ) -> list[list[Any]]:
        """Train on these hospitals. Return for each seed and each measured hospital which of its patients get the right class.

        With `averages`, the model is the mean over the second half of the rounds, all at the first learning rate.
        """
        sites, tests = (
            {name: self._encoded(table) for name, table in train.items()},
            [*map(self._encoded, measured.values())],
        )
        settings = settings_of_run(run, self._spec, b"")
        models = (self._trained(sites, settings, run, seed, averages=averages) for seed in range(seeds))
        return [[self._program.infer(model, x).argmax(1) == y for x, y in tests] for model in models]

    def _trained(
        self, sites: dict[str, Rows], settings: ClientSettings, run: RunInput, seed: int, *, averages: bool
    ) -> Any:
        model, sizes, label = self._first, [len(x) for x, _ in sites.values()], self._spec.y[0].name
        momentum, models = getattr(run.strategy, "momentum", None) or 0.0, []
        step = dict.fromkeys(model, np.float32(0))
        for number in range(1, run.rounds + 1):
            rate = settings.learning_rate * (
                1 if averages else compute_rate_factor(settings.schedule, number, run.rounds)
            )
            of_round = settings.model_copy(update={"learning_rate": rate, "schedule": None})
            own = [
                self._program.train(
                    model, x, {label: y}, of_round, make_client_rng(seed, number, name), deadline=np.inf
                ).weights
                for name, (x, y) in sites.items()
            ]
            for name, weight in model.items():
                step[name] = momentum * step[name] + np.average([one[name] for one in own], 0, sizes) - weight
            models.append(model := {name: (weight + step[name]).astype(np.float32) for name, weight in model.items()})
        last = models[run.rounds // 2 :] if averages else [model]
        return {name: np.mean([one[name] for one in last], 0) for name in model}

    def _encoded(self, table: pd.DataFrame) -> Rows:
        """Return the rows as the task encodes them: each number, with its bounds' middle for a gap, and the mark of gaps."""
        pairs = ((table[one.name].fillna(one.scales[0][0]), table[one.name].isna()) for one in self._columns)
        return np.column_stack([*itertools.chain(*pairs)]).astype(np.float32), (table[LABEL] == "yes").to_numpy(
            np.int32
        )


def row(name: str, epsilon: str, runs: Sequence[Sequence[Any]]) -> str:
    """Return a line with the accuracy on all test patients with its standard deviation, and that on each hospital's."""
    together = [100 * np.concatenate(run).mean() for run in runs]
    each = [f"{100 * np.mean(own):.0f} %" for own in zip(*runs, strict=True)]
    return f"| {name} | {epsilon} | {np.mean(together):.1f} % | {np.std(together, ddof=1):.1f} | {' | '.join(each)} |"


def measure(splits: Sequence[Hospitals], folder: Path) -> None:
    """Print the accuracies on the test rows."""
    federation = Federation(folder)

    def on_all(run: RunInput, names: Sequence[str]) -> list[list[Any]]:
        trains = ({name: data.train[name] for name in names} for data in splits)
        return [
            one
            for train, data in zip(trains, splits, strict=True)
            for one in federation.hits(run, train, data.test, SEEDS)
        ]

    print(f"| training | the model's epsilon | all test patients | SD | {' | '.join(HOSPITALS)} |")
    print("| --- |" + " ---: |" * (3 + len(HOSPITALS)))
    for budget in (None, *BUDGETS):
        run = federation.run(budget)
        name = "together, no noise" if budget is None else f"together, budget {budget:g}"
        print(row(name, federation.describe_epsilon(run), on_all(run, [*HOSPITALS])), flush=True)
    for name in HOSPITALS:
        print(row(f"{name} alone, no noise", "", on_all(federation.run(None), [name])))
    print(row('always "ill"', "", [[table[LABEL] == "yes" for table in data.test.values()] for data in splits]))


def choose(splits: Sequence[Hospitals], folder: Path) -> None:
    """Print the accuracies of other settings on the validation rows."""
    federation = Federation(folder)
    print(
        f"| rounds | steps | sampling rate | momentum | learning rate | model | {' | '.join(f'budget {one}' for one in TRIED)} |"
    )
    print("|" + " ---: |" * (6 + len(TRIED)))
    for (rounds, steps, sampling_rate, momentum, rate), averages in itertools.product(WAYS, (False, True)):
        defaults, cells = RunDefaults(rounds=rounds, momentum=momentum or None, sampling_rate=sampling_rate), []
        for budget in TRIED:
            run = federation.run(budget, defaults, steps=steps, learning_rate=rate)
            found = (federation.hits(run, data.train, data.validation, TRIES, averages=averages) for data in splits)
            cells.append(f"{100 * np.mean([np.concatenate(one) for seeds in found for one in seeds]):.1f} %")
        way = [rounds, steps, sampling_rate, momentum, rate, "averaged" if averages else "last"]
        print(f"| {' | '.join(map(str, [*way, *cells]))} |", flush=True)


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--choose", action="store_true")
    arguments = parser.parse_args()
    with TemporaryDirectory() as folder:
        (choose if arguments.choose else measure)(
            [read(arguments.folder, split) for split in range(SPLITS)], Path(folder)
        )


if __name__ == "__main__":
    main()

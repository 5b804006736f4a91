"""Measure what a site's privacy budget costs in accuracy on the four heart hospitals.

benchmarks/README.md names the files that FOLDER has to contain. The task is that of
`edgetrain tasks new` with public bounds. It is simulated with the noise that a first run without options gets at sites.
Figures are means over several splits of the patients.
"""

import argparse
import re
from collections.abc import Sequence
from contextlib import chdir
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import numpy as np
import pandas as pd

import edgetrain
from benchmarks.privacy.example_privacy import HEART, HEART_LABEL, HOSPITALS
from benchmarks.tables import Table, add_write_option
from edgetrain import DataOptions
from edgetrain.clients.site.declaring import declaration_of
from edgetrain.contracts import RunInput, SitePolicy, Spent
from edgetrain.datasets.tables.propose import propose_from_bounds
from edgetrain.server.validation.client_settings import settings_of_run
from edgetrain.server.validation.private_defaults import choose_dp_sgd
from edgetrain.server.validation.site_needs import needs_of
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.registry import get_task

LABEL: Final = "ill"
BUDGETS: Final = (8, 2, 1, 0.5)
SPLITS: Final = 12
NETWORK = "heart.py"
LINEAR = "heart_linear.py"


def write_split(folder: Path, split: int) -> pd.DataFrame:
    """Write three fifths of each hospital's patients for training, and return a fifth as the test set.

    The other fifth is for choosing settings. Split 0 is that of `benchmarks.privacy.example_privacy`.
    """
    rng = np.random.default_rng(split)
    tests = []
    for name in HOSPITALS:
        table = pd.read_csv(folder / "heart" / f"processed.{name}.data", header=None, na_values="?")
        table = table.rename(columns=dict(enumerate(HEART))).replace({"cholesterol": {0: np.nan}})
        table = table[[*HEART]].assign(**{LABEL: np.where(table[HEART_LABEL] > 0, "yes", "no")})
        fifth = len(table) // 5
        _, test, train = np.split(rng.permutation(len(table)), [fifth, 2 * fifth])
        for clients in (f"{split}/all", f"{split}/{name}"):
            Path(clients).mkdir(parents=True, exist_ok=True)
            table.iloc[train].to_csv(f"{clients}/{name}.csv", index=False)
        tests.append(table.iloc[test].assign(hospital=name))
    together = pd.concat(tests)
    together.drop(columns="hospital").to_csv(f"{split}/test.csv", index=False)
    return together


def write_tasks() -> None:
    """Write the generated task, and the same without its hidden layer."""
    source = propose_from_bounds(DataOptions(label_column=LABEL, classes="no,yes", bounds=HEART)).source
    Path(NETWORK).write_text(source)
    Path(LINEAR).write_text(re.sub(r".*activation=.*\n", "", source))


def find_first_noise(budget: float) -> float:
    """Return the noise multiplier that a first run without options gets at sites with this budget."""
    spec = load_or_build(get_task(NETWORK)).spec
    tasks = {spec.task: {"shares": ["noisy_metrics"]}}
    policy = SitePolicy.model_validate({"max_example_epsilon": budget, "tasks": tasks})
    given = RunInput.model_validate({"task": spec.task, "sites": ["site"]})
    defaults, _ = choose_dp_sgd(given, spec, is_linear=False)
    run = given.fitted_to(None, defaults)
    needs = needs_of(run, spec, {"site": declaration_of(policy, Spent())}, defaults)
    assert needs is not None
    privacy = settings_of_run(needs.filled_into(run), spec, b"").example_privacy
    assert privacy is not None
    return privacy.noise_multiplier


def measure(task: str, tests: Sequence[pd.DataFrame], clients: str, **privacy: Any) -> list[str]:
    """Train on each split's folder `clients`. Return the model's epsilon and its accuracies."""
    answers = []
    for split, test in enumerate(tests):
        data = DataOptions(csv=f"{split}/{clients}", public_test=f"{split}/test.csv", label_column=LABEL)
        result = edgetrain.simulate(task, data=data, progress=False, baselines=False, **privacy)
        answers.append(result.predict(test[[*HEART]]).classes)
    epsilon = result.run.rounds[-1].example_epsilon
    return ["" if epsilon is None else f"{epsilon:.3g}", *format_accuracies(tests, answers)]


def format_accuracies(tests: Sequence[pd.DataFrame], answers: Sequence[Any]) -> list[str]:
    """Return the mean accuracy on all test patients, its standard deviation, and the mean on each hospital's."""
    rows = pd.concat(
        test.assign(split=split, percent=100 * (test[LABEL].to_numpy() == np.array(answer)))
        for split, (test, answer) in enumerate(zip(tests, answers, strict=True))
    )
    together, each = (rows.groupby(column)["percent"].mean() for column in ("split", "hospital"))
    return [f"{together.mean():.1f} %", f"{together.std():.1f}", *(f"{each[name]:.0f} %" for name in HOSPITALS)]


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=lambda path: Path(path).resolve(), metavar="FOLDER")
    add_write_option(parser, "docs/adr/0045-sites-declare-their-budgets.md")
    arguments = parser.parse_args()
    table = Table("budgets", "training", "the model's epsilon", "all test patients", "SD", *HOSPITALS)
    with TemporaryDirectory() as folder, chdir(folder):
        write_tasks()
        tests = [write_split(arguments.folder, split) for split in range(SPLITS)]
        table.add_row("together, no noise", *measure(NETWORK, tests, "all"))
        for task, name in ((NETWORK, "together"), (LINEAR, "without the hidden layer")):
            for budget in BUDGETS:
                noise = find_first_noise(budget)
                table.add_row(
                    f"{name}, budget {budget:g}", *measure(task, tests, "all", example_noise_multiplier=noise)
                )
        for name in HOSPITALS:
            table.add_row(f"{name} alone, no noise", *measure(NETWORK, tests, name))
        table.add_row('always "ill"', "", *format_accuracies(tests, ["yes"] * SPLITS))
    table.show(arguments.write)


if __name__ == "__main__":
    main()

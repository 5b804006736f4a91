"""Run the examples on the page about a task's targets."""

import re
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.tables import table_source

pytestmark = pytest.mark.tensorflow

PAGE = Path(__file__).parents[4] / "docs" / "tasks.md"


@pytest.fixture(scope="module")
def agencies(tmp_path_factory):
    """Write a table of flats for each agency, with the page's columns."""
    folder = tmp_path_factory.mktemp("agencies")
    for number in range(6):
        rng = np.random.default_rng(number)
        size = rng.normal(70, 20, 150).clip(20, 200)
        km = rng.gamma(2, 3, 150)
        age = rng.integers(0, 100, 150)
        rent = 12 * size - 15 * km - age + rng.normal(0, 40, 150)
        rows = np.stack([size.round(), (size / 25).round(), age, km, rent.round()], axis=1)
        np.savetxt(folder / f"agency-{number}.csv", rows, "%.1f", ",", header="size,rooms,age,km,rent", comments="")
    return folder


@pytest.fixture(scope="module")
def blocks():
    """Return the page's Python code: the task, a loss and a metric."""
    return re.findall(r"^```python\n(.*?)^```$", PAGE.read_text().partition("## Built-in tasks")[0], re.M | re.S)


def played(file, text, agencies):
    file.write_text(text)
    data = table_source(get_task(str(file)), agencies, HoldOut(0.2))
    return edgetrain.simulate(str(file), data=data, rounds=6, client={"learning_rate": 0.02}).history


def test_a_regression_in_a_few_lines(tmp_path, agencies, blocks):
    found = played(tmp_path / "rent.py", blocks[0], agencies)
    assert found["mae"][-1] < 80 < 150 < found["mae"][0]
    assert found["r2"][-1] > 0.8


def test_a_loss_and_a_metric_of_ones_own(tmp_path, agencies, blocks):
    found = played(tmp_path / "rent.py", "".join(blocks), agencies)
    assert found["near_share"][-1] > found["near_share"][0]
    assert found["loss"][-1] < found["loss"][0] / 2

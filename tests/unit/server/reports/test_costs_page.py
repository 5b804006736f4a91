"""docs/deploying.md has the current figures of its example."""

import pytest

from edgetrain.contracts import RunInput
from edgetrain.server.reports.costs import lines_of
from tools import costs, pages


def test_the_page_has_the_current_table() -> None:
    assert pages.standing(costs.PAGE, "costs") == costs.table(), "run: make generate"


def test_the_columns_add_up_to_the_whole_run() -> None:
    lines = lines_of(
        costs.example_rounds(100, 100, 64), RunInput(task="example", rounds=costs.ROUNDS), costs.MODEL_BYTES
    )
    assert sum(costs.by_column(lines)) == pytest.approx(sum(line.dollars for line in lines))

"""Only a task that is generated from many rows draws its test rows by the quick hash."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from edgetrain.datasets import proposals
from edgetrain.datasets.holdout.train_test_split import ImportHoldOut
from edgetrain.datasets.tables.survey import survey_tables
from edgetrain.tables import Columns
from edgetrain.tasks.base import columns_of
from edgetrain.tasks.example_identity import draw_by_content
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.tables import table_source, tables_in


@pytest.mark.parametrize(("many_rows", "is_quick"), [(1000, True), (1001, False)])
def test_the_task_says_how_its_test_rows_are_drawn(many_rows, is_quick, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(proposals, "MANY_ROWS", many_rows)
    rng = np.random.default_rng(0)
    rows = pd.DataFrame({"fee": rng.normal(size=1000), "label": rng.choice(["a", "b"], 1000)})
    rows.to_csv(file := Path("north.csv"), index=False)
    Path("made.py").write_text(proposals.task_source(survey_tables(tables_in(file, "label")), has_trees=True))
    task = get_task("made.py")
    assert Columns.of_json(columns_of(task).to_json()).quick_draws is is_quick
    _, tested = table_source(task, file, ImportHoldOut(0.2, 3))
    assert 150 < len(tested.y) < 250
    assert (draw_by_content((row.tobytes() for row in tested.x), 3) < 0.2).all() != is_quick

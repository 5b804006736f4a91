"""What users read when a private run cannot learn, and whether they can follow it."""

import re

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain import DataOptions
from edgetrain.contracts import SitePolicy
from edgetrain.contracts.assessment import Assessment
from edgetrain.datasets.from_options import choose_hold_out, open_named_tables
from edgetrain.datasets.tables.rows import TableSource
from edgetrain.errors import DataFileInvalid, InvalidRunInput
from edgetrain.importing.tasks.proposals import open_or_generate_task
from edgetrain.inputs import Windows
from edgetrain.models.evaluation.verdicts import SPENDS_MORE, verdict_of
from edgetrain.owners.site.people import notes_on_people
from tests.helpers.fakes.predictors import spec_for

BOUNDS = {"age": (0, 120), "label": (0, 100_000)}


@pytest.fixture
def people(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    age = np.random.default_rng(0).uniform(18, 65, 200)
    pd.DataFrame({"age": age, "label": 300 * age}).to_csv("people.csv", index=False)
    return {"csv": "people.csv", "clients": 2}


@pytest.mark.parametrize("results", [None, Assessment(metric="mean_absolute_error", examples=126)])
@pytest.mark.parametrize(("r2", "is_poor"), [(-0.46, True), (0.78, False)])
def test_r2_judges_a_private_regression_without_a_public_test_set(results, r2, is_poor):
    verdict = verdict_of({"mean_absolute_error": 9e3, "r2_score": r2}, results, is_federated=True, is_private=True)
    assert "unknown" not in verdict.summary
    assert verdict.is_poor == (verdict.warning is not None) == (SPENDS_MORE in (verdict.advice or "")) == is_poor


@pytest.mark.tensorflow
@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        ({}, []),
        ({"age": (0.18, 0.65)}, ["age lie far outside"]),
        ({"label": (0, 1e7)}, ["label fill only a tiny part of"]),
    ],
)
def test_an_import_names_bounds_in_another_unit(people, changed, expected):
    options = DataOptions(**people, bounds=BOUNDS | changed)
    with open_or_generate_task("costs", options) as task:
        source = TableSource(task, open_named_tables(options), choose_hold_out(options, 0))
        assert sum(len(part.y) for part in source) == 200
    assert re.findall("The values of (.*?) their bounds", " ".join(source.notes)) == expected


def test_private_trees_are_told_to_take_a_public_sample(people):
    with pytest.raises(InvalidRunInput, match=r"--sample FILE --label-column NAME --public`.* without --model"):
        edgetrain.simulate("costs", model="trees", data=DataOptions(**people, bounds=BOUNDS), example_epsilon=3)


def test_a_simulation_that_could_not_read_its_data_leaves_its_folder_usable(people, tmp_path):
    given = {"rounds": 1, "processes": 1, "progress": False, "baselines": False}
    edgetrain.simulate("costs", model="trees", data=DataOptions(**people), **given)
    (tmp_path / "wrong.csv").write_text("age,label\n20,1\n30,much\n")
    with pytest.raises(DataFileInvalid):
        edgetrain.simulate("costs.py", data=DataOptions(csv="wrong.csv", clients=2), folder="out", **given)
    assert edgetrain.simulate("costs.py", data=DataOptions(**people), folder="out", **given).run.status == "SUCCEEDED"


@pytest.mark.parametrize(("rows_of_each", "is_suggested"), [(7, False), (20, True)])
def test_a_number_that_changes_within_each_window_is_not_suggested_as_a_person(tmp_path, rows_of_each, is_suggested):
    rows = np.arange(400)
    log = {"time": rows / 10, "n": 1_000_001 + rows // rows_of_each, "a": np.sin(rows), "label": "sit"}
    pd.DataFrame(log).to_csv(tmp_path / "log.csv", index=False)
    windows = Windows(channels=("a",), rate=10, length=10, hop=10)
    spec = spec_for(windows.shape, ("sit", "walk"), input_kind=windows.to_json())
    policy = SitePolicy.model_validate({"tasks": {spec.task: {}}})
    notes = " ".join(notes_on_people(policy, policy.tasks[spec.task], tmp_path, spec, None))
    assert ('person_column = "n"' in notes) == is_suggested

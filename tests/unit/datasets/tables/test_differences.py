"""Notes on differing clients name planted faults, and not the ways in which real clients differ."""

import numpy as np
import pandas as pd
import pytest

from edgetrain.contracts import InputSpec, TensorSpec
from edgetrain.datasets.from_options import choose_hold_out, open_named_tables
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.tables.files import TableOptions, Tables
from edgetrain.datasets.tables.rows import TableSource
from edgetrain.datasets.tables.survey import survey_tables
from edgetrain.importing.tasks.proposals import open_or_generate_task
from edgetrain.tasks.base import columns_of
from tests.helpers.fakes.site_data import real
from tests.helpers.fakes.tasks import edited
from tests.helpers.planted_faults import FAULTS, SIZES, ImportedTable, measure

#: Tables on which no threshold was chosen -> the columns of clients and labels, and the ignored ones.
UNSEEN = {
    "houses/houses.csv": ("zipcode", "price"),
    "voices/voices.csv": ("patient", "total_UPDRS"),
    "activities/wisdm.csv": ("user", "activity"),
    "mlc_churn/mlc_churn.csv": ("state", "churn"),
    "Contraception/Contraception.csv": ("district", "use", "woman"),
    "VerbAgg/VerbAgg.csv": ("id", "r2", "resp"),
    "txhousing/txhousing.csv": ("city", "median", "volume", "date"),
    "Sacramento/Sacramento.csv": ("city", "price", "zip"),
    "storms/storms.csv": ("year", "status", "name", "category", "wind"),
}


def patient(number):
    rng = np.random.default_rng(number)
    return pd.DataFrame(
        {
            "age": 20 + 47 * number % 61,
            "sex": ["female", "male"][number % 2],
            "smokes": number % 2,
            "pills": rng.integers(1, 3, 60) if number else 2,
            "load": rng.normal(70 + number % 5, 10, 60),
            "room": rng.normal(20, 4, 60),
            "arm": ["left", "right", "both"] * 20,
            "fasting": [0, 1] * 30,
            "label": ["ill", "well"] * 30,
        }
    )


def list_notes(frames):
    tables = Tables({f"p{at}": frame for at, frame in enumerate(frames)}, TableOptions())
    survey = survey_tables(tables)
    encoding = {"columns": survey.columns, "input_spec": InputSpec(columns=survey.columns.to_json())}
    task = edited(survey.classes, x=TensorSpec(name="x", shape=(survey.columns.width,)), x_range=None, **encoding)
    source = TableSource(task, tables, choose_hold_out(DataOptions(), 0))
    list(source)
    return source.notes


@pytest.mark.parametrize("clients", [2, 3, 5, 12])
def test_patients_may_differ(clients):
    assert list_notes(map(patient, range(clients))) == []


def test_a_wide_range_of_levels_is_no_unit_but_a_step_beyond_it_is():
    frames = [patient(at).assign(load=patient(at).load * 2**at) for at in range(8)]
    assert list_notes(frames) == []
    frames[0]["load"] /= 1000
    assert ["scale of load" in note for note in list_notes(frames)] == [True]


@pytest.mark.parametrize("clients", [2, 3, 5])
@pytest.mark.parametrize(
    ("column", "change", "wanted"),
    [
        ("load", lambda x: x * 2.205, "check its unit"),
        ("load", lambda x: x / 1000, "check its unit"),
        ("room", lambda x: x * 1.8 + 32, "check its unit"),
        ("load", lambda x: 71, "is always 71 at p0:"),
        ("load", lambda x: x.where(x.index % 4 > 0, 0), "is 0, far from its other values, in rows of p0 (25 %)"),
        ("room", lambda x: x.where(x.index % 20 > 0, -999), "is -999, far from its other values, in rows of p0 (5 %)"),
        ("arm", lambda x: x.replace("left", "links"), "both, links, right at p0; both, left, right at p1"),
        ("fasting", lambda x: x + 1, "1, 2 at p0; 0, 1 at p1"),
        ("sex", lambda x: "M", "M at p0"),
    ],
)
def test_a_fault_gets_one_note(clients, column, change, wanted):
    frames = [*map(patient, range(clients))]
    frames[0][column] = change(frames[0][column])
    (note,) = list_notes(frames)
    assert f" {column}" in note
    assert wanted in note


def test_fahrenheit_is_found_among_clients_with_their_own_levels():
    other = patient(1)
    (note,) = list_notes([patient(0), other.assign(load=other.load * 3, pills=7, room=other.room * 1.8 + 32)])
    assert "of room" in note


@pytest.mark.parametrize(("related", "load", "notes"), [(1, 9, 1), (1.5, 9, 0), (1.5, 1000, 1), (9, 9, 7)])
def test_a_client_that_is_extreme_in_most_columns_has_no_wrong_unit(related, load, notes):
    rng = np.random.default_rng(0)
    names = [*"abcdef"]
    frames = [patient(at).assign(**{name: rng.normal(50, 5, 60) for name in names}) for at in range(12)]
    frames[0][names] *= related
    frames[0]["load"] *= load
    assert len(list_notes(frames)) == notes


def import_table(path, client=None, label=None, *ignored):
    options = DataOptions(csv=path, client_column=client, label_column=label, ignore_column=ignored)
    with open_or_generate_task(path.stem.lower(), options, seed=0) as task:
        parts = TableSource(task, open_named_tables(options), choose_hold_out(options, 0))
        return ImportedTable(task, columns_of(task), [label or "label"], parts)


@pytest.mark.tensorflow
def test_real_clients_get_few_notes_and_planted_faults_are_found(tmp_path, monkeypatch):
    """ADR 54 has the figures."""
    heart = real("heart")
    paths = {name: real(name) for name in UNSEEN}
    monkeypatch.chdir(tmp_path)
    hospitals = import_table(heart)
    (note,) = hospitals.list_notes(hospitals.clients, hospitals.inputs)
    assert "always 0 at processed-switzerland" in note
    assert "processed-va (25.4 %)" in note
    trials, notes = measure([import_table(path, *UNSEEN[name]) for name, path in paths.items()], 3)
    for size in SIZES:
        false = notes[None, size] / trials[None, size]
        found = sum(notes[fault, size] for fault in FAULTS) / sum(trials[fault, size] for fault in FAULTS)
        assert false <= 0.3, size
        assert found >= 0.6, size

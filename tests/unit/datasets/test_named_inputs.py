"""Names decide which input of a model a number is, and owners' spellings mean the same, at every entrance."""

from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.clients.shared.data import read_examples
from edgetrain.common.reporter import SILENT
from edgetrain.contracts import InputSpec, SiteData, TensorSpec
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.tables.files import TableOptions, Tables
from edgetrain.datasets.tables.rows import TableSource
from edgetrain.datasets.tables.survey import survey_tables
from edgetrain.errors import DataFileInvalid
from edgetrain.importing.tasks.changes import upload_build
from edgetrain.importing.tasks.programs import current_program, store_build, use_program
from edgetrain.tables import Category, Columns, Number
from edgetrain.tasks.compiler import building
from tests.helpers.fakes.box_sets import write_files
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.site_data import spec_of
from tests.helpers.fakes.tasks import edited, replace_builds

NAMES = ("debt", "income", "age")
X = pd.DataFrame(np.arange(36, dtype=np.float32).reshape(12, 3), columns=NAMES)
TURNED = X[["income", "age", "debt"]]
Y = np.arange(12) % 2
WHOLE = SiteData(test_share=0)


def task_with(*columns, labels=("no", "yes"), width=3, **more):
    if columns:
        described = Columns(*columns)
        width = described.width
        more = {"columns": described, "input_spec": InputSpec(columns=described.to_json())}
    return edited(labels, x=TensorSpec(name="x", shape=(width,)), x_range=None, **more)


TASKS = {"columns": task_with(*map(Number, NAMES)), "named inputs": task_with(shapes=SimpleNamespace(inputs=NAMES))}
FORMS = {
    "frame": lambda x: x.assign(label=Y),
    "pair": lambda x: (x, Y),
    "dict": lambda x: ({name: x[name].to_numpy() for name in x}, Y),
}


def read(task, data, **more):
    with task_and_data(gather_arguments(task=task, data=data, **more), SILENT) as (_, source):
        return [*source], source


def at_site(folder, task, text, options=WHOLE):
    return read_examples(write_files(folder, {"rows.csv": text}), spec_of(task), "north", options)


# --- the order


@pytest.mark.parametrize("task", TASKS)
@pytest.mark.parametrize("form", [*FORMS, "file"])
@pytest.mark.parametrize("test", FORMS)
def test_the_task_decides_the_order(tmp_path, task, form, test):
    FORMS["frame"](TURNED).to_csv(tmp_path / "a.csv", index=False)
    data = tmp_path if form == "file" else {"a": FORMS[form](TURNED)}
    parts, _ = read(TASKS[task], data, test=FORMS[test](X.iloc[:, ::-1]))
    assert [part.x.tolist() for part in parts] == [X.to_numpy().tolist()] * 2


@pytest.mark.parametrize("form", FORMS)
def test_otherwise_the_first_client_decides_for_all(form):
    parts, source = read(task_with(), {"a": FORMS[form](X), "b": FORMS[form](TURNED)}, test=FORMS[form](TURNED))
    assert [part.x.tolist() for part in parts] == [X.to_numpy().tolist()] * 3
    assert source.columns == NAMES


@pytest.mark.parametrize("form", ["pair", "dict"])
def test_divided_data_keep_their_names(form):
    parts, _ = read(TASKS["columns"], edgetrain.partition(*FORMS[form](TURNED), 2, "iid"))
    assert sorted(row for part in parts for row in part.x.tolist()) == X.to_numpy().tolist()


def test_inputs_of_several_numbers_are_joined_by_name():
    task = task_with(shapes=SimpleNamespace(inputs=("wide", "deep")))
    parts, source = read(task, {"a": ({"deep": X.to_numpy()[:, 1:], "wide": X["debt"]}, Y)}, test=(X.to_numpy(), Y))
    assert (parts[0].x.tolist(), source.columns) == (X.to_numpy().tolist(), ())


@pytest.mark.parametrize(
    ("task", "x", "words"),
    [
        ("columns", X.rename(columns={"age": "years"}), "there is no column age"),
        ("named inputs", TURNED.rename(columns={"age": "years"}), "expected the model's inputs, debt, income, age"),
        ("named inputs", {"a": X.to_numpy()}, "has the inputs a: expected each of debt, income, age once"),
        ("named inputs", {"debt": Y, "income": Y, "age": Y[1:]}, "expected shapes that differ only in the last axis"),
        ("columns", {"debt": Y, "income": Y, "age": X}, "age has the shape .12, 3.: expected columns of one length"),
    ],
)
def test_names_that_do_not_fit_are_refused(task, x, words):
    with pytest.raises(DataFileInvalid, match=words):
        read(TASKS[task], {"a": (x, Y)})


def test_a_site_learns_the_label_column_and_the_inputs_names_from_its_program(tmp_path, monkeypatch):
    replace_builds(monkeypatch)
    task = task_with(shapes=SimpleNamespace(inputs=NAMES), label_column="lost")
    federation = memory_federation()
    first, again = (upload_build(federation, task, building.load_or_build(task), "loans", print) for _ in range(2))
    TURNED.assign(lost=Y).to_csv(tmp_path / "rows.csv", index=False)
    examples = read_examples(tmp_path, first.spec, "north", WHOLE)
    assert (examples.x.tolist(), examples.y["y"].tolist()) == (X.to_numpy().tolist(), Y.tolist())
    assert again.program_id == first.program_id


def test_an_approved_program_without_these_names_is_kept_until_its_task_changes(monkeypatch):
    replace_builds(monkeypatch)
    task = task_with(label_column="lost")
    federation = memory_federation()
    built = building.load_or_build(task)
    spec = built.spec.model_copy(update={"format": 1})
    stored = replace(
        built, program_id="stored", spec=spec, files={**built.files, "task.json": spec.model_dump_json().encode()}
    )
    earlier, _ = store_build(federation, task, stored, print)
    for sha256, is_kept in ((earlier.task_sha256, True), ("0" * 64, False)):
        use_program(federation.models, earlier.model_copy(update={"task_sha256": sha256}))
        upload_build(federation, task, built, "loans", print)
        assert (current_program(federation.models, task.name).program_id == "stored") == is_kept


# --- yes and no

SPELLINGS = [("no", "yes"), ("0", "1"), ("FALSE", "TRUE"), ("N", "Y")]


@pytest.mark.parametrize("written", SPELLINGS)
@pytest.mark.parametrize("known", [*SPELLINGS, ("yes", "no")])
def test_a_site_reads_any_spelling_of_yes_and_no(tmp_path, known, written):
    no, yes = written
    task = task_with(Category("smokes", known), Number("ill", 0.5), labels=known)
    examples = at_site(tmp_path, task, f"smokes,ill,label\n{no},{no},{no}\n{yes},{yes},{yes}\n")
    rows = [1, 0] if known[0] == "yes" else [0, 1]
    assert examples.x.tolist() == np.c_[np.eye(2)[rows], [0, 1]].tolist()
    assert examples.y["y"].tolist() == rows


@pytest.mark.parametrize(
    ("known", "cells", "wanted"),
    [
        (("F", "M"), ("0", "1"), [-1, -1]),
        (("no", "yes"), ("F", "M"), [-1, -1]),
        (("no", "yes"), ("1", "2"), [-1, -1]),
        (("no", "unknown", "yes"), ("1", "FALSE"), [2, 0]),
        (("0", "1", "no", "yes"), ("1", "no"), [1, 2]),
    ],
)
def test_other_words_and_codes_are_not_answers(tmp_path, known, cells, wanted):
    text = "a,label\n" + "".join(f"{cell},no\n" for cell in cells)
    x = at_site(tmp_path, task_with(Category("a", known)), text, SiteData(test_share=0, header=True)).x
    assert np.where(x.any(1), x.argmax(1), -1).tolist() == wanted


def test_a_new_task_has_one_spelling():
    frames = {no: pd.DataFrame({"smokes": [no, yes] * 6, "label": [no, yes] * 6}) for no, yes in SPELLINGS[:3]}
    frames["no"].loc[0, "label"] = "maybe"
    tables = Tables(frames, TableOptions())
    survey = survey_tables(tables)
    assert (survey.classes, survey.columns.columns) == (("no", "yes", "maybe"), (Category("smokes", ["no", "yes"]),))
    parts = TableSource(task_with(*survey.columns.columns, labels=survey.classes), tables, HoldOut(0))
    assert [part.y[1:].tolist() for part in parts] == [Y[1:].tolist()] * 3


def test_the_types_of_a_data_frame_are_respected():
    frame = pd.DataFrame(
        {"ward": pd.Categorical([2, 10, 1] * 20), "zip": ["10115", "80331"] * 30, "age": np.arange(60) % 7 * 1.5}
    )
    survey = survey_tables(Tables({"a": frame.assign(label=pd.Categorical(np.arange(60) % 30))}, TableOptions()))
    assert survey.columns.columns[:2] == (Category("ward", ["1", "2", "10"]), Category("zip", ["10115", "80331"]))
    assert (type(survey.columns.columns[2]), len(survey.classes)) == (Number, 30)


# --- renaming at a site


def test_an_owner_renames_columns_and_values(tmp_path):
    task = task_with(Number("blood_pressure"), Category("sex", ["female", "male"]))
    options = SiteData(
        test_share=0,
        rename_columns={"Blood Pressure": "blood_pressure", "Befund": "label"},
        rename_values={"sex": {"F": "female", "M": "male", "D": "other"}, "label": {"1": "no", "2": "yes"}},
    )
    examples = at_site(tmp_path, task, "sex,Blood Pressure,Befund\nf,120,2.0\nM,130,1\n", options)
    assert (examples.x.tolist(), examples.y["y"].tolist()) == ([[120, 1, 0], [130, 0, 1]], [1, 0])
    assert examples.notes == ("rename_values has 'D' for sex, which no row has: rows.csv",)
    with pytest.raises(DataFileInvalid, match="no column Blood Pressure: expected one for rename_columns"):
        at_site(tmp_path, task, "sex,BP,label\nF,120,1\n", options)


# --- differences between clients


def ward(seed, **changes):
    rng = np.random.default_rng(seed)
    usual = {"glucose": rng.normal(5.5, 1, 40), "sex": ["F", "M"] * 20, "label": ["ill", "well"] * 20}
    return pd.DataFrame(usual).assign(**changes)


@pytest.mark.parametrize("as_pairs", [False, True])
@pytest.mark.parametrize(
    ("changes", "wanted"),
    [
        ({}, None),
        ({"glucose": lambda rows: rows.glucose * 10}, "The scale of glucose differs between clients"),
        ({"glucose": lambda rows: rows.glucose * 0}, "The column glucose varies at other clients, but is always 0 at"),
        ({"glucose": lambda rows: rows.glucose + 15}, "Clients share no value of glucose"),
        ({"sex": ["female", "male"] * 20}, "F, M at north; female, male at south"),
        ({"label": ["krank"] * 40}, "ill, well at north; krank at south"),
        ({"label": ["ill."] + ["well"] * 39}, "Classes with only one example, which may be typos: 'ill.'"),
    ],
)
def test_differences_are_reported(changes, wanted, as_pairs):
    frames = {"north": ward(0), "south": ward(1, **changes)}
    survey = survey_tables(Tables(frames, TableOptions()))
    pairs = {name: (frame.drop(columns="label"), frame["label"]) for name, frame in frames.items()}
    _, source = read(task_with(*survey.columns.columns, labels=survey.classes), pairs if as_pairs else frames)
    assert [wanted in note for note in source.notes] == [True] * bool(wanted), source.notes

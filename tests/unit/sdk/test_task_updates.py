"""A task grows: what an import says, what an update writes, and what then becomes of old and new files."""

import re
import shlex
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from typer.testing import CliRunner

from edgetrain import DataOptions, get_task, update_task
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.cli.app import app
from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.shared.data import read_examples
from edgetrain.common.reporter import Notes
from edgetrain.contracts import SiteData
from edgetrain.datasets.from_options import open_named_tables
from edgetrain.datasets.growth import Growth
from edgetrain.datasets.proposals import task_source
from edgetrain.datasets.tables.propose import propose_from_bounds
from edgetrain.datasets.tables.survey import survey_tables
from edgetrain.datasets.task_editing import TaskFile
from edgetrain.errors import DataFileInvalid, TaskInvalid, UsageError
from edgetrain.importing.client_data import import_clients
from edgetrain.importing.tasks.growth_advice import TaskData
from edgetrain.notes import has_code
from edgetrain.operating.erasure.erase import erase_client
from edgetrain.server.state.current_task import read_index
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.noise import LABELS, MEMORY, TRAINERS, draw_examples, write_examples
from tests.helpers.fakes.programs import SPEC

FILE = Path("pumps.py")
FOLDER = Path("Ann's data")
DATA = DataOptions(csv=FOLDER)
#: Takes the place of the Keras model, so that no test needs TensorFlow.
TRAINER = MEMORY.replace(f"labels = {LABELS}", "example_shape = (columns.width,)") + "def predict(weights, x): ...\n"


def write_rows(name, labels=("ok", "worn"), lines="BC", **more):
    rng = np.random.default_rng([*name.encode()])
    # Ids that all files shared would decide the labels, and so be sources.
    ids = 100 * sum(name.encode()) + np.arange(60)
    columns = {"id": ids, "heat": rng.normal(size=60), "line": rng.choice([*lines], 60), "cost": rng.random(60)}
    frame = pd.DataFrame({**columns, **more, "label": np.resize(labels, 60)})
    frame.to_csv(FOLDER / f"{name}.csv", index=False)
    return frame


def write_news():
    write_rows("east", ("ok", "dry"), "AB", wet=np.sin(range(60)), shift=["day", "night"] * 30)
    return write_rows("west", ("Dry", 'b"ent', "ok"))


def write_task(source):
    start = source.partition("run_defaults")[0]
    columns = source.partition("# `edgetrain")[1:]
    FILE.write_text(start + TRAINER + "".join(columns))


def read(task="pumps", data=DATA, **more):
    notes = []
    with task_and_data(gather_arguments(task=task, data=data, **more), Notes(notes.append)) as (_, source):
        parts = [*source]
    return parts, " ".join(notes)


def paste(advice):
    done = CliRunner().invoke(app, shlex.split(re.search("`edgetrain (tasks update.*)`", str(advice))[1]))
    assert done.exit_code == 0, done.exception


def spec_of(task):
    fields = {name: getattr(task, name) for name in ("labels", "x", "y", "kind", "input_spec")}
    return SPEC.model_copy(update=fields)


@pytest.fixture(autouse=True)
def generated(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    FOLDER.mkdir()
    write_rows("north")
    write_task(task_source(survey_tables(open_named_tables(DataOptions(csv=FOLDER, ignore_column="cost")))))


def test_a_refusal_names_all_that_is_new_and_its_command_works():
    before = get_task("pumps").columns.columns
    write_news()
    with pytest.raises(DataFileInvalid) as refusal:
        read()
    assert """classes 'b"ent' (20), 'dry' (50); the new category 'A' of line; the new columns wet, shift.""" in str(
        refusal.value
    )
    paste(refusal.value)
    task = get_task("pumps")
    assert task.labels == ("ok", "worn", 'b"ent', "dry")
    heat, line, wet, _ = task.columns.columns
    assert (heat, line.values, wet.gaps) == (before[0], ["B", "C", "A"], True)
    parts, notes = read()
    assert (sum(len(part.y) for part in parts), notes) == (180, "")
    assert not update_task("pumps", data=FOLDER).written
    assert {*Path().iterdir()} == {FILE, FOLDER}


def test_columns_that_are_left_out_stay_out_in_silence():
    FILE.write_text(re.sub(r" +Category\(.*\n", "", FILE.read_text()))
    assert read()[1] == ""
    write_rows("north", wet=np.sin(range(60)), dust=np.cos(range(60)))
    assert "the new columns wet, dust. To update" in read()[1]
    assert update_task("pumps", data=DATA, dry_run=True).columns == ("wet", "dust")
    assert update_task("pumps", data=DATA, ignore_column="dust").columns == ("wet",)
    assert read()[1] == ""
    with pytest.raises(UsageError, match="the new column cost") as refusal:
        read(data=DataOptions(csv=FOLDER, keep_column="cost"))
    paste(refusal.value)
    assert get_task("pumps").columns.names == ("heat", "wet", "cost")
    with pytest.raises(UsageError, match="no column dusk"):
        update_task("pumps", data=DATA, ignore_column="dusk")


def test_reworded_notes_of_a_stored_import_lead_to_the_same_decisions(monkeypatch):
    monkeypatch.setattr("edgetrain.inputs.tables.values.UNKNOWN_CATEGORIES", "are new")
    monkeypatch.setattr("edgetrain.inputs.tables.columns.UNMARKED_GAPS", "got the mean")
    write_rows("east", lines="AB", heat=[np.nan, *range(59)])
    federation = memory_federation()
    with task_and_data(gather_arguments(task="pumps", data=DATA), Notes(print)) as (task, source):
        import_clients(federation, task, source)
    notes = read_index(federation.data, "pumps").read_notes()
    assert "Categories of line are new (A)" in " ".join(notes)
    said = []
    TaskData(task, DATA).note_growth(notes, said.append)
    assert "the new category 'A' of line" in said[0]
    erase_client(federation, "pumps", "east")
    (kept,) = read_index(federation.data, "pumps").read_notes()
    assert kept == "Some gaps got the mean"
    assert has_code(kept, "unmarked_gaps")


def test_a_skipped_column_is_named_in_full():
    write_rows("north", **{"column 7": 1})
    with task_and_data(gather_arguments(task="pumps", data=DATA), Notes(print)) as (_, source):
        list(source)
        assert "Skipped the column column 7, which the task does not use: north.csv" in source.notes


@pytest.mark.parametrize("client", ["north", "south"])
def test_a_column_that_is_gone_from_all_or_some_tables(client):
    write_rows(client).drop(columns="line").to_csv(FOLDER / f"{client}.csv", index=False)
    with pytest.raises(DataFileInvalid) as refusal:
        read()
    paste(refusal.value)
    assert get_task("pumps").columns.names == ("heat",)
    assert read()[1] == ""


def test_old_rows_keep_their_sides_in_simulations_at_sites_and_on_devices():
    def list_tested():
        spec = spec_of(get_task("pumps"))
        file = FOLDER / "north.csv"
        simulated = next(part.x for part in read()[0] if part.held_out and part.client == "north")
        at_site = read_examples(file, spec, "s", SiteData())
        on_device = DataFolder(FOLDER, print).examples(spec, 1)
        return [
            {*x[:, 0]} & {*at_site.x[:, 0], *at_site.test_x[:, 0]}
            for x in (simulated, at_site.test_x, on_device.test_x)
        ]

    before = list_tested()
    write_news()
    update_task("pumps", data=DATA)
    assert all(before)
    assert list_tested() == before


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ('é = 1; labels = "ok", "worn"  # é\n', 'é = 1; labels = "ok", "worn", "\\u6c34"  # é\n'),
        ('labels = [\n\t"ok",\n\t"worn"  # x,\n]', 'labels = [\n\t"ok",\n\t"worn",  # x,\n\t"\\u6c34",\n]'),
        (
            'labels = ("ok", "worn",)\nclass_weight = {0: 0.5}\nm = [Dense(2), layers.Dense(2)]',
            (
                'labels = ("ok", "worn", "\\u6c34",)\nclass_weight = {0: 0.5, "\\u6c34": 10.0}\n'
                "m = [Dense(2), layers.Dense(len(labels))]"
            ),
        ),
    ],
)
def test_all_other_bytes_stay(before, after):
    def encode(text):
        return f'# coding: latin-1\n"Generated by Edgetrain"\n{text}'.replace("\n", "\r\n").encode("latin-1")

    source = TaskFile(encode(before))
    source.grow(get_task("pumps").changed(class_weight={0: 0.5}), Growth({"水": 20}, counts={"ok": 400, "worn": 9}))
    assert source.encode() == encode(after)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ('[("a"), ("b")]', '[("a"), ("b"), "c"]'),
        ('("é"), (("b"))', '("é"), (("b")), "c"'),
        ('"a", (\n  "b"\n)\n', '"a", (\n  "b"\n), "c"\n'),
        ('("a", "b")', '("a", "b", "c")'),
        ('[\n  (  # (\n    "b"  # )\n  ),  # b\n]', '[\n  (  # (\n    "b"  # )\n  ),  # b\n  "c",\n]'),
        ('f("b")', 'f("b", "c")'),
        ('f(("b"))', 'f(("b"), "c")'),
        ("f(b for b in a)", 'f((b for b in a), "c")'),
    ],
)
def test_an_entry_is_appended_outside_of_parentheses(before, after):
    source = TaskFile(f"x = {before}".encode())
    source.append(source.find_value("x"), ['"c"'])
    assert source.encode().decode() == f"x = {after}"


def test_an_entry_is_removed_with_its_parentheses():
    source = TaskFile(b"x = f((a()), (b()))")
    for left in (b"x = f((b()))", b"x = f()"):
        source.remove(source.find_value("x").args[0])
        assert source.encode() == left


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("f(a=1)", "f(c, d, a=1)"),
        ("f(a=1,)", "f(c, d, a=1,)"),
        ("f(**a)", "f(c, d, **a)"),
        ("f(\n  a=1,  # a\n)", "f(\n  c,\n  d,\n  a=1,  # a\n)"),
    ],
)
def test_the_first_positional_arguments_go_before_keywords(before, after):
    source = TaskFile(f"x = {before}".encode())
    source.append(source.find_value("x"), ["c", "d"])
    assert source.encode().decode() == f"x = {after}"


@pytest.mark.parametrize("edit", ["labels = sorted(labels)", "assert columns.width == 3", "labels += ('x',)"])
def test_a_file_that_would_not_work_is_unchanged(edit):
    FILE.write_text(text := FILE.read_text() + edit)
    write_news()
    with pytest.raises(TaskInvalid, match=r"pumps\.py is unchanged"):
        update_task("pumps", data=DATA)
    assert (FILE.read_text(), {*Path().iterdir()}) == (text, {FILE, FOLDER})


def test_a_task_from_public_values_takes_none_from_the_data():
    write_task(propose_from_bounds(DataOptions(label_column="label", classes="ok,worn", categories="line=B,C")).source)
    write_rows("east", ("ok", "dry"), "AB")
    with pytest.raises(UsageError, match="takes none from the data"):
        update_task("pumps", data=DATA)
    named = {"classes": "dry,ok,worn", "categories": "line=B,C", "bounds": "heat=-3:3"}
    without_data = update_task("pumps", data=DataOptions(**named), dry_run=True)
    assert update_task("pumps", data=DataOptions(csv=FOLDER, **named)).diff == without_data.diff
    assert (without_data.classes, without_data.columns) == (("dry",), ("heat",))
    assert "the new category 'A'" in read(data=DataOptions(csv=FOLDER, **named))[1]


def test_dataframes_get_a_call():
    data = {"west": write_news()}
    with pytest.raises(DataFileInvalid, match=re.escape("`edgetrain.update_task('pumps', data=data)`")):
        read(data=data)
    assert update_task("pumps", data=data).classes == ("Dry", 'b"ent')


@pytest.mark.parametrize("kind", ["tables", "npz", "classes", "voc"])
def test_an_author_gets_the_line_to_change_and_an_owner_trains_on_the_other_classes(kind):
    FILE.write_text(TRAINERS[kind].replace(str(LABELS), str(LABELS[:6])))
    examples = draw_examples(np.random.default_rng(0), 30)
    given = write_examples(kind, Path("all"), examples, 1)
    new = ["6", "7"] if kind == "npz" else LABELS[6:]
    line = f'In pumps.py, change line 2 to `labels = {str(LABELS[:6])[:-1]}, "{new[0]}", "{new[1]}"]`'
    if kind == "voc":
        assert line in read(**given)[1]
    else:
        with pytest.raises(DataFileInvalid, match=re.escape(line)):
            read(**given)
    with pytest.raises(UsageError, match=re.escape(line)):
        update_task("pumps", data=given["data"])

    spec = spec_of(get_task("pumps"))
    counts = np.bincount([one.label for one in examples])
    at_site = read_examples(Path("all"), spec, "s", SiteData())
    (note,) = (note for note in at_site.notes if "does not have" in note)
    assert all(f"{name}: {count}" in note for name, count in zip(new, counts[6:], strict=True))
    assert len(at_site.x) + len(at_site.test_x) == (30 if kind == "voc" else counts[:6].sum())
    if kind != "npz":
        with pytest.raises(DataFileInvalid, match=r"class_a.* classes .*cat, dog"):
            read_examples(Path("all"), spec.model_copy(update={"labels": ("cat", "dog")}), "s", SiteData())


def test_labels_that_count_from_one_are_not_a_new_class():
    write_rows("north", (1, 2))
    with pytest.raises(DataFileInvalid, match="numbered from 0"):
        read_examples(FOLDER, spec_of(get_task("pumps")), "s", SiteData())
    assert not update_task("pumps", data=DATA).written


def test_spellings_of_yes_and_no_survive_a_third_class():
    FILE.write_text(FILE.read_text().replace('"ok", "worn"', '"no", "yes"'))
    write_rows("north", ("TRUE", "FALSE"))
    write_rows("south", ("yes", "maybe"))
    assert update_task("pumps", data=DATA).classes == ("maybe",)
    assert np.bincount(np.concatenate([part.y for part in read()[0]])).tolist() == [30, 60, 30]


def test_unchanged_data_with_skipped_columns_are_read_once(monkeypatch):
    monkeypatch.delattr("edgetrain.datasets.tables.source.find_growth")
    assert read()[1] == ""


def test_the_next_step_after_one_table_names_the_option_that_its_import_needs():
    write_rows("north", ("ok", "dry"))
    done = CliRunner().invoke(app, ["tasks", "update", "pumps", "--csv", f"{FOLDER}/north.csv"])
    assert "north.csv'` with --client-column NAME or --clients N" in done.output

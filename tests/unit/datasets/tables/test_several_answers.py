"""Generated tasks with several answers for a row: from tags in one cell, and from several label columns."""

import runpy
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from PIL import Image

from edgetrain import DataOptions, get_task, new_task, update_task
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.clients.shared.data import read_examples
from edgetrain.common.reporter import Notes
from edgetrain.contracts import SiteData
from edgetrain.contracts.heads import Head
from edgetrain.datasets.growth import Growth
from edgetrain.datasets.task_editing import TaskFile
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.tables.examples import Form
from edgetrain.inputs.tables.table import table_of_frame
from edgetrain.operating.sites.tasks import require_one_label
from tests.helpers.fakes.programs import SPEC

ROWS = 120
RNG = np.random.default_rng(0)
INPUTS = pd.DataFrame(RNG.normal(size=(ROWS, 3)).round(3), columns=["damp", "flow", "load"])
FLAGS = (INPUTS > 0).set_axis(["crack", "leak", "rust"], axis=1)
LISTS = [[*map(str, RNG.permutation(FLAGS.columns[row]))] for row in FLAGS.to_numpy()]
TAGGED = INPUTS.assign(defects=[*map(";".join, LISTS)])
FLAGGED = INPUTS.assign(crack=FLAGS.crack, leak=FLAGS.leak.astype(int), rust=np.where(FLAGS.rust, "yes", "no"))
MIXED = INPUTS.assign(grade=np.resize([*"ABC"], ROWS), cost=RNG.normal(500, 50, ROWS).round(1))


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(frame, name="parts.csv"):
    Path(name).parent.mkdir(exist_ok=True)
    frame.to_csv(name, index=False)
    return name


def read(data, task="castings", **options):
    """Return the task, its labels in the order of `INPUTS`, and its source."""
    given = gather_arguments(task=task, data=data, clients=1, test_share=0, **options)
    with task_and_data(given, Notes([].append)) as (found, source):
        (part,) = source
    by_row = {row.tobytes(): y for row, y in zip(part.x[:], part.y.tolist(), strict=True)}
    rows = (row.tobytes() for row in INPUTS.to_numpy(np.float32, copy=True))
    return found, [by_row[row] for row in rows if row in by_row], source


def generate(frame=None, **options):
    """Return the variables of a new task's file, whose model is not built."""
    sample = None if frame is None else write(frame)
    return runpy.run_path(str(new_task("castings", sample=sample, progress=False, **options)))


@pytest.mark.parametrize("form", [";".join, " | ".join, ", ".join, repr])
@pytest.mark.parametrize("column", ["defects", "label"])
def test_tags_in_a_file_give_a_multilabel_task_with_every_row(form, column):
    task, y, _ = read(write(INPUTS.assign(**{column: [*map(form, LISTS)]})), label_column=column)
    assert (task.kind, task.labels, task.input_spec.label_column) == ("multilabel", (*FLAGS,), column)
    assert y == FLAGS.to_numpy().tolist()


def test_a_dataframe_may_have_lists_and_the_task_remembers_their_column():
    read(INPUTS.assign(defects=LISTS), label_column="defects")
    assert read(write(TAGGED))[1] == FLAGS.to_numpy().tolist()


def test_learn_overrides_the_evidence_and_a_task_of_combinations_keeps_its_classes():
    task, _, _ = read(write(TAGGED), label_column="defects", learn="classes")
    assert {"rust;leak", "leak;rust"} < {*task.labels}
    assert [task.labels[number] for number in read("parts.csv")[1]] == [*filter(None, TAGGED.defects)]
    pairs = INPUTS.assign(label=np.resize(["a,x", "b,x"], ROWS))
    assert read(pairs, "pairs")[0].labels == ("a,x", "b,x")
    assert read(pairs, "singles", learn="tags")[0].labels == ("a", "b", "x")


def test_more_combinations_than_a_survey_remembers_lose_no_tag():
    cells = [";".join(f"t{bit}" for bit in range(11) if number >> bit & 1) for number in range(2048)]
    frame = pd.DataFrame({"damp": np.sin(range(2049)), "label": [*cells, "late"]})
    assert generate(frame)["labels"] == ("late", *sorted(f"t{bit}" for bit in range(11)))


@pytest.mark.parametrize("in_file", [True, False])
def test_columns_of_yes_and_no_give_a_multilabel_task_and_none_is_an_input(in_file):
    frame = FLAGGED.assign(again=FLAGGED.rust)
    task, y, _ = read(write(frame) if in_file else frame, label_column=[*FLAGS])
    assert (task.kind, task.labels, task.columns.names) == ("multilabel", (*FLAGS,), (*INPUTS,))
    assert y == FLAGS.to_numpy().tolist()


def test_the_repeated_option_is_recorded_and_changes_neither_labels_nor_the_data_set():
    _, y, named = read(write(FLAGGED), label_column=[*FLAGS])
    assert "--label-column crack --label-column leak --label-column rust" in " ".join(named.import_options)
    assert read("parts.csv")[2].description() == named.description()
    assert read("parts.csv", label_column=[*FLAGS][::-1])[1] == y
    with pytest.raises(UsageError, match="names crack, damp, but task castings predicts crack, leak, rust"):
        read("parts.csv", label_column=["crack", "damp"])


def test_a_row_with_a_gap_in_one_label_is_skipped():
    _, y, source = read(write(FLAGGED.assign(leak=FLAGGED.leak.mask(INPUTS.index == 0))), label_column=[*FLAGS])
    assert y == FLAGS.to_numpy()[1:].tolist()
    assert any("Skipped rows without a label" in note for note in source.notes)


def test_columns_of_numbers_give_trees():
    frame = MIXED.assign(grade=INPUTS.damp / 7)
    task, y, _ = read(frame, label_column=["cost", "grade"])
    assert (task.kind, task.labels, task.learner.name) == ("regression", ("cost", "grade"), "trees")
    np.testing.assert_allclose(y, frame[["cost", "grade"]], rtol=1e-6)


def test_classes_beside_numbers_give_a_head_each():
    task = generate(MIXED, label_column=["grade", "cost"], categories={"grade": [*"ABCD"]})
    assert task["labels"] == {"grade": [*"ABCD"], "cost": ["cost"]}
    assert task["columns"].names == (*INPUTS,)


def test_a_sample_may_lack_a_tag_or_a_yes():
    assert generate(TAGGED, classes=[*FLAGS, "dent"], label_column="defects")["labels"] == (*FLAGS, "dent")
    Path("castings.py").unlink()
    assert generate(FLAGGED.assign(leak=0), label_column=[*FLAGS])["kind"] == "multilabel"


@pytest.mark.parametrize(
    ("options", "labels"),
    [
        ({"label_column": "defects", "learn": "tags", "classes": [*FLAGS]}, (*FLAGS,)),
        ({"label_column": [*FLAGS], "classes": ["no", "yes"]}, (*FLAGS,)),
        ({"label_column": ["grade", "load"], "classes": [*"AB"]}, {"grade": [*"AB"], "load": ["load"]}),
    ],
)
def test_public_values_describe_several_answers(options, labels):
    task = generate(bounds={"damp": (-3, 3), "load": (-3, 3)}, **options)
    assert (task["labels"], task["task_origin"].kind) == (labels, "public")
    assert not {*labels} & {*task["columns"].names}


@pytest.mark.parametrize(
    ("frame", "options", "message"),
    [
        (MIXED, {"label_column": ["grade", "cost"], "model": "trees"}, "grade has classes: expected model="),
        (MIXED, {"label_column": ["cost", "Cost"]}, "names cost twice"),
        (MIXED, {"label_column": ["grade", "cost"], "classes": [*"ABC"]}, "classes= is for one label column"),
        (MIXED.assign(grade="A"), {"label_column": ["grade", "cost"]}, "only A in grade: .* categories="),
        (MIXED, {"label_column": ["grade", "cost"], "window": 5, "rate": 1}, "only rows of a table can have several"),
        (TAGGED, {"label_column": "defects", "window": "10rows", "rate": 1}, "defects lists tags, but a window"),
        (TAGGED, {"label_column": ["defects", "load"]}, "defects lists tags, which cannot be learned beside"),
        (FLAGGED.replace({"rust": {"no": None}}), {"label_column": [*FLAGS]}, "rust has only yes and gaps"),
    ],
)
def test_what_cannot_work_is_refused_by_name(frame, options, message):
    with pytest.raises(UsageError, match=message):
        generate(frame, **options)


def test_an_import_takes_the_public_classes_of_its_label_columns():
    public = {"bounds": dict.fromkeys(INPUTS, (-3, 3)), "model": "trees"}
    task, _, _ = read(write(FLAGGED), label_column=[*FLAGS], classes=["no", "yes"], **public)
    assert task.labels == (*FLAGS,)
    with pytest.raises(DataFileInvalid, match="several in one cell need a new task, with --learn tags"):
        read(write(TAGGED), "tagged", label_column="defects", classes=[*FLAGS], **public)


def test_tags_of_images_do_not_become_classes():
    write(pd.DataFrame({"file": [f"{n}.png" for n in range(6)], "label": ["a", "b", "a;b"] * 2}), "photos/labels.csv")
    for number in range(6):
        Image.new("RGB", (8, 8), (number, 0, 0)).save(f"photos/{number}.png")
    with pytest.raises(DataFileInvalid, match="lists tags for its files"):
        new_task("photos", sample="photos", progress=False)


def test_the_description_of_sites_gives_one_label():
    assert require_one_label(["rust"]) == require_one_label("rust") == "rust"
    with pytest.raises(UsageError, match=r"names 2 columns.*tasks new"):
        require_one_label(["rust", "leak"])


def test_an_import_names_a_new_tag_and_an_update_adds_it():
    read(write(TAGGED))
    write(TAGGED.assign(defects=TAGGED.defects.replace("rust", "dent;Rust")))
    with pytest.raises(DataFileInvalid, match=r"the new class 'dent'.*tasks update"):
        read("parts.csv")
    assert update_task("castings", data="parts.csv", progress=False).classes == ("dent",)
    assert get_task("castings").labels == (*FLAGS, "dent")


def test_an_update_takes_no_label_and_no_copy_of_one_as_an_input():
    read(write(FLAGGED), label_column=[*FLAGS])
    write(FLAGGED.assign(again=FLAGGED.rust, heat=np.sin(range(ROWS))))
    assert update_task("castings", data="parts.csv", label_column=[*FLAGS], progress=False).columns == ("heat",)


def test_a_head_gets_new_classes_and_an_owner_skips_them():
    generate(MIXED, label_column=["grade", "cost"])
    source = TaskFile(Path("castings.py").read_bytes())
    source.grow(read(FLAGGED, "other")[0], Growth(head_classes={"grade": ["D"]}))
    assert '    "grade": ["A", "B", "C", "D"],' in source.lines
    heads = (Head(name="grade", kind="classification", shape=(2,), labels=("A", "B")),)
    form = Form.create("castings", "regression", ("grade_A", "grade_B"), None, None, heads)
    table, skipped = form.skip_new_labels(table_of_frame("castings", MIXED))
    assert (len(table), skipped) == (80, {"C": 40})


@pytest.mark.parametrize(("frame", "label"), [(TAGGED, "defects"), (FLAGGED, [*FLAGS])])
def test_the_counterpart_has_the_same_answers(frame, label):
    read(write(frame), label_column=label)
    task, y, _ = read("parts.csv", "castings_trees")
    assert (task.labels, task.columns.names, y) == ((*FLAGS,), (*INPUTS,), FLAGS.to_numpy().tolist())


@pytest.mark.parametrize(
    ("frame", "label", "in_policy"),
    [(TAGGED, "defects", None), (FLAGGED, [*FLAGS], None), (FLAGGED, [*FLAGS], [*FLAGS])],
)
def test_a_site_reads_the_same_labels(frame, label, in_policy):
    task, _, _ = read(write(frame, "site/parts.csv"), label_column=label)
    fields = {name: getattr(task, name) for name in ("kind", "labels", "x", "y", "input_spec")}
    settings = SiteData(label_column=in_policy, test_share=0)
    examples = read_examples(Path("site"), SPEC.model_copy(update=fields), "north", settings)
    assert np.asarray(examples.y["y"]).tolist() == (np.asarray(examples.x) > 0).tolist()
    assert len(examples.x) == ROWS


def test_a_policy_stores_one_label_column_as_a_string():
    assert '"label_column":"rust"' in SiteData(label_column="rust").model_dump_json()
    assert SiteData(label_column=["rust", 3]).label_column == ("rust", "3")
    assert DataOptions(label_column=["rust"]).first_label_column == "rust"

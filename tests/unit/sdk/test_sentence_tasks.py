"""Tasks that `--text-column` generates with a sentence encoder, here a tiny one."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain import DataOptions, backbones, limits
from edgetrain.common import phases
from edgetrain.common.reporter import Notes
from edgetrain.contracts import DpSgd
from edgetrain.datasets.tables import sentence_encoders
from edgetrain.errors import DataFileInvalid, HubUnavailable, TaskInvalid, UsageError
from edgetrain.federated.scaling.layout import find_layout
from edgetrain.importing.tasks.proposals import open_or_generate_task
from edgetrain.inputs.tables import row_features
from edgetrain.inputs.tables.decoding import GAP, TOKENS, decode_row
from edgetrain.inputs.tables.matching import match_columns
from edgetrain.sdk.deployment import Deployment
from edgetrain.server.validation.private_defaults import find_dp_sgd
from edgetrain.tables import Category, Columns, Number, Text
from edgetrain.tasks.base import columns_of
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.folder_deployment import FolderDeployment
from tests.helpers.fakes.hub import Hub
from tests.helpers.matrix.commands import Refused, run_command
from tests.helpers.sentences import LENGTH, WIDTH, tiny_encoder  # noqa: F401 (a fixture)

pytestmark = [pytest.mark.tensorflow, pytest.mark.usefixtures("tiny_encoder")]

RNG = np.random.default_rng(0)
TOPICS = RNG.choice(["invoice", "broken"], 600)
FILLERS = RNG.choice(["please", "help", "my", "the", "router", "is"], (600, 4))
ROWS = pd.DataFrame(
    {
        "heat": RNG.normal(size=600).round(3),
        "load": RNG.normal(size=600).round(3),
        "note": [" ".join([topic, *others]) for topic, others in zip(TOPICS, FILLERS, strict=True)],
        "label": np.where(TOPICS == "invoice", "billing", "fault"),
    }
)
QUICKLY = {"clients": 2, "progress": False, "processes": 1, "baselines": False}
PUBLIC = ("--label-column", "label", "--classes", "billing,fault", "--text-column", "note")


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    ROWS.to_csv("rows.csv", index=False)


def generate(rows=ROWS, model=None, **options):
    """Return the new task, and what was said about it."""
    said = []
    given = DataOptions(**{"label_column": "label", "text_column": "note"} | options)
    with open_or_generate_task("notes", given, Notes(said.append), {"all": rows}, model=model) as task:
        return task, " ".join(said)


def describe_file(name="notes"):
    """Return whether a task's file has the encoder, and whether it has `Linear`."""
    source = Path(f"{name}.py").read_text()
    assert ('tokenizer("minilm")' in source) == ("backbones.minilm(columns)" in source)
    return "backbones.minilm(columns)" in source, "learner = edgetrain.Linear()" in source


@pytest.mark.parametrize(
    ("model", "name", "has_encoder"),
    [(None, "minilm", True), ("minilm", "minilm", True), ("hashing", "hashing", False), ("network", "model", False)],
)
def test_the_models_for_text(model, name, has_encoder):
    task, said = generate(model=model)
    assert describe_file() == (has_encoder, has_encoder)
    assert [*task.models()] == [name], "the same command can be repeated"
    assert ("an empty cell is an empty text" in said) == has_encoder
    assert "router" not in Path("notes.py").read_text()


@pytest.mark.parametrize(
    ("options", "is_solved"),
    [
        (("--sample", "rows.csv"), True),
        (("--sample", "rows.csv", "--public"), False),
        ((), False),
    ],
)
def test_a_task_for_owners_is_solved_unless_it_is_for_private_runs(options, is_solved):
    run_command("tasks", "new", "notes", *options, *PUBLIC, "--model", "minilm")
    assert describe_file() == (True, is_solved)


@pytest.mark.parametrize("model", ["minilm", "multilingual", "hashing"])
def test_a_model_for_text_needs_text(model):
    with pytest.raises(UsageError, match=f"--model {model} is for free text: expected a --text-column"):
        generate(model=model, text_column=None)
    with pytest.raises(Refused, match=f"--model {model} is for free text"):
        run_command("tasks", "new", "notes", *PUBLIC[:4], "--bounds", "heat=0:1", "--model", model)
    with pytest.raises(UsageError, match=f"--model {model} cannot learn a time to an event"):
        generate(model=model, label_column="heat", event_column="label")
    with pytest.raises(UsageError, match="expected minilm, multilingual, hashing, trees, regression or network"):
        generate(model="bert")


def test_without_the_hub_only_the_default_gives_way_to_hashing(tmp_path, monkeypatch):
    Hub(tmp_path / "file", None).install(monkeypatch)
    with pytest.raises(HubUnavailable, match="--model hashing needs no download"):
        generate(model="minilm")
    _, said = generate()
    assert "downloading sentence-transformers/all-MiniLM-L6-v2" in said
    assert "For now the model is hashing" in said
    assert describe_file() == (False, False)


def test_an_empty_column_of_text_is_refused():
    with pytest.raises(DataFileInvalid, match="the column note is empty in all rows"):
        generate(ROWS.assign(note=""))


def test_a_run_says_that_its_layer_has_converged():
    result = edgetrain.simulate("notes", data=DataOptions(csv="rows.csv", text_column="note"), rounds=60, **QUICKLY)
    assert len(result.run.rounds) < 60
    assert result.run.model.stopped_because == "the layer has converged"


def test_long_foreign_and_many_texts_are_mentioned(monkeypatch):
    assert not any(words in generate()[1] for words in ("which cuts", "English, so", "one core"))
    Path("notes.py").unlink()
    monkeypatch.setitem(sentence_encoders.TOKEN_MILLISECONDS, "minilm", 20)
    # The tiny tokenizer spells these words, so the 14 letters and two special tokens just fit.
    notes = [f"rechnung {number:06}{'x' * (number < 150)}" for number in range(600)]
    _, said = generate(ROWS.assign(note=notes))
    assert f"the first {LENGTH} tokens of a text, which cuts about 25 % of those in note." in said
    assert "The text in note does not look English, so try --model multilingual with a new task name." in said
    assert "takes one core about 3 min" in said


def test_pairs_are_of_two_columns_and_the_narrow_ones_come_first(monkeypatch):
    columns = Columns(Category("size", "ab"), Text("note", 2), Number("heat"), Number("load"))
    assert row_features.list_pairs(columns) == [(4, 5), (0, 4), (1, 4), (0, 5), (1, 5)]
    monkeypatch.setattr(row_features, "MAX_PAIRS", 2)
    assert row_features.list_pairs(columns) == [(4, 5), (0, 4)]


def test_the_solved_layer_gets_the_counted_features():
    task, _ = generate(ROWS.assign(title=TOPICS, body=ROWS.note), text_column=["note", "title", "body"])
    spec = build_program(task).spec
    assert spec.is_solved
    assert spec.seen.size == row_features.count_features(columns_of(task), WIDTH)
    # A private run scales the features, and never the ids of tokens.
    assert (find_layout(spec).size, find_dp_sgd(spec)) == (spec.seen.size, DpSgd.for_features(has_numbers=False))


@pytest.mark.parametrize("limit", ["MAX_LINEAR_OUTPUTS", "MAX_REFINED_FEATURES", "MAX_REFINED_WEIGHTS"])
def test_a_layer_that_is_too_large_for_the_learner_is_trained_by_steps(monkeypatch, limit):
    monkeypatch.setattr(limits, limit, 1)
    generate()
    assert describe_file() == (True, False)


IS_BILLING = ROWS.label == "billing"
IS_HOT = ROWS.heat > 0
#: Changed columns, further arguments, whether the layer is solved, and a metric with its floor.
LEARNED = {
    "interaction": (
        {"label": np.where((ROWS.heat * ROWS.load > 0) & IS_BILLING, "a", "b")},
        {},
        True,
        ("accuracy", 0.85),
    ),
    "rare": (
        {"label": np.where(IS_BILLING & (ROWS.heat > 1), "rare", "usual")},
        {},
        True,
        ("balanced_accuracy", 0.85),
    ),
    "numbers": ({"label": 500 + 30 * IS_BILLING + 10 * ROWS.heat * ROWS.load}, {}, True, ("r2_score", 0.9)),
    "tags": (
        {"label": np.char.add(ROWS.label.to_numpy(str), np.where(IS_HOT, ";hot", ""))},
        {"learn": "tags"},
        True,
        ("f1_score", 0.9),
    ),
    # The rows with wrong labels have almost no weight.
    "weights": (
        {
            "label": np.where(IS_BILLING ^ (ROWS.index % 5 < 3), "billing", "fault"),
            "sample_weight": np.where(ROWS.index % 5 < 3, 0.01, 1),
        },
        {},
        True,
        ("accuracy", 0.9),
    ),
    "heads": (
        {"cost": 500 + 30 * IS_BILLING + 10 * ROWS.heat, "title": "help"},
        {"label_column": ["label", "cost"], "text_column": ["note", "title"]},
        False,
        ("label_accuracy_share", 0.9),
    ),
    "epochs": ({}, {"epochs": 2, "rounds": 5}, False, ("accuracy", 0.95)),
    "private": ({}, {"classes": ["billing", "fault"], "example_epsilon": 8}, False, ("accuracy", 0.9)),
}


@pytest.mark.parametrize(("changes", "arguments", "is_solved", "floor"), LEARNED.values(), ids=LEARNED)
def test_the_default_learns(changes, arguments, is_solved, floor):
    arguments = {"label_column": "label", "text_column": "note"} | QUICKLY | arguments
    result = edgetrain.simulate("notes", data=ROWS.assign(**changes), **arguments)
    assert describe_file() == (True, is_solved)
    metric, least = floor
    assert result.run.model.metrics[metric] > least
    assert ("class_thresholds = " in Path("notes.py").read_text()) == (metric == "balanced_accuracy")


def test_a_private_task_with_numbers_has_a_hidden_layer_and_scales_them():
    run_command("tasks", "new", "notes", *PUBLIC, "--bounds", "heat=0:40")
    task = get_task("notes.py")
    columns = columns_of(task)
    spec = build_program(task).spec
    assert [one.shape for one in spec.weights[1::2]] == [(16,), (2,)]
    features = np.asarray(backbones.minilm(columns)(columns.encode(ROWS[:3])))
    heat = (ROWS.heat[:3] - columns.columns[0].mean) / columns.columns[0].deviation
    np.testing.assert_allclose(features[:, find_layout(spec).places], heat.to_frame(), rtol=1e-4)


def test_the_first_round_shows_that_it_encodes(monkeypatch):
    monkeypatch.setattr(phases, "QUIET_SECONDS", 0)
    monkeypatch.setattr(phases, "TICK_SECONDS", 0.001)
    said = []
    edgetrain.simulate("notes", data=ROWS, text_column="note", **QUICKLY | {"progress": Notes(said.append)})
    assert any("encoding the texts" in line for line in said)


def test_an_update_keeps_the_tokenizer():
    generate()
    ROWS.assign(title=TOPICS, size=[*"ab"] * 300).to_csv("more.csv", index=False)
    assert edgetrain.update_task("notes", data="more.csv", text_column="title").columns == ("title", "size")
    columns = columns_of(get_task("notes.py"))
    assert (columns.tokenizer, columns.token_inputs) == (backbones.tokenizer(), 2 * LENGTH)
    with pytest.raises(TaskInvalid, match=r"unchanged.*needs a Text"):
        edgetrain.update_task("notes", ignore_column=["note", "title"])


def test_an_older_version_gets_its_tokens_from_newer_examples():
    rows = ROWS[:5].assign(title=["slow", "", "refund please", "price", "help"])
    tokenizer = backbones.tokenizer()
    old = Columns(Text("note", 8), Number("heat"), tokenizer=tokenizer)
    new = Columns(Text("title", 8), Number("heat"), Text("note", 8), tokenizer=tokenizer, added="title")
    hashed = Columns(*old.columns)
    for before, after in ((old, old), (old, new), (hashed, old)):
        match = match_columns(before, after)
        np.testing.assert_array_equal(match.encode_for_old(after.encode(rows)), before.encode(rows))
        assert (match.inexact, match.keeps_places) == ((), before is after)
    assert match_columns(hashed, old).keeps_test_rows
    for other in (hashed, Columns(*old.columns, tokenizer=backbones.tokenizer(length=8))):
        assert [one.reason for one in match_columns(old, other).inexact] == [
            "the task no longer has the older version's tokenizer"
        ]
    assert [decode_row(new, x)["title"] for x in new.encode(rows)[:2]] == [TOKENS, GAP]


@pytest.fixture
def cloud(tmp_path):
    return FolderDeployment(tmp_path / "cloud")


@pytest.fixture
def deployment(cloud):
    found = Deployment(lambda: None, Notes(lambda _: None))
    found._session.federation = cloud.session.federation
    return found


def test_a_deployed_task_keeps_its_model_if_its_file_is_generated_again(deployment):
    for named, has_encoder in (("network", False), (None, False), ("minilm", True), (None, True)):
        deployment.import_data("notes", data="rows.csv", text_column="note", clients=2, model=named)
        assert describe_file() == (has_encoder, has_encoder)
        Path("notes.py").unlink()

"""A task with trees: its file, its `model.tflite`, and a forest in a changed task."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.common.reporter import Notes
from edgetrain.contracts import ClientSettings, RoundTerms
from edgetrain.datasets.tables.frames import convert_to_table
from edgetrain.errors import TaskInvalid, UsageError
from edgetrain.federated.auxiliary_tensors import drop_auxiliary_tensors
from edgetrain.federated.learners.base import Batch, Step
from edgetrain.federated.learners.registry import create_learner
from edgetrain.federated.learners.trees.learner import TreesLearner
from edgetrain.federated.protocol.features import find_reason_to_decline, list_required_features
from edgetrain.importing.tasks.proposals import open_or_generate_task
from edgetrain.inputs.tables.matching import find_columns
from edgetrain.inputs.tables.survey import Spread
from edgetrain.models.runtime import row_batches
from edgetrain.models.runtime.frozen import answers_of
from edgetrain.models.warm_start.carry import plan_carry
from edgetrain.models.warm_start.layers import CannotCarry
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.workers import without_workers

__all__ = ["without_workers"]  # a fixture

HEAT = 'Number("heat", 0.0, gaps=True)'
LINE = 'Category("line", [*"abcd"], gaps=True)'
AGE = 'Number("age", 0.3)'
QUICKLY = {"model": "trees", "rounds": 3, "progress": False, "processes": 1, "baselines": False}


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def draw_rows(count=400):
    rng = np.random.default_rng(0)
    rows = pd.DataFrame(rng.normal(size=(count, 3)).round(1), columns=["heat", "age", "noise"])
    rows["line"] = rng.choice([*"abcde", None], count)
    rows.loc[::7, "heat"] = np.nan
    return rows, 2 * rows.heat.fillna(2) + rows.age + 2 * rows.line.fillna("b").isin(["b", "c"])


def build_spec(columns=(LINE, HEAT, AGE), labels="pq", more="", version=1):
    Path("wear.py").write_text(
        "from edgetrain import Trees\nfrom edgetrain.tables import *\n"
        f"columns = Columns({', '.join(columns)})\nlabels = {tuple(labels)}\n"
        f"learner = Trees(depth=4, min_gain=0, version={version})\n{more}"
    )
    return build_program(get_task("wear.py")).spec


def encode(spec, rows):
    return find_columns(spec).encode(convert_to_table("rows", rows), alone=True)


def train(spec, model=None, rounds=6):
    rows, y = draw_rows()
    learner = create_learner(spec)
    y = y.to_numpy()[:, None] if spec.kind == "regression" else pd.qcut(y, len(spec.labels), labels=False)
    model = model or learner.make_initial_model()
    batch = Batch(encode(spec, rows), np.array(y, np.float32))
    for step in (Step(number + 1, 0) for number in range(rounds)):
        model = learner.compute_next_model(model, learner.compute_sums(model, batch, step).sums, step)
    return drop_auxiliary_tensors(model)


@pytest.mark.parametrize("version", [1, 2, 3])
@pytest.mark.parametrize(("labels", "more"), [("pq", ""), ("pqr", ""), ("p", 'kind = "regression"')])
def test_the_model_file_answers_as_the_learner_on_thresholds_gaps_and_unknown_words(labels, more, version):
    spec = build_spec(labels=labels, more=more, version=version)
    learner = create_learner(spec)
    model = train(spec, rounds=10)
    assert {*model["feature"]} == {0, 1, 2}
    assert model["missing_right"].any()
    model["threshold"][np.argmax(model["feature"] == 1)] = -1e-45
    x = np.tile(encode(spec, draw_rows()[0]), (3, 1))
    rng = np.random.default_rng(0)
    for at in (1, 2):
        edges = model["threshold"][model["feature"] == at]
        near = np.concatenate([edges, np.nextafter(edges, np.inf), np.nextafter(edges, -np.inf)])
        x[400:, learner.features[at].input] = rng.choice([0, -3e38, 3e38, *near[abs(near) > 1e-30]], 800)
    x[-50:, :4] = rng.normal(size=(50, 4)).round()
    for one in (model, learner.make_initial_model()):
        np.testing.assert_allclose(answers_of(learner.export(one), x), learner.infer(one, x), atol=1e-5)
        np.testing.assert_array_equal(answers_of(learner.export(one), x, in_place=True), learner.imitate_export(one)(x))


def test_many_numbers_are_predicted_in_batches_with_the_bits_of_single_rows(tmp_path, monkeypatch, caplog):
    monkeypatch.chdir(tmp_path)
    caplog.set_level("INFO", row_batches.__name__)
    rows = pd.DataFrame(np.random.default_rng(0).normal(size=(max(400, row_batches.MIN_ROWS), 2)), columns=["a", "b"])
    given = {"label_column": "y", "rounds": 12, "clients": 2, "processes": 1, "baselines": False, "progress": False}
    edgetrain.simulate("waves", data=rows.assign(y=np.sin(3 * rows.a) * rows.b), save="model", **given)
    together = edgetrain.predict("model", rows).values
    np.testing.assert_array_equal(together[:30], edgetrain.predict("model", rows[:30]).values)
    assert "row by row" not in caplog.text


@pytest.mark.parametrize(
    ("columns", "labels", "seen_as"),
    [
        (['Number("noise")', 'Number("age", -1.0, gaps=True)', HEAT, LINE.replace("abcd", "ecabd")], "rqp", {}),
        ([LINE, AGE], "qp", {"heat": 0.0}),
        ([AGE, HEAT], "pq", {"line": "unknown"}),
        ([LINE.replace("abcd", "acd"), HEAT, AGE], "pq", {"line": lambda rows: rows.line.replace("b", "unknown")}),
    ],
)
@pytest.mark.parametrize("versions", [(1, 1), (1, 2), (2, 3), (3, 3)])
def test_a_carried_forest_answers_as_before_and_gets_more_trees(columns, labels, seen_as, versions):
    old = build_spec(version=versions[0])
    new = build_spec(columns, labels, version=versions[1])
    rows = draw_rows()[0]
    rows.loc[::5, "age"] = np.nan
    model = train(old)
    learner = create_learner(new)
    carried = plan_carry(old, new).apply(model, learner.make_initial_model())
    before = create_learner(old).infer(model, encode(old, rows.assign(**seen_as)))
    after = learner.infer(carried, encode(new, rows))
    np.testing.assert_allclose(after[:, labels.index("q")] - after[:, labels.index("p")], before[:, 1], atol=1e-5)
    assert [labels[at] for at in after.argmax(1)] == ["pq"[at] for at in before.argmax(1)]
    grown = train(new, carried, 3)
    assert len(grown["roots"]) > len(model["roots"])
    assert {*learner.infer(grown, encode(new, rows)).argmax(1)} == {*range(len(labels))}


def test_version_2_starts_from_version_1_but_not_the_other_way_round():
    old = build_spec()
    new = build_spec(version=2)
    model = train(old)
    learner = create_learner(new)
    x = encode(new, draw_rows()[0])
    carried = plan_carry(old, new).apply(model, learner.make_initial_model())
    assert [*carried] == [one.name for one in new.weights]
    np.testing.assert_array_equal(learner.infer(carried, x), create_learner(old).infer(model, x))
    with pytest.raises(CannotCarry, match="a later version, and the task now has version 1"):
        plan_carry(new, old)


def test_the_version_is_named_in_the_program_and_later_ones_are_required_of_clients():
    for version, wanted in ((1, []), (2, ["trees_2"]), (3, ["trees_3"])):
        learner = build_spec(version=version).learner
        terms = RoundTerms.model_construct(settings=ClientSettings(), learner=learner)
        assert learner.settings["version"] == version
        assert [name for name in list_required_features(terms) if name.startswith("trees_")] == wanted
        assert find_reason_to_decline(list_required_features(terms)) is None


def test_trees_start_only_from_trees():
    spec = build_spec()
    assert not plan_carry(spec, build_spec(more="learner = Trees(depth=2, version=1)")).changes
    with pytest.raises(CannotCarry, match="it has a network, and the task now has trees"):
        plan_carry(spec.model_copy(update={"learner": None}), spec)


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("def model(): ...", "trees do not use `model`"),
        ("client = None", "trees do not use `client`"),
        ('loss = "huber"', "trees minimise mean_squared_error"),
        ("del columns", "trees need `columns`"),
        ("learner = Trees(depth=0)", "line 6.*depth"),
    ],
)
def test_what_trees_would_ignore_is_refused(line, words):
    with pytest.raises(TaskInvalid, match=words):
        build_spec(more=line)


@pytest.mark.parametrize(
    ("task", "data", "words"),
    [("digits", None, "already has another model"), ("new", edgetrain.DataOptions(images="."), "in place of images=")],
)
def test_trees_are_only_for_new_tasks_from_tables(task, data, words):
    with pytest.raises(UsageError, match=words):
        edgetrain.simulate(task, data=data, **QUICKLY)


def test_any_division_gives_the_same_file_and_forest_and_the_report_ranks_the_columns():
    rows, y = draw_rows()
    first = edgetrain.simulate("first", data=(rows, y), clients=3, **QUICKLY)
    rows = rows.assign(label=y).sort_values("label")
    second = edgetrain.simulate("second", data={"low": rows[:90], "high": rows[90:]}, **QUICKLY)
    assert Path("first.py").read_text() == Path("second.py").read_text()
    np.testing.assert_equal(dict(first.weights), dict(second.weights))
    assert [*first.importance][::3] == ["heat", "noise"]
    assert f'heat</th><td class="number">{100 * first.importance["heat"]:.1f}' in first.report
    with pytest.raises(UsageError, match="task first has trees"):
        first.keras_model()


def test_arrays_are_tables_with_gaps():
    rows, y = draw_rows()
    x = rows.assign(line=1.0)[["line", "heat", "age"]].to_numpy()
    y = np.where(y > 1, 7, 3)
    data = {"data": [(x[:150], y[:150]), (x[150:300], y[150:300])], "test": (x[300:], y[300:])}
    new, again = (edgetrain.simulate("arrays", **data, kind="classification", **QUICKLY) for _ in range(2))
    right = np.mean(np.array(new.predict(x[300:]).classes, int) == y[300:])
    assert right == pytest.approx(again.history["accuracy"][-1])
    assert right > 0.8


@pytest.mark.parametrize(
    "edit", ['class_thresholds = {"worn": 0.125}', 'class_weight = "balanced"', 'class_weight = {"worn": 0}']
)
def test_a_task_that_is_named_after_another_keeps_its_edits(edit):
    rows, y = draw_rows()
    frames = {"all": rows.assign(state=np.where(y > 1, "worn", "ok"))}
    options = edgetrain.DataOptions(label_column="state", ignore_column="noise")
    with open_or_generate_task("wear", options, frames=frames, model="trees"), Path("wear.py").open("a") as file:
        file.write(f'{edit}\nmetrics = ("auc",)\n')
    with open_or_generate_task("wear_trees", edgetrain.DataOptions(), frames=frames, model="trees") as task:
        derived, edited = (
            build_program(one).spec.model_dump(exclude={"task", "title"}) for one in (task, get_task("wear"))
        )
    assert derived == edited


@pytest.mark.tensorflow
@pytest.mark.parametrize(
    ("edit", "thresholds"),
    [
        ('class_weight = {"ok": 0.521, "worn": 12.5}', {"ok": 0.96, "worn": 0.04}),
        ('class_weight = {"worn": 3}\nclass_thresholds = {"worn": 0.25}', {"ok": 0.9, "worn": 0.1}),
        ('class_weight = {"worn": 1000}', {"ok": 0.99, "worn": 0.001}),
    ],
)
def test_trees_get_thresholds_for_the_class_weights_of_an_earlier_file(edit, thresholds):
    rows, y = draw_rows()
    frames = {"all": rows.assign(state=np.where(y > 1, "worn", "ok"))}
    options = edgetrain.DataOptions(label_column="state")
    with open_or_generate_task("wear", options, frames=frames, model="network"), Path("wear.py").open("a") as file:
        file.write(f"{edit}\n")
    said = []
    with open_or_generate_task("wear_trees", options, Notes(said.append), frames, model="trees") as task:
        assert (task.class_weight, task.class_thresholds) == (None, thresholds)
    note = "The new task gets `class_thresholds` for the `class_weight` of wear, so that its probabilities are true."
    assert note in said


@pytest.mark.tensorflow
@pytest.mark.parametrize(
    ("options", "model", "words"),
    [
        ({}, None, "boosted trees (use --model network to change it)"),
        ({}, "trees", "boosted trees, as --model says"),
        ({"text_column": "remark"}, "hashing", "hashing, a small network on hashed words, as --model says"),
        ({"bounds": {"size": (0, 50)}, "classes": ["ok", "worn"]}, None, "a network, which private runs need"),
    ],
)
def test_only_a_new_task_names_its_model(options, model, words):
    states = ["ok", "worn"] * 25
    frames = {"all": pd.DataFrame({"size": np.arange(50) * 7 % 50 / 2, "remark": "it hums", "state": states})}
    frames["all"].loc[::3, "remark"] = "it rattles a lot"
    given = edgetrain.DataOptions(label_column="state", **options)
    said = []
    for _ in range(2):
        with open_or_generate_task("wear", given, Notes(said.append), frames, model=model) as task:
            assert (task.learner is not None) == words.startswith("boosted trees")
    assert " ".join(said).count(f"The model is {words}") == 1


def test_a_mean_between_two_roundings_does_not_depend_on_the_division():
    for numbers in np.random.default_rng(0).normal(0, 2, (20, 200)).round(1):
        spreads = [Spread() for _ in range(5)]
        for clients, spread in enumerate(spreads, 1):
            for part in np.array_split(numbers, clients):
                spread.add(part)
        assert len({repr(spread.scale) for spread in spreads}) == 1


def test_advised_trees_reach_their_figure_and_are_advised_only_if_better(monkeypatch):
    """A forest without a split plays the poor network, which would need TensorFlow."""
    monkeypatch.setattr("edgetrain.contracts.TaskSpec.has_table_defaults", True)
    monkeypatch.setattr(TreesLearner, "rounds", 5)
    options = QUICKLY | {"task": "poor", "data": draw_rows(), "clients": 1, "rounds": 1, "baselines": True}
    (advice,) = edgetrain.simulate(**options).baselines.advice
    assert advice.options == {"rounds": None, "task": "poor_trees", "model": "trees"}
    result = edgetrain.simulate(**options | advice.options)
    stated = float(advice.text.partition("error is ")[2].partition(",")[0])
    assert stated == pytest.approx(result.history["mean_absolute_error"][-1], abs=0.005)
    assert not result.baselines.advice

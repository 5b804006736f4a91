"""Test sets of whole clients, their intervals, and the caveats about lacking classes."""

from dataclasses import replace

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.common.reporter import SILENT
from edgetrain.contracts import TensorSpec
from edgetrain.datasets.from_options import open_named_data
from edgetrain.datasets.holdout.neighbours import are_ordered
from edgetrain.datasets.holdout.whole_clients import ClientChoice
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import UsageError
from edgetrain.federated import weights
from edgetrain.importing.client_data import store_clients
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.findings import findings_in
from edgetrain.models.evaluation.lacking_classes import name_lacking_classes
from edgetrain.models.evaluation.verdicts import verdict_of
from edgetrain.models.runtime.metrics.assessing import assess_answers
from edgetrain.models.scoring.intervals import DOUBT, SKEW, Z, estimate_share
from edgetrain.operating.erasure.successors import store_successor
from edgetrain.tables import Columns, Number
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes import coco
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.programs import SPEC
from tests.helpers.fakes.tasks import edited

TASK = edited(("0", "1"), x=TensorSpec(name="x", shape=(2,))).changed(columns=Columns(Number("who"), Number("drift")))
NOISE = np.random.default_rng(0).normal(size=(400, 4))
RUNS = np.arange(400) // 50 % 2
LOGS = {
    name: pd.DataFrame({"who": at, "drift": NOISE[:, at].cumsum(), "label": RUNS})
    for at, name in enumerate(["a", "b", "c", "St. Anna"])
}
ARRAYS = {name: (log.to_numpy()[:, :2], RUNS) for name, log in LOGS.items()}
ABC = SPEC.model_copy(update={"labels": ("a", "b", "c")})


def store(federation=None, **given):
    with task_and_data(gather_arguments(task=TASK, **given), SILENT) as (task, source):
        return store_clients(federation or memory_federation(), task, source, test_examples=100)


@pytest.mark.parametrize("form", ["frames", "arrays", "csv", "npz"])
def test_logs_are_tested_on_later_rows_or_on_whole_clients(form, tmp_path):
    for name, (x, y) in ARRAYS.items():
        LOGS[name].to_csv(tmp_path / f"{name}.csv", index=False)
        np.savez(tmp_path / f"{name}.npz", x=x, y=y)
    data = {"frames": LOGS, "arrays": ARRAYS}.get(form) or DataOptions(**{form: tmp_path})
    assert [one.num_examples for one in store(data=data).clients] == [300] * 4
    index = store(federation := memory_federation(), data=data, test_clients="b, St. Anna")
    assert [(one.client, one.num_examples) for one in index.clients] == [("a", 400), ("c", 400)]
    assert index.caveats == ()
    if isinstance(data, DataOptions):  # as `evaluate` reads them
        assert len([*(source := open_named_data(replace(data, test_share=0), owner="me").source(TASK))]) == 1
        assert source.origins["train"] == [(f"{name}.{form}", 400) for name in sorted(LOGS)]
    for one, wanted in ((index, {1, 3}), (store_successor(federation, index, "b"), {3})):
        who = weights.decode(federation.data.get(one.test.key))["x"][:, 0].tolist()
        assert {*who} == wanted
        assert len({*zip(who, one.test_row_clients, strict=True)}) == len({*one.test_row_clients}) == len(wanted)


@pytest.mark.parametrize("data", [LOGS["a"], ARRAYS["a"]])
def test_a_log_is_recognised_before_it_is_divided(data):
    assert any("Neighbouring examples" in note for note in store(data=data, clients=20).notes)
    with pytest.raises(UsageError, match="needs real clients"):
        store(data=data, test_clients=0.2)


def test_the_seed_decides_which_clients_are_tested():
    def list_training_clients(seed):
        return tuple(one.client for one in store(data=ARRAYS, test_clients=0.25, seed=seed).clients)

    chosen = [list_training_clients(seed) for seed in range(6)]
    assert len(set(chosen)) > 1
    assert list_training_clients(3) == chosen[3]


def test_images_of_a_test_client_neither_train_nor_validate(tmp_path):
    coco.write(tmp_path / "boxes")
    for at, name in enumerate(["north/0", "north/1", "south/0", "south/1"]):
        (folder := tmp_path / "classes" / name).mkdir(parents=True)
        (folder / "it.jpg").write_bytes(coco.jpeg(8, 8, (60 * at, 0, 0)))
    for task, named in (
        (get_task("detection").changed(validation_share=0.5), {"coco": tmp_path / "boxes"}),
        (edited(("0", "1"), x=TensorSpec(name="x", shape=(8, 8, 3))), {"images": tmp_path / "classes"}),
    ):
        source = DataOptions(**named, test_clients=0.01).data(task, 0)
        parts = [part for part in source.read_parts() if part.held_out or part.client in source.test_clients]
        assert [(part.split, len(part.y)) for part in parts] == [("test", 2)]
        with pytest.raises(UsageError, match="needs real clients"):
            DataOptions(**named, clients=2, test_clients=0.01).data(task, 0)


@pytest.mark.parametrize(
    ("given", "sentence"),
    [
        ("a,z", "names z, but"),
        ([*LOGS], "leaves no client"),
        *((bad, "expected a share") for bad in (1.0, 2, "", "0%")),
    ],
)
def test_a_bad_choice_is_refused(given, sentence):
    with pytest.raises(UsageError, match=sentence):
        store(data=ARRAYS, test_clients=given)


def test_a_detector_gets_an_interval_over_its_cameras():
    objects = np.tile(np.float32([0, 0.1, 0.1, 0.5, 0.5, 0]), (8, 1, 1))
    box = Detection(0, 0.9, 0.1, 0.1, 0.5, 0.5)
    alike, unlike = (
        findings_in([[box], []] * 4, objects, ["a"], 0.5, clients) for clients in ([0] * 4 + [1] * 4, [0, 1] * 4)
    )
    # Two cameras that differ completely are worth two examples. Two that agree are worth more, but may agree by chance.
    assert unlike.interval == pytest.approx(estimate_share(unlike.ap50, 2), abs=0.01)
    assert unlike.interval[0] < alike.interval[0] < 0.3 < 0.7 < alike.interval[1] < unlike.interval[1]
    assert (alike.clients, alike.sources) == (2, 2)


def test_new_clients_move_no_client_from_training_to_the_test():
    choice = ClientChoice.parse("20%", 3)
    trained = set()
    for count in range(3, 200):
        chosen = choice.choose(clients := {*map(str, range(count))})
        assert chosen
        assert not chosen & trained
        trained |= clients - chosen
    assert 25 < len(chosen) < 55


@pytest.mark.parametrize("key", ["class", "number", "column"])
def test_a_sorted_table_is_no_log(key):
    x = NOISE + 2 * NOISE[:, :1]
    y = x.sum(1) if key == "number" else (x.sum(1) > 0).astype(int)
    order = np.argsort(x[:, 0] if key == "column" else y)
    assert not are_ordered(x[order], y[order])


@pytest.mark.parametrize("count", [4, 6, 30])
@pytest.mark.parametrize("kind", ["classification", "multilabel", "regression"])
def test_the_interval_of_equal_clients_follows_from_the_t_interval_of_their_scores(kind, count):
    is_right = np.arange(100) < np.linspace(30, 70, count)[:, None]
    answers = (
        np.eye(3)[1 - is_right.ravel()] if kind == "classification" else is_right.reshape(-1, 1).repeat(3, 1) * 1.0
    )
    labels = (
        np.zeros(len(answers), int) if kind == "classification" else np.full(answers.shape, float(kind == "multilabel"))
    )
    spec = ABC.model_copy(update={"kind": kind})
    scores = is_right.mean(1)
    found = assess_answers(spec, {}, labels, answers, clients=np.arange(count).repeat(100).tolist())
    margin = stats.t.ppf(0.975, count - 1) * stats.sem(scores)
    wanted = scores.mean() - margin, scores.mean() + margin * (1 + SKEW * margin / scores.mean())
    if kind != "regression":  # the examples that would give this margin, with some doubt
        spread = count * scores.mean() * (1 - scores.mean())
        wanted = estimate_share(scores.mean(), count * (spread + DOUBT) / ((margin / Z * count) ** 2 + DOUBT))
    assert next(iter(found.intervals.values())) == pytest.approx(wanted, abs=3e-4)
    assert f"of {count} clients" in verdict_of({}, found, is_federated=True).summary
    assert assess_answers(spec, {}, labels, answers, clients=[0] * len(labels)).intervals == {}


@pytest.mark.parametrize(
    ("labels", "untrained", "caveat", "advice"),
    [
        ([0, 1, 2] * 3, ["b"], "No training example has b", "Add training examples of b"),
        ([0] * 9, [], "lacks 2 of the 3 classes (b, c)", "choose another test set"),
    ],
)
def test_lacking_classes_are_named_and_more_rounds_are_not_advised(labels, untrained, caveat, advice):
    found = assess_answers(ABC, {}, np.array(labels), np.eye(3)[[0] * 9])
    verdict = verdict_of({}, name_lacking_classes(found, ABC.labels, untrained), is_federated=True)
    assert caveat in verdict.summary
    assert advice in verdict.advice
    assert "rounds" not in verdict.advice


@pytest.mark.parametrize("categories", [5, 400])
@pytest.mark.parametrize("is_shuffled", [False, True])
def test_repeated_events_are_noticed_among_any_number_of_one_hot_inputs(categories, is_shuffled):
    draws = np.random.default_rng(0)
    events = np.arange(1000).repeat(3)
    if is_shuffled:
        draws.shuffle(events)
    x = np.hstack([np.eye(categories)[draws.integers(categories, size=1000)] for _ in range(2)])
    assert are_ordered(x[events], draws.integers(2, size=1000)[events]) == (not is_shuffled)

"""A trainer's metrics: exact ones from the answers of `predict`, and means over clients from `evaluate`."""

import tracemalloc
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pytest
from scipy.special import expit, softmax
from sklearn import metrics as sk

import edgetrain
from edgetrain.errors import ModelDiverged, TaskInvalid
from edgetrain.federated.protocol.features import list_program_features
from edgetrain.federated.sums.wide_sums import BITS
from edgetrain.models.runtime.metrics.evaluation import evaluate
from edgetrain.models.runtime.metrics.tallies import contradiction_in, examples_of, metrics_of, tally_of
from edgetrain.models.runtime.own_data import Reader
from edgetrain.models.runtime.trainers import answers as answering
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.files.loading import task_of_file
from tests.helpers.fakes.programs import SPEC
from tests.helpers.fakes.reading import IN_FOLDER

HEAD = """import numpy as np
from edgetrain.contracts import TensorSpec
initial_weights = lambda: {"w": np.ones(1, np.float32)}
"""
#: Its data are the batches that it answers with.
READING = """from tests.helpers.fakes.reading import IN_FOLDER
read = lambda folder: IN_FOLDER[folder]
train = lambda weights, data: weights
def predict(weights, data):
    yield from data
"""
ARRAYS = """example_shape, labels = (4, 4), ("background", "organ")
y = (TensorSpec(name="y", shape=(4, 4)),)
train = lambda weights, x, y: weights
"""
PREDICT = "def predict(weights, x):\n    return 1 / (1 + np.exp(-x))\n"
WEIGHTS = {"w": np.ones(1, np.float32)}
RNG = np.random.default_rng


def program_of(folder: Path, source: str):
    (file := folder / "toy.py").write_text(HEAD + source)
    built = load_or_build(task_of_file(file))
    return load_program(built.files["trainer.tar.gz"], built.spec)


def tally_for(program, folder: Path, batches: Sequence) -> np.ndarray:
    IN_FOLDER[folder] = list(batches)
    (data,) = program.read({"test": folder}, Reader("one"))
    return tally_of(program, WEIGHTS, data, {})


def measured(folder: Path, settings: str, *clients: Sequence) -> dict[str, float]:
    program = program_of(folder, READING + settings)
    total = sum(tally_for(program, folder, batches) for batches in clients)
    assert contradiction_in(program.spec, total) is None
    return metrics_of(program.spec, total)


def make_images(classes: int) -> list[tuple[np.ndarray, np.ndarray]]:
    """Return logits and masks in batches of different shapes. The first has only background."""
    rng = RNG(0)
    batches = []
    for most, shape in ((1, (2, 5, 7)), (classes, (1, 9, 3)), (classes, (3, 2, 2)), (classes, (4, 8, 8))):
        masks = rng.integers(most, size=shape)
        batches.append((np.eye(classes)[masks] + rng.normal(size=(*shape, classes)), masks))
    return batches


@pytest.fixture
def small_pieces(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(answering, "PIECE", 100)


@pytest.mark.usefixtures("small_pieces")
@pytest.mark.parametrize(
    ("classes", "form"),
    [
        (3, lambda logits: logits),
        (3, lambda logits: softmax(logits, -1)),
        (2, lambda logits: expit(logits[..., 1] - logits[..., 0])),
        (2, lambda logits: expit(logits[..., 1] - logits[..., 0])[:, None]),
    ],
)
def test_a_segmentation_gets_the_metrics_of_all_clients_pixels(tmp_path: Path, classes: int, form) -> None:
    batches = make_images(classes)
    given = [(form(logits), masks) for logits, masks in batches]
    settings = f"labels, metrics = range({classes}), ['dice', 'iou', 'accuracy', 'auc']"
    found = measured(tmp_path, settings, given[:1], given[1:])
    chances = np.concatenate([softmax(logits, -1).reshape(-1, classes) for logits, _ in batches])
    truth = np.concatenate([masks.reshape(-1) for _, masks in batches])
    chosen = chances.argmax(1)
    auc = sk.roc_auc_score(truth, chances if classes > 2 else chances[:, 1], multi_class="ovr")
    assert found.pop("auc") == pytest.approx(auc, abs=0.003)
    assert found == pytest.approx(
        {
            "loss": sk.log_loss(truth, chances),
            "dice": sk.f1_score(truth, chosen, labels=range(1, classes), average="macro"),
            "iou": sk.jaccard_score(truth, chosen, labels=range(1, classes), average="macro"),
            "accuracy": sk.accuracy_score(truth, chosen),
        },
        rel=1e-9,
    )


@pytest.mark.usefixtures("small_pieces")
def test_numbers_and_several_labels(tmp_path: Path) -> None:
    truth = RNG(0).normal(1000, 3, (300, 2))
    said = truth + RNG(1).normal(size=truth.shape)
    found = measured(
        tmp_path, "kind, labels = 'regression', ['a', 'b']", [(said[:9], truth[:9])], [(said[9:], truth[9:])]
    )
    expected = (sk.mean_squared_error, sk.mean_absolute_error, sk.r2_score)
    assert list(found.values()) == pytest.approx([metric(truth, said) for metric in expected], rel=1e-9)
    found = measured(tmp_path, "kind, labels = 'multilabel', ['a', 'b']", [(expit(said - 1000), truth > 1000)])
    assert found["f1_score"] == pytest.approx(sk.f1_score(truth > 1000, said > 1000, average="macro"))


@pytest.mark.usefixtures("small_pieces")
def test_a_tally_of_many_pieces_can_be_added_as_often_as_any(tmp_path: Path) -> None:
    numbers = RNG(0).normal(size=(2, 3000))
    tally = tally_for(program_of(tmp_path, READING + "kind = 'regression'"), tmp_path, [tuple(numbers)])
    assert abs(tally).max() < 2**BITS


def test_ignored_labels_do_not_count(tmp_path: Path) -> None:
    program = program_of(tmp_path, READING + "labels = range(2)")
    tally = tally_for(program, tmp_path, [([[0.9, np.nan, 0.8]], [[1, -100, 0]])])
    assert metrics_of(program.spec, tally) == pytest.approx({"loss": -np.log([0.9, 0.2]).mean(), "accuracy": 0.5})
    assert not tally_for(program, tmp_path, [([0.9], [-100])]).any()


def test_evaluate_adds_the_loss_and_means_and_then_classes_are_enough(tmp_path: Path) -> None:
    settings = """labels, metrics = range(3), ["dice", "size_score"]
evaluate = lambda weights, data: {"loss": 2.0, "size_score": len(data[0][0])}
"""
    found = measured(tmp_path, settings, [([0, 1, 2], [0, 1, 1])], [([2], [2])])
    assert found == pytest.approx({"loss": 2, "dice": 2 / 3, "size_score": (3 * 3 + 1) / 4})
    assert program_of(tmp_path, READING + settings).spec.evaluated == ("loss", "size_score")
    assert program_of(tmp_path, READING + "labels = range(3)").spec.evaluated == ()


def test_memory_does_not_grow_with_the_answers_and_a_buffer_may_be_reused(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(answering, "PIECE", 2**13)
    source = """labels = range(2)
def predict(weights, data):
    answers, masks = np.zeros((1, 50, 50)), np.ones((1, 50, 50), np.int64)
    for number in range(1000):
        answers[:] = number % 4 == 0
        yield answers, masks
"""
    program = program_of(tmp_path, READING + source)
    tracemalloc.start()
    try:
        tally = tally_for(program, tmp_path, [None])
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert (metrics_of(program.spec, tally)["accuracy"], examples_of(tally)) == (0.25, 1)
    assert peak < 4e6, "all answers have 20 MB"


@pytest.mark.parametrize(
    ("settings", "batches", "message"),
    [
        ("", [(np.zeros((2, 3, 5, 5)), np.zeros((2, 5, 5)))], r"expected .* \[2, 5, 5, 3\] .*movedim"),
        ("", [(np.zeros((4, 2)), np.zeros(4))], r"answers \[4, 2\] for the labels \[4\]"),
        ("", [(np.zeros((1, 3)), [255])], "holds 255: expected whole numbers from 0 to 2, or -100"),
        ("", [(np.zeros((1, 3)), ["cat"])], "labels as text"),
        ("", [([[0, 1], [0]], [0, 1])], "answers that are not an array"),
        ("", [np.zeros((2, 3))], r"expected \(answers, labels\)"),
        ("", [([1, 2], [1, 2])], "from which the loss does not follow"),
        ("metrics = ['auc']", [([1, 2], [1, 2])], "from which auc does not follow"),
        ("evaluate = lambda weights, data: {'loss': 1}", [([1, 3], [1, 2])], "answers of which one holds 3"),
        ("", [(np.eye(3), [0, 1, 2]), ([1], [1])], "another kind of answers"),
        ("", [(np.eye(3)[[0] * 33], [0] * 33), (np.ones((1, 3)), [1])], "probabilities, and later other scores"),
        ("labels = range(2)", [([2.5, 0.5], [1, 0])], "the answer 2.5: .* apply a sigmoid"),
        ("labels = range(2)", [(np.eye(2), np.eye(2))], "a column for each class"),
        ("kind = 'multilabel'", [(np.zeros((3, 4)), np.zeros((3, 4)))], "whose last axis has the file's 3"),
        ("predict = lambda weights, data: iter(())", [0], "no batch"),
        ("def predict(weights, data):\n    yield 1 / 0", [0], "line 11: predict fails: ZeroDivisionError"),
        ("evaluate = lambda weights, data: np.ones((4, 3))", [0], "name it `predict`"),
        ("evaluate = lambda weights, data: {'loss': 1, 'accuracy': 1}", [0], "accuracy, which is computed"),
    ],
)
@pytest.mark.usefixtures("small_pieces")
def test_what_cannot_be_measured_is_refused(tmp_path: Path, settings: str, batches: list, message: str) -> None:
    with pytest.raises(TaskInvalid, match=f"toy.py.*{message}"):
        measured(tmp_path, f"labels = range(3)\n{settings}", batches)


@pytest.mark.parametrize("answers", [[np.nan, 0.5], [[np.nan, 1], [0, 1]], [[np.inf, 1], [0, 1]]])
def test_answers_that_are_not_finite_are_a_diverged_model(tmp_path: Path, answers: list) -> None:
    with pytest.raises(ModelDiverged, match="predict returns NaN or an infinite"):
        measured(tmp_path, "labels = range(2)", [(answers, [0, 1])])


def test_arrays_with_a_class_for_each_pixel(tmp_path: Path) -> None:
    x = RNG(0).normal(size=(30, 4, 4)).astype(np.float32)
    y = (x + RNG(1).normal(size=x.shape) > 1).astype(int)
    program = program_of(tmp_path, ARRAYS + PREDICT + "metrics = ['dice', 'auc']")
    expected = {"dice": sk.f1_score(y.ravel(), x.ravel() > 0), "auc": sk.roc_auc_score(y.ravel(), x.ravel())}
    expected["loss"] = sk.log_loss(y.ravel(), expit(x.ravel()))
    assert evaluate(program, WEIGHTS, x, {"y": y}) == pytest.approx(expected, rel=1e-5)
    total = sum(tally_of(program, WEIGHTS, x[part], {"y": y[part]}) for part in (slice(7), slice(7, None)))
    assert metrics_of(program.spec, total) == pytest.approx(expected, abs=0.003)
    result = edgetrain.simulate(tmp_path / "toy.py", data={"a": (x, y)}, test=(x, y), rounds=1, progress=False)
    assert (result.run.model.metrics, result.client_means) == (pytest.approx(expected, rel=1e-5), ())


@pytest.mark.parametrize(
    ("source", "message"),
    [
        (READING, "has predict and no labels"),
        (READING + "kind, metrics = 'regression', ['dice']", "dice, which does not follow"),
        (ARRAYS + PREDICT + "metrics = ['own_score']", "or an evaluate that returns it"),
        (ARRAYS + "predict = lambda weights, x, y: x", r"expected predict\(weights, x\)"),
        (ARRAYS, "has no function evaluate: .* or predict"),
        (ARRAYS + PREDICT + "kind = 'multilabel'", "y has the shape"),
        (ARRAYS + PREDICT + "y = TensorSpec(name='masks', shape=(4, 4))", "expected y = "),
        (ARRAYS + PREDICT + "x = TensorSpec(name='x', shape=(3,))", "x has another shape"),
        (READING + "labels, y = range(2), TensorSpec(name='y', shape=(3,))", "y has no effect"),
    ],
)
def test_a_declaration_has_its_effect_or_is_refused(tmp_path: Path, source: str, message: str) -> None:
    with pytest.raises(TaskInvalid, match=message):
        program_of(tmp_path, source)


def test_a_file_may_use_these_names_for_its_own_things(tmp_path: Path) -> None:
    source = """class_weight, y = [1, 3], np.zeros(3)
def evaluate(weights, x, y):
    return {"loss": class_weight[0], "%s": (predict(weights, x) == y).mean()}
"""
    spec = program_of(tmp_path, ARRAYS + PREDICT + source % "accuracy").spec
    assert (spec.predicts, spec.steps, spec.evaluated) == (False, (), ("loss", "accuracy"))
    assert "predicts" not in spec.model_dump_json()
    spec = program_of(tmp_path, ARRAYS + PREDICT + source % "own_score" + "metrics = ['f1', 'own_score']").spec
    assert (spec.predicts, spec.evaluated) == (True, ("loss", "own_score"))


def test_earlier_clients_get_no_task_with_a_metric_that_they_do_not_know() -> None:
    assert list_program_features(SPEC.model_copy(update={"metrics": ("accuracy", "iou")})) == ("task_format_2", "dice")

"""Notes on outliers, counts and references."""

import math
from collections import Counter

import numpy as np
import pytest
from PIL import Image

from edgetrain import keys, limits
from edgetrain.cloud.registry import stage_files
from edgetrain.exporting.saved_files import update_model_folder
from edgetrain.federated.fleet.coverage import list_outside
from edgetrain.federated.fleet.histograms import add_counts, compute_edge, list_differences
from edgetrain.inputs import Images, Sound, Windows
from edgetrain.inputs.images import encode as image_encoding
from edgetrain.inputs.registry import get_kind
from edgetrain.models.detection.detections import Detection
from edgetrain.models.inference.answers import join_answers
from edgetrain.models.inference.outliers import round_outwards
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.raw_inputs import name_reference_columns
from edgetrain.models.inference.reading import read_body
from edgetrain.models.inference.references import sample_reference
from edgetrain.sdk.models.predicting import predict
from edgetrain.tables import Category, Columns, Date, Number, Text
from tests.helpers.fakes.echoes import detections
from tests.helpers.fakes.predictors import spec_for, use_matrices, write_version

HOUSES = Columns(Number("lat", 47.5, 0.14), Number("shore", 0.005, 0.07053), Number("lot", 100, 10))
FAR = "is far outside the training data"


@pytest.fixture
def load(tmp_path, monkeypatch):
    """Returns the predictor of a linear model, with a reference if it gets test examples."""
    use_matrices(monkeypatch)

    def load_version(spec, test=None, matrix=None):
        matrix = np.eye(spec.x.size, len(spec.labels) * math.prod(spec.steps)) if matrix is None else matrix
        folder = write_version(tmp_path / "model", spec, matrix)
        if test is not None:
            reference = sample_reference(spec, test, lambda x: x.reshape(len(x), -1) @ matrix)
            (folder / keys.REFERENCE_FILE).write_text(reference.model_dump_json())
        return Predictor(folder)

    return load_version


def describe_table(columns, labels=("price",), kind="regression"):
    return spec_for((columns.width,), labels, kind, table_columns=columns.to_json())


def make_houses(count=200, large_lots=10):
    x = np.column_stack([np.linspace(47.16, 47.78, count), np.zeros(count), np.linspace(85, 115, count)])
    x[:large_lots, 2] = 276.5
    return x.astype(np.float32)


def ask(predictor, text):
    return predictor.predict(read_body(predictor, text.encode(), "text/csv"), count=True)


def tabulate(counts):
    return {(one.subject, one.name): one.categories or one.bins for one in counts.histograms}


def test_a_note_names_column_range_first_row_and_number(load):
    answers = ask(load(describe_table(HOUSES), make_houses()), "lat,shore,lot\n47.5,0,99\n0,1,99\n90,0,99\n")
    assert answers.reply()["notes"] == [f"lat {FAR} (about 47.1 to 47.8 in a sample): the body, line 3 and 1 more"]


@pytest.mark.parametrize(
    ("row", "with_reference", "without"),
    [
        ((48.33, 0, 100), [], []),
        ((48.35, 0, 100), ["lat"], []),
        ((46.09, 0, 100), ["lat"], ["lat"]),
        ((47.5, 1, 100), [], []),
        ((47.5, 2, 100), ["shore"], ["shore"]),
        ((47.5, 0, 394), [], ["lot"]),
        ((47.5, 0, 396), ["lot"], ["lot"]),
    ],
)
def test_an_outlier_is_far_from_both_mean_and_range(load, row, with_reference, without):
    for test, expected in ((None, without), (make_houses(), with_reference)):
        assert [one.name for one in load(describe_table(HOUSES), test).predict(np.array([row])).outliers] == expected


def test_a_note_ignores_the_extremes_in_an_earlier_reference(load, tmp_path):
    reference = load(describe_table(HOUSES), make_houses(large_lots=1)).reference
    earlier = reference.model_copy(update={"ranges": {"lot": (80, 280)}})
    (tmp_path / "model" / keys.REFERENCE_FILE).write_text(earlier.model_dump_json())
    answers = ask(Predictor(tmp_path / "model"), "lat,shore,lot\n47.5,0,200\n")
    assert answers.notes == (f"lot {FAR} (about 80 to 120 in a sample): the body, line 2",)


def test_without_a_reference_only_stated_deviations_give_notes(load):
    columns = Columns(Number("wet", 0.5, 0.011), Number("bare"), Number("filled", 5), Date("day", ["year"], 14, 0.1))
    assert ask(load(describe_table(columns)), "wet,bare,filled,day\n0,900,900,2090-01-01\n").notes == (
        (
            "wet is far outside the task's usual values (0.46 to 0.54 is within 3 standard deviations of their mean): "
            "the body, line 2"
        ),
    )


def test_files_and_batches_share_one_note(load, tmp_path):
    predictor = load(describe_table(HOUSES), make_houses())
    files = [tmp_path / "a.csv", tmp_path / "b.csv"]
    for file in files:
        file.write_text("lat,shore,lot\n47.5,0,99\n0,0,99\n")
    assert predict(tmp_path / "model", files).notes == (
        f"lat {FAR} (about 47.1 to 47.8 in a sample): {files[0]}, line 3 and 1 more",
    )
    joined = join_answers([ask(predictor, "lat,shore,lot,id\n0,0,99,1\n")] * 3)
    assert [note.rpartition(": ")[2] for note in joined.notes] == ["the body", "the body, line 2 and 2 more"]
    assert joined.counts.answers == 3


def test_a_reference_replaces_a_mean_that_the_data_have_left(load):
    moved = make_houses() * [14.5, 1, 1]
    assert list_outside(load(describe_table(HOUSES)).predict(moved, count=True).counts)[0].name == "lat"
    answers = load(describe_table(HOUSES), moved).predict(moved, count=True)
    assert (answers.notes, list_outside(answers.counts)) == ((), [])


def test_each_kind_of_column_is_counted_without_a_cells_text(load):
    columns = Columns(
        Number("heat", 10, 2, gaps=True),
        Number("on", 0.5, 0.5),
        Category("line", ["A", "B"]),
        Date("day", ["weekday"], gaps=True),
        Text("says", 512),
    )
    text = "heat,on,line,day,says\n12,yes,B,2024-01-01,it is ok\n,no,secret,,no\n-10,yes,B,,no\n"
    assert tabulate(ask(load(describe_table(columns, ("hot", "cold"), "classification")), text).counts) == {
        ("answer", ""): {"hot": 2, "cold": 1},
        ("confidence", ""): {12: 3},
        ("column", "heat"): {4: 1, 0: 1, -12: 1},
        ("gaps", "heat"): {"filled": 2, "empty": 1},
        ("column", "on"): {"0": 1, "1": 2},
        ("column", "line"): {"B": 2, "(unknown)": 1},
        ("gaps", "day"): {"filled": 1, "empty": 2},
        ("column", "length of says"): {7: 1, 4: 2},
    }


def test_bins_agree_with_numpy_however_the_rows_are_divided(load):
    predictor = load(describe_table(HOUSES), make_houses())
    x = make_houses(333)
    _, whole, first, second = (predictor.predict(part, count=True).counts for part in (x[-1:], x, x[:1], x[1:]))
    added = add_counts(first, second)
    sizes = {"histograms": {"__all__": {"steps": {"size"}}}}
    assert added.model_dump(exclude=sizes) == whole.model_dump(exclude=sizes)
    steps = np.abs(x[:, 0] - np.roll(x[:, 0], 1))
    assert [one.histograms[1].steps.size for one in (added, whole)] == pytest.approx(
        [np.exp(np.log(steps).mean())] * 2, rel=1e-3
    )
    for one in whole.histograms[:2]:
        expected, _ = np.histogram(x[:, 0], [compute_edge(one, at) for at in range(-20, 21)])
        assert Counter(one.bins) == Counter(dict(enumerate(expected, -20)))
        assert len(one.bins) > 8
    assert list_differences([(whole, predictor.reference.counts)])[0].distance == 0
    assert predictor.predict(x).counts is None


@pytest.mark.parametrize(
    ("kind", "steps", "expected"),
    [
        ("multilabel", (), {"a": {"yes": 1}, "b": {"no": 1}}),
        ("regression", (), {"a": {4: 1}, "b": {-4: 1}}),
        ("classification", (2,), {"percent of a": {21: 1}, "percent of b": {0: 1}}),
    ],
)
def test_an_example_counts_once_for_each_label(load, kind, steps, expected):
    counts = load(spec_for((4,), ("a", "b"), kind, steps)).predict(np.array([[1, -1, 3, 2]]), count=True).counts
    assert {name: found for (subject, name), found in tabulate(counts).items() if subject == "answer"} == expected


class ThreeObjects:
    min_score = 0.5
    max_detections = 100

    def detect(self, image, min_score, max_detections):
        found = [Detection(1, score, 0, 0, 1, 1) for score in (0.8, 0.6, 0.2) if image.any()]
        return [one for one in found if one.score >= (min_score or self.min_score)][:max_detections]


@pytest.mark.parametrize("options", [{}, {"min_score": 0.1}, {"min_score": 0.9}, {"max_detections": 1}])
def test_a_detectors_counts_do_not_depend_on_the_callers_options(load, options):
    predictor = load(spec_for((4, 4, 3), ("cat", "dog")))
    x = np.stack([np.ones((4, 4, 3)), np.zeros((4, 4, 3))])
    predictor.detector = ThreeObjects()
    answers = predictor.predict(x, count=True, **options)
    assert answers.detections == predictor.predict(x, **options).detections
    assert [*tabulate(answers.counts).values()][:3] == [{"dog": 1, "(none)": 1}, {6: 1, 0: 1}, {5: 1, -12: 1}]


@pytest.mark.parametrize("count", [False, True])
@pytest.mark.parametrize(
    ("limit", "options", "reported", "is_cut"),
    [
        (2, {}, 2, False),
        (1, {}, 1, True),
        (1, {"max_detections": 2}, 2, False),
        (2, {"max_detections": 1}, 1, True),
        (2, {"min_score": 0.1}, 2, True),
        (1, {"min_score": 0.7}, 1, False),
    ],
)
def test_an_answer_that_is_cut_says_so(load, count, limit, options, reported, is_cut):
    predictor = load(spec_for((4, 4, 3), ("cat", "dog")))
    predictor.detector = ThreeObjects()
    predictor.detector.max_detections = limit
    answers = predictor.predict(np.stack([np.zeros((4, 4, 3)), np.ones((4, 4, 3))]), count=count, **options)
    reply = answers.reply()
    assert [len(one["objects"]) for one in reply["predictions"]] == [0, reported]
    assert [one.get("is_cut") for one in reply["predictions"]] == [None, is_cut or None]
    assert any(f"cut off after the best {reported} object" in note for note in reply.get("notes", ())) == is_cut
    # A device searches below its threshold for doubtful objects, and then drops them.
    assert answers.narrow_detections(0.7).cut_rows == ()


def test_a_wide_table_stays_within_the_limits(load):
    numbers = [Number(f"{'ä' * 120}{at}", 0, 2) for at in range(300)]
    columns = Columns(Category("shop", [f"shop {at}" for at in range(1000)]), *numbers)
    x = np.hstack([np.eye(1000), np.random.default_rng(1).normal(0, 8, (1000, 300))])
    answers = (predictor := load(describe_table(columns))).predict(x, count=True)
    assert len(answers.counts.model_dump_json().encode()) <= limits.MAX_COUNTS_BYTES
    assert len(tabulate(answers.counts)) + len(predictor.monitor.left_out) == 302
    assert {one.total for one in answers.counts.histograms} == {1000}
    assert answers.notes[limits.MAX_OUTLIER_NOTES :] == ("Further inputs that are far outside the training data: 290",)


@pytest.mark.parametrize(
    ("kind", "left_out"), [("regression", ["y32"]), ("multilabel", ["y32"]), ("classification", [])]
)
def test_labels_without_a_histogram_are_named(load, kind, left_out):
    predictor = load(describe_table(HOUSES, tuple(f"y{at}" for at in range(33)), kind))
    predictor.predict(make_houses(2), count=True)
    assert predictor.monitor.left_out == left_out


def test_a_reference_has_no_scale_that_one_example_dominates():
    def measure(salary):
        x = np.append(np.linspace(30_000, 70_000, 199), salary)[:, None].astype(np.float32)
        (histogram,) = sample_reference(describe_table(Columns(Number("pay"))), x, None).counts.histograms
        return histogram.centre, histogram.scale

    assert measure(9e6) == measure(4e8) == (50_000, 12_000)


def test_a_reference_has_no_small_group_and_no_exact_value():
    spec = describe_table(HOUSES)
    assert sample_reference(spec, make_houses(49), None) is None
    assert sample_reference(spec, make_houses(6000), None).counts.answers == limits.MAX_REFERENCE_EXAMPLES
    reference = sample_reference(spec, make_houses(50, large_lots=1), None)
    assert min(min(one.values()) for one in tabulate(reference.counts).values()) >= limits.MIN_GROUP
    assert reference.ranges == {"lat": (47.1, 47.7), "shore": (0, 1), "lot": (86, 114)}
    assert round_outwards(-122.519, -121.315) == (-122.6, -121.3)


@pytest.mark.parametrize(
    ("settings", "example", "expected"),
    [
        (
            Windows(channels=("a",), rate=1, length=8, hop=8),
            [[2], [8]] * 4,
            [5, math.log(3), math.log(2), math.log(34) / 2],
        ),
        (Sound(), [0.5, 0.5, -0.5, -0.5], [math.log(0.5), 1 / 3]),
        (
            Images(),
            np.add.outer([[24, 18], [16, 10]], [3, -1, -2]),
            [17, math.log(5), math.log(14 / 5), 8 / 5, 6 / 5, math.log(6 / 8), 4, -1],
        ),
    ],
)
def test_summaries_computed_by_hand(settings, example, expected):
    found = get_kind(settings.kind).summarize(settings, np.array([example]))
    assert np.concatenate([*found.values()]) == pytest.approx(expected, abs=1e-5)


def test_a_channel_in_another_unit_gets_a_note(load):
    settings = Windows(channels=("bar", "rpm"), rate=1, length=8, hop=8)
    test = np.random.default_rng(1).normal(5, 1, (100, 8, 2))
    predictor = load(spec_for((8, 2), ("a", "b"), input_kind=settings.to_json()), test)
    rows = "".join(f"{at},{bar + 60 * (at > 7)},{rpm}\n" for at, (bar, rpm) in enumerate(test[:3].reshape(-1, 2)))
    found = ask(predictor, "time,bar,rpm\n" + rows).outliers
    assert [(one.name, one.first, one.rows) for one in found] == [
        ("mean of bar", "the window from 8.0", 2),
        ("log magnitude of bar", "the window from 8.0", 2),
    ]


def test_a_black_image_is_named_and_decoded_once(load, tmp_path, monkeypatch):
    test = np.random.default_rng(1).integers(100, 256, (60, 8, 8, 3), np.uint8)
    decoded = []
    load(spec_for((8, 8, 3), ("a", "b")), test)
    for name, pixels in {"a.png": test[0], "b.png": 0 * test[0]}.items():
        Image.fromarray(pixels).save(tmp_path / name)
    decode = image_encoding.image_to_example
    monkeypatch.setattr(image_encoding, "image_to_example", lambda *given: decoded.append(1) or decode(*given))
    note = predict(tmp_path / "model", [tmp_path / "a.png", tmp_path / "b.png"]).notes[0]
    assert (note.startswith(f"brightness {FAR}"), note.endswith("b.png"), len(decoded)) == (True, True, 2)


def test_a_detectors_reference_counts_at_its_threshold():
    program, outputs, _ = detections()
    images = np.random.default_rng(1).integers(0, 256, (len(outputs), 8, 8, 3), np.uint8)
    counted = tabulate(sample_reference(program.spec, images, lambda _: outputs, 0.5).counts)
    assert counted["answer", ""]["(none)"] == (outputs[..., :3].max((1, 2, 3)) < 0).sum()


def test_a_jobs_reference_gets_the_names_that_only_the_import_knows():
    named = describe_table(Columns(*map(Number, HOUSES.names)))
    of_job, expected = (sample_reference(spec, make_houses(), None) for spec in (spec_for((3,), ("a", "b")), named))
    assert name_reference_columns(of_job, named) == expected == name_reference_columns(expected, named)


def test_a_download_leaves_no_reference_of_another_version(tmp_path):
    with update_model_folder(tmp_path) as update:
        stage_files(update.staged, [(keys.REFERENCE_FILE, b"1"), (keys.MODEL_FILE, b"1")])
    assert (tmp_path / keys.REFERENCE_FILE).exists()
    with update_model_folder(tmp_path) as update:
        stage_files(update.staged, [(keys.MODEL_FILE, b"2")])
    assert not (tmp_path / keys.REFERENCE_FILE).exists()


def test_a_column_that_is_ignored_on_purpose_gets_no_note(load):
    predictor = load(describe_table(Columns(Number("lat"), ignored=["Owner"])))
    assert ask(predictor, "lat,owner,lot\n1,Ann,2\n").notes == (
        "Skipped the column lot, which the task does not use: the body",
    )

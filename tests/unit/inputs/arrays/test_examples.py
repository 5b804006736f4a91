"""Arrays in the formats of NumPy, PyTorch and Keras."""

import numpy as np
import pytest

from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.arrays.examples import checked_examples

LABELS = ("calm", "windy", "storm")
Y = np.array([2, 0, 1, 1])
ONE_HOT = np.eye(3, dtype=int)[Y]


def examples(x, y=Y, shape=(4, 2, 1), labels=LABELS):
    return checked_examples("a.npz", x, y, shape=shape, labels=labels)


X = np.arange(32, dtype=np.float32).reshape(4, 4, 2, 1)


@pytest.mark.parametrize("shape", [(4, 2, 1), (4, 2), (1, 4, 2), (8,), (8, 1), (1, 4, 1, 2)])
def test_shapes_with_one_reading(shape):
    np.testing.assert_array_equal(examples(X.reshape(4, *shape))[0], X)


@pytest.mark.parametrize(
    ("found", "wanted", "message"),
    [
        (
            (3, 96, 96),
            (96, 96, 3),
            r"x has the shape \[4, 3, 96, 96\]: expected \[4, 96, 96, 3\], the same sides in another order",
        ),
        ((3, 50), (50, 3), r"x has the shape \[4, 3, 50\]: expected \[4, 50, 3\], the same sides in another order"),
        ((6, 25), (50, 3), r"x has the shape \[4, 6, 25\]: expected \[4, 50, 3\]$"),
        ((50, 4), (50, 3), r"sample 0 has 200 numbers: expected 150 \(50 x 3\)"),
    ],
)
def test_other_shapes_are_refused(found, wanted, message):
    with pytest.raises(DataFileInvalid, match=message):
        examples(np.zeros((4, *found)), shape=wanted)


@pytest.mark.parametrize(
    "y",
    [
        Y.astype(np.float64),
        Y.astype(np.uint8)[:, None],
        ONE_HOT,
        ONE_HOT.astype(np.float32),
        ONE_HOT.astype(bool),
        np.array(["storm", "calm", "Windy", "1"]),
        np.array([b"storm", b"calm", b"windy", b"windy"]),
    ],
    ids=lambda y: f"{y.dtype}{list(y.shape)}",
)
def test_labels_in_any_form(y):
    classes = examples(X, y)[1]
    assert classes.dtype == np.int32
    np.testing.assert_array_equal(classes, Y)


@pytest.mark.parametrize(
    ("y", "message"),
    [
        (Y + 1, r"sample 0 has label 3: expected 0 to 2 \(classes are numbered from 0\)"),
        (Y * 0.5, r"sample 2 has label 0.5: expected a whole number; labels between 0 and 1 need kind = .regression."),
        (np.array(["storm", "fog", "calm", "calm"]), "sample 1 has label 'fog': expected one of calm, windy, storm"),
        (ONE_HOT[:, :2], r"y has the shape \[4, 2\]: expected one class for each sample, or 3 columns"),
        (ONE_HOT * 2, r"sample 0: y is \[0, 0, 2\]: expected a single 1 among zeros"),
        (np.abs(ONE_HOT - 0.1), "expected a single 1 among zeros"),
    ],
)
def test_invalid_labels(y, message):
    with pytest.raises(DataFileInvalid, match=message):
        examples(X, y)


def labels(y, kind="classification", steps=(), names=LABELS):
    return checked_examples("a.npz", X, y, shape=(4, 2, 1), labels=names, kind=kind, steps=steps)[1]


def test_several_labels_at_once():
    flags = np.array([[1, 0, 1], [0, 0, 0], [1, 1, 1], [0, 1, 0]])
    for written in (flags, flags.astype(bool), flags.astype(np.float64)):
        np.testing.assert_array_equal(labels(written, "multilabel"), flags)


def test_numbers_with_and_without_a_column():
    prices = np.array([1.5, -2.0, 3.0, 0.25])
    for written in (prices, prices[:, None]):
        found = labels(written, "regression", names=("price",))
        assert (found.dtype, found.shape) == (np.float32, (4, 1))
        np.testing.assert_array_equal(found[:, 0], prices)


def test_a_class_for_each_step():
    steps = np.array([[0, 2], [1, 1], [2, 2], [0, 0]])
    for written in (steps, np.array(LABELS)[steps], np.eye(3)[steps], steps.astype(np.float32)):
        np.testing.assert_array_equal(labels(written, steps=(2,)), steps)


@pytest.mark.parametrize(
    ("y", "options", "message"),
    [
        (np.full((4, 3), 2), {"kind": "multilabel"}, "sample 0: calm is 2: expected 0 or 1"),
        (
            Y,
            {"kind": "multilabel"},
            r"y has the shape \[4\]: expected \[4, 3\], a column for each of calm, windy, storm",
        ),
        (np.array([1, 2, np.nan, 4]), {"kind": "regression", "names": ("price",)}, "sample 2: price is nan"),
        (np.array(["1"] * 4), {"kind": "regression", "names": ("price",)}, "y is <U1: expected numbers"),
        (
            np.array([[0, 1], [1, 3], [0, 0], [0, 0]]),
            {"steps": (2,)},
            "sample 1, step 1 has label 3: expected one of calm",
        ),
        (Y, {"steps": (2,)}, r"y has the shape \[4\]: expected \[4, 2\], a class each"),
        (np.zeros((4, 2, 2)), {}, r"y is float64 \[4, 2, 2\]: expected one class for each sample"),
    ],
)
def test_other_labels_are_refused(y, options, message):
    with pytest.raises(DataFileInvalid, match=message):
        labels(y, **options)

"""Weights are inserted into a template byte by byte."""

import numpy as np
import pytest

from edgetrain.contracts import FrozenWeight, TaskSpec
from edgetrain.errors import ProgramInvalid
from edgetrain.federated.templates import fill_template
from tests.helpers.fakes.programs import SPEC

KERNEL = np.arange(6, dtype=np.float32).reshape(3, 2)
BIAS = np.array([7, 8], np.float32)
#: "ab", two numbers, "cd", the kernel with its axes exchanged, "e"
PLACES = (FrozenWeight(name="kernel", offset=12, axes=(1, 0)), FrozenWeight(name="bias", offset=2, axes=(0,)))


def placed(*places: FrozenWeight) -> TaskSpec:
    return SPEC.model_copy(update={"frozen": places})


def test_each_weight_is_at_its_position() -> None:
    made = fill_template(b"abcde", placed(*PLACES), {"kernel": KERNEL, "bias": BIAS})
    numbers = np.array([0, 2, 4, 1, 3, 5], "<f4")
    assert made == b"ab" + BIAS.astype("<f4").tobytes() + b"cd" + numbers.tobytes() + b"e"


@pytest.mark.parametrize(
    ("template", "places", "weights", "words"),
    [
        (b"abcde", PLACES[:1], {}, "places 1 weights: expected each of 2 once"),
        (b"abcde", (PLACES[0], PLACES[0]), {}, "places 2 weights: expected each of 2 once"),
        (b"abcde", PLACES, {"bias": BIAS[:1]}, r"weight bias is \[1\]: expected \[2\]"),
        (b"abcde", PLACES, {"kernel": KERNEL.T}, r"weight kernel is \[2, 3\]: expected \[3, 2\]"),
        (b"abc", PLACES, {}, "has 3 bytes: kernel does not fit in at 12"),
        (b"abcde", (PLACES[0], PLACES[1].model_copy(update={"offset": 5})), {}, "kernel does not fit in at 12"),
    ],
)
def test_what_does_not_fit_is_named(template, places, weights, words) -> None:
    with pytest.raises(ProgramInvalid, match=words):
        fill_template(template, placed(*places), {"kernel": KERNEL, "bias": BIAS, **weights})


def test_a_missing_weight_is_named() -> None:
    with pytest.raises(ProgramInvalid, match="weight bias is missing"):
        fill_template(b"abcde", placed(*PLACES), {"kernel": KERNEL})

"""Each of twenty examples from keras.io takes the first step of `model.fit`, or is refused with its true cause."""

import pytest

from edgetrain.errors import EdgetrainError
from tests.helpers.keras_examples import EXAMPLES, build_example, measure_distance_to_fit

REFUSED = {
    "structured_data_from_scratch": r"\(IntegerLookup\), cannot be trained: LiteRT supports neither lookup tables",
    "eeg_classification": "Adam and amsgrad=True, which clients do not have",
}
#: Adam magnifies the rounding of gradients that are nearly 0, such as that of a bias before a batch normalisation.
MAX_DISTANCE = 0.01


@pytest.mark.parametrize("name", [name for name in EXAMPLES if name not in REFUSED])
def test_the_first_step_is_that_of_fit(name):
    assert measure_distance_to_fit(build_example(name)) < MAX_DISTANCE


@pytest.mark.parametrize("name", REFUSED)
def test_a_refusal_names_the_true_cause(name):
    with pytest.raises(EdgetrainError, match=REFUSED[name]):
        measure_distance_to_fit(build_example(name))

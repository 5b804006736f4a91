"""The input shape of Keras models with several inputs."""

import pytest
from keras import Input, Model, layers

from edgetrain.errors import TaskInvalid
from edgetrain.tasks import model_shapes

pytestmark = pytest.mark.tensorflow


def over(*shapes):
    inputs = [Input(shape) for shape in shapes]
    return Model(inputs, layers.Dense(2)(layers.Concatenate()([layers.Flatten()(tensor) for tensor in inputs])))


def test_an_example_has_the_parts_of_all_inputs():
    assert model_shapes.shapes_of(over((4, 3), (4, 1), (4, 2))).example == (4, 6)


@pytest.mark.parametrize(
    ("model", "sentence"),
    [
        (over((4, 3), (5, 3)), r"inputs of the shapes \[4, 3\], \[5, 3\]: expected parts of an example's last axis"),
    ],
)
def test_what_is_no_example_is_refused(model, sentence):
    with pytest.raises(TaskInvalid, match=sentence):
        model_shapes.shapes_of(model)

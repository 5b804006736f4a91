"""The arithmetic and the memory of frozen layers, compared with a count by hand."""

import pytest
from keras import Input, Model, layers, ops

from edgetrain import keys
from edgetrain.contracts import TensorSpec
from edgetrain.tasks.compiler.built_programs import BuiltProgram
from edgetrain.tasks.compiler.exporting import export_front
from edgetrain.tasks.compiler.frozen_cost import find_frozen_cost
from tests.helpers.fakes.programs import SPEC

pytestmark = pytest.mark.tensorflow


def test_convolutions_and_products_are_counted_for_one_example_and_memory_for_a_batch():
    image = Input((12, 12, 3))
    tokens = layers.Reshape((64, 5))(layers.DepthwiseConv2D(3)(layers.Conv2D(5, 3)(image)))
    scores = ops.softmax(tokens @ ops.transpose(tokens, (0, 2, 1)))
    front = Model(image, layers.Dense(7)(layers.Flatten()(scores)))
    shapes = {"x": TensorSpec(name="x", shape=(12, 12, 3)), "features": TensorSpec(name="features", shape=(7,))}
    spec = SPEC.model_copy(update={**shapes, "program_batch": 2, "constants": 100})
    file = export_front(front, spec)
    built = BuiltProgram("toy", "model", "p1", spec, {keys.PROGRAM_FILE: file})
    cost = find_frozen_cost(built, 1)
    assert cost.multiply_adds == 100 * 5 * 27 + 64 * 5 * 9 + 64 * 64 * 5 + 64 * 64 * 7
    assert cost.memory_bytes == len(file) + 8 * 100 + 4 * 2 * (2 * 64 * 64)  # the softmax's input and output
    assert find_frozen_cost(built) is None


def test_an_embedding_in_int8_takes_only_its_bytes_in_the_file():
    ids = Input((3,))
    words = layers.Embedding(500, 8, dtype="int8_from_float32")
    front = Model(ids, layers.Dense(2)(words(ops.cast(ids, "int32"))))
    shapes = {"x": TensorSpec(name="x", shape=(3,)), "features": TensorSpec(name="features", shape=(3, 2))}
    spec = SPEC.model_copy(update={**shapes, "program_batch": 1, "constants": front.count_params()})
    file = export_front(front, spec)
    cost = find_frozen_cost(BuiltProgram("toy", "model", "p1", spec, {keys.PROGRAM_FILE: file}), 1)
    assert 0 < cost.memory_bytes - len(file) - 8 * (spec.constants - 500 * 8) < 400

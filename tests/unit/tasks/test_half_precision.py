"""Kernels that are stored as float16."""

import numpy as np
import pytest
from ai_edge_litert.interpreter import Interpreter

from edgetrain.contracts import TensorSpec
from edgetrain.tasks.compiler.building import collect_notices, licence_files
from edgetrain.tasks.compiler.converting import Signature, program_of
from edgetrain.tasks.compiler.half_precision import halve_kernels, shrink_file
from edgetrain.tasks.copies import copy_of
from edgetrain.tasks.pretrained.kernel_grids import round_to_grid
from edgetrain.tasks.pretrained.table import EFFICIENTNET, find_backbones

pytestmark = pytest.mark.tensorflow

X = np.random.default_rng(0).standard_normal((1, 5, 5, 32)).astype(np.float32)
KERNEL = np.random.default_rng(1).standard_normal((3, 3, 32, 32)).astype(np.float32)


def file_of(kernel):
    import tensorflow as tf

    signature = Signature(lambda x: {"y": tf.nn.conv2d(x, kernel, 1, "SAME")}, [TensorSpec(name="x", shape=X.shape)])
    return program_of({"first": signature})


def answer(file):
    return Interpreter(model_content=file).get_signature_runner("first")(x=X)["y"]


def test_a_kernel_of_float16_numbers_takes_half_of_the_bytes_and_computes_the_same():
    file = file_of(KERNEL.astype(np.float16).astype(np.float32))
    assert len(halve_kernels(file)) < len(file) - KERNEL.nbytes // 2 + 1000
    np.testing.assert_array_equal(answer(halve_kernels(file)), answer(file))


@pytest.mark.parametrize(("is_on_grid", "size"), [(True, 1), (False, 2)])
def test_a_kernel_on_a_grid_takes_a_byte_for_a_weight_and_computes_the_same(is_on_grid, size):
    rows = np.resize(KERNEL, (512, 288)) * np.float32([0, *np.geomspace(1e-9, 1e3, 511)])[:, None]
    rounded = round_to_grid(rows)
    assert (np.abs(rounded - rows).max(1) <= np.abs(rows).max(1) / 225 + 2.0**-25).all()
    if not is_on_grid:
        rounded[-1, -1] = 0.25
    file = file_of(rounded.T.reshape(3, 3, 32, -1))
    assert len(shrink_file(file)) / rows.size == pytest.approx(size, abs=0.1)
    np.testing.assert_array_equal(answer(shrink_file(file)), answer(file))


@pytest.mark.parametrize("kernel", [KERNEL, np.full_like(KERNEL, 2.0**20)], ids=["more digits", "too large"])
def test_other_kernels_are_not_rounded(kernel):
    file = file_of(kernel)
    assert halve_kernels(file) is file


@pytest.mark.parametrize("shape", [(32, 288), (1, 5, 32, 32)], ids=["dense", "batches"])
def test_matrices_are_halved_too(shape):
    kernel = np.resize(KERNEL, shape).astype(np.float16).astype(np.float32)
    file = program_of({"first": Signature(lambda x: {"y": x @ kernel}, [TensorSpec(name="x", shape=X.shape)])})
    assert len(halve_kernels(file)) < len(file) - kernel.nbytes // 2 + 1000
    np.testing.assert_allclose(answer(halve_kernels(file)), X @ kernel, atol=1e-4)


def test_a_copy_of_a_backbone_keeps_its_mark_and_its_licence():
    from keras import Input, Sequential, layers

    backbone = Sequential([Input((2,)), layers.Dense(2), layers.ReLU()])
    EFFICIENTNET.mark(backbone)
    assert copy_of(backbone, (2,)).licence == backbone.licence
    assert find_backbones(copy_of(Sequential([Input((2,)), backbone.layers[0]]), (2,))) == (EFFICIENTNET.name,)


@pytest.mark.parametrize(("repeats", "shrinks"), [(8, True), (1, False)], ids=["same shape", "it gives the shape"])
def test_a_constant_of_one_number_is_stored_once(repeats, shrinks):
    import tensorflow as tf

    uniform = np.full((8, *X.shape[1:]), 0.1, np.float32)
    signature = Signature(lambda x: {"y": uniform / tf.concat([x] * repeats, 0)}, [TensorSpec(name="x", shape=X.shape)])
    file = program_of({"first": signature})
    assert (len(shrink_file(file)) < len(file) - uniform.nbytes + 1000) == shrinks
    np.testing.assert_array_equal(answer(shrink_file(file)), answer(file))


def test_a_copied_backbone_has_the_notice_of_its_original():
    from keras import Input, Sequential, layers

    EFFICIENTNET.mark(backbone := Sequential([Input((2,)), layers.Dense(2)]))
    copy = copy_of(backbone, (2,))
    assert licence_files(copy) == collect_notices(backbone) == {"LICENSE": backbone.licence}
    assert collect_notices(copy) == collect_notices(backbone)

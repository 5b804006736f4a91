"""Kernels that are stored as float16."""

import numpy as np
import pytest
from ai_edge_litert.interpreter import Interpreter

from edgetrain.contracts import TensorSpec
from edgetrain.tasks.compiler.converting import Signature, program_of
from edgetrain.tasks.compiler.half_precision import halved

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
    assert len(halved(file)) < len(file) - KERNEL.nbytes // 2 + 1000
    np.testing.assert_array_equal(answer(halved(file)), answer(file))


@pytest.mark.parametrize("kernel", [KERNEL, np.full_like(KERNEL, 2.0**20)], ids=["more digits", "too large"])
def test_other_kernels_are_not_rounded(kernel):
    file = file_of(kernel)
    assert halved(file) is file

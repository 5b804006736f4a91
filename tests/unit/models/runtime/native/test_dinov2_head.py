"""The head of the detector `dinov2`, on small maps in place of its pretrained networks."""

from dataclasses import replace

import numpy as np
import pytest
from keras import Input, Model, layers

from edgetrain.models.runtime.native.engine import NativeEngine
from edgetrain.tasks.builtin.dinov2_photographs import Dinov2Detection, add_head
from edgetrain.tasks.compiler.variables import program_weights
from tests.helpers.engines import cases, reference
from tests.helpers.engines.table import detector

pytestmark = pytest.mark.tensorflow


def build_head():
    fine = Input((8, 12, 2))
    return Model(fine, add_head(layers.AveragePooling2D(2)(fine), fine, 3))


def test_the_engine_in_c_has_the_outputs_the_loss_and_the_gradients_of_tensorflow(library):
    model, spec = reference.built("head", replace(detector(Dinov2Detection.loss), build=build_head))
    batch = reference.computed(model, spec, *reference.examples_for(spec, reference.SHORT, np.random.default_rng(3)))
    cases.check(NativeEngine(library, spec), cases.Case(spec, program_weights(model), {"short": batch}))

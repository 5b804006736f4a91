"""Every Keras layer is in a table of trainable layers, or is rejected. A new layer makes this fail."""

import keras
import pytest

from edgetrain.tasks.compiler.differentiating.refusals import REFUSED
from edgetrain.tasks.keras_internals import layers_within
from tests.helpers.engines.table import PLAIN
from tests.helpers.models.layer_table import RANDOM, TRAINED
from tests.helpers.models.networks import NETWORKS

pytestmark = pytest.mark.tensorflow

#: Base classes, and layers for other frameworks.
NO_LAYERS_OF_MODELS = {
    *("InputSpec", "Layer", "Wrapper", "FlaxLayer", "JaxLayer", "TFSMLayer", "TorchModuleWrapper"),
}


def test_every_layer_of_keras_has_its_place():
    there = {member.__name__ for member in vars(keras.layers).values() if isinstance(member, type)}
    models = [build() for build in (*TRAINED.values(), *RANDOM.values(), *NETWORKS.values(), *PLAIN.values())]
    trained = {type(layer).__name__ for model in models for layer in layers_within(model)}
    assert there - trained == REFUSED.keys() | NO_LAYERS_OF_MODELS

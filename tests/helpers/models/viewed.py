"""A tiny detector task, and a record of the batches that it trains on."""

from edgetrain.contracts import TensorSpec
from edgetrain.tasks.builtin.detection import answer_layer
from edgetrain.tasks.builtin.photographs import PhotographDetection


class Tiny(PhotographDetection):
    name = "tiny"
    labels = ("spot",)
    x = TensorSpec(name="x", shape=(32, 32, 3))

    def models(self):
        from keras import Sequential, layers

        stem = layers.Conv2D(4, 4, strides=4, trainable=False)
        return {"tiny": lambda: Sequential([layers.Input(self.x.shape), layers.Rescaling(0.01), stem, answer_layer(1)])}


def spied(monkeypatch, owner, name):
    """Return the arguments of a method's calls from now on."""
    calls = []
    method = getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda *arguments: calls.append(arguments) or method(*arguments))
    return calls

"""A template for your own task: rows of numbers with one label each.

It works as it is; change what is different in your task.

Try it:   edgetrain tasks build THIS_FILE
Its data: edgetrain data import --task THIS_FILE --csv DIR     one CSV for each client, named after it, with the header
                                                               `label,a,b,c,d`
      or: edgetrain data import --task THIS_FILE --clients 10  the data from `load` below, divided among ten clients
Train it: edgetrain federate --task THIS_FILE
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, ClassVar

import numpy as np

from edgetrain import Examples, Task
from edgetrain.contracts import ClientSettings, TensorSpec

if TYPE_CHECKING:
    import keras

# Import heavy packages (Keras, pandas) inside the methods that need them:
# this file is also read on machines without them. It may import modules from its own folder.


class OwnTask(Task):
    """Four numbers, three classes."""

    #: The name of the task's data, programs and models: letters, digits, - and _.
    name: ClassVar[str] = "starter"
    title: ClassVar[str] = "Rows of four numbers"
    #: The shape of one example: (4,) a row of four numbers, (128, 3) a series of three axes, (28, 28, 1) an image.
    x: ClassVar[TensorSpec] = TensorSpec(name="x", shape=(4,))
    #: Class 0, 1, 2: a CSV's label column contains these names, or the classes' numbers.
    labels: ClassVar[tuple[str, ...]] = ("low", "middle", "high")
    #: A client's default training settings for each round.
    client: ClassVar[ClientSettings] = ClientSettings(epochs=3, batch_size=20, learning_rate=0.1)
    #: For your own programs: what they must do to raw numbers before they call the model. Stored with every model.
    preprocessing: ClassVar[Mapping[str, Any]] = {}

    def models(self) -> Mapping[str, Callable[[], "keras.Model"]]:
        """Return builders of Keras models by name, the default first.

        A model ends in logits: one number for each label, no softmax.
        """
        return {"dense": self._dense}

    def load(self) -> Examples:
        """Return the task's own data, for `data import` without a folder and for `train --local`.

        Here they are generated.

        If every client has its own files, raise `edgetrain.errors.UsageError` with a sentence that says so.
        """
        rng = np.random.default_rng(7)
        y = rng.integers(0, len(self.labels), 1200).astype(np.int32)
        # Each number is noise around its class's mean: -2 for low, 0 for middle, and 2 for high.
        x = (rng.standard_normal((len(y), *self.x.shape)) + 2.0 * y[:, None] - 2.0).astype(np.float32)
        return Examples(x[:1000], y[:1000], x[1000:], y[1000:])  # the last 200 are the test set

    def _dense(self) -> "keras.Model":
        # `edgetrain tasks build` names a layer that cannot be trained, and lists those that can.
        from keras import Sequential, layers

        return Sequential(
            [
                layers.Input(self.x.shape),
                layers.Dense(16, activation="relu", name="dense1"),
                layers.Dense(len(self.labels), name="logits"),
            ],
            name="dense",
        )

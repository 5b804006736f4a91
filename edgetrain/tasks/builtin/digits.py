"""Digits: the 1,797 handwritten 8x8 images in scikit-learn's package.

E. Alpaydin, C. Kaynak: "Optical Recognition of Handwritten Digits", UCI Machine Learning Repository (1998), test part.
"""

from collections.abc import Callable, Mapping
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import ClientSettings, TensorSpec
from edgetrain.tasks.base import Examples, Task

if TYPE_CHECKING:
    import keras

TEST_EXAMPLES = 360
SPLIT_SEED = 7
MAX_PIXEL = 16.0
#: In scikit-learn's package: a row for each image, with 64 pixels and the label.
TABLE = "datasets/data/digits.csv.gz"


class Digits(Task):
    """Ten classes; an example is one small greyscale image."""

    name: ClassVar[str] = "digits"
    title: ClassVar[str] = "Handwritten digits, 8x8 (scikit-learn)"
    x: ClassVar[TensorSpec] = TensorSpec(name="x", shape=(8, 8, 1))
    x_range: ClassVar[tuple[float, float]] = (0.0, 1.0)
    labels: ClassVar[tuple[str, ...]] = tuple("0123456789")
    client: ClassVar[ClientSettings] = ClientSettings(epochs=10, batch_size=20, learning_rate=0.2)
    preprocessing: ClassVar[Mapping[str, Any]] = {"scale": 1 / MAX_PIXEL, "background": 0.0, "ink": 1.0}

    def models(self) -> Mapping[str, Callable[[], "keras.Model"]]:
        """Return a convolutional network (the default) and a perceptron."""
        return {"cnn": self._cnn, "mlp": self._mlp}

    def load(self) -> Examples:
        """Return pixels in [0, 1]; the test set is the same 360 images every time."""
        images, target = _images_and_labels()
        x = (images.reshape(-1, *self.x.shape) / MAX_PIXEL).astype(np.float32)
        y = target.astype(np.int32)
        order = np.random.default_rng(SPLIT_SEED).permutation(len(y))
        test = order[:TEST_EXAMPLES]
        train = order[TEST_EXAMPLES:]
        return Examples(x[train], y[train], x[test], y[test])

    def _cnn(self) -> "keras.Model":
        from keras import Sequential, layers

        return Sequential(
            [
                layers.Input(self.x.shape),
                layers.Conv2D(16, 3, padding="same", activation="relu", name="conv1"),
                layers.MaxPooling2D(name="pool"),
                layers.Conv2D(32, 3, padding="same", activation="relu", name="conv2"),
                layers.Flatten(name="flatten"),
                layers.Dense(64, activation="relu", name="dense1"),
                layers.Dense(len(self.labels), name="logits"),
            ],
            name="digits_cnn",
        )

    def _mlp(self) -> "keras.Model":
        from keras import Sequential, layers

        return Sequential(
            [
                layers.Input(self.x.shape),
                layers.Flatten(name="flatten"),
                layers.Dense(64, activation="relu", name="dense1"),
                layers.Dense(32, activation="relu", name="dense2"),
                layers.Dense(len(self.labels), name="logits"),
            ],
            name="digits_mlp",
        )


def _images_and_labels() -> tuple[npt.NDArray[Any], npt.NDArray[Any]]:
    """Read scikit-learn's table from its usual place if possible, because importing scikit-learn is slow."""
    package = find_spec("sklearn")
    if package and package.origin and (file := Path(package.origin).parent / TABLE).is_file():
        table = np.loadtxt(file, delimiter=",")
        return table[:, :-1], table[:, -1]
    from sklearn.datasets import load_digits

    images, labels = load_digits(return_X_y=True)
    return images, labels

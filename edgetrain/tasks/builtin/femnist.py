"""FEMNIST: handwritten digits and letters, one client per writer, as defined by LEAF.

S. Caldas et al.: "LEAF: A Benchmark for Federated Settings" (2018), on G. Cohen et al.: "EMNIST: an extension of MNIST
to handwritten letters" (2017), on NIST Special Database 19.
"""

import string
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, ClassVar, Final

from edgetrain.common.text.option_words import option
from edgetrain.contracts import ClientSettings, TensorSpec
from edgetrain.errors import UsageError
from edgetrain.tasks.base import Examples, Task

if TYPE_CHECKING:
    import keras

SIDE: Final = 28


class Femnist(Task):
    """62 classes; an example is one greyscale image, background 1.0, ink 0.0."""

    name: ClassVar[str] = "femnist"
    title: ClassVar[str] = "Handwriting by many writers, 28x28 (FEMNIST of LEAF)"
    x: ClassVar[TensorSpec] = TensorSpec(name="x", shape=(SIDE, SIDE, 1))
    x_range: ClassVar[tuple[float, float]] = (0.0, 1.0)
    #: LEAF's order: 0-9, A-Z, a-z.
    labels: ClassVar[tuple[str, ...]] = tuple(string.digits + string.ascii_uppercase + string.ascii_lowercase)
    client: ClassVar[ClientSettings] = ClientSettings(epochs=2, batch_size=20, learning_rate=0.1)
    preprocessing: ClassVar[Mapping[str, Any]] = {"scale": 1 / 255, "background": 1.0, "ink": 0.0}

    def models(self) -> Mapping[str, Callable[[], "keras.Model"]]:
        """Return LEAF's network (the default; 6,603,710 parameters), and a similar one with 117,694."""
        return {
            "cnn": lambda: self._network("cnn", (32, 64), 2048),
            "small": lambda: self._network("small", (16, 32), 64),
        }

    def load(self) -> Examples:
        """Refuse: the data are the user's own.

        Raises:
            UsageError: always; the message explains how to import them.
        """
        raise UsageError(
            f"task femnist has no data of its own: import LEAF's with `{option('leaf', 'DIR')}`, "
            f"or generate writers with `{option('generate_writers', 'N')}`"
        )

    def _network(self, name: str, filters: tuple[int, int], width: int) -> "keras.Model":
        """Build the network. It inverts its input, so that ink is 1.0 and paper 0.0.

        With LEAF's encoding all units are driven by the white background, and the zero padding around the image looks
        like ink, so that the network learned next to nothing in the first rounds. Weights before a relu are initialised
        as in K. He, X. Zhang, S. Ren, J. Sun, "Delving Deep into Rectifiers" (ICCV 2015).
        """
        from keras import Sequential, layers

        relu = {"activation": "relu", "kernel_initializer": "he_normal"}
        return Sequential(
            [
                layers.Input(self.x.shape),
                layers.Rescaling(-1.0, 1.0, name="ink"),
                layers.Conv2D(filters[0], 5, padding="same", name="conv1", **relu),
                layers.MaxPooling2D(name="pool1"),
                layers.Conv2D(filters[1], 5, padding="same", name="conv2", **relu),
                layers.MaxPooling2D(name="pool2"),
                layers.Flatten(name="flatten"),
                layers.Dense(width, name="dense1", **relu),
                layers.Dense(len(self.labels), name="logits"),
            ],
            name=f"femnist_{name}",
        )

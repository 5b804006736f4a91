"""Shakespeare: predict the next character of a role's line, one client for each role, as defined by LEAF.

S. Caldas et al.: "LEAF: A Benchmark for Federated Settings" (2018), on H. B. McMahan et al.: "Communication-Efficient
Learning of Deep Networks from Decentralized Data" (2017).
"""

import string
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, ClassVar, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.text.characters import Alphabet
from edgetrain.contracts import ClientSettings, TensorSpec
from edgetrain.tasks.base import Examples, Task
from edgetrain.tasks.builtin.plays import lines_of_role

if TYPE_CHECKING:
    import keras

#: Characters in an example.
LENGTH: Final = 80
#: In LEAF's order.
CHARACTERS: Final = (
    "\n !\"&'(),-." + string.digits + ":;>?" + string.ascii_uppercase + "[]" + string.ascii_lowercase + "}"
)
NAMES: Final = {"\n": "newline", " ": "space"}
#: Characters that the small model uses.
SEEN: Final = 16
#: Roles that `load` combines, their seed, and the fraction of their lines in the test set.
ROLES = 20
SEED = 0
TESTED = 0.1
Array = npt.NDArray[Any]


class Shakespeare(Task):
    """80 classes, the characters; an example has the numbers of the preceding 80 characters."""

    name: ClassVar[str] = "shakespeare"
    title: ClassVar[str] = "The next character of a role's line (Shakespeare of LEAF)"
    x: ClassVar[TensorSpec] = TensorSpec(name="x", shape=(LENGTH,))
    x_range: ClassVar[tuple[float, float]] = (0.0, len(CHARACTERS) - 1.0)
    characters: ClassVar[str] = CHARACTERS
    labels: ClassVar[tuple[str, ...]] = tuple(NAMES.get(character, character) for character in CHARACTERS)
    client: ClassVar[ClientSettings] = ClientSettings(epochs=1, batch_size=20, learning_rate=0.5)
    preprocessing: ClassVar[Mapping[str, Any]] = {"characters": CHARACTERS}

    def models(self) -> Mapping[str, Callable[[], "keras.Model"]]:
        """Return the default network, for the last 16 characters, with 27,472 parameters, and LEAF's with 817,872."""
        return {"small": self._small, "lstm": self._lstm}

    def load(self) -> Examples:
        """Return the lines of generated roles, combined."""
        lines = [line for role in range(ROLES) for line in lines_of_role(SEED, role)]
        order = np.random.default_rng(SEED).permutation(len(lines))
        tested = round(TESTED * len(lines))
        test, train = ([lines[place] for place in sorted(part)] for part in (order[:tested], order[tested:]))
        return Examples(*examples_of(train), *examples_of(test))

    def _lstm(self) -> "keras.Model":
        from keras import Sequential, layers

        return Sequential(
            [
                layers.Input(self.x.shape),
                layers.Embedding(len(CHARACTERS), 8, name="embedding"),
                layers.LSTM(256, return_sequences=True, name="lstm1"),
                layers.LSTM(256, name="lstm2"),
                layers.Dense(len(CHARACTERS), name="logits"),
            ],
            name="shakespeare_lstm",
        )

    def _small(self) -> "keras.Model":
        from keras import Sequential, layers

        return Sequential(
            [
                layers.Input(self.x.shape),
                layers.Embedding(len(CHARACTERS), 8, name="embedding"),
                layers.Cropping1D((LENGTH - SEEN, 0), name="last"),
                layers.Flatten(name="flatten"),
                layers.Dense(128, activation="relu", name="dense1"),
                layers.Dense(len(CHARACTERS), name="logits"),
            ],
            name="shakespeare_small",
        )


def examples_of(lines: Sequence[str]) -> tuple[Array, Array]:
    """Return an example for each character of each line, as in LEAF.

    `x` [n, 80] has the characters before it, with spaces at the beginning of a line; `y` [n] is the character's number.
    """
    padded = [" " * LENGTH + line for line in lines]
    windows = [line[first : first + LENGTH + 1] for line in padded for first in range(len(line) - LENGTH)]
    numbers = Alphabet(CHARACTERS).numbers_of(windows)
    return numbers[:, :-1], numbers[:, -1].astype(np.int32)

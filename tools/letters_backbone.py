"""Train the network of `edgetrain.backbones.letters`:
`python -m tools.letters_backbone edgetrain/tasks/pretrained/letters.safetensors`.

The network learns to classify the 62 characters of generated writers,
and the program stores its layers without the last one. This takes seven minutes on one processor.
"""

import sys
from pathlib import Path
from typing import Final

import keras
import numpy as np
from keras import Sequential, layers

from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.datasets.synthetic.writers import GeneratedWriters
from edgetrain.federated import weights
from edgetrain.tasks.backbones import letters
from edgetrain.tasks.builtin.femnist import Femnist

#: Writers for training and for testing.
WRITERS = 300
TEST_WRITERS = 20
SEED: Final = 1
EPOCHS: Final = 8
LEARNING_RATE: Final = 2e-3


def train() -> Sequential:
    """Return the trained network without its last layer."""
    source = GeneratedWriters(Femnist(), WRITERS + TEST_WRITERS, SEED, HoldOut())
    parts = [source.writer(number) for number in range(WRITERS + TEST_WRITERS)]
    (x, y), held_out = (
        tuple(np.concatenate(arrays) for arrays in zip(*some, strict=True))
        for some in (parts[:WRITERS], parts[WRITERS:])
    )
    keras.utils.set_random_seed(SEED)
    backbone = letters(pretrained=False)
    model = Sequential([backbone, layers.Dropout(0.3), layers.Dense(len(Femnist.labels))])
    steps = EPOCHS * -(-len(x) // 128)
    model.compile(
        keras.optimizers.Adam(keras.optimizers.schedules.CosineDecay(LEARNING_RATE, steps)),
        keras.losses.SparseCategoricalCrossentropy(from_logits=True),
        metrics=["accuracy"],
    )
    model.fit(x[..., None], y, 128, EPOCHS, validation_data=(held_out[0][..., None], held_out[1]), verbose=2)
    return backbone


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    trained = {variable.path.removeprefix("letters/"): np.asarray(variable) for variable in train().variables}
    Path(sys.argv[1]).write_bytes(weights.encode(trained))

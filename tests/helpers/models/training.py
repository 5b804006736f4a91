"""Small models with statistics or noise, and a client's training."""

import numpy as np
from keras import Input, Sequential, layers

MOMENTUM = 0.9


def normalised():
    return Sequential(
        [Input((3,)), layers.BatchNormalization(momentum=MOMENTUM, name="norm"), layers.Dense(4, name="logits")]
    )


def dropped():
    return Sequential([Input((3,)), layers.Dropout(0.25), layers.Dense(4, name="logits")])


RATE = 0.05


def train(program, base, x, y, wanted, *, seed=1, deadline=None, **more):
    return program.train(base, x, y, wanted, np.random.default_rng(seed), deadline=deadline, **more)

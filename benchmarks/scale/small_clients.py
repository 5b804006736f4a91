"""Clients with very little data: twenty rows of eight numbers, created on access.

Needs only NumPy, for other projects' environments.
"""

from typing import Any, Final

import numpy as np
import numpy.typing as npt

EXAMPLES = 20
NUMBERS = 8
HIDDEN = 16
CLASSES = 4
LEARNING_RATE: Final = 0.1


def rows_of(client: int) -> tuple[npt.NDArray[np.float32], npt.NDArray[np.int32]]:
    """Return a client's rows, and the number of the closest of four corners for each."""
    corners = np.random.default_rng(0).standard_normal((CLASSES, NUMBERS))
    rng = np.random.default_rng([1, client])
    y = rng.integers(0, CLASSES, EXAMPLES).astype(np.int32)
    return (corners[y] + rng.standard_normal((EXAMPLES, NUMBERS))).astype(np.float32), y


def first_weights() -> list[npt.NDArray[np.float32]]:
    """Return weights of a network with one hidden layer."""
    rng = np.random.default_rng(2)
    shapes = ((NUMBERS, HIDDEN), (HIDDEN,), (HIDDEN, CLASSES), (CLASSES,))
    return [(0.3 * rng.standard_normal(shape) * (len(shape) > 1)).astype(np.float32) for shape in shapes]


def train(weights: list[npt.NDArray[Any]], x: npt.NDArray[Any], y: npt.NDArray[Any]) -> list[npt.NDArray[np.float32]]:
    """Return the weights after one step of gradient descent on the cross-entropy, in NumPy."""
    first, bias, last, end = weights
    hidden = np.maximum(0, x @ first + bias)
    logits = hidden @ last + end
    shares = np.exp(logits - logits.max(1, keepdims=True))
    shares /= shares.sum(1, keepdims=True)
    shares[np.arange(len(y)), y] -= 1
    error = shares / len(y)
    below = (error @ last.T) * (hidden > 0)
    gradients = (x.T @ below, below.sum(0), hidden.T @ error, error.sum(0))
    steps = zip(weights, gradients, strict=True)
    return [np.asarray(weight - LEARNING_RATE * gradient, np.float32) for weight, gradient in steps]

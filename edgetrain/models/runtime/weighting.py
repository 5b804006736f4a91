"""The weight of each label in the loss, as in Keras: that of its example, times that of its class, and 0 for padding.

A batch's loss is the sum of its weighted losses, divided by the number of its labels that are not padding.

An example has *steps* if each of its positions has a label, as in a sequence. *Padding* is the steps that only fill it
to a fixed length. A *program* is a task's compiled training program.
"""

from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array, Float32
from edgetrain.contracts import SAMPLE_WEIGHT, ClassWeight
from edgetrain.errors import DataFileInvalid


@dataclass(frozen=True)
class Weighting:
    """`weights` has a number for each label, [examples, *steps]. `counted` is False for padding, if there is any."""

    weights: Float32
    counted: npt.NDArray[np.bool_] | None = None

    def of(self, rows: Array) -> Float32:
        """Return the weights of a batch, scaled for a program, which divides by the number of all labels."""
        # Dividing by the fraction that counts turns the program's mean over all labels into one over those that count.
        # If all are padding, the weights are zeros already.
        share = 1.0 if self.counted is None else float(self.counted[rows].mean())
        return np.asarray(self.weights[rows] / np.float32(share or 1), np.float32)

    def of_each(self, rows: Array) -> Float32:
        """Return the weights of some examples, each scaled as if it were the only one in its batch.

        In DP-SGD, no example may affect the gradient of another.
        """
        if self.counted is None:
            return self.of(rows)
        shares = self.counted[rows].mean(axis=tuple(range(1, self.counted.ndim)), keepdims=True).astype(np.float32)
        return np.asarray(self.weights[rows] / np.where(shares, shares, 1), np.float32)


def weighting_of(
    labels: Array,
    steps: tuple[int, ...],
    counted: npt.NDArray[np.bool_] | None,
    class_weight: ClassWeight | None = None,
    sample_weight: Array | None = None,
) -> Weighting:
    """Return the weighting of a client's labels.

    Args:
        labels: the labels, [examples, *steps].
        steps: the shape of an example's labels if each step of a sequence has one; otherwise empty.
        counted: False for each label that is padding; None if there is no padding.
        class_weight: a weight for each class, or "balanced".
        sample_weight: a weight for each example, [examples] or [examples, *steps].
    """
    weights = np.ones((len(labels), *steps), np.float32) if counted is None else counted.astype(np.float32)
    if class_weight is not None:
        classes = labels.astype(np.int64)
        by_class = np.array(class_weight) if class_weight != "balanced" else _balanced(classes, weights > 0)
        weights *= by_class[classes]
    if sample_weight is not None:
        # Further axes of length 1 let an example's weight apply to all its steps.
        weights *= sample_weight.reshape(*sample_weight.shape, *[1] * (weights.ndim - sample_weight.ndim))
    return Weighting(weights, counted)


def checked_weights(where: str, weights: Array, examples: int, steps: tuple[int, ...]) -> Float32:
    """Return the weights of examples in a program's format, [examples, *steps].

    `where` names the data in messages.

    Raises:
        DataFileInvalid: they have another shape, or one is negative or not a number.
    """
    if weights.dtype.kind not in "fiub" or weights.shape not in ((examples,), (examples, 1), (examples, *steps)):
        raise DataFileInvalid(
            f"{where}: {SAMPLE_WEIGHT} is {weights.dtype} {list(weights.shape)}: expected {examples} numbers, "
            "one for each sample"
        )
    # A number that is too large for float32 becomes infinite, and is refused below.
    with np.errstate(over="ignore"):
        numbers = weights.astype(np.float32)
    wrong = np.argwhere(~(np.isfinite(numbers) & (numbers >= 0)))
    if len(wrong):
        raise DataFileInvalid(
            f"{where}, sample {wrong[0][0]}: {SAMPLE_WEIGHT} is {weights[tuple(wrong[0])]}: expected a number from 0"
        )
    if numbers.shape != (examples, *steps):
        numbers = np.broadcast_to(numbers.reshape(examples, *[1] * len(steps)), (examples, *steps)).copy()
    return numbers


def _balanced(classes: Array, counted: Array) -> Array:
    """Return scikit-learn's weights: labels / (classes that occur * labels of the class)."""
    counts = np.bincount(classes[counted], minlength=classes.max() + 1)
    return np.asarray(counts.sum() / np.maximum(np.count_nonzero(counts) * counts, 1))

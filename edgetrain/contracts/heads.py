"""The *heads* of a model with several outputs: one for each output, with its own kind, labels and metrics.

The compiled program knows only one flat row of outputs and one of labels for each example. The heads follow each other
in these rows, and `locate_heads` finds each one's part.
"""

from collections.abc import Iterator, Sequence
from math import prod
from typing import Final, Literal

from pydantic import Field

from edgetrain.contracts.base import Contract

#: The first metric of a model with heads: the weighted sum of their losses.
TOTAL_LOSS: Final = "total_loss"

HeadKind = Literal["classification", "multilabel", "regression"]


class Head(Contract):
    """One of a model's several outputs. Its labels are stored in the output's shape, so classes are one-hot."""

    name: str
    kind: HeadKind
    shape: tuple[int, ...] = Field(description="The shape of its output for one example.")
    labels: tuple[str, ...] = Field(description="The names of its classes, labels or numbers.")
    are_probabilities: bool = Field(default=False, description="Whether the program returns probabilities for it.")
    is_sparse: bool = Field(default=False, description="Whether its loss takes class numbers.")
    is_in_dict: bool = Field(default=False, description="Whether the Keras model returns its outputs in a dict.")
    has_loss: bool = Field(default=True, description="Without a loss, it needs no labels and is not judged.")
    # It maps a metric's name in the task, such as "colour_accuracy_share", to Edgetrain's, such as "accuracy".
    metrics: dict[str, str] = Field(
        default={}, description="The task's metrics that are computed from its answers, each with its plain name."
    )

    @property
    def size(self) -> int:
        """Return how many numbers of a row are its own."""
        return prod(self.shape)

    @property
    def steps(self) -> tuple[int, ...]:
        """Return the shape of an example's steps if each has its own class, otherwise ().

        Steps are the positions of a sequence, or the pixels of an image.
        """
        return self.shape[:-1] if self.kind == "classification" else ()

    @property
    def is_one_hot(self) -> bool:
        """Return whether it is a classifier with a number for each class.

        A head for two classes may instead have a single number, which is for the second class.
        """
        return self.kind == "classification" and self.shape[-1] > 1


def are_alike(kind: str, heads: Sequence[Head]) -> bool:
    """Return whether the heads of a task of this kind can also be measured together, as one output.

    That needs a loss for each head, and either numbers in all of them or binary labels in all.
    """
    # A task with heads has the kind "multilabel" if all of them are binary.
    return all(head.has_loss and (kind == "multilabel" or head.kind == "regression") for head in heads)


def locate_heads(heads: Sequence[Head]) -> Iterator[tuple[Head, slice]]:
    """Yield each head with its place in a row of outputs or labels."""
    begin = 0
    for head in heads:
        yield head, slice(begin, begin + head.size)
        begin += head.size

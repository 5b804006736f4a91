"""The *heads* of a model with several outputs: one for each output, with its own kind, labels and metrics.

The compiled program knows only one flat row of outputs and one of labels for each example. The heads follow each other
in these rows, and `locate_heads` finds each one's part.
"""

from collections.abc import Iterator, Sequence
from math import prod
from typing import Final, Literal

from pydantic import Field

from edgetrain.contracts.base import Contract

#: The entry of a version's lineage with the results of its heads. Earlier releases would refuse them in its assessment.
HEAD_RESULTS: Final = "heads"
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
    metrics: dict[str, str] = Field(
        default={}, description="The task's metrics that are computed from its answers, each with its plain name."
    )

    @property
    def size(self) -> int:
        """Return how many numbers of a row are its own."""
        return prod(self.shape)

    @property
    def steps(self) -> tuple[int, ...]:
        """Return the shape of an example's steps if each has its own class, otherwise ()."""
        return self.shape[:-1] if self.kind == "classification" else ()

    @property
    def is_one_hot(self) -> bool:
        """Return whether it has a number for each class. Two classes may have only that of the second."""
        return self.kind == "classification" and self.shape[-1] > 1


def are_alike(kind: str, heads: Sequence[Head]) -> bool:
    """Return whether the heads of a task of this kind can also be measured together, as one output.

    That needs a loss for each head, and either numbers in all of them or binary labels in all.
    """
    return all(head.has_loss and (kind == "multilabel" or head.kind == "regression") for head in heads)


def locate_heads(heads: Sequence[Head]) -> Iterator[tuple[Head, slice]]:
    """Yield each head with its place in a row of outputs or labels."""
    begin = 0
    for head in heads:
        yield head, slice(begin, begin + head.size)
        begin += head.size

"""Collect the steps of a plan for the engine in C, while `walk` calls a model with symbolic tensors.

A plan is a list of steps. Results are numbered: 0 is the input, and n is the result of the n-th step. The engine treats
every result as an image [height, width, channels], so a vector or a series gets leading axes of length 1. Keras's code
sees a `KerasTensor` for each result, and `Builder` keeps track of which is which.

`walk.py` goes through the model's layers. If the engine cannot run one, `NoPlan` is raised, and `walk.py` puts the
layer's name before the message. "It" in those messages is that layer.
"""

from collections.abc import Sequence
from math import prod
from typing import Any, Final

import numpy as np
from keras import KerasTensor, Variable, regularizers

from edgetrain.contracts import PlannedOperator, PlanStep
from edgetrain.contracts.plans import MAX_VALUES
from edgetrain.models.runtime.native.shapes import KINDS, RANK_OF_IMAGE, Dimensions, Image, image_of

#: A `KerasTensor`. Its first axis is None, for the batch, unless it is the same for all examples.
Tensor = Any
#: The regularizers that the engine has. A subclass may compute something else, and so does not count.
PENALTIES: Final = (regularizers.L1, regularizers.L2, regularizers.L1L2)


class NoPlan(Exception):
    """The engine in C cannot train the model; the message says why."""

    #: Whether the message names its layer.
    is_named = False


def expect(layer: Any, **usual: Any) -> None:
    """Refuse a layer's settings that the engine does not have.

    Each keyword names an attribute of the layer, which may be private, and the only value that the engine supports. A
    missing attribute passes.

    Raises:
        NoPlan: one differs from its `usual` value.
    """
    for name, value in usual.items():
        if (actual := getattr(layer, name, value)) != value:
            raise NoPlan(f"it has {name.lstrip('_')}={actual!r}")


def is_batch(value: Any) -> bool:
    """Return whether a value depends on the examples."""
    return isinstance(value, KerasTensor) and value.shape[:1] == (None,)


def shape_of(tensor: Tensor) -> Dimensions:
    """Return the shape of one example of a batch.

    Raises:
        NoPlan: the tensor is not a batch.
    """
    if not is_batch(tensor):
        raise NoPlan("its input does not depend on the examples")
    return tuple(tensor.shape[1:])


class Builder:
    """Collects steps. `images` has the shape of each result, beginning with the input's."""

    def __init__(self, shape: Dimensions, variables: Sequence[Any]) -> None:
        """Begin a plan for examples of this shape, and a program with these variables."""
        self.steps = list[PlanStep]()
        self.images = [image_of(shape)]
        # A variable's `id` -> its position among the program's weights, by which a step refers to it.
        self._places = {id(variable): place for place, variable in enumerate(variables)}
        #: A tensor's `id` -> the tensor, and the number of its result. The reference keeps Python from reusing the
        #: `id`.
        self._numbers = dict[int, tuple[Tensor, int]]()
        # The `id` of each variable that a step uses already.
        self._used = set[int]()
        self.input = self._tensor(0, (None, *shape))

    def add(
        self, operator: PlannedOperator, sources: Sequence[Tensor], variables: Sequence[Any] = (), **settings: Any
    ) -> Tensor:
        """Add a step, and return its result, which has as many axes as the first source.

        `variables` are the step's weights. Those that are None, such as a missing bias, are left out. `settings` are
        further fields of its `PlanStep`.
        """
        rank = len(shape_of(sources[0]))
        if rank > RANK_OF_IMAGE:
            raise NoPlan(f"its input has {rank} axes")
        number = self._step(operator, [self.number(source) for source in sources], variables, **settings)
        return self._tensor(number, (None, *self.images[number][RANK_OF_IMAGE - rank :]))

    def number(self, tensor: Tensor) -> int:
        """Return the number of a tensor's result, after adding a reshape if the tensor has another shape than that."""
        number = self._numbers[id(tensor)][1]
        image = image_of(shape_of(tensor))
        return number if self.images[number] == image else self._step("reshape", [number], shape=tuple(image))

    def reshaped(self, tensor: Tensor, shape: Sequence[int], *, as_batch: bool = True) -> Tensor:
        """Return a tensor with another shape for each example, in which one extent may be -1.

        This adds no step: `number` adds one if a later step needs it. With `as_batch=False` the tensor has no batch
        axis, for a value that is the same for all examples.
        """
        number = self._numbers[id(tensor)][1]
        # NumPy resolves the -1 and checks the size, on an array that takes no memory.
        whole = np.broadcast_to(0, self.images[number].size).reshape(shape).shape
        return self._tensor(number, (None, *whole) if as_batch else whole)

    def repeated(self, value: Any, shape: Dimensions) -> Tensor:
        """Return a batch in which every example is the same value: a weight, a constant, or a result of those."""
        if isinstance(value, KerasTensor):
            return self.reshaped(value, shape)
        image = tuple(image_of(shape))
        if isinstance(value, Variable) and id(value) in self._places:
            return self._tensor(self._step("parameter", [], [value], shape=image), (None, *shape))
        numbers = np.ravel(np.asarray(value, np.float32))
        # A constant step may have one value that stands for all.
        if (numbers == numbers[0]).all():
            numbers = numbers[:1]
        if len(numbers) > MAX_VALUES or not np.isfinite(numbers).all():
            raise NoPlan(f"it has a constant with {prod(shape):,} numbers: expected at most {MAX_VALUES:,} finite ones")
        return self._tensor(self._step("constant", [], shape=image, values=tuple(numbers.tolist())), (None, *shape))

    def is_given(self, tensor: Tensor) -> bool:
        """Return whether a tensor is the input, or a part of it."""
        number = self._numbers[id(tensor)][1]
        while number and self.steps[number - 1].operator in ("crop", "reshape"):
            (number,) = self.steps[number - 1].sources
        return not number

    def is_mask(self, tensor: Tensor) -> bool:
        """Return whether a tensor is known to have only the numbers 0 and 1, as after the activation "nonzero"."""
        number = self._numbers[id(tensor)][1]
        return bool(number) and self.steps[number - 1].activation == "nonzero"

    def _tensor(self, number: int, shape: tuple[int | None, ...]) -> Tensor:
        """Return a new symbolic tensor that stands for the result `number`."""
        tensor = KerasTensor(shape)
        self._numbers[id(tensor)] = tensor, number
        return tensor

    def _step(
        self, operator: PlannedOperator, sources: Sequence[int], variables: Sequence[Any] = (), **settings: Any
    ) -> int:
        """Append a step that reads the results with these numbers, and return the number of its own result."""
        weights = [variable for variable in variables if variable is not None]
        # Frozen variables are not among the program's weights. Frozen layers at a model's start run before the plan, so
        # this concerns only later ones.
        if any(id(variable) not in self._places for variable in weights):
            raise NoPlan("it is frozen, and comes after a layer that learns or is random")
        # The engine updates a weight as soon as it has computed its gradient, so a second use would be wrong (ADR 23).
        if self._used & {*map(id, weights)}:
            raise NoPlan("its weights are used twice")
        self._used |= {*map(id, weights)}
        penalties = tuple(_penalty(variable.regularizer) for variable in weights)
        step = PlanStep(
            operator=operator,
            sources=tuple(sources),
            weights=tuple(self._places[id(variable)] for variable in weights),
            penalties=penalties if any(map(any, penalties)) else (),
            **settings,
        )
        images = [self.images[source] for source in sources]
        shapes = [tuple(variable.shape) for variable in weights]
        # The engine's own rule for this operator gives the result's shape.
        self.images.append(Image(*KINDS[operator].shapes(step, images, shapes).result))
        self.steps.append(step)
        return len(self.steps)


def _penalty(regularizer: Any) -> tuple[float, float]:
    """Return a regularizer's factors (L1, L2), which are both 0 for None."""
    if regularizer is not None and type(regularizer) not in PENALTIES:
        raise NoPlan(f"its regularizer is {type(regularizer).__name__}: expected L1, L2 or L1L2")
    return float(getattr(regularizer, "l1", 0)), float(getattr(regularizer, "l2", 0))

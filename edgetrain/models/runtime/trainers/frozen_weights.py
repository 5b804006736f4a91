"""A trainer's frozen weights.

These never change, as with the base model of a LoRA adapter. So they are delivered once, as a file next to the code,
and are not part of a round's model or of an update. The trainer's functions still get all weights: `joined` adds the
frozen ones before a call, and `removed` takes them out of its result.

A *trainer* is a task's own training code, with the functions `initial_weights` and `train`. A `Delivery` provides the
files that belong to it by their SHA-256, wherever they are stored. `Misused` is the error for a mistake in that code.
"""

import hashlib
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from typing import Any, Self

import numpy as np
import safetensors.numpy

from edgetrain.common.array_types import Array
from edgetrain.common.pieces import verified
from edgetrain.contracts.trainers import FrozenPart, TrainerFile, TrainerSpec
from edgetrain.errors import ProgramInvalid
from edgetrain.models.delivery import Delivery
from edgetrain.models.runtime.trainers.arrays import array_of, by_name
from edgetrain.models.runtime.trainers.calls import Misused


def frozen_names(returned: Mapping[str, Any], patterns: Collection[str]) -> set[str]:
    """Return the names of the weights that match a pattern, or are PyTorch parameters without `requires_grad`.

    `returned` is the result of `initial_weights`. `patterns` are the entries of the trainer's `frozen`, in which `*`
    matches any text.

    Raises:
        Misused: a pattern matches none.
    """
    names = {
        name
        for name, value in returned.items()
        # Only a `Parameter` counts, because the plain tensors of a `state_dict` never require gradients. The class is
        # recognised by its name, so that PyTorch need not be imported.
        if any(kind.__name__ == "Parameter" for kind in type(value).__mro__)
        and getattr(value, "requires_grad", None) is False
    }
    for pattern in patterns:
        # A name with brackets would not match itself as a pattern.
        matched = {name for name in returned if name == pattern or fnmatchcase(name, pattern)}
        if not matched:
            first = next((name for name in returned if name.startswith(pattern)), next(iter(returned)))
            raise Misused(
                f"frozen has {pattern!r}, which matches no weight of initial_weights: "
                f"expected a name such as {first!r}, in which * matches any text"
            )
        names |= matched
    return names


@dataclass(frozen=True)
class FrozenWeights:
    """The frozen `arrays` in their own types, and the `positions` that they have among all weights."""

    arrays: Mapping[str, Array] = field(default_factory=dict)
    positions: Mapping[str, int] = field(default_factory=dict)

    @classmethod
    def among(cls, weights: Mapping[str, Array], names: Collection[str]) -> Self:
        """Return the weights with these names."""
        positions = {name: position for position, name in enumerate(weights) if name in names}
        # safetensors needs arrays that are contiguous in this order.
        return cls({name: np.asarray(weights[name], order="C") for name in positions}, positions)

    @classmethod
    def delivered(cls, trainer: TrainerSpec, delivery: Delivery) -> Self:
        """Read a trainer's frozen weights from their file. The result is empty if it has none.

        Raises:
            ProgramInvalid: the file is not the one that `task.json` describes.
        """
        if trainer.frozen is None:
            return cls()
        file = trainer.frozen.file
        mismatch = ProgramInvalid("the frozen weights are not those that task.json describes")
        try:
            arrays = safetensors.numpy.load(
                b"".join(verified(delivery.pieces(file.sha256), file.size, file.sha256, mismatch))
            )
        except safetensors.SafetensorError as error:
            raise mismatch from error
        if arrays.keys() != trainer.frozen.positions.keys():
            raise mismatch
        return cls(arrays, trainer.frozen.positions)

    def packed(self, delivery: Delivery) -> tuple[FrozenPart | None, Delivery]:
        """Return their entry for `task.json`, and a delivery that has their file in addition."""
        if not self.arrays:
            return None, delivery
        body = safetensors.numpy.save(dict(self.arrays))
        file = TrainerFile(sha256=hashlib.sha256(body).hexdigest(), size=len(body))
        return FrozenPart(file=file, positions=dict(self.positions)), delivery.including(file.sha256, body)

    def joined(self, others: Mapping[str, Array]) -> dict[str, Array]:
        """Return the other weights with copies of these, in the order of `initial_weights`.

        The trainer may change the copies in place, and `removed` needs the originals to notice that.
        """
        weights = list(others.items())
        # Inserting from the lowest position upwards leaves each weight at its final position.
        for name in sorted(self.positions, key=self.positions.__getitem__):
            weights.insert(self.positions[name], (name, self.arrays[name].copy()))
        return dict(weights)

    def removed(self, returned: Any, given: Mapping[str, Array]) -> Any:
        """Return the weights that `train` has returned without these, which it may leave out.

        `given` are the arrays that it got.

        Raises:
            Misused: it has changed one.
        """
        # `by_name` turns a PyTorch module into a mapping. A result in any other form is passed on unchanged.
        if not self.arrays or not isinstance(weights := by_name(returned), Mapping):
            return returned
        for name, array in self.arrays.items():
            # A weight that was not returned may have been changed in place.
            after = array_of(weights.get(name, given[name]))
            is_same = np.array_equal(after, array)
            if not is_same and after.dtype.kind == "f":
                # NaN differs from itself, but a frozen NaN is no change.
                is_same = np.array_equal(after, array, equal_nan=True)
            if not is_same:
                raise Misused(
                    f"train changes {name}, which is frozen: leave it as it is; "
                    "or let it travel, by removing it from `frozen` and keeping its requires_grad in initial_weights"
                )
        return {name: value for name, value in weights.items() if name not in self.arrays}

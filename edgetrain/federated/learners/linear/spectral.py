"""Solve ridge regressions with LAPACK. That is much faster, but its last bits depend on the processor."""

import numpy as np

from edgetrain.common.array_types import Float64


class SpectralSystem:
    """Replaces `RidgeSystem` for models that are only measured, and never published or verified."""

    def __init__(self, matrix: Float64, right: Float64) -> None:
        values, self._vectors = np.linalg.eigh(matrix)
        self._values = np.maximum(values, 0)
        self._right = self._vectors.T @ right

    def measure_fits(self, penalties: Float64) -> tuple[Float64, Float64]:
        """See `RidgeSystem.measure_fits`."""
        penalty = penalties[:, None]
        shifted = self._values + penalty
        freedom = (self._values / shifted).sum(1, keepdims=True)
        explained = (shifted + penalty) / np.square(shifted) @ np.square(self._right)
        return freedom, explained

    def solve(self, penalties: Float64) -> Float64:
        """See `RidgeSystem.solve`."""
        return np.asarray(self._vectors @ (self._right / (self._values[:, None] + penalties)))

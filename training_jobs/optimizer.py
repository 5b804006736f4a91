"""The central trainer's optimiser. Importing this module imports TensorFlow."""

from collections.abc import Collection, Sequence
from typing import Any, Final

import keras
import tensorflow as tf

from edgetrain.federated import orthogonal
from edgetrain.tasks.keras_internals import variable_key

#: The learning rate of layers that `tune_backbone` unfreezes, relative to the others': larger steps would erase what they have learned.
RATE_SHARE: Final = 0.01
#: Added to a norm, so that a momentum of zero gives no step.
LEAST_NORM: Final = 1e-20


class Optimizer(keras.optimizers.Adam):  # type: ignore[misc]
    """Adam with a lower rate for the `pretrained` variables. With `muon`, matrices and kernels follow `edgetrain.federated.orthogonal`.

    Keras's own Muon leaves the kernels of convolutions to Adam.
    """

    def __init__(self, learning_rate: Any, pretrained: Collection[Any], *, muon: bool = False, **settings: Any) -> None:
        super().__init__(learning_rate, name="tuning_adam", **settings)  # checkpoints have the name
        self._pretrained, self._muon = {variable_key(self, variable) for variable in pretrained}, muon
        self._places: dict[Any, int] = {}

    def build(self, variables: Sequence[Any]) -> None:
        """Create the moments."""
        if self.built:
            return
        super().build(variables)
        matrices = [variable for variable in variables if self._muon and orthogonal.matrix_shape(variable.shape)]
        self._places = {variable_key(self, variable): place for place, variable in enumerate(matrices)}
        self._of_matrices = [self.add_variable_from_reference(variable, "muon") for variable in matrices]

    def update_step(self, gradient: Any, variable: Any, learning_rate: Any) -> None:
        """Update one variable."""
        key = variable_key(self, variable)
        rate = learning_rate * (RATE_SHARE if key in self._pretrained else 1.0)
        if key not in self._places:
            super().update_step(gradient, variable, rate)
            return
        gradient, momentum = tf.convert_to_tensor(gradient), self._of_matrices[self._places[key]]
        following = self.beta_1 * tf.convert_to_tensor(momentum) + (1 - self.beta_1) * gradient
        self.assign(momentum, following)
        ahead = tf.reshape(
            self.beta_1 * following + (1 - self.beta_1) * gradient, orthogonal.matrix_shape(variable.shape)
        )
        self.assign_sub(variable, tf.cast(rate, variable.dtype) * tf.reshape(direction(ahead), variable.shape))


def direction(momentum: Any) -> Any:
    """Compute `edgetrain.federated.orthogonal.direction` in TensorFlow."""
    rows, columns = momentum.shape
    if rows > columns:
        return tf.transpose(direction(tf.transpose(momentum)))
    x, (a, b, c) = momentum / (tf.norm(momentum) + LEAST_NORM), orthogonal.COEFFICIENTS
    for _ in range(orthogonal.ITERATIONS):
        square = tf.matmul(x, x, transpose_b=True)
        x = a * x + (b * square + c * square @ square) @ x
    return x * (orthogonal.STEP_SIZE * columns**0.5)

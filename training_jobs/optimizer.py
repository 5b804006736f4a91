"""The central trainer's optimiser. Importing this module imports TensorFlow.

`learner.py` compiles the model with it in a central training. *Muon* (Jordan et al. 2024) is an optimiser for weight
matrices: it *orthogonalises* their momentum, which brings all its singular values near to one, and steps along the
result. The hyperparameter `optimizer` selects it.
"""

from collections.abc import Collection, Sequence
from typing import Any, Final

import keras
import tensorflow as tf

from edgetrain.federated import orthogonal
from edgetrain.tasks.keras_internals import variable_key

#: The learning rate of layers that `tune_backbone` unfreezes, relative to the others':
#: larger steps would erase what they have learned.
PRETRAINED_RATE_FACTOR: Final = 0.01
#: Added to a norm, so that a momentum of zero gives no step.
MIN_NORM: Final = 1e-20


class Optimizer(keras.optimizers.Adam):  # type: ignore[misc]
    """Adam with a lower learning rate for the `pretrained` variables, and optionally Muon.

    With `muon`, matrices and convolution kernels take steps along their orthogonalised momentum, as
    `edgetrain.federated.orthogonal` describes. Keras's own Muon would leave the kernels to Adam.
    `settings` are passed on to Adam, whose `beta_1` is also the decay of Muon's momentum.
    """

    def __init__(self, learning_rate: Any, pretrained: Collection[Any], *, muon: bool = False, **settings: Any) -> None:
        # Stored checkpoints contain this name.
        super().__init__(learning_rate, name="tuning_adam", **settings)
        self._pretrained = {variable_key(self, variable) for variable in pretrained}
        self._muon = muon
        #: The key of each variable that Muon updates -> its position in `_muon_momenta`. `build` fills both.
        self._muon_indices: dict[Any, int] = {}

    def build(self, variables: Sequence[Any]) -> None:
        """Create Adam's moments, and a momentum for each variable that Muon updates."""
        if self.built:
            return
        super().build(variables)
        # `get_matrix_shape` gives None for biases and for narrow weights, which stay with Adam.
        matrices = [variable for variable in variables if self._muon and orthogonal.get_matrix_shape(variable.shape)]
        self._muon_indices = {variable_key(self, variable): place for place, variable in enumerate(matrices)}
        self._muon_momenta = [self.add_variable_from_reference(variable, "muon") for variable in matrices]

    def update_step(self, gradient: Any, variable: Any, learning_rate: Any) -> None:
        """Update one variable with Adam, or with Muon's orthogonalised Nesterov momentum."""
        key = variable_key(self, variable)
        rate = learning_rate * (PRETRAINED_RATE_FACTOR if key in self._pretrained else 1.0)
        if key not in self._muon_indices:
            super().update_step(gradient, variable, rate)
            return
        gradient = tf.convert_to_tensor(gradient)
        momentum = self._muon_momenta[self._muon_indices[key]]
        new_momentum = self.beta_1 * tf.convert_to_tensor(momentum) + (1 - self.beta_1) * gradient
        self.assign(momentum, new_momentum)
        # Nesterov's form looks ahead, by mixing the gradient into the new momentum once more.
        # The shape is [rows, columns]. A kernel has one column for each output channel, and its other axes as rows.
        nesterov = tf.reshape(
            self.beta_1 * new_momentum + (1 - self.beta_1) * gradient, orthogonal.get_matrix_shape(variable.shape)
        )
        self.assign_sub(
            variable, tf.cast(rate, variable.dtype) * tf.reshape(compute_muon_direction(nesterov), variable.shape)
        )


def compute_muon_direction(momentum: Any) -> Any:
    """Orthogonalise a momentum matrix by Newton-Schulz iterations, and scale it.

    This is the TensorFlow form of what `edgetrain.federated.orthogonal` does in NumPy.
    """
    rows, columns = momentum.shape
    # The iteration multiplies by `x x^T`, which is smaller for the wide orientation.
    if rows > columns:
        return tf.transpose(compute_muon_direction(tf.transpose(momentum)))
    # Dividing by the Frobenius norm makes all singular values at most 1. Each iteration then maps a singular value s to
    # a·s + b·s³ + c·s⁵, which moves it near to 1.
    x = momentum / (tf.norm(momentum) + MIN_NORM)
    a, b, c = orthogonal.COEFFICIENTS
    for _ in range(orthogonal.ITERATIONS):
        square = tf.matmul(x, x, transpose_b=True)
        x = a * x + (b * square + c * square @ square) @ x
    # An orthogonal matrix with `rows <= columns` has entries with a root mean square of `1 / sqrt(columns)`, so the
    # step's is `STEP_SIZE`, about that of Adam's steps.
    return x * (orthogonal.STEP_SIZE * columns**0.5)

"""TensorFlow's worker for `benchmarks.speed.step`: `python -m benchmarks.speed.step_tensorflow THREADS`."""

import runpy
import sys
from collections.abc import Mapping, Sequence
from functools import partial
from math import prod
from pathlib import Path
from typing import Any

import numpy as np

from benchmarks.speed.step_program import noise, weights_in
from benchmarks.speed.step_turns import BATCH, RATE, SEED, Loaded, Work, serve
from edgetrain.common.quiet import quiet

with quiet():
    import keras
    import tensorflow as tf

    from benchmarks.speed.step_count import multiply_adds
    from edgetrain.tasks.compiler.examples import ids_of
    from edgetrain.tasks.compiler.variables import program_variables
    from edgetrain.tasks.keras_internals import layers_within


class TensorFlowClient:
    """A Keras model's step as a `tf.function`, which TensorFlow traces once and caches."""

    def __init__(self, model: Any, variables: Sequence[Any]) -> None:
        """`variables` are those of the model that a client loads and returns, in the order of the weights."""
        self._variables = variables

        def step(x: Any, y: Any) -> Any:
            with tf.GradientTape() as tape:
                loss = tf.reduce_mean(tf.nn.sparse_softmax_cross_entropy_with_logits(y, model(x, training=True)))
            learned = [variable.value for variable in model.trainable_variables]
            for variable, gradient in zip(learned, tape.gradient(loss, learned), strict=True):
                if isinstance(gradient, tf.IndexedSlices):  # of an embedding: only the rows that were read
                    variable.scatter_sub(tf.IndexedSlices(RATE * gradient.values, gradient.indices))
                else:
                    variable.assign_sub(RATE * gradient)
            return loss

        self._step = tf.function(step)

    def train(self, base: Mapping[str, Any], x: Any, y: Any) -> dict[str, Any]:
        """Load `base`, train on the examples once, in batches, and return the new weights."""
        for variable, array in zip(self._variables, base.values(), strict=True):
            variable.value.assign(array)
        order = np.random.default_rng(SEED).permutation(len(x))
        for begin in range(0, len(x), BATCH):
            rows = order[begin : begin + BATCH]
            float(self._step(x[rows], y[rows]))
        return {name: variable.numpy() for name, variable in zip(base, self._variables, strict=True)}


def load(work: Work, *, is_reference: bool) -> Loaded:
    """Return the network's client.

    The reference also writes the examples and its trained weights, and counts the work.
    """
    keras.utils.clear_session()
    model = runpy.run_path(work.file)["model"]()
    base = weights_in(Path(work.folder))
    ids = ids_of(model)
    x, y = noise(work.steps * BATCH, model.input_shape[1:], model.output_shape[-1], ids[0].rows if ids else None)
    train = partial(TensorFlowClient(model, list(program_variables(model).values())).train, base, x, y)
    trained = train()
    if not is_reference:
        return Loaded({"": train})
    np.savez(work.examples, x=x, y=y)
    if not any(isinstance(layer, keras.layers.Dropout) and layer.rate for layer in layers_within(model)):
        np.savez(work.trained, *trained.values())
    trainable = sum(prod(variable.shape) for variable in model.trainable_variables)
    return Loaded({"": train}, {"trainable": trainable, "multiply_adds": BATCH * multiply_adds(model)})


def main() -> None:
    """Serve with the given number of threads."""
    threads = int(sys.argv[1])
    tf.config.threading.set_intra_op_parallelism_threads(threads)
    tf.config.threading.set_inter_op_parallelism_threads(threads)
    serve(partial(load, is_reference=threads == 1))


if __name__ == "__main__":
    main()

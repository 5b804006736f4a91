"""LSTM layers, unrolled step by step with as few operators as possible.

S. Hochreiter, J. Schmidhuber: "Long Short-Term Memory" (1997), with the forget gate of F. A. Gers et al. (2000), as in Keras. Work that the
steps share is done once for all of them: the products with the inputs before the first step; and after the last one, the terms of the
gradients that depend only on a step's own numbers, and the gradient of the recurrent weights.
"""

from collections.abc import Callable
from typing import Any, Final

import tensorflow as tf
from keras import activations, layers

from edgetrain.tasks.compiler.differentiating.copying import Tensor
from edgetrain.tasks.compiler.lowering.ops import concat

#: Gates of a unit, in Keras's order: input, forget, candidate, output.
GATES: Final = 4


def is_usual(layer: Any) -> bool:
    """Return whether a layer is an LSTM with Keras's default settings, which `written_out` supports."""
    return (
        type(layer) is layers.LSTM
        and layer.activation is activations.tanh
        and layer.recurrent_activation is activations.sigmoid
        and layer.use_bias
        and not (layer.dropout or layer.recurrent_dropout or layer.stateful or layer.return_state)
    )


def written_out(layer: Any, call: Callable[..., Tensor]) -> Callable[..., Tensor]:
    """Return a function that calls an LSTM. With a mask or an initial state it uses `call`."""

    def called(sequences: Tensor, initial_state: Any = None, mask: Tensor | None = None, **settings: Any) -> Tensor:
        if mask is not None or initial_state is not None:
            return call(sequences, initial_state=initial_state, mask=mask, **settings)
        batch, steps, inputs = sequences.shape
        ordered = tf.reverse(sequences, [1]) if layer.go_backwards else sequences
        rows = tf.reshape(tf.transpose(ordered, [1, 0, 2]), [steps * batch, inputs])
        kernel, recurrent, bias = (
            tf.convert_to_tensor(getattr(layer.cell, name)) for name in ("kernel", "recurrent_kernel", "bias")
        )
        sums = tf.reshape(tf.matmul(rows, kernel) + bias, [steps, batch, GATES * layer.units])
        answers = _steps(sums, recurrent)
        return tf.transpose(answers, [1, 0, 2]) if layer.return_sequences else answers[-1]

    return called


@tf.custom_gradient  # type: ignore[untyped-decorator]
def _steps(sums: Tensor, recurrent: Tensor) -> tuple[Tensor, Callable[[Tensor], tuple[Tensor, Tensor]]]:
    """Return the units' outputs [steps, batch, units], given the inputs' contributions to the gates [steps, batch, 4 * units]."""
    steps, batch, _ = sums.shape
    units = recurrent.shape[0]
    weights = tf.reshape(recurrent, [1, units, GATES * units])
    shares, candidates, cells, bounded, answers = (list[Tensor]() for _ in range(5))
    for step in range(steps):
        total = tf.slice(sums, [step, 0, 0], [1, batch, GATES * units])
        if step:
            total = total + tf.raw_ops.BatchMatMulV2(x=answers[-1], y=weights)
        shares.append(tf.sigmoid(total))
        let_in, kept, _, let_out = tf.split(shares[-1], GATES, -1)
        candidates.append(tf.tanh(tf.slice(total, [0, 0, 2 * units], [1, batch, units])))
        new = let_in * candidates[-1]
        cells.append(kept * cells[-1] + new if step else new)
        bounded.append(tf.tanh(cells[-1]))
        answers.append(let_out * bounded[-1])

    def gradient(upstream: Tensor) -> tuple[Tensor, Tensor]:
        let_in, kept, _, let_out = tf.split(concat(shares, 0), GATES, -1)
        candidate, end = concat(candidates, 0), concat(bounded, 0)
        before = tf.concat([tf.zeros([1, batch, units]), concat(cells[:-1], 0)], 0) if steps > 1 else tf.zeros_like(end)
        # Derivatives of the cell and of the output with respect to the gates' sums, and of the output with respect to the cell.
        by_sums = tf.concat(
            [
                candidate * let_in * (1.0 - let_in),
                before * kept * (1.0 - kept),
                let_in * (1.0 - candidate * candidate),
                end * let_out * (1.0 - let_out),
            ],
            -1,
        )
        by_cell = let_out * (1.0 - end * end)
        by_step, of_cell = list[Tensor](), None
        for step in reversed(range(steps)):
            of_answer = _at(upstream, step)
            if by_step:
                of_answer = of_answer + tf.raw_ops.BatchMatMulV2(x=by_step[-1], y=weights, adj_y=True)
            through = of_answer * _at(by_cell, step)
            of_cell = through if of_cell is None else through + of_cell * _at(kept, step + 1)
            by_step.append(tf.concat([of_cell, of_cell, of_cell, of_answer], -1) * _at(by_sums, step))
        of_sums = concat(by_step[::-1], 0)
        if steps == 1:
            return of_sums, tf.zeros_like(recurrent)
        earlier, later = (
            tf.reshape(rows, [(steps - 1) * batch, -1]) for rows in (concat(answers[:-1], 0), of_sums[1:])
        )
        return of_sums, tf.matmul(earlier, later, transpose_a=True)

    return concat(answers, 0), gradient


def _at(rows: Tensor, step: int) -> Tensor:
    return tf.slice(rows, [step, 0, 0], [1, *rows.shape[1:]])

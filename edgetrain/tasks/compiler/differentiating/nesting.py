"""Build the loop of a recurrent layer so that its time is nearly linear in the number of steps.

`loops.py` calls `nested_loops` while a training program is compiled. Each *step* of a sequence takes some *values*,
such as the layer's state, from the step before it. It also gives *rows*: tensors that are stacked over all steps, such
as the layer's outputs.

LiteRT copies all that a loop changes, twice in each pass. A single loop would therefore copy the rows of all steps in
each step, which takes quadratic time. Here an inner loop writes a *block* of a few rows, the loop around it a few of
these blocks, and so on. For 64 steps, an outer loop makes 8 passes, and each of them runs an inner loop of 8 steps.
"""

from collections.abc import Callable, Sequence
from math import prod
from typing import Any, Final

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Tensor
from edgetrain.tasks.tensorflow_internals import dynamic_update_slice

#: The most passes of each of the nested loops.
PASSES: Final = 8

Tensors = Sequence[Tensor]
#: (The step's position in the sequence, the values) -> (the new values, the step's rows).
Body = Callable[[Tensor, Tensors], tuple[Tensors, Tensors]]


def nested_loops(
    body: Body, first: Tensors, steps: int, shapes: Sequence[Any], filler: Tensor, *, is_reversed: bool
) -> tuple[Tensors, Tensors]:
    """Add loops that call `body` once for each step.

    Args:
        body: Gets the step's position and the values that it returned before, and returns new values and rows.
        first: The values for the first step.
        steps: The number of steps.
        shapes: The shapes of one step's rows.
        filler: A computed scalar with which new blocks are filled; its value does not matter. With a constant, LiteRT's
            converter would store the empty blocks in the file.
        is_reversed: Whether the sequence's last step runs first.

    Returns:
        The last values, and the rows of all steps [steps, ...].
    """

    # This runs the steps from number `begin` on, with one loop for each entry of `passes`. It returns their rows as
    # blocks [product of passes, numbers]. Steps are numbered in the order in which they run.
    def loops(passes: Sequence[int], begin: Tensor, values: Tensors) -> tuple[Tensors, Tensors]:
        if not passes:
            values, rows = body(steps - 1 - begin if is_reversed else begin, values)
            return values, [tf.reshape(row, [1, -1]) for row in rows]
        # This loop covers `size` steps, `span` in each pass. The last block may reach beyond `steps`, and then ends
        # early.
        size = prod(passes)
        span = prod(passes[1:])
        end = begin + size if steps % size == 0 else tf.minimum(begin + size, steps)

        # `at` is the number of the pass's first step. `dynamic_update_slice` returns a block with a part replaced, from
        # `corner` on.
        def one_pass(at: Tensor, values: Tensors, blocks: Tensors) -> tuple[Tensor, Tensors, Tensors]:
            values, written = loops(passes[1:], at, values)
            # This is the row at which the pass's block goes. In reverse, blocks are filled from their end, so the rows
            # are in the sequence's order in both cases.
            corner = tf.stack([begin + (size - span) - at if is_reversed else at - begin, 0])
            return (
                at + span,
                [*values],
                [dynamic_update_slice(*pair, corner) for pair in zip(blocks, written, strict=True)],
            )

        empty = [tf.fill([size, shape.num_elements()], filler) for shape in shapes]
        _, values, blocks = tf.while_loop(lambda at, *_: at < end, one_pass, (begin, [*values], empty))
        return values, blocks

    # Without rows to write, nothing large is copied, and one loop is enough.
    last, blocks = loops(passes_for(steps) if shapes else [steps], tf.constant(0), first)
    # The rows that were never written are at the end, or in reverse at the beginning.
    if any(block.shape[0] > steps for block in blocks):
        blocks = [block[-steps:] if is_reversed else block[:steps] for block in blocks]
    return last, [tf.reshape(block, [steps, *shape]) for block, shape in zip(blocks, shapes, strict=True)]


def passes_for(steps: int) -> list[int]:
    """Return the number of passes of each loop, the outermost first.

    The numbers are nearly equal, and their product is at least `steps`.
    """
    # The first loop finds the fewest loops that can cover `steps`. The second raises the smallest number until they do.
    passes = [1]
    while PASSES ** len(passes) < steps:
        passes.append(1)
    while prod(passes) < steps:
        passes[passes.index(min(passes))] += 1
    return passes[::-1]

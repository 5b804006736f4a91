"""Loops that write a row in each step, in a time that is nearly linear in the number of steps.

LiteRT copies all that a loop changes, twice in each pass, so a single loop would copy the rows of all steps in each
step. Here an inner loop writes a few rows, the loop around it a few of these blocks, and so on.
"""

from collections.abc import Callable, Sequence
from math import prod
from typing import Any, Final

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Tensor
from edgetrain.tasks.tensorflow_internals import dynamic_update_slice

#: The most passes of one loop.
PASSES: Final = 8

Tensors = Sequence[Tensor]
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
        filler: Any number that is not a constant. With a constant, the converter would store empty blocks in the file.
        is_reversed: Whether the last step comes first.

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
    passes = [1]
    while PASSES ** len(passes) < steps:
        passes.append(1)
    while prod(passes) < steps:
        passes[passes.index(min(passes))] += 1
    return passes[::-1]

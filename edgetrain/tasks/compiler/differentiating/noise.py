"""Random numbers for layers such as Dropout: the host draws them, and passes them to the program in one argument.

LiteRT does not support TensorFlow's own generators. And because a host can draw the same numbers again, a client's
training is repeatable. The numbers are uniform in [0, 1), and normal ones are computed from them: G. E. P. Box, M. E.
Muller: "A Note on the Generation of Random Normal Deviates" (1958).

The *host* is the code that runs the compiled training program, and that argument is called `noise`. The compiler traces
a Keras model into a TensorFlow graph, whose nodes are `Operation`s, and copies that graph (`copying.py`). `network.py`
sizes the argument with `numbers_for`. During the copy, `Noise` replaces each random operator by a computation on its
own slice of the argument.
"""

import inspect
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from math import cos, log, pi, sqrt
from typing import Any, Final
from unittest.mock import patch

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor
from edgetrain.tasks.compiler.differentiating.tracing import functions_inside
from edgetrain.tasks.tensorflow_internals import RANDOM_MODULES

#: TensorFlow's operators that draw uniform numbers, normal numbers and whole numbers.
UNIFORM: Final = ("StatelessRandomUniformV2", "StatelessRandomUniform", "RandomUniform")
NORMAL: Final = ("StatelessRandomNormalV2", "StatelessRandomNormal", "RandomStandardNormal")
WHOLE: Final = ("StatelessRandomUniformIntV2", "StatelessRandomUniformInt", "RandomUniformInt")
#: Takes the place of a drawn 0, whose logarithm is infinite. It is less than any positive number that hosts draw.
MIN_DRAW: Final = 2.0**-25
#: Takes the place of every uniform number when a program is compared with its Keras model. The sine and the cosine of
#: 2 pi times this are equal, so both normal numbers of a pair are equal, too, and one constant replaces them all.
CONSTANT: Final = 0.625


def numbers_for(operations: Iterable[Operation]) -> int:
    """Return how many uniform numbers the operators need."""
    return sum(_count(operation) for operation in operations if operation.type in (*UNIFORM, *NORMAL, *WHOLE))


@contextmanager
def constant_noise() -> Iterator[None]:
    """Make TensorFlow's eager generators return what a program computes if all its `noise` is `CONSTANT`.

    This lets a check compare a model that has random layers with its program.
    """

    def constant(kind: str, draw: Callable[..., Tensor]) -> Callable[..., Tensor]:
        def replacement(*args: Any, **kwargs: Any) -> Tensor:
            # The real generator is called only for the shape and the type of its result.
            drawn = draw(*args, **kwargs)
            value = CONSTANT
            if kind in NORMAL:
                value = sqrt(-2 * log(CONSTANT)) * cos(2 * pi * CONSTANT)
            if kind in WHOLE:
                given = inspect.signature(draw).bind(*args, **kwargs).arguments
                value = int(given["minval"]) + int(CONSTANT * int(given["maxval"] - given["minval"]))
            return tf.fill(tf.shape(drawn), tf.constant(value, drawn.dtype))

        return replacement

    with ExitStack() as stack:
        for kind in (*UNIFORM, *NORMAL, *WHOLE):
            # An operator such as `RandomUniform` is called through the Python function `random_uniform`.
            name = re.sub(r"(?<!^)(?=[A-Z])", "_", kind).lower()
            module = next(one for one in RANDOM_MODULES if hasattr(one, name))
            stack.enter_context(patch.object(module, name, constant(kind, getattr(module, name))))
        # A nested `tf.function` then runs as plain Python, and so calls the patched generators, too.
        stack.enter_context(functions_inside())
        yield


class Noise:
    """Hands out the program's argument `drawn`, a vector of uniform numbers, to the random operators in turn."""

    def __init__(self, drawn: Tensor) -> None:
        self._drawn = drawn
        self._used = 0

    @property
    def replacements(self) -> Mapping[str, Replacement]:
        """Return, by the type of each random operator, the function that computes its outputs from `drawn`."""
        return {
            **dict.fromkeys(UNIFORM, self._uniform),
            **dict.fromkeys(NORMAL, self._normal),
            **dict.fromkeys(WHOLE, self._whole),
        }

    def _uniform(self, operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:  # noqa: ARG002
        return [tf.reshape(self._next(_count(operation)), operation.outputs[0].shape)]

    def _normal(self, operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:  # noqa: ARG002
        shape = operation.outputs[0].shape
        # Each pair of uniform numbers gives a radius and an angle, and so two normal numbers. An odd one is dropped.
        first, second = tf.split(self._next(_count(operation)), 2)
        size = tf.sqrt(-2.0 * tf.math.log(tf.maximum(first, MIN_DRAW)))
        both = tf.concat([size * tf.cos(2 * pi * second), size * tf.sin(2 * pi * second)], 0)
        return [tf.reshape(both[: shape.num_elements()], shape)]

    def _whole(self, operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
        """Return whole numbers between the second last input (included) and the last one (excluded)."""
        low, end = inputs[-2:]
        (drawn,) = self._uniform(operation, inputs)
        return [low + tf.cast(drawn * tf.cast(end - low, tf.float32), low.dtype)]

    def _next(self, count: int) -> Tensor:
        """Return the next `count` numbers that no operator has used."""
        self._used += count
        return tf.slice(self._drawn, [self._used - count], [count])


def _count(operation: Operation) -> int:
    """Return how many uniform numbers an operator needs: normal ones are computed in pairs."""
    size: int = operation.outputs[0].shape.num_elements()
    return size + size % 2 if operation.type in NORMAL else size

"""Compute a Keras model with the gradients that TensorFlow derives.

`exporting` uses `Differentiated` for a model that has no fast form. Each method traces the model in a graph of its own,
and then copies that graph into the current one. On the way, `REPLACEMENTS` swap the operators that LiteRT lacks or runs
slowly.

A *fast form* is a hand-written forward and backward pass, which only simple networks have. `Traced.of` makes the trace,
and its `repeated` makes the copy. During a trace, `for_programs` patches the layers: recurrent ones become loops that
can be copied, and padding is kept out of batch statistics and added losses. *Padding* is the rows that fill a batch up
to its fixed size, for which `mask` [batch] is 0. *Statistics* are the moving means and variances of normalisation
layers.
"""

from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any, Final

import tensorflow as tf

from edgetrain.contracts import TaskSpec
from edgetrain.models.runtime import signatures
from edgetrain.tasks.compiler.differentiating import (
    colours,
    counting,
    elementwise,
    pooling,
    products,
    resizing,
    slices,
    sums,
    warping,
)
from edgetrain.tasks.compiler.differentiating.added_losses import filled
from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor, again
from edgetrain.tasks.compiler.differentiating.depthwise import Depthwise
from edgetrain.tasks.compiler.differentiating.learning import loss_and_derivative
from edgetrain.tasks.compiler.differentiating.loops import with_loops
from edgetrain.tasks.compiler.differentiating.noise import Noise, numbers_for
from edgetrain.tasks.compiler.differentiating.normalizing import Normalizing, is_deep
from edgetrain.tasks.compiler.differentiating.refusals import check_operators
from edgetrain.tasks.compiler.differentiating.settings import check_layers, for_programs
from edgetrain.tasks.compiler.differentiating.tracing import Traced
from edgetrain.tasks.compiler.losses import keras_loss_of
from edgetrain.tasks.compiler.variables import program_variables, program_weights
from edgetrain.tasks.keras_internals import get_keras_mask
from edgetrain.tasks.pretrained.table import DINOV2, MINILM, MULTILINGUAL, find_backbones

#: An operator's type -> the function that computes its outputs with other operators, also inside loops.
REPLACEMENTS: Final[Mapping[str, Replacement]] = with_loops(
    {
        **elementwise.REPLACEMENTS,
        **products.REPLACEMENTS,
        **Depthwise().replacements,
        **pooling.REPLACEMENTS,
        **slices.REPLACEMENTS,
        **resizing.REPLACEMENTS,
        **sums.REPLACEMENTS,
        **warping.REPLACEMENTS,
        **colours.REPLACEMENTS,
        **counting.REPLACEMENTS,
        **Normalizing().replacements,
    }
)
#: Other replacements for a model with many batch normalisations (`is_deep`), which keep its program small.
OF_DEEP_NETWORKS: Final[Mapping[str, Replacement]] = {**Depthwise(by_rows=True).replacements, **products.WITH_PADS}
#: The backbones that spend much of their time in GELUs, which become LiteRT's own operator.
TRANSFORMERS: Final = {DINOV2.name, MINILM.name, MULTILINGUAL.name}


class Differentiated:
    """A Keras model as a function of its input and its weights, with the gradients that TensorFlow derives.

    Weights are always given in the order of `program_variables`, and include the moving statistics.
    """

    def __init__(self, model: Any, spec: TaskSpec) -> None:
        check_layers(model)
        self._model = model
        self._spec = spec
        places = {id(variable): place for place, variable in enumerate(program_variables(model).values())}
        #: The position among the weights of each trainable variable, in Keras's order.
        self._trained = [places[id(variable)] for variable in model.trainable_variables]
        #: For each variable that is not trainable: its position among the weights if it is a statistic, and otherwise
        #: its value, which becomes a constant of the program.
        self._others = [places.get(id(variable), variable.numpy()) for variable in model.non_trainable_variables]
        #: The traces of `forward`, by batch size.
        self._inferences: dict[int, Traced] = {}
        self._replacements = {**REPLACEMENTS, **OF_DEEP_NETWORKS} if is_deep(model) else REPLACEMENTS

    @property
    def noise(self) -> int:
        """Return how many random numbers a training step needs, for layers such as Dropout.

        A program draws none itself, but gets them as its argument `noise`.
        """

        def results(x: Tensor, *weights: Tensor) -> list[Tensor]:
            with for_programs(self._model, tf.ones([x.shape[0]])):
                answer, _, penalties = self._call(x, weights, training=True)
            return [answer, *penalties]

        arguments = signatures.infer_inputs(self._spec, self._spec.program_batch)
        return numbers_for(Traced.of(results, arguments).operations)

    def counted(self, x: Tensor) -> Tensor:
        """Return 1 for each of the outputs for x [batch, ...] that the model does not mask, otherwise 0.

        This is Keras's mask of the output, such as that of `mask_zero`. The model's present weights become constants.
        """
        # This leaves the graph that is being traced, so that the variables' values can be read.
        with tf.init_scope():
            values = program_weights(self._model).values()

        def mask(x: Tensor) -> list[Tensor]:
            weights = [*map(tf.constant, values)]
            with for_programs(self._model):
                return [tf.cast(get_keras_mask(self._call(x, weights, training=False)[0]), tf.float32)]

        (counted,) = Traced.of(mask, signatures.infer_inputs(self._spec, x.shape[0])[:1]).repeated([x], REPLACEMENTS)
        return counted

    def forward(self, x: Tensor, weights: Sequence[Tensor]) -> Tensor:
        """Return the model's output for x [batch, ...], the same as Keras's."""
        fusing = {"Erfc": _keep_backbone_gelu} if TRANSFORMERS & {*find_backbones(self._model)} else {}
        (answer,) = self._inference(x.shape[0]).repeated([x, *weights], {**self._replacements, **fusing})
        return answer

    def loss_and_gradients(
        self,
        x: Tensor,
        y: Tensor,
        mask: Tensor,
        learning_rate: Tensor,
        weights: Sequence[Tensor],
        noise: Tensor | None = None,
        factors: Tensor | None = None,
    ) -> tuple[Tensor, list[Tensor]]:
        """Return the masked mean of the loss, and for each weight the amount that a step subtracts from it.

        That is `learning_rate` times its gradient, or for a moving statistic its decrease. The arguments are those of
        the signature `gradients` (`edgetrain.models.runtime.signatures`); `factors` is its `sample_weight`.
        """
        arguments = [x, y, mask, learning_rate, *([] if factors is None else [factors]), *weights]
        loss, *gradients = self._step.repeated(
            arguments, {**self._replacements, **Normalizing(mask).replacements, **_random(noise)}
        )
        return loss, gradients

    def _inference(self, batch: int) -> Traced:
        """Return the trace of the model's output for this batch size, as a function of x and the weights."""

        def answer(x: Tensor, *weights: Tensor) -> list[Tensor]:
            with for_programs(self._model):
                return [self._call(x, weights, training=False)[0]]

        if batch not in self._inferences:
            self._inferences[batch] = Traced.of(answer, signatures.infer_inputs(self._spec, batch))
        return self._inferences[batch]

    @cached_property
    def _step(self) -> Traced:
        """The trace behind `loss_and_gradients`. Raises if it has an operator that programs do not support."""

        def step(x: Tensor, y: Tensor, mask: Tensor, learning_rate: Tensor, *rest: Tensor) -> list[Tensor]:
            # Only a weighted program has the labels' weights as an argument before the model's.
            factors, *weights = rest if self._spec.weighted else (None, *rest)
            with for_programs(self._model, mask):
                # `filled` replaces padding by the first example, because some layers return NaN for zeros.
                answer, after, penalties = self._call(filled(x, mask), weights, training=True)
            loss_given = keras_loss_of(self._model, self._spec)
            # `rows` is the output in the shape that the loss takes, and `d` is the loss's derivative with respect to
            # it.
            rows, loss, d = loss_and_derivative(self._spec.loss, loss_given, answer, y, mask, learning_rate, factors)
            trained = [weights[place] for place in self._trained]
            # `d` already includes the learning rate, and the regularizers' terms get it as their upstream gradient. So
            # the derived gradients are the amounts to subtract. The returned loss leaves the regularizers out.
            ends = [rows, *penalties]
            upstream = [d, *([learning_rate] * len(penalties))]
            derived = tf.gradients(ends, trained, grad_ys=upstream, unconnected_gradients="zero")
            # The gradient of an embedding is sparse, and `convert_to_tensor` makes it dense.
            decreases = dict(zip(self._trained, map(tf.convert_to_tensor, derived), strict=True))
            decreases |= {place: weights[place] - new for place, new in after.items()}
            return [loss, *(decreases[place] for place in range(len(weights)))]

        # The trace still has TensorFlow's random operators, and so no argument `noise`. `Noise` replaces them in the
        # copy.
        arguments = signatures.step_inputs(self._spec.model_copy(update={"noise": 0}))
        traced = Traced.of(step, arguments)
        check_operators(self._model, traced.operations)
        return traced

    def _call(
        self, x: Tensor, weights: Sequence[Tensor], *, training: bool
    ) -> tuple[Tensor, dict[int, Tensor], list[Tensor]]:
        """Call the model with these weights, without changing its variables.

        Returns:
            The output, the new values of the statistics by their positions, and the regularizers' terms of the loss.
        """
        trained = [weights[place] for place in self._trained]
        others = [weights[other] if isinstance(other, int) else tf.constant(other) for other in self._others]
        answer, after, penalties = self._model.stateless_call(trained, others, x, training=training, return_losses=True)
        places = zip(self._others, after, strict=True)
        statistics = {place: tf.reshape(new, weights[place].shape) for place, new in places if isinstance(place, int)}
        return answer, statistics, penalties


def _keep_backbone_gelu(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
    """Keep an erfc of a transformer, which the converter makes part of LiteRT's much faster GELU; replace any other."""
    is_fused = any(name in operation.name for name in TRANSFORMERS) and "/Gelu" in operation.name
    return again(operation, inputs) if is_fused else REPLACEMENTS["Erfc"](operation, inputs)


def _random(noise: Tensor | None) -> Mapping[str, Replacement]:
    return {} if noise is None else Noise(noise).replacements

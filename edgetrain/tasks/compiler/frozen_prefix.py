"""Cut a Keras model behind its leading frozen layers, into a *front* and a *head*.

A layer is *frozen* if training does not change it, as in a pretrained backbone. The front's output for an example, its
*features*, is the same in every step. So a client computes it once, and then trains only the head on the stored
features (ADR 2). `preparing.py` calls `halves_of` when a task is compiled into a training program.

A *host* is the process that runs that program, and stores the features. A model may end its frozen part with
`round_features` (`tasks/pretrained/rounding.py`), whose output a host can store in bytes without loss.

Keras's symbolic tensors and its variables are looked up by their `id`. Importing this module imports TensorFlow.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from math import prod
from typing import Any, Final

import numpy as np
from keras import Input, KerasTensor, Model, Sequential, layers, tree

from edgetrain.contracts import TensorSpec
from edgetrain.contracts.tasks import ROUNDED_FEATURES
from edgetrain.errors import TaskInvalid
from edgetrain.tasks.compiler.modes import fixed_modes
from edgetrain.tasks.compiler.variables import NAMES, program_variables
from edgetrain.tasks.keras_internals import Functional, get_keras_mask, layers_within, run_graph
from edgetrain.tasks.pretrained import rounding
from edgetrain.tasks.pretrained.table import MARK

#: The name of the features in the task's description, unless they are rounded.
FEATURES: Final = "features"
#: Maximum size of an example's features relative to the example: a host stores those of all examples.
MAX_TIMES: Final = 4
#: Allowed relative difference between two outputs for the same example, if no layer is random.
ROUNDING: Final = 1e-3
#: The seed of the made-up examples in `_is_repeatable`.
SEED: Final = 17


@dataclass(frozen=True)
class Halves:
    """A model cut in two parts, which share its layers.

    `front` computes an example's features, and `head` computes the model's output from them. `is_rounded` says that the
    front ends in `round_features`, so that hosts can store the features in bytes.
    """

    front: Any
    head: Any
    is_rounded: bool = False

    @property
    def features(self) -> TensorSpec:
        """Return the shape of one example's features."""
        return TensorSpec(
            name=ROUNDED_FEATURES if self.is_rounded else FEATURES, shape=tuple(self.front.output_shape[1:])
        )


def halves_of(model: Any, *, always: bool = False) -> Halves | None:
    """Cut a model before its first layers that learn or are random.

    Args:
        model: The Keras model.
        always: Whether to cut even if the front has only layers without weights, or if the features are large.

    Returns:
        The halves; or None if there is no frozen layer in front, if the features have a mask or are random, or if they
            are more than `MAX_TIMES` as large as an example. The size of rounded features does not matter.

    Raises:
        TaskInvalid: the frozen layers round only some of their features.
    """
    # These are the variables that training changes: the trainable weights, and statistics such as moving means.
    weights = program_variables(model)
    cut = _Cut({id(variable) for variable in weights.values()}, fixed_modes(model))
    example = Input(model.inputs[0].shape[1:], dtype=model.inputs[0].dtype)
    answer = cut.through(model, example)
    # With `always`, any layer before the cut makes a front. A feature that is the example itself has none before it.
    has_front = cut.has_frozen or (always and any(feature is not example for feature in cut.features))
    if not cut.features or not has_front or any(get_keras_mask(feature) is not None for feature in cut.features):
        return None
    is_rounded = bool(cut.rounded)
    unrounded = [one.shape[1:] for one in cut.features if id(one) not in cut.rounded]
    if is_rounded and unrounded:
        raise TaskInvalid(
            f"model {model.name!r} rounds features, but not those of shape {list(unrounded[0])}: "
            "expected `round_features` on every path to the layers that learn"
        )
    if not always and sum(map(prod, unrounded)) > MAX_TIMES * prod(example.shape[1:]):
        return None
    # A program has one tensor of features. Several are concatenated by the front, and divided again by the head.
    front = Model(example, _joined(cut.features))
    head = Model(cut.inputs[0], answer, name=model.name) if len(cut.inputs) == 1 else _over_joined(cut.inputs, answer)
    # Features that are stored once cannot stand for ones that differ in each step.
    if not is_rounded and not _is_repeatable(front):
        return None
    # The head is compiled in place of the model, so it needs the model's loss and the user's own metrics.
    head.loss = model.loss
    head.own_metrics = getattr(model, "own_metrics", {})
    # `program_variables` reads this attribute, so the head's weights keep their names and order in the whole model.
    setattr(head, NAMES, {id(variable): name for name, variable in weights.items()})
    return Halves(front, head, is_rounded)


def frozen_numbers(model: Any) -> int:
    """Return how many values of a model do not change during training."""
    moving = {id(variable) for variable in program_variables(model).values()}
    fixed = (variable for variable in model.variables if id(variable) not in moving and _is_weight(variable))
    return sum(prod(variable.shape) for variable in fixed)


class _Cut:
    """Traverses a model, including models inside it, and calls the layers of the head on new inputs.

    The model is called on a symbolic example, layer by layer. A layer of the front is called as usual. A layer of the
    head gets a new `Input` in place of each tensor that comes from the front, so that the head becomes a separate
    graph.

    Afterwards, `features` are those tensors of the front, and `inputs` their replacements, in the same order.
    `has_frozen` says whether any layer of the front has weights.
    """

    def __init__(self, learned: set[int], modes: Mapping[int, bool]) -> None:
        """Start with an empty front.

        Args:
            learned: The `id` of each variable that training changes.
            modes: By a layer's `id`, the value of `training` if the model always calls it with the same one.
        """
        self._learned = learned
        self._modes = modes
        #: Tensors computed from the example by frozen layers, by identity.
        self._fixed: dict[int, Any] = {}
        self.features: list[Any] = []
        self.inputs: list[Any] = []
        self.has_frozen = False
        #: The results of `round_features`, by identity. All layers after them belong to the head.
        self.rounded = set[int]()

    def through(self, model: Any, example: Any) -> Any:
        """Traverse the model from the symbolic `example`, and return its output as a tensor of the head."""
        self._fixed[id(example)] = example
        return self._to_head(self._inside(model)(example))

    def _inside(self, model: Any) -> Callable[..., Any]:
        """Return a function that runs a model's graph, with `_replace_layer(layer)` in place of each layer."""
        graph = Model(model.inputs, model.outputs)
        return lambda *inputs, **_: run_graph(graph, tree.flatten(inputs), self._replace_layer)

    def _replace_layer(self, layer: Any) -> Callable[..., Any]:
        """Return the function that replaces a layer while the graph is executed."""
        variables = getattr(layer, "variables", [])
        changes_in_training = any(id(variable) in self._learned or not _is_weight(variable) for variable in variables)
        # A nested model may begin with frozen layers, so the cut may lie inside it.
        if changes_in_training and _is_graph(layer):
            return self._inside(layer)

        def call(*args: Any, **kwargs: Any) -> Any:
            if id(layer) in self._modes:  # the call that sets the mode may be in the other half
                kwargs["training"] = self._modes[id(layer)]
            tensors = [tensor for tensor in tree.flatten((args, kwargs)) if isinstance(tensor, KerasTensor)]
            # A layer belongs to the head if it learns or is random, or if it reads a tensor of the head or rounded
            # features.
            if changes_in_training or any(
                id(tensor) not in self._fixed or id(tensor) in self.rounded for tensor in tensors
            ):
                args, kwargs = tree.map_structure(self._to_head, (args, kwargs))
                return layer(*args, **kwargs)
            # Any other layer belongs to the front, and so do its outputs.
            answers = layer(*args, **kwargs)
            self._fixed |= {id(answer): answer for answer in tree.flatten(answers)}
            self.has_frozen = self.has_frozen or bool(variables)
            if layer.name.endswith(rounding.SUFFIX):
                self.rounded.add(id(answers))
            return answers

        return call

    def _to_head(self, value: Any) -> Any:
        """Return the head's input that replaces a tensor from frozen layers; return anything else unchanged."""
        if id(value) not in self._fixed:
            return value
        # A tensor that several layers of the head read becomes one feature, with one input.
        places = [id(feature) for feature in self.features]
        if id(value) not in places:
            self.features.append(value)
            self.inputs.append(Input(value.shape[1:], dtype=value.dtype))
            return self.inputs[-1]
        return self.inputs[places.index(id(value))]


def _is_weight(variable: Any) -> bool:
    """Return whether a variable has floats or quantised numbers. Any other is the state of a random generator."""
    return bool(variable.dtype.startswith("float") or variable.dtype == "int8")


def _is_graph(layer: Any) -> bool:
    """Return whether a layer is a model whose call only executes its graph."""
    if isinstance(layer, Sequential):
        return True
    return type(layer).call is Functional.call


def _joined(features: Sequence[Any]) -> Any:
    """Return one tensor with all features, concatenated if there are several."""
    if len(features) == 1:
        return features[0]
    return layers.Concatenate()([layers.Flatten()(feature) for feature in features])


def _over_joined(inputs: Sequence[Any], answer: Any) -> Any:
    """Return a head that takes the features as `_joined` concatenates them.

    It cuts that vector into pieces with the shapes of `inputs`, from which the head's layers compute `answer`.
    """
    sizes = [prod(tensor.shape[1:]) for tensor in inputs]
    ends = [sum(sizes[:number]) for number in range(len(sizes) + 1)]
    row = Input((ends[-1],))
    parts = [
        layers.Reshape(tensor.shape[1:])(row[:, begin:end])
        for tensor, (begin, end) in zip(inputs, pairwise(ends), strict=True)
    ]
    return Model(row, Model(list(inputs), answer)(parts))


def _is_repeatable(front: Any) -> bool:
    """Return whether frozen layers give the same output in training as in inference.

    They may not, because a user's layer may draw random numbers. Edgetrain's backbones do not.
    """
    if all(
        hasattr(one, MARK) or type(one) in (layers.InputLayer, Functional, Sequential) for one in layers_within(front)
    ):
        return True
    (example,) = front.inputs
    x = np.random.default_rng(SEED).random((2, *example.shape[1:]), np.float32)
    once, again = (np.asarray(front(x, training=training)) for training in (False, True))
    return bool(np.linalg.norm(once - again) <= ROUNDING * np.linalg.norm(once))

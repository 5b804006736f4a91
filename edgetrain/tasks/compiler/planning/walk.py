"""Make a model's plan for the engine in C, by calling the model with symbolic tensors (ADR 23).

During that call, Keras's `Layer.__call__` and `Operation.symbolic_call` are replaced, so each layer and operation adds
its steps to the plan in the order in which Keras runs them. A layer that a user wrote is planned by running its `call`.
If that reads a tensor's values, or uses TensorFlow's own functions, it fails, and the model has no plan.

A *plan* is the list of the model's operators, called *steps*, which the engine runs and differentiates. It is stored in
`task.json` (the `spec`). A model without a plan is trained by LiteRT. `LAYERS` and `OPERATIONS` have the functions that
add the steps for Keras's own layers and operations. `CALLED` are Keras's layers that are planned by running their
`call`. A layer's *mode* is its argument `training`.
"""

import inspect
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final
from unittest.mock import patch

from keras import Layer, Operation, Sequential, StatelessScope, tree
from keras.layers import RNN, Dropout

from edgetrain.contracts import PlanStep, TaskSpec
from edgetrain.errors import ProgramInvalid
from edgetrain.models.runtime.native.layout import LOSSES, laid_out
from edgetrain.tasks.calls import reason_of
from edgetrain.tasks.compiler.lowering import title_of
from edgetrain.tasks.compiler.modes import fixed_modes
from edgetrain.tasks.compiler.planning.builder import Builder, NoPlan, Tensor, shape_of
from edgetrain.tasks.compiler.planning.fusing import fused
from edgetrain.tasks.compiler.planning.layers import CALLED, LAYERS, differs_in_training
from edgetrain.tasks.compiler.planning.masks import fill_in_masks
from edgetrain.tasks.compiler.planning.operations import OPERATIONS
from edgetrain.tasks.keras_internals import (
    Functional,
    declared_inputs,
    graph_of,
    is_keras_layer,
    layers_within,
    pass_on_mask,
    run_graph,
    set_keras_mask,
    unpack_singleton,
)
from edgetrain.tasks.kinds import OWN

#: Layers and operations that are planned only in recurrent networks.
#: Other models with them have no plan. Giving them one would change their `task.json`, and with it the hash by which
#: sites have approved their programs.
WITH_RECURRENT: Final = ("Masking", "TimeDistributed", "RepeatVector", "Any")


def plan_of(model: Any, spec: TaskSpec, variables: Sequence[Any]) -> tuple[PlanStep, ...]:
    """Return the plan of a model whose program has `spec`, and these variables as its weights.

    Raises:
        NoPlan: the engine in C cannot train the model.
    """
    if spec.loss not in LOSSES:
        raise NoPlan("it has a loss that the engine lacks" if spec.loss == OWN else f"the loss {spec.loss}")
    modes = fixed_modes(model)
    # The engine uses one plan for training and for inference, so the model has to give the same steps in both.
    steps, in_inference = (
        _Walk(spec, variables, modes, training=training).through(model) for training in (True, False)
    )
    if steps != in_inference:
        raise NoPlan("it uses other layers in training than in inference")
    if unused := set(range(len(variables))) - {weight for step in steps for weight in step.weights}:
        raise NoPlan(f"weight {spec.weights[min(unused)].name} is not used by a layer, a sum or a product")
    # With a `label_scale`, the LiteRT program's gradients are those for standardised labels. The last step carries the
    # factor by which the engine multiplies its gradients, so that they are the same.
    if steps and spec.label_scale is not None:
        steps = (*steps[:-1], steps[-1].model_copy(update={"gradient_scale": spec.gradient_scale}))
    try:
        # The result is not needed: laying the plan out validates it as the engine will.
        laid_out(spec.model_copy(update={"plan": steps}))
    except ProgramInvalid as error:
        raise NoPlan(str(error)) from error
    return steps


class _Unread(StatelessScope):  # type: ignore[misc]
    """A scope in which no variable changes, and the program's variables cannot be read.

    A plan would keep the values that were read as constants, although training changes them.
    """

    def __init__(self, variables: Sequence[Any]) -> None:
        super().__init__()
        self._unread = {*map(id, variables)}

    def get_current_value(self, variable: Any) -> Any:
        if id(variable) in self._unread:
            raise NoPlan(f"it computes with the weight {variable.name}: expected only its sum or product with examples")
        return super().get_current_value(variable)


class _Walk:
    """One call of a model, in training or in inference.

    `modes` has, by the layer's `id`, the value of `training` for each layer that gets the same one in both.
    """

    def __init__(self, spec: TaskSpec, variables: Sequence[Any], modes: Mapping[int, bool], *, training: bool) -> None:
        # `spec.seen` is the plan's input: the output of the frozen layers, or else the example itself.
        self._plan = Builder(spec.seen.shape, variables)
        self._mode = training
        self._scope = _Unread(variables)
        self._modes = modes
        #: The values of `training` of the layers whose calls are in progress.
        self._trainings = [training]
        self._is_recurrent = False

    def through(self, model: Any) -> tuple[PlanStep, ...]:
        """Return the model's steps. No variable changes, and Keras records no call."""
        self._is_recurrent = any(isinstance(layer, RNN) for layer in layers_within(model))
        # A lambda on a class gets the layer or operation as its first argument. A bound method would not.
        with (
            self._scope,
            patch.object(Layer, "__call__", lambda *args, **kwargs: self._layer(*args, **kwargs)),
            patch.object(Operation, "symbolic_call", lambda *args, **kwargs: self._operation(*args, **kwargs)),
        ):
            answer = model(self._plan.input)
        # Steps are numbered from 1, so this is also the number of steps up to the answer's.
        last = self._plan.number(answer)
        # A plan's last step is its output, so any steps after the answer's are dropped.
        # `fused` joins neighbouring steps, for which it needs the shapes of their results (`images`).
        return fused(self._plan.steps[:last], self._plan.images)

    def _operation(self, operation: Any, /, *args: Any, **kwargs: Any) -> Tensor:
        """Stand in for `Operation.symbolic_call`. A user's class with the name of one of Keras's is refused."""
        kind = type(operation)
        if kind.__name__ not in OPERATIONS or not kind.__module__.startswith("keras."):
            raise NoPlan(f"it uses the operation {kind.__name__}")
        self._refuse_outside_recurrent(kind)
        return OPERATIONS[kind.__name__](self._plan, operation, *args, **kwargs)

    def _refuse_outside_recurrent(self, kind: type) -> None:
        if kind.__name__ in WITH_RECURRENT and not self._is_recurrent:
            raise NoPlan(f"the engine has {kind.__name__} only in recurrent networks")

    def _layer(self, layer: Any, /, *args: Any, training: bool | None = None, **kwargs: Any) -> Any:
        """Stand in for `Layer.__call__`. Any error becomes a `NoPlan` that names the innermost layer."""
        self._trainings.append(self._trainings[-1] if training is None else training)
        try:
            return self._called(layer, args, kwargs)
        except Exception as error:  # a user's `call` may raise anything for symbolic tensors
            if isinstance(error, NoPlan) and error.is_named:
                raise
            why = (
                str(error)
                if isinstance(error, NoPlan)
                else f"it cannot be planned ({reason_of(error).splitlines()[0]})"
            )
            named = NoPlan(f"{title_of(layer).removesuffix(',')}: {why}")
            named.is_named = True
            raise named from error
        finally:
            self._trainings.pop()

    def _called(self, layer: Any, args: Sequence[Any], kwargs: dict[str, Any]) -> Any:
        """Refuse the settings that no step supports, plan the layer, and pass its mask on as Keras would."""
        if layer.activity_regularizer is not None:
            raise NoPlan("it has an activity_regularizer")
        if getattr(layer, "data_format", "channels_last") != "channels_last":
            raise NoPlan("it has data_format='channels_first'")
        call = inspect.signature(layer.call).bind(*args, **kwargs)
        mask = fill_in_masks(call)
        results = self._results(layer, call)
        if layer.supports_masking:
            pass_on_mask(layer, call.args[0], results, mask)
        return results

    def _results(self, layer: Any, call: inspect.BoundArguments) -> Any:
        """Plan a layer's call: as a nested model, by its function in `LAYERS`, or by running its own `call`."""
        kind = type(layer)
        graph = None
        # Comparing the methods includes subclasses, but not those with a `call` of their own.
        if kind.call is Sequential.call:
            graph = graph_of(layer)
        elif kind.call is Functional.call:
            graph = layer
        if graph is not None:
            return self._graph(graph, call.args[0], call.arguments.get("mask"))
        # A fixed mode comes first, then the call's own argument, and then the mode of the enclosing layer.
        training = self._modes.get(id(layer), call.arguments.get("training"))
        if training is None:
            training = self._trainings[-1]
        # The layers that this one calls inherit its mode.
        self._trainings[-1] = training
        if kind in LAYERS:
            self._refuse_outside_recurrent(kind)
            # A dropout that is always called with training=False does nothing.
            if isinstance(layer, Dropout) and self._modes.get(id(layer)) is False:
                return call.args[0]
            # The engine switches such a step by its own mode, so the layer has to follow the model's.
            if differs_in_training(layer) and bool(training) != self._mode:
                raise NoPlan(f"it is always called with training={training}")
            arguments = {
                name: value for name, value in call.arguments.items() if value is not None and name != "training"
            }
            if "mask" in arguments and "mask" not in inspect.signature(LAYERS[kind]).parameters:
                raise NoPlan("its input has a mask")
            return LAYERS[kind](self._plan, layer, **arguments)
        if is_keras_layer(kind) and kind not in CALLED:
            raise NoPlan("the engine does not have this layer")
        if "training" in call.signature.parameters:
            call.arguments["training"] = training
        return layer.call(*call.args, **call.kwargs)

    def _graph(self, model: Any, inputs: Any, masks: Any) -> Any:
        """Call a functional model. If it has a list of inputs and gets a dictionary, the keys are their names."""
        if isinstance(inputs, dict) and not isinstance(declared_inputs(model), dict):
            inputs = [inputs[one.name] for one in model.inputs]
        fitted = [self._as_input(*pair) for pair in zip(tree.flatten(inputs), model.inputs, strict=True)]
        for x, mask in zip(fitted, tree.flatten(masks), strict=False):
            if mask is not None:
                set_keras_mask(x, mask)
        return unpack_singleton(run_graph(model, fitted, self._in_graph))

    def _as_input(self, x: Tensor, wanted: Tensor) -> Tensor:
        """Return a tensor as a model's `Input` takes it, for which Keras adds or removes a last axis of length 1.

        Keras would also convert the numbers' type, which a plan allows only for a part of the example itself.
        """
        if wanted.dtype != "float32" and not self._plan.is_given(x):
            raise NoPlan(f"it converts computed numbers to {wanted.dtype}")
        if len(x.shape) == len(wanted.shape):
            return x
        # A 1 is appended and the shape is cut to the wanted rank, which either adds that axis or removes the last one.
        return self._plan.reshaped(x, (*shape_of(x), 1)[: len(wanted.shape) - 1])

    def _in_graph(self, operation: Any) -> Callable[..., Any]:
        """Return an operation as a model's graph calls it: with the model's `training`, unless its mode is fixed."""
        if not isinstance(operation, Layer):
            return operation  # type: ignore[no-any-return]
        # None replaces any `training` that the graph has recorded, so that `_results` chooses the mode.
        return lambda *args, **kwargs: operation(*args, **{**kwargs, "training": None})

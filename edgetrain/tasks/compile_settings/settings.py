"""Complete a task with what its model was compiled with. What the task states itself has priority.

"Compiled" refers to Keras's `compile`, which gives a model its loss, metrics and optimiser. The functions return a
task's class attributes, of which `Task.changed` makes a copy of the task with other values.

- `client` has the training settings of the task's clients.
- `origins` records where each setting comes from that the task does not state, here always `COMPILE`.
- A model's `ending` is its final softmax or sigmoid, if it has one.
- *Heads* are the outputs of a model that has several.
"""

from collections.abc import Collection
from dataclasses import replace
from typing import Any

from pydantic import ValidationError

from edgetrain.common.text.validation_errors import sentence_of
from edgetrain.contracts import ClientSettings, Kind
from edgetrain.errors import TaskInvalid
from edgetrain.tasks.base import COMPILE, Task
from edgetrain.tasks.compile_settings.heads import apply_labels, complete_head_metrics
from edgetrain.tasks.compile_settings.losses import CompiledLoss, compiled_loss
from edgetrain.tasks.compile_settings.metrics import compiled_metrics
from edgetrain.tasks.compile_settings.optimizers import NAMES, client_settings
from edgetrain.tasks.compile_settings.outputs import Outputs
from edgetrain.tasks.keras_internals import declared_outputs
from edgetrain.tasks.kinds import LOSSES, is_stated
from edgetrain.tasks.model_shapes import functional, name_numbers, name_outputs
from edgetrain.tasks.models import find_output_activations


def outputs_of(model: Any, kind: Kind = "regression") -> Outputs:
    """Describe the outputs of a functional model, for a task of this `kind`. Heads are added later, with the loss."""
    structure = declared_outputs(model)
    names = name_outputs(model)
    shapes = tuple(tuple(output.shape[1:]) for output in model.outputs)
    # Keras flattens a dict of outputs in the order of its sorted keys.
    keys = tuple(sorted(structure)) if isinstance(structure, dict) else ()
    return Outputs(names, shapes, kind, keys, endings=find_output_activations(model) if len(names) > 1 else ())


def compiled_attributes(
    task: type[Task], model: Any, outputs: Outputs, ending: str | None, stated: Collection[str]
) -> dict[str, Any]:
    """Return the task's `metrics`, with their functions, its `client`, and their `origins`.

    `stated` are the attributes and the client's fields that the task sets itself.

    Raises:
        TaskInvalid: a metric or a setting of the optimiser is not supported.
    """
    attributes: dict[str, Any] = {}
    used: list[str] = []
    if "metrics" not in stated and outputs.heads:
        attributes |= complete_head_metrics(task, outputs, compiled_metrics(model, outputs, ending))
        used.append("metrics")
    elif "metrics" not in stated and (metrics := compiled_metrics(model, replace(outputs, kind=task.kind), ending)):
        # A metric that Edgetrain lacks has a function, which becomes an attribute of the metric's name.
        attributes |= {"metrics": tuple(metrics), **{name: call for name, call in metrics.items() if call is not None}}
        used.append("metrics")
    optimizer = getattr(model, "optimizer", None)
    # If the task names another optimiser, none of the compiled one's settings apply.
    if optimizer is not None and ("optimizer" not in stated or NAMES.get(type(optimizer)) == task.client.optimizer):
        settings = {name: value for name, value in client_settings(optimizer, stated).items() if name not in stated}
        try:
            # This only validates the optimiser's settings by themselves, so that an error is attributed to it.
            ClientSettings(**settings)
        except ValidationError as error:
            raise TaskInvalid(f"the model's optimizer: {sentence_of(error, ClientSettings)}") from error
        stated_settings = {
            name: getattr(task.client, name) for name in ClientSettings.model_fields.keys() & set(stated)
        }
        # `changed` removes earlier settings that contradict the new ones, so the stated ones are passed again to stay.
        attributes["client"] = task.client.changed(settings | stated_settings)
        used += settings
    return attributes | {"origins": {**task.origins, **dict.fromkeys(used, COMPILE)}}


def loss_attributes(compiled: CompiledLoss) -> dict[str, Any]:
    """Return the attributes of a task with this loss."""
    heads = {"output_heads": compiled.outputs.heads} if compiled.outputs.heads else {}
    return {"loss": compiled.loss, "kind": compiled.outputs.kind, "compiled_loss": compiled, **heads}


def with_compiled(task: Task, model: Any, ending: str | None) -> Task:
    """Return a task that was written as a class, with the settings that one of its models was compiled with.

    The task keeps its kind and its own metrics. `ending` is the model's final softmax or sigmoid.

    Raises:
        TaskInvalid: a setting is not supported, or the loss is for another kind of task.
    """
    task_class = type(task)
    outputs = outputs_of(functional(model, task.x.shape), task.kind)
    stated = {*task.client.model_fields_set, *(name for name in ("loss", "metrics") if is_stated(task_class, name))}
    compiled = None if "loss" in stated else compiled_loss(model, outputs, ending, task.kind)
    if compiled is not None:
        # A text names one of Edgetrain's losses, whose kind of task is in `LOSSES`. Only a mix-up of regression and
        # classes is refused.
        if isinstance(compiled.loss, str) and (LOSSES[compiled.loss] == "regression") != (task.kind == "regression"):
            raise TaskInvalid(
                f"the model is compiled with {compiled.loss}, and the task's kind is {task.kind}: "
                "expected another kind or loss"
            )
        task = task.changed(**loss_attributes(compiled), origins={"loss": COMPILE})
        outputs = compiled.outputs
        if outputs.heads:  # the task's data may already be imported under its `labels`, so these stay
            # This gives the heads the task's names for their classes. Of the resulting attributes, only the heads are
            # used.
            named = apply_labels(outputs.heads, task.labels, name_numbers(outputs.names, outputs.shapes))
            task = task.changed(output_heads=named.get("output_heads", outputs.heads))
    attributes = compiled_attributes(type(task), model, outputs, ending, stated)
    added = attributes.get("metrics", ())
    # The first suitable metric is the score by which models are compared. With heads that has to be the total loss,
    # which is the first of `added`. Otherwise the task's own metrics come first.
    metrics = (*added, *task.metrics) if outputs.heads else (*task.metrics, *added)
    return task.changed(**{**attributes, "metrics": tuple(dict.fromkeys(metrics))})

"""Build a task's Keras model, and derive everything that its conversion into a program needs.

This is the first stage of `building`. It is much quicker than the conversion, and is all that runs if a caller only
wants the task's `task.json`.

A *builder* is the task's function that makes a Keras model. The *adapted* model shares that model's layers, but has a
single input and returns logits. If it begins with frozen layers, it is cut into a *front*, which computes each
example's features, and a *head*, which is trained. `task.learner` is the setting `Linear`, which solves the head
without gradient descent. It has nothing to do with `Prepared.learner`, which is the trained part of the model.

Importing this module imports TensorFlow.
"""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from typing import Any, Final

from edgetrain.contracts import TaskSpec
from edgetrain.tasks.base import Task
from edgetrain.tasks.calls import built_model
from edgetrain.tasks.compiler import exporting, frozen_prefix, variables
from edgetrain.tasks.compiler.examples import is_masked
from edgetrain.tasks.compiler.frozen_prefix import Halves
from edgetrain.tasks.compiler.keras_loops import KerasLoops
from edgetrain.tasks.compiler.linear import add_linear
from edgetrain.tasks.compiler.reference import Reference
from edgetrain.tasks.compiler.scaling import check_scaling
from edgetrain.tasks.compiler.specs import INITIAL_SEED, task_spec
from edgetrain.tasks.models import find_last_operators, restore_activations

#: The TensorFlow operators in which a layer without an activation ends. A model that ends in one returns logits.
LINEAR: Final = {"Add", "AddV2", "BatchMatMulV2", "BiasAdd", "Conv2D", "Einsum", "MatMul"}


@dataclass(frozen=True)
class Prepared:
    """A Keras model that is ready to be converted.

    `model` has a single input and returns logits, and `spec` is its `task.json`. If it begins with frozen layers,
    `halves` has it cut in two behind them. `reference` runs the user's own model for the final check, and `remarks` are
    sentences for the user.
    """

    task: Task
    model: Any
    spec: TaskSpec
    halves: Halves | None
    reference: Reference
    remarks: tuple[str, ...]
    #: The model as its builder has made it.
    from_builder: Any

    @property
    def learner(self) -> Any:
        """Return the part of the model that a training step computes: the head, or else the whole model."""
        return self.model if self.halves is None else self.halves.head


@contextmanager
def prepared(task: Task, name: str) -> Iterator[Prepared]:
    """Build the task's model with this name, and yield it prepared for conversion.

    Preparing may remove a final softmax or sigmoid from a layer in place. It is put back after the block, because the
    builder may return the same layers again.

    Raises:
        TaskInvalid, LayerNotSupported: see `edgetrain.tasks.compiler.building.build_program`.
    """
    built = exporting.seeded(lambda: built_model(task, name), INITIAL_SEED)
    with ExitStack() as stack:
        stack.callback(restore_activations, built.adapted)
        # Recurrent layers run as traced loops within the block, because eager calls of them are slow.
        stack.enter_context(KerasLoops(built.adapted).traced())
        spec, halves = program_spec(built.task, name, built.adapted)
        exporting.check_answer(built.adapted, spec)
        # The loss of the user's own `model.compile`, if there is one. The reference trains with it.
        compiled = getattr(built.task, "compiled_loss", None)
        head = built.adapted if halves is None else halves.head
        # `add_linear` puts the learner into the spec. `check_scaling` removes DP-SGD's default scaling rounds from it
        # if the model cannot use them.
        if task.learner is not None:
            spec, remarks = add_linear(task, spec, head)
        else:
            spec, remarks = check_scaling(spec, head)
        # The compiled loss expects probabilities, but the model has no final softmax or sigmoid (`ending`), and ends in
        # a linear operator. Keras would read its logits as probabilities. Without `compiled`, the reference learns with
        # the task's loss, which takes logits, as the program does.
        if (
            compiled
            and compiled.wants_probabilities
            and not built.adapted.loss.ending
            and {*find_last_operators(built.adapted)} <= LINEAR
        ):
            compiled = None
            remarks.append(
                "the model returns logits, and its compiled loss expects probabilities: "
                "it is trained with from_logits=True"
            )
        # `original` is the model object that the user has passed, if that was not a function.
        reference = Reference(built.adapted, spec, built.from_builder, getattr(task, "original", None), compiled)
        remarks += [
            f"the model's own {method} is not used: the task's metrics are measured instead"
            for method in reference.overridden("test_step", "compute_metrics")
        ]
        yield Prepared(built.task, built.adapted, spec, halves, reference, tuple(remarks), built.from_builder)


def program_spec(task: Task, name: str, model: Any) -> tuple[TaskSpec, Halves | None]:
    """Return the `task.json` for a task's Keras model, and the model's halves if it begins with frozen layers."""
    spec = task_spec(task, name, variables.weight_specs(model), model.loss.given)
    # `Linear` solves only the head, so with a learner the model is cut even if that saves no time.
    halves = frozen_prefix.halves_of(model, always=task.learner is not None)
    learner = model if halves is None else halves.head
    masked = is_masked(model)
    frozen_fields = {
        "features": None if halves is None else halves.features,
        "constants": frozen_prefix.frozen_numbers(model),
    }
    # Outputs that the model masks, such as padded steps, are left out of the loss by a weight of 0 for their labels. So
    # such a program takes weights.
    spec = spec.model_copy(update={**frozen_fields, "masked": masked, "weighted": spec.weighted or masked})
    return exporting.with_layers_of(learner, spec), halves

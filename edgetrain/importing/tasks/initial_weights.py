"""Draw a task's initial weights with a run's `initial_seed`, and store them for the run.

This happens on the caller's machine, because it needs Keras or the task's own code, which the Lambda functions lack.

`runs/starting.py` calls `store_seeded_weights` before it starts a new run that has such a seed. StartRun then finds
the weights in ModelsBucket, under a key made from the task, its program and the seed. To *draw* weights is to run the
model's random initialisation. A *trainer* is a task's own training code, in place of a Keras model.
"""

from collections.abc import Callable, Mapping

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.common.array_types import Float32
from edgetrain.common.quiet import quiet
from edgetrain.common.random_state import random_state_kept
from edgetrain.contracts import DataIndex, TensorSpec
from edgetrain.errors import TaskChanged, UsageError
from edgetrain.federated import weights
from edgetrain.importing.tasks.changes import task_in_use
from edgetrain.models.runtime.trainers.arrays import as_float32
from edgetrain.server.state.current_task import file_of, find_index, read_program
from edgetrain.tasks.base import Task
from edgetrain.tasks.calls import build_model
from edgetrain.tasks.compiler.specs import INITIAL_SEED
from edgetrain.tasks.files.trainer_file import TrainerTask


def store_seeded_weights(federation: Federation, name: str, task: Callable[[], Task], seed: int) -> None:
    """Store the initial weights for a seed with the current program of the task `name`.

    `task` loads the task. If the weights are stored already, nothing is done, and it is not called.

    Raises:
        TaskChanged: the task's model is not that of the program.
        UsageError: the model has the same weights with every seed.
    """
    # The index of a task's imported data leads to its program. An empty index serves a task without such data.
    index = find_index(federation.data, name) or DataIndex.without_data(name)
    program, spec = read_program(federation.models, index)
    key = keys.seeded_weights(name, program.program_id, seed)
    if federation.models.find(key) is not None:
        return
    # `task_in_use` adds what the data define, such as the classes, and `with_model` selects the model from which the
    # program was built.
    fitted = task_in_use(federation, task()).with_model(spec.model)
    drawn = (
        _initialise_trainer(fitted, seed)
        if isinstance(fitted, TrainerTask)
        else _initialise_keras(fitted, spec.model, seed)
    )
    if tuple(TensorSpec(name=weight, shape=array.shape) for weight, array in drawn.items()) != spec.weights:
        raise TaskChanged(f"the model of task {name!r} has changed since its program was built: import the task again")
    body = weights.encode(drawn)
    # The program's own weights were drawn with `INITIAL_SEED`. If another seed gives the same bytes, it has no effect.
    if seed != INITIAL_SEED and body == federation.models.get(file_of(program, keys.WEIGHTS_FILE).key):
        if fitted.is_trainer:
            raise UsageError(
                f"initial_seed is {seed}, but initial_weights of task {name!r} returns the same with every seed"
            )
        raise UsageError(
            f"initial_seed is {seed}, but the model of task {name!r} brings its own weights: "
            "expected a function that builds the model, as in edgetrain.simulate(build_model, initial_seed=1, ...)"
        )
    federation.models.put_once(key, body)


def _initialise_trainer(task: TrainerTask, seed: int) -> Mapping[str, Float32]:
    """Return a trainer's initial weights, without the frozen ones, which are the program's with every seed."""
    whole, frozen = task.initial_weights(seed)
    return as_float32({name: array for name, array in whole.items() if name not in frozen})


def _initialise_keras(task: Task, model: str, seed: int) -> Mapping[str, Float32]:
    """Build the task's Keras model named `model` with a seed, and return the weights that its program trains.

    TensorFlow's messages are suppressed, also those of its import, and the caller's random generators keep their state.
    """
    with quiet(), random_state_kept():
        from edgetrain.tasks.compiler.exporting import seeded
        from edgetrain.tasks.compiler.variables import program_weights

        return program_weights(seeded(lambda: build_model(task, model), seed))

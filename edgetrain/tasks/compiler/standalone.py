"""The program of a task with trees or a regression: `task.json` and an empty model. This needs no TensorFlow."""

from typing import cast

from edgetrain import keys
from edgetrain.contracts.learners import Standalone
from edgetrain.federated import weights
from edgetrain.federated.learners.base import StandaloneLearner
from edgetrain.federated.learners.registry import add_learner, create_learner
from edgetrain.tasks.base import Task
from edgetrain.tasks.compiler.built_programs import BuiltProgram, program_id_of
from edgetrain.tasks.compiler.specs import task_spec


def build_standalone_program(task: Task, settings: Standalone) -> BuiltProgram:
    """Return the program. Clients never run its `program.tflite`. For the errors see `add_learner`."""
    spec = add_learner(task_spec(task, settings.name, ()), settings)
    learner = cast(StandaloneLearner, create_learner(spec))
    first = learner.make_initial_model()
    files = {
        keys.PROGRAM_FILE: learner.export(first),
        keys.WEIGHTS_FILE: weights.encode(first),
        keys.SPEC_FILE: (spec.model_dump_json(indent=2) + "\n").encode(),
    }
    return BuiltProgram(spec.task, spec.model, program_id_of(files), spec, files)

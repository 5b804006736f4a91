"""Find a task's learner, and enter one into a `task.json`.

A *learner* computes a model from sums over the clients' examples, in place of gradient steps. Each update is a vector
of `sums` integers, to each of which one example adds at most `max_term`. A *standalone* learner, such as boosted trees,
has its own model; the other kind solves a layer of the task's network. `TaskSpec` is the content of `task.json`.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

from edgetrain import limits
from edgetrain.contracts import TaskSpec, TensorSpec
from edgetrain.contracts.learners import LearnerSettings, LearnerSpec, Linear, Regression, Trees
from edgetrain.errors import ProgramInvalid, TaskInvalid
from edgetrain.federated.learners.base import Learner, StandaloneLearner
from edgetrain.federated.learners.linear.refining import make_linear_learner
from edgetrain.federated.learners.regression.learner import RegressionLearner
from edgetrain.federated.learners.trees.learner import TreesLearner

#: By the `name` of their settings.
LEARNERS: Final[dict[str, Callable[[TaskSpec, Mapping[str, Any]], Learner]]] = {
    Trees.name: TreesLearner,
    Linear.name: make_linear_learner,
    Regression.name: RegressionLearner,
}


def add_learner(spec: TaskSpec, settings: LearnerSettings) -> TaskSpec:
    """Return the spec of a task that has this learner. A standalone one also determines its `weights`.

    Raises:
        TaskInvalid: the learner does not suit the task.
    """
    if spec.client.example_privacy is not None:
        raise TaskInvalid(
            f"task {spec.task!r}: client has example_privacy, which does not cover the sums of a learner: "
            "remove one of the two"
        )
    values = settings.model_dump(mode="json")
    learner = LEARNERS[settings.name](spec, values)
    tensors = spec.weights
    if learner.sums > limits.MAX_SUMS:
        raise TaskInvalid(
            f"task {spec.task!r}: with the learner {settings.name}, a client would send {learner.sums:,} sums: "
            f"expected at most {limits.MAX_SUMS:,}; use fewer inputs or classes, or train a network"
        )
    if isinstance(learner, StandaloneLearner):
        initial_model = learner.make_initial_model()
        # These are the shapes of the first model. They may change from round to round, as a forest grows.
        tensors = tuple(
            TensorSpec(name=name, shape=array.shape, dtype=array.dtype.name) for name, array in initial_model.items()
        )
    entry = LearnerSpec(
        name=settings.name,
        settings=values,
        sums=learner.sums,
        max_term=learner.max_term,
        rounds=learner.rounds,
        max_rounds=learner.max_rounds,
        is_standalone=isinstance(learner, StandaloneLearner),
    )
    return spec.model_copy(update={"learner": entry, "weights": tensors})


def create_learner(spec: TaskSpec) -> Learner:
    """Return the learner of a task that has one.

    Raises:
        ProgramInvalid: this version of Edgetrain lacks it,
            or would compute other sums than the one that built the task.
    """
    entry = spec.learner
    remedy = "use the version of Edgetrain that built the task, or build it again"
    if entry is None or entry.name not in LEARNERS:
        raise ProgramInvalid(f"task {spec.task!r} has none of the learners {', '.join(LEARNERS)}: {remedy}")
    try:
        learner = LEARNERS[entry.name](spec, entry.settings)
    except ValueError as error:
        raise ProgramInvalid(f"task {spec.task!r} has settings that {entry.name} does not take: {remedy}") from error
    # These three decide the form of updates and models, on which all clients and the server have to agree.
    computed = learner.sums, learner.max_term, isinstance(learner, StandaloneLearner)
    if computed != (entry.sums, entry.max_term, entry.is_standalone):
        raise ProgramInvalid(f"task {spec.task!r} describes other sums than {entry.name} computes: {remedy}")
    return learner

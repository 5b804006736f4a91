"""The defaults of runs with a program of format 1, which must require nothing that the clients of 0.8 lack."""

from edgetrain.contracts import TaskSpec
from edgetrain.contracts.training_settings import DpSgd


def choose_format_1_dp_sgd(spec: TaskSpec) -> DpSgd:
    """Return the `dp_sgd` of a task with `Linear` that names none. It has no label-free clipping."""
    if spec.input_spec.columns is not None:
        return DpSgd()
    return DpSgd.for_features(has_numbers=spec.kind == "regression").model_copy(update={"label_free_from": None})

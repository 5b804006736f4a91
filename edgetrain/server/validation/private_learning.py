"""Refuse a run with `example_privacy` whose settings cannot learn, before it spends anything of a privacy budget."""

from typing import Final

from edgetrain.contracts import ClientSettings, RunInput, TaskSpec
from edgetrain.errors import InvalidRunInput

#: An adaptive optimiser hardly moves if its epsilon is more than this many times the clip norm,
MAX_EPSILON_PER_CLIP_NORM: Final = 10
#: unless the learning rate still allows steps of this length.
MIN_STEP: Final = 0.01
#: Clipped gradients of a squared error stay long near its minimum, so SGD's steps of this length jump across it.
MAX_REGRESSION_STEP: Final = 1.0
REMEDY: Final = (
    "Nothing was spent. Delete the task's file and generate it again with the same options, "
    "which gives it settings for private runs (docs/privacy.md#privacy-for-single-examples)"
)


def check_private_learning(wanted: RunInput, spec: TaskSpec, client: ClientSettings) -> None:
    """Raise `InvalidRunInput` if clipped gradients would make the clients' steps far too short or far too long."""
    if client.example_privacy is None or spec.trainer is not None:
        return
    clip_norm = client.example_privacy.clip_norm
    # This is the constant in the denominator of an optimiser such as Adam, and not the privacy loss.
    epsilon = client.of_optimizer.get("optimizer_epsilon", 0)
    if epsilon > MAX_EPSILON_PER_CLIP_NORM * clip_norm and client.learning_rate * clip_norm / epsilon < MIN_STEP:
        raise InvalidRunInput(
            f"task {spec.task!r} cannot learn with example_privacy: its optimizer_epsilon is {epsilon:g}, "
            f"and gradients are clipped to {clip_norm:g}, so the weights would not move. "
            f"{REMEDY}; or in your own task, remove optimizer_epsilon"
        )
    has_raw_labels = spec.kind == "regression" and spec.label_scale is None
    is_step_chosen = wanted.client.learning_rate is not None or wanted.strategy.has_server_optimizer
    is_jumping = client.optimizer == "sgd" and client.learning_rate * clip_norm > MAX_REGRESSION_STEP
    if has_raw_labels and is_jumping and not is_step_chosen:
        raise InvalidRunInput(
            f"task {spec.task!r} learns little or nothing with example_privacy: "
            "its labels are not standardised, so its clipped steps jump across the best model. "
            f"{REMEDY}; or to train it as it is, give --learning-rate {client.learning_rate:g}"
        )

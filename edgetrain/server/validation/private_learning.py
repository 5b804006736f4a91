"""Refuse a run with `example_privacy` whose settings cannot learn, before it spends anything of a privacy budget.

`run.py` calls this while it validates a run's input. With `example_privacy`, clients train by DP-SGD, which clips each
example's gradient to the length `clip_norm`. Settings that were chosen for unclipped gradients can then fail in two
ways, and a privacy budget that is spent on such a run cannot be recovered:

- An adaptive optimiser such as Adam divides by the gradient's size plus its `optimizer_epsilon`. If that constant is
  far above the clip norm, a step is at most about `learning_rate * clip_norm / optimizer_epsilon`, and may be too
  short.
- A step of SGD is up to `learning_rate * clip_norm` long. In a regression whose labels are not standardised, the
  gradients still reach the clip norm near the minimum, so long steps jump across it.
"""

from typing import Final

from edgetrain.contracts import ClientSettings, RunInput, TaskSpec
from edgetrain.errors import InvalidRunInput

#: An adaptive optimiser is refused if its epsilon is more than this many times the clip norm, and its steps are also
#: shorter than `MIN_STEP`.
MAX_EPSILON_PER_CLIP_NORM: Final = 10
MIN_STEP: Final = 0.01
#: The longest step of SGD that is accepted for a regression whose labels are not standardised.
MAX_REGRESSION_STEP: Final = 1.0
REMEDY: Final = (
    "Nothing was spent. Delete the task's file and generate it again with the same options, "
    "which gives it settings for private runs (docs/privacy.md#privacy-for-single-examples)"
)


def check_private_learning(wanted: RunInput, spec: TaskSpec, client: ClientSettings) -> None:
    """Raise `InvalidRunInput` if clipped gradients would make the clients' steps far too short or far too long.

    `wanted` is the run's input, and `spec` describes the built task. `client` has the settings with which clients will
    train: the task's defaults, overridden by the input. A task with its own trainer is not checked.
    """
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
    # Long steps are accepted if the user has set the learning rate, or if the strategy sets the size of the server's
    # steps.
    is_step_chosen = wanted.client.learning_rate is not None or wanted.strategy.has_server_optimizer
    is_jumping = client.optimizer == "sgd" and client.learning_rate * clip_norm > MAX_REGRESSION_STEP
    if has_raw_labels and is_jumping and not is_step_chosen:
        raise InvalidRunInput(
            f"task {spec.task!r} learns little or nothing with example_privacy: "
            "its labels are not standardised, so its clipped steps jump across the best model. "
            f"{REMEDY}; or to train it as it is, give --learning-rate {client.learning_rate:g}"
        )

"""Choose the training settings of a run that protects single examples by DP-SGD (ADR 96).

Settings that are good without noise learn little with it. So a task can have a second set, `dp_sgd`, which such a run
gets by default. Its first rounds may be *scaling rounds*, in which clients measure the centre and scale of the inputs
with noise, and do not train.

A task with the learner `Linear` is normally solved from exact sums, which no epsilon covers. In such a run its layer is
trained in steps instead, like any network.

`spec` is a task's `task.json`. Its `client` has the usual training settings. It `is_solved` with the learner `Linear`,
and `is_standalone` with boosted trees. A task for tables has `columns` in its `input_spec`. A run's
`example_privacy` is the field of its input that asks for DP-SGD.
"""

from math import sqrt
from typing import Final

from edgetrain.contracts import ClientSettings, DpSgd, LabelScale, RunDefaults, RunInput, TaskSpec
from edgetrain.contracts.learners import RescaledLinear
from edgetrain.contracts.scaling import Scaling
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.privacy.example_settings import find_task_obstacle
from edgetrain.inputs.declarations import is_forecast
from edgetrain.migrations.protocol.defaults import choose_format_1_dp_sgd
from edgetrain.server.validation.run_options import FLAGS

#: A run has at least this many rounds for each that scales,
#: so that scaling takes a small share of a short run's budget, too.
ROUNDS_PER_SCALING_ROUND: Final = 5
#: The factor on the server's learning rate if a run continues from a base version.
CONTINUED: Final = 0.5


def find_dp_sgd(spec: TaskSpec) -> DpSgd | None:
    """Return a task's own `dp_sgd`, or else the usual one for `Linear`, or None."""
    of_task = None if spec.run_defaults is None else spec.run_defaults.dp_sgd
    if of_task is not None or not spec.is_solved:
        return of_task
    if spec.format == 1:
        return choose_format_1_dp_sgd(spec)
    # Without a table, or behind a sentence encoder, the layer gets the features of a frozen network.
    if spec.input_spec.columns is None or spec.token_inputs:
        return DpSgd.for_features(has_numbers=spec.kind == "regression")
    if spec.text_inputs:
        return DpSgd.for_many_inputs()
    return DpSgd.for_columns(0 if spec.kind == "regression" else len(spec.labels), is_linear=True)


def replace_linear(spec: TaskSpec) -> TaskSpec:
    """Return the spec as a run with `example_privacy` sees it.

    The learner `Linear` is replaced by training with a `dp_sgd`. Any other task stays as it is.

    Raises:
        InvalidRunInput: the scale of the labels or of a table's columns is unknown, which gradient steps need and
            solving does not; or the task is a forecast, whose overlapping windows DP-SGD cannot protect.
    """
    if spec.learner is None or (dp_sgd := find_dp_sgd(spec)) is None or spec.is_standalone:
        return spec
    linear = RescaledLinear.model_validate(spec.learner.settings)
    if is_forecast(spec) and (obstacle := find_task_obstacle(spec)) is not None:
        raise InvalidRunInput(obstacle)
    label_scale = _find_label_scale(spec, linear)
    start = f"task {spec.task!r} cannot learn with example_privacy"
    if spec.kind == "regression" and label_scale is None:
        raise InvalidRunInput(
            f"{start}, because the size of its labels is unknown: "
            "add `label_scale = LabelScale(mean=..., deviation=...)` with rough, public values to its file, "
            "and end its model with Rescaling(label_scale.deviation, label_scale.mean)"
        )
    # `features` is None if no frozen layer, such as a `Normalization`, comes before the trained one.
    if spec.input_spec.columns is not None and spec.features is None:
        raise InvalidRunInput(
            f"{start}, because its layer gets the columns in their own units: give each Number a rough, public mean "
            "and deviation, and begin its model with Normalization(mean=columns.means, variance=columns.variances)"
        )
    changed = {
        "learner": None,
        "client": ClientSettings(),
        "label_scale": label_scale,
        "run_defaults": RunDefaults(rounds=dp_sgd.rounds, dp_sgd=dp_sgd),
    }
    return spec.model_copy(update=changed)


def _find_label_scale(spec: TaskSpec, linear: RescaledLinear) -> LabelScale | None:
    """Return the scale of a `Linear` regression's labels, from the `Rescaling` after its layer; None if unknown."""
    # A scale of 1 and an offset of 0 are the defaults, which a model without a `Rescaling` has too.
    is_known = spec.label_scale is not None or (linear.scale, linear.offset) != (1, 0)
    if spec.kind != "regression" or not is_known or linear.scale <= 0:
        return None
    return LabelScale(mean=linear.offset, deviation=linear.scale)


def choose_dp_sgd(wanted: RunInput, spec: TaskSpec, *, is_linear: bool) -> tuple[RunDefaults | None, tuple[str, ...]]:
    """Fit the task's `dp_sgd` to a run that protects single examples.

    Args:
        wanted: The run's input.
        spec: The result of `replace_linear`.
        is_linear: Whether the task had the learner `Linear`. It then has no other settings to train with, and always
            has a scaling round.

    Returns:
        The run's defaults, or None if it gets no `dp_sgd`; and a note for the user if its input rules that out.

    Raises:
        InvalidRunInput: a task with `Linear` would have no scaling round.
    """
    if (dp_sgd := find_dp_sgd(spec)) is None:
        return None, ()
    if not is_linear and (conflict := _find_conflict(wanted)) is not None:
        return None, (
            f"Because of {FLAGS.get(conflict, conflict)}, the run uses the task's `client` settings, "
            "and not its `dp_sgd`, which usually learns much more at the same epsilon.",
        )
    # `cohorts` lists the clients of each round, and so fixes the number of rounds too.
    has_explicit_rounds = "rounds" in wanted.model_fields_set or wanted.cohorts is not None
    rounds = wanted.rounds if has_explicit_rounds else dp_sgd.rounds
    scaling_rounds = min(dp_sgd.scaling_rounds, rounds // ROUNDS_PER_SCALING_ROUND)
    if is_linear:
        scaling_rounds = max(scaling_rounds, 1)
        if wanted.example_privacy is not None and wanted.example_privacy.scaling_rounds == 0:
            raise InvalidRunInput("example_privacy.scaling_rounds is 0: expected at least 1 for a task with `Linear`")
    # The noise in a model grows with the rate and with the root of the number of steps. The task's rate is meant for
    # `dp_sgd.rounds`, so it is scaled to give the same noise in this run's rounds.
    rate = dp_sgd.server_learning_rate * sqrt(dp_sgd.rounds / rounds)
    if wanted.base_version is not None:
        rate *= CONTINUED
    # The rate is rounded to three significant digits. 10 is the largest that a run's input allows.
    fitted = {"scaling_rounds": scaling_rounds, "server_learning_rate": min(float(f"{rate:.3g}"), 10)}
    if dp_sgd.label_free_from is not None:  # the rounds before it keep their share of the run
        fitted["label_free_from"] = 1 + (dp_sgd.label_free_from - 1) * rounds // dp_sgd.rounds
    return RunDefaults(rounds=dp_sgd.rounds, dp_sgd=dp_sgd.model_copy(update=fitted)), ()


def _find_conflict(wanted: RunInput) -> str | None:
    """Return the name of a setting in the run's input that rules out `dp_sgd`, or None.

    `dp_sgd` brings its own strategy, makes very small updates, and sends the measured scales in a further tensor with
    the weights. These settings do not work with that.
    """
    if "name" in wanted.strategy.model_fields_set:
        return "strategy.name"
    return next((name for name in ("local_layers", "max_update_norm") if getattr(wanted, name)), None)


def plan_scaling(run_input: RunInput, spec: TaskSpec) -> Scaling | None:
    """Return the scaling of a run's clients, if its `example_privacy` has rounds for it.

    `spec` is the result of `replace_linear`.

    Raises:
        InvalidRunInput: the task's model cannot be scaled, or no round would be left to train it.
    """
    if run_input.example_privacy is None or not (rounds := run_input.example_privacy.scaling_rounds):
        return None
    # Imported here, so that other runs start without NumPy.
    from edgetrain.federated.scaling.layout import find_layout

    # The layout's `size` is 0 if the model has no numbers that could be centred and scaled.
    dp_sgd = find_dp_sgd(spec)
    if dp_sgd is None or not dp_sgd.scaling_rounds or not (size := find_layout(spec).size):
        raise InvalidRunInput(
            f"example_privacy.scaling_rounds is {rounds}: expected none, because task {spec.task!r} has no `dp_sgd` "
            "with scaling_rounds in its run_defaults, or nothing that they could scale"
        )
    if rounds >= run_input.rounds:
        raise InvalidRunInput(
            f"rounds is {run_input.rounds}: expected more than the {rounds} in which this private run centres and "
            f"scales its numbers; without --rounds it takes {dp_sgd.rounds}"
        )
    return Scaling(rounds=rounds, size=size, label=spec.label_scale)


def describe_scaling(client: ClientSettings, rounds: int) -> tuple[str, ...]:
    """Return a sentence on the rounds that do not train, if a run has some."""
    if client.scaling is None:
        return ()
    first = "round" if client.scaling.rounds == 1 else f"{client.scaling.rounds} rounds"
    numbers = "inputs" if client.scaling.label is None else "inputs and labels"
    return (
        f"The model does not learn in the first {first} of {rounds}, "
        f"in which clients measure the centre and scale of its {numbers} with noise. Epsilon includes that.",
    )

"""Turn a run's `example_privacy` into its clients' settings for DP-SGD, or refuse what the noise cannot cover.

DP-SGD hides one example only if that example affects nothing but its own clipped gradient. Batch normalisation,
balanced class weights and overlapping windows all break that, so tasks with them are refused with a remedy.

This module does not import NumPy.
"""

from edgetrain import limits
from edgetrain.common.text.option_words import option
from edgetrain.contracts import ClientSettings, ExamplePrivacy, RunInput, TaskSpec
from edgetrain.contracts.trainers import DP_SGD
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.privacy.examples import calibrate_example_noise
from edgetrain.inputs.declarations import find_settings, is_forecast


def apply_example_privacy(client: ClientSettings, run_input: RunInput, spec: TaskSpec) -> ClientSettings:
    """Return the clients' settings with the steps and the noise of the run's `example_privacy`, if it has any.

    Raises:
        InvalidRunInput: the noise cannot cover the task, or cannot reach the epsilon.
    """
    wanted = run_input.example_privacy
    if spec.client.example_privacy is not None:
        raise InvalidRunInput(
            f"task {spec.task!r} has example_privacy in its client settings: "
            "remove it there, and give it to the run (--example-epsilon)"
        )
    if wanted is None:
        return client
    steps = count_private_steps(client, wanted.sampling_rate)
    if steps > limits.MAX_CLIENT_STEPS:
        raise InvalidRunInput(
            f"example_privacy.sampling_rate is {wanted.sampling_rate:g}, which makes {steps:,} steps in a round: "
            f"expected at most {limits.MAX_CLIENT_STEPS:,}; give a larger rate, or client.steps"
        )
    # The tight accountant needs less noise for an epsilon than the Renyi accountant. But sites and devices charge their
    # own budgets by the Renyi accountant, and a run that asks for exactly their budget has to fit into it.
    is_tight = not run_input.sites and not run_input.devices
    try:
        # A run gives either the noise itself, or the epsilon from which it is calculated.
        noise = wanted.noise_multiplier or calibrate_example_noise(
            wanted.epsilon or 0, wanted.delta, wanted.sampling_rate, steps * run_input.rounds, is_tight=is_tight
        )
    except ValueError as error:
        # The error's text begins with `epsilon` or `delta`, so the prefix makes the field's full name.
        raise InvalidRunInput(f"example_privacy.{error}; expected a larger one, or fewer steps") from error
    privacy = ExamplePrivacy(clip_norm=wanted.clip_norm, noise_multiplier=noise, sampling_rate=wanted.sampling_rate)
    private = {"steps": steps, "example_privacy": privacy, "label_free_from": wanted.label_free_from}
    client = client.model_copy(update=private)
    if (reason := find_dp_sgd_obstacle(spec, client)) is not None:
        raise InvalidRunInput(reason)
    return client


def count_private_steps(client: ClientSettings, sampling_rate: float) -> int:
    """Return the steps of a round by DP-SGD. An epoch is as many steps as draw each example once on average."""
    return client.steps or round(client.epochs / sampling_rate)


def find_dp_sgd_obstacle(spec: TaskSpec, settings: ClientSettings) -> str | None:
    """Return a sentence about what would escape the noise of the settings' `example_privacy`, if anything would."""
    if settings.example_privacy is None:
        return None
    if (problem := settings.explain_missing_steps()) is not None:
        return problem
    if settings.strategy is not None and settings.strategy.trainings > 1:
        return "example_privacy accounts for one training in a round: expected a strategy that trains once"
    return find_task_obstacle(spec)


def find_shared_data(spec: TaskSpec, *, by_owners: bool) -> str | None:
    """Return a sentence if several training examples have the same data, of which noise would hide only one.

    Returns None otherwise. `by_owners` means that sites or devices hold all examples.
    """
    if is_forecast(spec):
        return find_task_obstacle(spec)
    settings = find_settings(spec)
    if settings is None or (cause := settings.explain_shared_data(by_owners=by_owners)) is None:
        return None
    again = "" if by_owners else ", and import the data again"
    return (
        f"example_privacy cannot cover task {spec.task!r}, because {cause} in the `input_kind` of its file{again}; "
        "or generate a new task from public values, without --hop"
    )


def find_task_obstacle(spec: TaskSpec) -> str | None:
    """Return a sentence about what in a task would escape the noise of any `example_privacy`, if anything would."""
    if is_forecast(spec):
        return (
            f"example_privacy cannot cover task {spec.task!r}, because each reading of a forecast is in many windows, "
            "and the label of another: train it without noise; "
            f"{option('secure_aggregation')} hides each client's sums"
        )
    if spec.trainer is not None and DP_SGD not in spec.trainer.takes:
        return (
            f"example_privacy cannot cover task {spec.task!r}, which has its own trainer, "
            "whose steps Edgetrain cannot clip: let train do DP-SGD itself, "
            f"with the parameter {DP_SGD} (docs/privacy.md), or use privacy for whole clients (--epsilon)"
        )
    if spec.statistics:
        return (
            f"example_privacy cannot cover task {spec.task!r}, because {spec.statistics[0]} is computed "
            "from whole batches: expected LayerNormalization or GroupNormalization in place of BatchNormalization, "
            "or that layer frozen"
        )
    if spec.class_weight == "balanced":
        return (
            f"example_privacy cannot cover task {spec.task!r}, because with class_weight 'balanced' one label changes "
            "the weights of all examples: expected a number for each class, or no class_weight"
        )
    return None

"""Work out the settings with which a run's clients train, from its input, its task and its strategy.

The input overrides the task. A strategy may add a *client side*: work that each client does before and after its
training, such as SCAFFOLD's corrections. The strategies are imported only for such runs, so that the others start
without NumPy.

A *learner* (boosted trees or a solved linear layer) learns from sums, without gradient steps. A *trainer* is a user's
own training code in place of a Keras model, and `tunable` has the values of the settings that it declares. With
`shared_moments`, Adam's second moments travel with the global model and the updates. With `scaling`, a run with DP-SGD
trains on centred and scaled numbers. `local_layers` are layers that each client keeps to itself.

`ClientHalf` is the record of a client side. A `Draft` has the parts of a run that are known so far, and is checked for
features that cannot be combined.
"""

from collections.abc import Sequence
from typing import Final

from edgetrain.contracts import CUSTOM_STRATEGY, WITH_CLIENT_SIDE, ClientHalf, ClientSettings, RunInput, TaskSpec
from edgetrain.contracts.tunable import convert_values
from edgetrain.errors import InvalidRunInput, StrategyInvalid
from edgetrain.federated.privacy.example_settings import apply_example_privacy
from edgetrain.server.validation.combinations import check_combinations, has_room_for
from edgetrain.server.validation.conflicts import name_of
from edgetrain.server.validation.features import SHARED_MOMENTS, Draft
from edgetrain.server.validation.private_defaults import plan_scaling
from edgetrain.server.validation.trainers import check_corrections, check_optimizer

#: The clients' `proximal_mu` with `fedprox`, unless the input or the task has one.
PROXIMAL_MU: Final = 0.01


def settings_of_run(run_input: RunInput, spec: TaskSpec, code: bytes) -> ClientSettings:
    """Return the settings of the run's clients. `code` is the source of a user's own strategy.

    Raises:
        InvalidRunInput: a setting does not apply to this task, optimiser or strategy.
        StrategyInvalid: the user's strategy cannot be used.
    """
    # A learner's clients take no training steps, so the task's client settings do not apply.
    client = merged_settings(run_input, spec.client if spec.learner is None else ClientSettings())
    if client.tunable:
        try:
            values = convert_values(client.tunable, {} if spec.trainer is None else spec.trainer.tunable)
        except ValueError as error:
            raise InvalidRunInput(f"client.tunable: {error}") from error
        client = client.model_copy(update={"tunable": values})
    # These augment a detector's images: by horizontal flips, and by a new random view in each epoch.
    for name in ("mirror", "views"):
        if getattr(client, name) and spec.trainer is not None and spec.kind == "detection":
            raise InvalidRunInput(
                f"client.{name} is true: expected false for a trainer, which changes its images itself"
            )
        if getattr(client, name) and spec.kind != "detection":
            raise InvalidRunInput(
                f"client.{name} is true: expected false for task {spec.task!r}, which is not a detector"
            )
    if run_input.client.shared_moments and client.optimizer != "adam":
        raise InvalidRunInput(f"client.shared_moments is true: expected client.optimizer adam, not {client.optimizer}")
    if (problem := client.explain_ignored_setting()) is not None:
        raise InvalidRunInput(f"client.{problem}")
    # These three settings are set only by the run. A value here can have come only from the task.
    if client.strategy is not None:
        raise InvalidRunInput(
            f"task {spec.task!r} has a strategy in its client settings: remove it there, and give it to the run"
        )
    for name in ("scaling", "label_free_from"):
        if getattr(client, name) is not None:
            raise InvalidRunInput(
                f"task {spec.task!r} has {name} in its client settings: "
                "remove it there, and give its run_defaults a dp_sgd"
            )
    if (scaling := plan_scaling(run_input, spec)) is not None:
        # Scaling and a client side both conflict with `shared_moments`, so a task's default gives way to them.
        client = client.model_copy(update={"scaling": scaling, "shared_moments": False})
    if (client_side := _client_side_of(run_input, spec, client, code)) is not None:
        client = client.model_copy(update={"strategy": client_side, "shared_moments": False})
    check_combinations(Draft(run_input, spec=spec, client=client))
    if spec.trainer is not None:
        check_corrections(run_input.strategy.name, client, spec.trainer)
    return apply_example_privacy(client, run_input, spec)


def merged_settings(run_input: RunInput, of_task: ClientSettings) -> ClientSettings:
    """Return the task's client settings, overridden by those of the input.

    A task's `shared_moments` are only a default. They are switched off without Adam, and if the run has a feature that
    conflicts with them.
    """
    settings = run_input.client.over(of_task)
    if run_input.strategy.name == "fedprox" and run_input.client.proximal_mu is None and not settings.proximal_mu:
        settings = settings.model_copy(update={"proximal_mu": PROXIMAL_MU})
    is_possible = settings.optimizer == "adam" and has_room_for(SHARED_MOMENTS, Draft(run_input))
    return settings if is_possible else settings.model_copy(update={"shared_moments": False})


def _client_side_of(run_input: RunInput, spec: TaskSpec, client: ClientSettings, code: bytes) -> ClientHalf | None:
    """Return what clients do in addition to training, for the run's strategy or its `local_layers`; or None."""
    wanted = run_input.strategy
    if not run_input.local_layers and wanted.name not in {*WITH_CLIENT_SIDE, CUSTOM_STRATEGY}:
        return None
    from edgetrain.federated.strategies import get_strategy
    from edgetrain.federated.strategies.checked import CheckedStrategy
    from edgetrain.federated.strategies.client_sides import describe_client_side, describe_local_layers

    strategy = get_strategy(wanted, code=code)
    client_side = None
    # A `CheckedStrategy` wraps an object with a strategy's methods, which is its attribute `strategy`.
    if isinstance(strategy, CheckedStrategy):
        # A *rule* combines or weighs single updates, as a median does, instead of using only their sum. The input
        # records whether the strategy's file has one, and other checks rely on that.
        if wanted.rule != strategy.rule:
            raise StrategyInvalid(
                f"strategy.rule is {wanted.rule}, and its file has {strategy.rule}: start the run with --strategy FILE"
            )
        client_side = describe_client_side(wanted.name, strategy, wanted.code)
        if client_side is not None and (optimizers := getattr(strategy.strategy, "optimizers", None)) is not None:
            _check_optimizers(client_side, optimizers, spec, client)
    if client_side is None and run_input.local_layers:
        return describe_local_layers(run_input.local_layers, spec)
    return client_side


def _check_optimizers(
    client_side: ClientHalf, optimizers: Sequence[str], spec: TaskSpec, client: ClientSettings
) -> None:
    """Raise `InvalidRunInput` unless clients use one of the `optimizers` with which the strategy works."""
    if spec.trainer is not None:
        check_optimizer(name_of(client_side), optimizers, spec.trainer)
    if client.optimizer not in optimizers:
        raise InvalidRunInput(
            f"the clients' optimizer is {client.optimizer}: expected {' or '.join(optimizers)} with "
            f"{name_of(client_side)}; give --optimizer {optimizers[0]}, and a --learning-rate for it"
        )

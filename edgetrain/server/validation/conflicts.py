"""The table of features that a run cannot combine, with the refusals.

A *feature* (`features.py`) is a named test of a run, such as "has privacy" or "its task has a trainer". Each row of
`CONFLICTS` has two of them, a reason for the manual, and the message of the refusal. `combinations.py` refuses a run
with the first row whose two features it has, so the order of the rows decides which message a user sees.

`make generate` writes the table into the manual, so the two cannot disagree.

Each `run` here is a `Draft`: the run's `input`, and once they are known, its task's `spec` and its `client` settings. A
feature is absent until its part is known. `field_feature` tests a field of the input, `client_feature` an override in
`input.client`, and `task_feature` the spec. Further terms:

- `PRIVACY` is differential privacy for whole clients, and `EXAMPLE_PRIVACY` for single examples (DP-SGD).
- A *trainer* is a task's own training code. A *learner* computes the model from sums: trees, or `Linear`.
- A *client side* is what a strategy, or `local_layers`, adds to the work of clients.
- `input.functions` is the number of a round's clients that are Lambda functions. `input.devices` includes sites.
- `SCALING` is the first rounds of a run with DP-SGD, which measure how to centre and scale inputs and labels.
- *Auxiliary* tensors are what an update has besides the weights, such as the optimiser's `SHARED_MOMENTS`.

An expression such as `str(run.spec and ...)` only narrows a type: a message is built when its features are present.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Final

from edgetrain.contracts import (
    ADAPTIVE,
    CUSTOM_STRATEGY,
    WITH_CLIENT_SIDE,
    ClientHalf,
    Contract,
    RunInput,
)
from edgetrain.contracts.learners import describe_way_to_network
from edgetrain.contracts.personal_choice import find_personal_obstacle
from edgetrain.contracts.trainers import DP_SGD, remark_on_statistics
from edgetrain.errors import EdgetrainError, InvalidRunInput, UsageError
from edgetrain.federated.privacy.example_settings import find_shared_data, find_task_obstacle
from edgetrain.server.validation.features import (
    BATCH_NORM,
    BY_EXAMPLES,
    CLIENT_METRICS,
    DEPLOYED_TRAINER,
    EXAMPLE_PRIVACY,
    FURTHER_TENSORS,
    INT8,
    LEARNER,
    MASKS,
    NORM_LIMIT,
    PRIVACY,
    PROMOTE,
    ROBUST_RULE,
    SCALING,
    SHARED_MOMENTS,
    SIMULATION,
    SITES,
    TRAINER,
    TREES,
    Draft,
    Feature,
    client_feature,
    field_feature,
    privacy_feature,
    task_feature,
)
from edgetrain.server.validation.learners import advise_network
from edgetrain.server.validation.run_options import FLAGS


@dataclass(frozen=True)
class Conflict:
    """Two features that no run may have together.

    `why` is the reason in the manual. The refusal is an `error` with the `message`, which may be a function of the run.
    """

    first: Feature
    second: Feature
    why: str
    message: str | Callable[[Draft], str]
    error: type[EdgetrainError] = InvalidRunInput


def name_of(client_side: ClientHalf | None) -> str:
    """Return how a message names a client side."""
    return "this strategy" if client_side is None or client_side.name == CUSTOM_STRATEGY else client_side.name


def _trainer(run: Draft) -> str:
    """Return the clause with which a message says that the run's task has a trainer."""
    return f"task {run.input.task!r} has its own trainer"


def _uncovered(run: Draft) -> str:
    """Return why the epsilon of `example_privacy` would not hold for the run's task."""
    return str(run.spec and find_task_obstacle(run.spec))


def _find_shared_data(run: Draft) -> str | None:
    """Return the refusal if the task's examples share data, as windows that overlap do, and otherwise None."""
    return None if run.spec is None else find_shared_data(run.spec, by_owners=not run.input.functions)


def _without_model_to_promote(run: Draft) -> str:
    """Return the message for `promote` in a run whose versions have no `model.tflite`."""
    if run.spec is None or run.spec.trainer is None:
        return f"promote: expected none, because the versions of task {run.input.task!r} have no model.tflite to serve"
    return (
        f"promote is set, but {_trainer(run)}, whose export functions do not run: leave it out, let export(weights, "
        f"folder) write model.onnx, and run `edgetrain models promote {run.spec.trainer.file}` afterwards"
    )


def _local_statistics_of_trainer(run: Draft) -> str:
    """Return the message for a trainer whose normalisation statistics would stay with the clients."""
    why = "norm_statistics is 'local'" if run.input.privacy is None else "a private run sends no statistics"
    statistics = () if run.spec is None else run.spec.statistics
    remark = remark_on_statistics(statistics)
    return (
        f"{why}, but {_trainer(run)}, whose {'statistics' if remark else statistics[0]} Edgetrain cannot compute: "
        f"expected a model without such weights, as with GroupNorm in place of BatchNorm{remark and '. '}{remark}"
    )


#: The features that a run with sites cannot have, by the name of their field.
_NOT_WITH_SITES: Final = {
    # An input with sites counts them as the `devices` of its cohort. Any other cohort was given by the user.
    "cohort": Feature("`cohort`", lambda run: (run.input.functions, run.input.devices) != (0, len(run.input.sites))),
    "device_goal": field_feature("device_goal"),
    "min_devices": field_feature("min_devices"),
    "privacy.device_rounds": Feature(
        "`privacy.device_rounds`", lambda run: run.input.privacy and run.input.privacy.device_rounds
    ),
}
#: Features that allow nothing but weights in an update, each with the reason and the end of a refusal's message.
_ONLY_WEIGHTS: Final[tuple[tuple[Feature, str, Callable[[Draft], str]], ...]] = (
    (
        PRIVACY,
        "clipping and noise are calculated for the weights",
        lambda _: "in a run with privacy, whose clipping and noise are calculated for the weights",
    ),
    (ROBUST_RULE, "the rule compares weights", lambda run: f"with {run.input.strategy.name}, which compares weights"),
    (
        NORM_LIMIT,
        "the limit is for the weights",
        lambda _: "with max_update_norm, which limits the change of the weights",
    ),
)
_NO_SCALING: Final = "a private run that centres and scales its numbers (scaling_rounds) is not possible"
_NO_MOMENTS: Final = "client.shared_moments is true: expected false, or nothing,"


def _ending(start: Callable[[Draft], str], end: Callable[[Draft], str]) -> Callable[[Draft], str]:
    """Return a function that builds a message from these two parts."""
    return lambda run: f"{start(run)} {end(run)}"


_SOLVED_ANEW: Final = "it solves the layer from this run's examples alone"
_NO_NOISE: Final = "no noise is calculated for its sums"
_LEAVE_OUT: Final = "leave it out, or train a network"
#: Each entry has fields of the input that only gradient descent uses, the reason why a learner does not, and the
#: remedy.
_NOT_WITH_LEARNERS: Final = (
    (
        ("strategy",),
        "it computes the model from the exact total",
        "leave it out, also in run_defaults, or train a network",
    ),
    (
        ("client",),
        "its clients take no training steps",
        "leave it out, and change or remove `learner` in the task's file",
    ),
    (("local_layers", "norm_statistics"), "its clients keep no part of the model", _LEAVE_OUT),
    (("update_format", "max_abs_delta", "max_update_norm"), "its updates are exact sums, and not weights", _LEAVE_OUT),
    (("initial_seed",), "it draws no initial weights", _LEAVE_OUT),
)
_UNTIL_CONVERGED: Final = "its coefficients are right only when it has converged, which ends the run"
#: Each entry has a feature, its field of the input, and the reason why a regression does not use it.
_NOT_WITH_REGRESSIONS: Final = (
    (
        Feature("`base_version`", lambda run: run.input.base_version and not run.input.is_evaluation),
        "base_version",
        "it is fitted to this run's rows alone",
    ),
    (field_feature("patience"), "patience", _UNTIL_CONVERGED),
    (Feature("`keep` `best`", lambda run: run.input.keep == "best"), "keep", _UNTIL_CONVERGED),
    (field_feature("target"), "target", _UNTIL_CONVERGED),
    (field_feature("personal"), "personal", "its result is one table of coefficients for all clients"),
)


def _find_changed(field: str, run: Draft) -> str | None:
    """Return the dotted name of the first setting in an input's field that does not have its default, or None."""
    value = getattr(run.input, field)
    default = RunInput.model_fields[field].default
    if not isinstance(value, Contract):
        return None if value == default else field
    changed = (name for name, setting in value if setting != type(value).model_fields[name].default)
    # If all its settings have their defaults, a field that is None by default has still been set.
    return next((f"{field}.{name}" for name in changed), field if default is None else None)


def _refuse_for_learner(field: str, why: str, remedy: str, run: Draft) -> str:
    """Return the message for a field that a learner (trees, or a solved linear layer) has no use for."""
    name = _find_changed(field, run) or field
    learner = run.spec and run.spec.learner and run.spec.learner.name
    # `FLAGS` has the command's option for a field, if there is one.
    option = f" ({FLAGS[name]})" if name in FLAGS else ""
    return f"{name}{option} does not apply to the learner {learner} of task {run.input.task!r}, because {why}: {remedy}"


def _refuse_training_option(field: str, why: str, remedy: str, run: Draft) -> str:
    """Return the message for a field that only gradient descent uses."""
    if TREES.is_in(run) and not (run.spec and run.spec.kind == "survival"):
        remedy = f"leave it out; {describe_way_to_network(run.input.task)}"
    return _refuse_for_learner(field, why, remedy, run)


def _refuse_noise_for_learner(field: str, run: Draft) -> str:
    """Return the message for a learner with a privacy `field`. Its remedy says how to train a network instead."""
    if run.spec and run.spec.kind == "survival":  # no network can learn it
        return _refuse_for_learner(field, _NO_NOISE, "leave it out; secure aggregation hides each client's sums", run)
    return _refuse_for_learner(field, _NO_NOISE, str(run.spec and advise_network(run.spec)), run)


CONFLICTS: Final = (
    Conflict(LEARNER, PRIVACY, _NO_NOISE, partial(_refuse_noise_for_learner, "privacy")),
    Conflict(TREES, EXAMPLE_PRIVACY, _NO_NOISE, partial(_refuse_noise_for_learner, "example_privacy")),
    *(
        Conflict(
            LEARNER,
            Feature(f"`{field}`", partial(_find_changed, field), field),
            why,
            partial(_refuse_training_option, field, why, remedy),
        )
        for fields, why, remedy in _NOT_WITH_LEARNERS
        for field in fields
    ),
    Conflict(
        task_feature("the learner `Linear`", lambda spec: spec.is_solved),
        Feature("`base_version`", lambda run: run.input.base_version and not run.input.is_evaluation),
        _SOLVED_ANEW,
        partial(_refuse_for_learner, "base_version", _SOLVED_ANEW, "leave it out, and let all clients take part"),
    ),
    *(
        Conflict(task_feature("a regression", lambda spec: spec.is_regression), feature, why, refuse)
        for feature, field, why in _NOT_WITH_REGRESSIONS
        for refuse in [partial(_refuse_for_learner, field, why, "leave it out")]
    ),
    Conflict(
        field_feature("personal"),
        task_feature("a trainer, a detector", find_personal_obstacle),
        "the local step trains and judges only Edgetrain's own models of classes, labels and numbers",
        lambda run: str(run.spec and find_personal_obstacle(run.spec)),
    ),
    Conflict(
        SIMULATION,
        Feature("devices, `sites`", lambda run: run.input.devices),
        "they reach only a deployment",
        "devices and sites cannot take part in a simulation: expected clients_per_round",
        UsageError,
    ),
    Conflict(
        SIMULATION,
        PROMOTE,
        "only a deployment serves models",
        "promote: expected none in a simulation, which has no endpoint: use `edgetrain federate --promote`",
    ),
    Conflict(
        PROMOTE,
        task_feature("a task without `model.tflite`, such as one with a trainer", lambda spec: not spec.has_model_file),
        "the run compares only a `model.tflite` with the live version",
        _without_model_to_promote,
    ),
    Conflict(
        SITES,
        Feature(
            "`clients_per_round`",
            lambda run: (
                "clients_per_round" in run.input.model_fields_set
                and run.input.clients_per_round != len(run.input.sites)
            ),
        ),
        "each site trains in every round",
        "sites and clients_per_round: expected only sites, because each of them trains in every round",
    ),
    *(
        Conflict(
            SITES,
            other,
            "sites train without other clients; `min_clients` is their quorum",
            f"{field}: expected none with sites, which train without other clients; min_clients is their quorum",
        )
        for field, other in _NOT_WITH_SITES.items()
    ),
    Conflict(
        Feature("`initial_seed`", lambda run: run.input.initial_seed is not None),
        field_feature("base_version"),
        "each chooses the first weights",
        "initial_seed and base_version: expected one of them, since each chooses the first weights",
    ),
    *(
        Conflict(
            field_feature("patience"),
            private,
            "no epsilon covers the round in which it stops",
            f"patience: expected none with {private.name.strip('`')}, whose epsilon would not cover the round in which "
            "the run stops; choose --rounds in a simulation on public or made-up data",
        )
        for private in (PRIVACY, EXAMPLE_PRIVACY)
    ),
    Conflict(
        field_feature("patience"),
        Feature("`keep` `last`", lambda run: run.input.keep == "last"),
        "a run with patience publishes its best round",
        "keep is 'last': expected best, or nothing, with patience, which publishes the best round",
    ),
    *(
        Conflict(
            Feature("`keep` `best`", lambda run: run.input.keep == "best"),
            private,
            "no epsilon covers the choice of a round",
            f"keep is 'best': expected last, or nothing, with {private.name.strip('`')}, "
            "whose epsilon would not cover the choice",
        )
        for private in (PRIVACY, EXAMPLE_PRIVACY)
    ),
    Conflict(
        SIMULATION,
        Feature("`rounds` 0", lambda run: run.input.is_evaluation),
        "it has no version to measure",
        "rounds is 0: expected 1 or more in a simulation; `edgetrain evaluate` measures a model without training",
    ),
    Conflict(
        PRIVACY,
        BY_EXAMPLES,
        "the noise is calculated for clients that count the same",
        "strategy.weighting is 'examples': expected uniform, or nothing, in a run with privacy",
    ),
    Conflict(
        PRIVACY,
        Feature("`norm_statistics` `average`", lambda run: run.input.norm_statistics == "average"),
        "no noise would hide a client's statistics",
        "norm_statistics is 'average': expected local, or nothing, in a run with privacy",
    ),
    Conflict(
        PRIVACY,
        Feature("`cohorts`", lambda run: run.input.cohorts is not None),
        "the clients are drawn in secret",
        "cohorts: expected none in a run with privacy, whose clients are drawn",
    ),
    Conflict(
        PRIVACY,
        CLIENT_METRICS,
        "no noise would hide a client's metrics",
        "evaluation_clients: expected 0 in a run with privacy, since no noise hides what it measures",
    ),
    Conflict(
        PRIVACY,
        ROBUST_RULE,
        "the noise is calculated for a mean",
        lambda run: (
            f"strategy.name is {run.input.strategy.name!r}: expected fedavg or another strategy of the mean in a run "
            "with privacy, because its noise is calculated for a mean"
        ),
    ),
    Conflict(
        PRIVACY,
        EXAMPLE_PRIVACY,
        "a run accounts for whole clients or for single examples",
        "privacy and example_privacy: expected one of them, for whole clients or for single examples",
    ),
    Conflict(
        privacy_feature("`privacy.where` `client`", "where", "client"),
        NORM_LIMIT,
        "noise makes every update long",
        "max_update_norm: expected none where clients add noise, which makes every update long",
    ),
    Conflict(
        MASKS,
        privacy_feature("`privacy.clip_norm` `adaptive`", "clip_norm", ADAPTIVE),
        "the service cannot see which updates were clipped",
        "privacy.clip_norm is 'adaptive': expected a number with secure_aggregation, "
        "because the service cannot see which updates were clipped",
    ),
    Conflict(
        MASKS,
        ROBUST_RULE,
        "the rule has to read each update",
        lambda run: (
            f"strategy.name is {run.input.strategy.name}: expected fedavg or another strategy of the mean with "
            "secure_aggregation, because a robust rule has to read each client's update"
        ),
    ),
    Conflict(
        MASKS,
        Feature(
            "`privacy.where` `server`, for a model with batch normalisation",
            lambda run: run.input.privacy and run.input.privacy.where == "server" and BATCH_NORM.is_in(run),
        ),
        "the mask keeper cannot leave the moving statistics out of its noise",
        lambda run: (
            f"privacy and secure_aggregation: expected one of them for task {run.input.task!r}, "
            "whose model has moving means and "
            'variances (BatchNormalization), or privacy.where "client"'
        ),
    ),
    Conflict(
        INT8,
        MASKS,
        "masked numbers have their own format",
        lambda run: (
            f"update_format is {run.input.update_format!r}: expected float32, or nothing, with secure_aggregation, "
            "whose masked numbers have their own format"
        ),
    ),
    Conflict(
        INT8,
        PRIVACY,
        "rounding can make a clipped update longer",
        lambda run: (
            f"update_format is {run.input.update_format!r}: expected float32, or nothing, in a run with privacy, "
            "because rounding can make a clipped update longer"
        ),
    ),
    Conflict(
        task_feature(
            f"a trainer whose `train` lacks `{DP_SGD}`", lambda spec: spec.trainer and DP_SGD not in spec.trainer.takes
        ),
        EXAMPLE_PRIVACY,
        "Edgetrain cannot clip a trainer's steps",
        _uncovered,
    ),
    Conflict(
        TRAINER,
        Feature(
            "`norm_statistics` `local` or `privacy`, for a model with batch normalisation",
            lambda run: run.input.norm_statistics == "local" and BATCH_NORM.is_in(run),
        ),
        "Edgetrain cannot compute the model's statistics",
        _local_statistics_of_trainer,
    ),
    Conflict(
        DEPLOYED_TRAINER,
        Feature("clients that are Lambda functions", lambda run: run.input.functions),
        "functions do not run a trainer",
        lambda run: (
            f"{_trainer(run)}, which functions do not run: expected only devices (--devices N) or sites (--sites), or "
            "`edgetrain simulate`"
        ),
    ),
    Conflict(
        DEPLOYED_TRAINER,
        CLIENT_METRICS,
        "functions do not run a trainer",
        lambda run: f"evaluation_clients is set, but {_trainer(run)}, which functions do not run: expected 0",
    ),
    Conflict(
        DEPLOYED_TRAINER,
        Feature(
            "`target`, with `privacy` or with `device_metrics` `false`",
            lambda run: (
                run.input.target and not (run.input.sites_report or run.input.asks_devices(cloud_measures=False))
            ),
        ),
        "only sites and devices measure its models",
        lambda run: (
            f"target is set, but {_trainer(run)}, so only sites and devices can measure a model, "
            "and this run does not ask them: expected none"
        ),
    ),
    Conflict(
        Feature("`device_metrics`", lambda run: run.input.device_metrics is not None),
        Feature("a run without devices, or with `sites`", lambda run: run.input.sites or not run.input.devices),
        "it concerns only devices",
        "device_metrics: expected it only in a run with devices (--devices N)",
    ),
    *(
        Conflict(
            Feature("`device_metrics` `true`", lambda run: run.input.device_metrics),
            private,
            "no epsilon covers the metrics of devices",
            f"device_metrics is true: expected false, or nothing, with {private.name.strip('`')}, "
            "whose epsilon would not cover the devices' test examples",
        )
        for private in (PRIVACY, EXAMPLE_PRIVACY)
    ),
    *(
        Conflict(
            EXAMPLE_PRIVACY,
            client_feature(field),
            "batches are drawn at random, by `sampling_rate`",
            f"client.{field}: expected none with example_privacy, "
            "whose batches are drawn at random by its sampling_rate",
        )
        for field in ("batch_size", "shuffle")
    ),
    Conflict(
        EXAMPLE_PRIVACY,
        Feature("`client.full_batch`", lambda run: run.client and run.client.full_batch),
        "batches are drawn at random, by `sampling_rate`",
        "client.full_batch is true: expected steps or epochs with example_privacy; "
        "one step at sampling_rate 1 has all examples",
    ),
    Conflict(
        EXAMPLE_PRIVACY,
        Feature(
            "a strategy that trains twice in a round (`ditto`)",
            lambda run: run.client_side and run.client_side.trainings > 1,
        ),
        "it accounts for one training",
        lambda run: (
            f"{name_of(run.client_side)} trains {run.client_side and run.client_side.trainings} times in a round, and "
            "example_privacy accounts for one training: expected local_layers, or a strategy that trains once"
        ),
    ),
    Conflict(
        EXAMPLE_PRIVACY,
        Feature("windows of logs that overlap; imported sound with overlap or `copies`", _find_shared_data),
        "the noise hides only one of the examples that share a reading",
        lambda run: str(_find_shared_data(run)),
    ),
    Conflict(EXAMPLE_PRIVACY, BATCH_NORM, "its statistics are computed from whole batches", _uncovered),
    Conflict(
        EXAMPLE_PRIVACY,
        task_feature("`class_weight` `balanced`", lambda spec: spec.class_weight == "balanced"),
        "one label changes the weights of all examples",
        _uncovered,
    ),
    Conflict(
        Feature(
            "`scaffold` with devices, or with sites that may miss a round", lambda run: run.input.counts_clients_alike
        ),
        BY_EXAMPLES,
        "the examples of those that miss a round are unknown",
        "strategy.weighting is 'examples': expected uniform, or nothing, "
        "because scaffold does not know the examples of the devices or sites that miss a round",
    ),
    Conflict(
        field_feature("local_layers"),
        Feature(
            "a strategy with a client side",
            lambda run: run.client_side and run.client_side.name in {*WITH_CLIENT_SIDE, CUSTOM_STRATEGY},
        ),
        "a run has one client side",
        lambda run: f"local_layers: expected none with {name_of(run.client_side)}, which has its own work for clients",
    ),
    *(
        # Scaling belongs to `example_privacy`, whose conflict with `privacy` has its own row above.
        Conflict(SCALING, other, why, _ending(lambda _: _NO_SCALING, end))
        for other, why, end in _ONLY_WEIGHTS
        if other is not PRIVACY
    ),
    Conflict(
        SCALING,
        Feature("`local_layers`, a strategy with a client side", lambda run: run.client_side),
        "the client side decides what a client sends",
        lambda run: f"{_NO_SCALING} with {name_of(run.client_side)}",
    ),
    Conflict(
        SCALING,
        SHARED_MOMENTS,
        "a model has one group of auxiliary tensors",
        f"{_NO_SCALING} with client.shared_moments",
    ),
    *(Conflict(SHARED_MOMENTS, other, why, _ending(lambda _: _NO_MOMENTS, end)) for other, why, end in _ONLY_WEIGHTS),
    Conflict(
        SHARED_MOMENTS,
        MASKS,
        "masked numbers have too few digits for moments",
        f"{_NO_MOMENTS} with secure_aggregation, whose numbers have too few digits for moments",
    ),
    Conflict(
        SHARED_MOMENTS,
        Feature("`norm_statistics` `local`", lambda run: run.input.norm_statistics == "local"),
        "clients then send no statistics",
        f"{_NO_MOMENTS} with norm_statistics 'local', where clients send no statistics",
    ),
    Conflict(
        SHARED_MOMENTS,
        Feature("`local_layers`, a strategy with a client side", lambda run: run.client_side),
        "the client side decides what a client sends",
        lambda run: f"{_NO_MOMENTS} with {name_of(run.client_side)}",
    ),
    *(
        Conflict(
            FURTHER_TENSORS,
            other,
            why,
            _ending(lambda run: f"{name_of(run.client_side)} sends auxiliary tensors, which is not possible", end),
        )
        for other, why, end in _ONLY_WEIGHTS
    ),
)

"""The options of a run, declared once for Python, the command line and reports.

`RunOptions` types the keywords of `simulate`, `federate` and `plan`. A keyword that is annotated with an `Option` is
also an option of those commands, which are built from this table. An `Option` has, in this order: the panel of the
help, the help text, the default in words, the flags if they do not follow from the name, and the placeholder for the
value. Its `field` is the dotted place in the run's input, if that differs from the name.

To add an option, declare it here, and add its field to the run's input (`contracts/run_input.py`).
`cli/option_tables.py` builds the commands' options from these declarations, and `runs/inputs.py` builds the run's
input from the keywords. The module is part of the server because its messages and reports name the options, too
(`FLAGS`). The defaults here are only words for the help, and set nothing.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any, Final, Literal, TypedDict

from edgetrain.common.options import Option, flag, option_of

# The titles of the panels, the groups in which the help shows the options.
RUN: Final = "Start and end of the run"
CLIENTS: Final = "Client training"
AGGREGATION: Final = "Updates and their aggregation"
PERSONAL: Final = "Personalisation and evaluation on clients"
ROUNDS: Final = "Rounds"
DEVICES: Final = "Devices and sites"
PRIVACY: Final = "Differential privacy"
EXAMPLE_PRIVACY: Final = "Differential privacy of single examples"
#: The panels of the help, in their order.
RUN_TOPICS: Final = (RUN, CLIENTS, AGGREGATION, PERSONAL, ROUNDS, DEVICES, PRIVACY, EXAMPLE_PRIVACY)
#: The options that the help of `plan` shows first.
USUAL_RUN_OPTIONS: Final = ("rounds", "clients_per_round", "strategy", "epochs", "learning_rate", "seed")


def _of_clients(name: str, about: str) -> Option:
    """Return the option for the field `client.<name>`, with the help text `about`. Its default comes from the task."""
    return Option(CLIENTS, about, "the task's default", field=f"client.{name}")


class OtherRunOptions(TypedDict, total=False):
    """`RunOptions` without those that `simulate` has as parameters of its own."""

    rounds: Annotated[int | None, Option(ROUNDS, "Number of rounds.", "10, or the task's")]
    clients_per_round: Annotated[
        int | None,
        Option(
            ROUNDS,
            "Clients selected for each round; all clients if there are fewer, or if the task has a learner.",
            "10, or the task's",
        ),
    ]
    devices: Annotated[
        int | None,
        Option(
            DEVICES,
            "Number of devices and browsers that may join each round, in addition to the clients.",
            "0",
            field="cohort.device",
        ),
    ]
    server_learning_rate: Annotated[
        float | None,
        Option(
            AGGREGATION,
            "Learning rate of the server for the mean update.",
            "the strategy's default",
            field="strategy.server_learning_rate",
        ),
    ]
    weighting: Annotated[
        Literal["examples", "uniform"] | None,
        Option(
            AGGREGATION,
            "Weight of an update: its number of `examples`, or 1 (`uniform`).",
            "examples",
            field="strategy.weighting",
        ),
    ]
    personal: Annotated[
        bool | None,
        Option(
            PERSONAL,
            "After the run, give each client the best of the shared model, "
            "that model trained further on its own examples, and one trained alone (docs/strategies.md).",
        ),
    ]
    pull: Annotated[
        float | None,
        Option(
            PERSONAL,
            "Ditto: how strongly a client's own model is drawn to the global one.",
            "0.1",
            field="strategy.pull",
        ),
    ]
    population: Annotated[
        int | None,
        Option(
            AGGREGATION,
            "SCAFFOLD with devices: the number of all clients and devices.",
            "none",
            field="strategy.population",
        ),
    ]
    target: Annotated[
        str | Mapping[str, Any] | None,
        Option(RUN, "Stop the run when a metric reaches this value.", metavar="METRIC=VALUE"),
    ]
    budget_dollars: Annotated[
        float | None,
        Option(
            RUN,
            "Stop the run before its cost on AWS, by list prices, exceeds this amount.",
            "no limit",
            ("--budget",),
            "DOLLARS",
        ),
    ]
    base_version: Annotated[
        int | Literal["live"] | None,
        Option(
            RUN,
            "Start from the weights of this published version, or of the live one.",
            "the task's initial weights",
            metavar="N|live",
        ),
    ]
    keep: Annotated[
        Literal["last", "best"] | None,
        Option(
            RUN,
            "The round to publish: the `last`, or the `best` on validation examples.",
            "the last, unless the model has declined",
        ),
    ]
    patience: Annotated[
        int | None,
        Option(
            RUN,
            "Stop after this many rounds without a better validation score or loss, and publish the best round.",
            "no limit",
            metavar="N",
        ),
    ]
    promote: Annotated[bool | None, Option(RUN, "Serve the result if it is no worse than the live version.")]
    initial_seed: Annotated[
        int | None, Option(RUN, "Seed for drawing the model's initial weights.", "the task's initial weights")
    ]
    run_id: Annotated[
        str | None, Option(RUN, "Id of the run. If the run exists, it is followed or resumed.", "generated")
    ]
    evaluation_clients: Annotated[
        int | None,
        Option(
            PERSONAL,
            "Number of clients that evaluate each round's model on their own test set (`edgetrain data hold-out`).",
            "0",
        ),
    ]
    epochs: Annotated[int | None, _of_clients("epochs", "Passes over a client's data in each round.")]
    batch_size: Annotated[int | None, _of_clients("batch_size", "Examples per training step.")]
    optimizer: Annotated[
        Literal["sgd", "adam", "adamw", "rmsprop"] | None,
        _of_clients("optimizer", "The clients' optimizer: `sgd`, `adam`, `adamw` or `rmsprop`."),
    ]
    momentum: Annotated[float | None, _of_clients("momentum", "Momentum of the clients' `sgd` or `rmsprop`.")]
    nesterov: Annotated[bool | None, _of_clients("nesterov", "Use Nesterov's momentum in `sgd`.")]
    weight_decay: Annotated[float | None, _of_clients("weight_decay", "Decoupled weight decay, as in Keras.")]
    learning_rate: Annotated[float | None, _of_clients("learning_rate", "Learning rate of the clients.")]
    steps: Annotated[int | None, _of_clients("steps", "Training steps in each round, instead of --epochs.")]
    proximal_mu: Annotated[
        float | None,
        Option(
            CLIENTS,
            "FedProx: strength of the pull towards the global model.",
            "the task's default, or 0.01 with fedprox",
            field="client.proximal_mu",
        ),
    ]
    clip_norm: Annotated[float | None, _of_clients("clip_norm", "Maximum norm of the gradient in a training step.")]
    set: Annotated[
        list[str] | Mapping[str, bool | int | float | str] | None,
        Option(
            CLIENTS,
            "Change a setting that the task's own trainer declares (docs/own_trainer.md); it can be repeated. "
            "In Python it is a dict.",
            "the trainer's defaults",
            metavar="NAME=VALUE",
            field="client.tunable",
        ),
    ]
    local_layers: Annotated[
        str | Sequence[str] | None,
        Option(
            PERSONAL,
            "Layers that each client keeps for itself, as in FedPer and FedBN (docs/strategies.md).",
            "none",
            metavar="NAME,...",
        ),
    ]
    norm_statistics: Annotated[
        Literal["average", "local"] | None,
        Option(
            PERSONAL,
            "Statistics of BatchNormalization layers: `average` over the clients, or `local` to each client.",
            "average",
        ),
    ]
    secure_aggregation: Annotated[
        bool | None,
        Option(
            AGGREGATION,
            "Use secure aggregation: only the sum of the updates can be read. "
            "A learner's run on devices or sites that cannot have it is refused, unless you decline.",
            "for a learner, and if sites require it",
            ("--secure-aggregation/--no-secure-aggregation",),
        ),
    ]
    update_format: Annotated[
        Literal["float32", "int8"] | None,
        Option(AGGREGATION, "Encoding of the updates: `float32`, or `int8` with a quarter of the bytes.", "float32"),
    ]
    epsilon: Annotated[
        float | None,
        Option(
            PRIVACY,
            "Maximum privacy loss per client over all rounds (docs/privacy.md). Determines the noise.",
            "not private",
            field="privacy.epsilon",
        ),
    ]
    noise_multiplier: Annotated[
        float | None,
        Option(
            PRIVACY,
            "Standard deviation of the noise, as a multiple of the clip norm; instead of --epsilon.",
            "calculated from epsilon",
            field="privacy.noise_multiplier",
        ),
    ]
    privacy_clip_norm: Annotated[
        Literal["adaptive"] | float | None,
        Option(
            PRIVACY,
            "Private runs: scale larger updates down to this norm, or to their median norm (`adaptive`).",
            "adaptive",
            ("--privacy-clip-norm", "--update-norm"),
            "NUMBER|adaptive",
            "privacy.clip_norm",
        ),
    ]
    device_rounds: Annotated[
        int | None,
        Option(
            PRIVACY,
            "Private runs: the most rounds that one device takes part in. Fewer rounds need less noise.",
            "all",
            field="privacy.device_rounds",
        ),
    ]
    max_error: Annotated[
        float | None,
        Option(
            PRIVACY,
            "Private runs that predict numbers, without a public test set: publish the noisy mean of the clients' "
            "own errors, up to this much for each.",
            "from a histogram",
            field="privacy.max_error",
        ),
    ]
    example_epsilon: Annotated[
        float | None,
        Option(
            EXAMPLE_PRIVACY,
            "Maximum privacy loss per example over all rounds, by DP-SGD (docs/privacy.md). Determines the noise.",
            "not private",
            field="example_privacy.epsilon",
        ),
    ]
    example_noise_multiplier: Annotated[
        float | None,
        Option(
            EXAMPLE_PRIVACY,
            "Standard deviation of each step's noise, as a multiple of the clip norm; instead of --example-epsilon.",
            "calculated from epsilon",
            field="example_privacy.noise_multiplier",
        ),
    ]
    example_clip_norm: Annotated[
        float | None,
        Option(
            EXAMPLE_PRIVACY,
            "Scale an example's gradient down to this norm if it is longer.",
            "1",
            field="example_privacy.clip_norm",
        ),
    ]
    sampling_rate: Annotated[
        float | None,
        Option(
            EXAMPLE_PRIVACY,
            "Probability that an example is in a step's batch; instead of --batch-size.",
            "0.1, or the task's",
            field="example_privacy.sampling_rate",
        ),
    ]
    min_clients: Annotated[
        int | None,
        Option(
            ROUNDS,
            "Minimum number of accepted updates in each round (with 3 or 4 clients, one may fail).",
            "80 % of the clients",
        ),
    ]
    round_timeout_seconds: Annotated[
        int | None,
        Option(
            ROUNDS,
            "Time limit for the updates of a round; later updates are ignored. "
            "The default applies to every 30 clients of a function.",
            "600",
            ("--round-timeout",),
            "SECONDS",
        ),
    ]
    sites: Annotated[
        str | Sequence[str] | None,
        Option(DEVICES, "The sites that train, in place of other clients (docs/sites.md).", "none", metavar="A,B,..."),
    ]
    min_devices: Annotated[
        int | None, Option(DEVICES, "The fewest updates of devices and browsers with which a round counts.", "none")
    ]
    max_device_examples: Annotated[
        int | None,
        Option(
            DEVICES,
            "The most examples for which the update of a device or a site counts.",
            "1,000, or the task's; 1,048,576 for sites",
        ),
    ]
    device_metrics: Annotated[
        bool | None,
        Option(
            DEVICES,
            "Whether devices hold out test examples and report metrics.",
            "if the cloud has no test set or the task its own trainer, unless the run is private",
            ("--device-metrics/--no-device-metrics",),
        ),
    ]
    device_wait_seconds: Annotated[
        int | None,
        Option(
            DEVICES,
            "Time that a round waits for devices, browsers or sites.",
            "300; 960 for sites",
            ("--device-wait",),
            "SECONDS",
        ),
    ]
    max_concurrency: Annotated[
        int | None,
        Option(
            ROUNDS,
            "Maximum number of Lambda functions that train at the same time; by default 7 in a new account.",
            "10",
        ),
    ]
    max_abs_delta: Annotated[
        float | None,
        Option(
            AGGREGATION, "Largest change of a weight that an update may have, a power of two. Others are refused.", "8"
        ),
    ]
    max_update_norm: Annotated[
        float | None, Option(AGGREGATION, "Largest Euclidean norm of an update. Longer ones are refused.", "no limit")
    ]
    # The other fields of the input. Commands take them with --input.
    client: Mapping[str, Any] | None
    privacy: Mapping[str, Any] | None
    example_privacy: Mapping[str, Any] | None
    cohort: Mapping[str, int] | None
    cohorts: Sequence[Sequence[str]] | None
    same_devices_as: str | None
    compared_with: int | None
    by: str | None
    publish: bool | None
    force: bool | None
    device_goal: int | None
    over_select: float | None
    updates_per_tile: int | None
    max_examples: int | None
    rounds_per_execution: int | None
    accept_interface_change: bool | None


class RunOptions(OtherRunOptions, total=False):
    """The keywords of `simulate`, `Deployment.federate` and `Deployment.plan`; None means the default.

    Each field of a run's input is one (docs/reference/run-input.md), and so is each run option of the commands,
    with underscores for hyphens. `epochs=2` means `client={"epochs": 2}`.
    """

    strategy: Annotated[
        str | Path | Mapping[str, Any] | None,
        Option(
            AGGREGATION,
            "Aggregation strategy: fedavg, fedprox, fedavgm, fedadagrad, fedadam, fedyogi, "
            "fedmuon, scaffold, fednova, ditto; median, trimmed_mean, krum, multi_krum, bulyan, geometric_median, "
            "which are robust against malicious clients; or a Python file with your own.",
            "fedavg, or the task's",
            metavar="NAME|FILE",
            field="strategy.name",
        ),
    ]
    seed: Annotated[
        int | None,
        Option(
            RUN,
            "Seed for selecting clients and shuffling their examples; in a simulation also for splitting the data.",
            "0",
        ),
    ]
    thresholds: Mapping[str, float] | None


#: Python name -> the option, for those that commands have.
OPTIONS: Final = {
    name: option for name, annotation in RunOptions.__annotations__.items() if (option := option_of(annotation))
}


def name_option(name: str) -> str:
    """Return the command's option for a keyword of Python, such as `--budget` for `budget_dollars`."""
    flags = OPTIONS[name].flags if name in OPTIONS else ()
    # A switch is declared as `--x/--no-x`, and is named by the first part. `flag` turns a field into its option.
    return flags[0].partition("/")[0] if flags else flag(name)


#: Dotted field of a run's input -> its option on the command line.
FLAGS: Final = {option.field or name: name_option(name) for name, option in OPTIONS.items()}

"""Options of federated runs, for the commands that start, plan or simulate one."""

from pathlib import Path
from typing import Annotated, Any, Final

import typer

from edgetrain.text.values import number_of

HOW_IT_GOES: Final = "Run"
HOW_CLIENTS_TRAIN: Final = "Client training"
WHEN_A_ROUND_COUNTS: Final = "Rounds"
PRIVACY: Final = "Differential privacy"
TASKS_OWN: Final = "the task's default"

TaskName = Annotated[
    str | None,
    typer.Option(
        help="Name of the task (`edgetrain tasks list`), or the Python file of your own task.",
        rich_help_panel=HOW_IT_GOES,
    ),
]
Rounds = Annotated[int | None, typer.Option(help="Number of rounds.", show_default="10", rich_help_panel=HOW_IT_GOES)]
ClientsPerRound = Annotated[
    int | None,
    typer.Option(
        help="Clients selected for each round; all clients if there are fewer.",
        show_default="10",
        rich_help_panel=HOW_IT_GOES,
    ),
]
Devices = Annotated[
    int | None,
    typer.Option(
        help="Number of devices and browsers that may join each round, in addition to the clients.",
        show_default="0",
        rich_help_panel=HOW_IT_GOES,
    ),
]
Strategy = Annotated[
    str | None,
    typer.Option(
        metavar="NAME|FILE",
        help="Aggregation strategy: fedavg, fedavgm, fedadagrad, fedadam, fedyogi; median, trimmed_mean, krum, multi_krum, "
        "bulyan, geometric_median, which are robust against malicious clients; or a Python file with your own.",
        show_default="fedavg",
        rich_help_panel=HOW_IT_GOES,
    ),
]
ServerLearningRate = Annotated[
    float | None,
    typer.Option(
        help="Learning rate of the server for the mean update.",
        show_default="the strategy's default",
        rich_help_panel=HOW_IT_GOES,
    ),
]
Weighting = Annotated[
    str | None,
    typer.Option(
        help="Weight of an update: its number of `examples`, or 1 (`uniform`).",
        show_default="examples",
        rich_help_panel=HOW_IT_GOES,
    ),
]
TargetMetric = Annotated[
    str | None,
    typer.Option(
        metavar="METRIC=VALUE", help="Stop the run when a metric reaches this value.", rich_help_panel=HOW_IT_GOES
    ),
]
Budget = Annotated[
    float | None,
    typer.Option(
        metavar="DOLLARS",
        help="Stop the run before its cost on AWS, by list prices, exceeds this amount.",
        show_default="no limit",
        rich_help_panel=HOW_IT_GOES,
    ),
]
BaseVersion = Annotated[
    int | None,
    typer.Option(
        help="Start from the weights of this published version.",
        show_default="the task's initial weights",
        rich_help_panel=HOW_IT_GOES,
    ),
]
Seed = Annotated[
    int | None,
    typer.Option(help="Seed for selecting the clients of each round.", show_default="0", rich_help_panel=HOW_IT_GOES),
]
RunId = Annotated[
    str | None,
    typer.Option(
        help="Id of the run. If the run exists, it is followed or resumed.",
        show_default="generated",
        rich_help_panel=HOW_IT_GOES,
    ),
]
InputFile = Annotated[
    Path | None,
    typer.Option(
        "--input",
        metavar="FILE",
        help="JSON file with the run's input (docs/reference/run-input.md), or `-` for standard input. Options override its fields.",
        rich_help_panel=HOW_IT_GOES,
    ),
]
Epochs = Annotated[
    int | None,
    typer.Option(
        help="Passes over a client's data in each round.", show_default=TASKS_OWN, rich_help_panel=HOW_CLIENTS_TRAIN
    ),
]
BatchSize = Annotated[
    int | None,
    typer.Option(help="Examples per training step.", show_default=TASKS_OWN, rich_help_panel=HOW_CLIENTS_TRAIN),
]
Optimizer = Annotated[
    str | None,
    typer.Option(
        help="The clients' optimizer: `sgd` or `adam`.", show_default=TASKS_OWN, rich_help_panel=HOW_CLIENTS_TRAIN
    ),
]
LearningRate = Annotated[
    float | None,
    typer.Option(help="Learning rate of the clients.", show_default=TASKS_OWN, rich_help_panel=HOW_CLIENTS_TRAIN),
]
Steps = Annotated[
    int | None,
    typer.Option(
        help="Training steps in each round, instead of --epochs.",
        show_default=TASKS_OWN,
        rich_help_panel=HOW_CLIENTS_TRAIN,
    ),
]
ProximalMu = Annotated[
    float | None,
    typer.Option(
        help="FedProx: strength of the pull towards the global model.",
        show_default=TASKS_OWN,
        rich_help_panel=HOW_CLIENTS_TRAIN,
    ),
]
ClipNorm = Annotated[
    float | None,
    typer.Option(
        help="Maximum norm of the gradient in a training step.",
        show_default=TASKS_OWN,
        rich_help_panel=HOW_CLIENTS_TRAIN,
    ),
]
NormStatistics = Annotated[
    str | None,
    typer.Option(
        help="Statistics of BatchNormalization layers: `average` over the clients, or `local` to each client.",
        show_default="average",
        rich_help_panel=HOW_CLIENTS_TRAIN,
    ),
]
SecureAggregation = Annotated[
    bool,
    typer.Option(
        "--secure-aggregation",
        help="Mask the updates, so that only their sum can be read.",
        rich_help_panel=HOW_CLIENTS_TRAIN,
    ),
]
Epsilon = Annotated[
    float | None,
    typer.Option(
        help="Maximum privacy loss per client over all rounds (docs/privacy.md). Determines the noise.",
        show_default="not private",
        rich_help_panel=PRIVACY,
    ),
]
NoiseMultiplier = Annotated[
    float | None,
    typer.Option(
        help="Standard deviation of the noise, as a multiple of the clip norm; instead of --epsilon.",
        show_default="calculated from epsilon",
        rich_help_panel=PRIVACY,
    ),
]
UpdateNorm = Annotated[
    str | None,
    typer.Option(
        metavar="NUMBER|adaptive",
        help="Private runs: scale larger updates down to this norm, or to their median norm (`adaptive`).",
        show_default="adaptive",
        rich_help_panel=PRIVACY,
    ),
]
MinClients = Annotated[
    int | None,
    typer.Option(
        help="Minimum number of accepted updates in each round (with 3 or 4 clients, one may fail).",
        show_default="80 % of the clients",
        rich_help_panel=WHEN_A_ROUND_COUNTS,
    ),
]
RoundTimeout = Annotated[
    int | None,
    typer.Option(
        metavar="SECONDS",
        help="Time limit for the updates of a round; later updates are ignored.",
        show_default="600",
        rich_help_panel=WHEN_A_ROUND_COUNTS,
    ),
]
DeviceWait = Annotated[
    int | None,
    typer.Option(
        metavar="SECONDS",
        help="Time that a round waits for devices and browsers.",
        show_default="300",
        rich_help_panel=WHEN_A_ROUND_COUNTS,
    ),
]
MaxConcurrency = Annotated[
    int | None,
    typer.Option(
        help="Maximum number of Lambda functions that train at the same time.",
        show_default="10",
        rich_help_panel=WHEN_A_ROUND_COUNTS,
    ),
]
EvaluationClients = Annotated[
    int | None,
    typer.Option(
        help="Number of clients that evaluate each round's model on their own test set (`edgetrain data hold-out`).",
        show_default="0",
        rich_help_panel=HOW_IT_GOES,
    ),
]


def private_fields(epsilon: float | None, noise: float | None, norm: str | None) -> dict[str, Any]:
    """Return these options as fields of a run's `privacy`. A norm that is not a number is left to the check of the input."""
    number = None if norm is None else number_of(norm)
    return {
        "privacy.epsilon": epsilon,
        "privacy.noise_multiplier": noise,
        "privacy.clip_norm": norm if number is None else number,
    }

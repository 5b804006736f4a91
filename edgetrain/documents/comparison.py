"""JSON document of `edgetrain compare --json`.

The command trains one model in three *ways*: centrally with the clients' batch size, centrally with a larger batch, and
federated. The classes' docstrings and descriptions are published as its schema.
"""

from typing import Literal

from pydantic import Field

from edgetrain.contracts import OptimizerName, StrategySettings
from edgetrain.contracts.base import Document


class CurvePoint(Document):
    """The model at one point of its training."""

    epochs: float = Field(description="Passes over all clients' examples until this point.")
    seconds: float = Field(description="Training time until this point.")
    score: float | None = Field(description="Value of the comparison's metric on the test set.")
    loss: float = Field(description="Loss on the test set, in nats.")


class CostItem(Document):
    """One item of a way's cost."""

    # `what` names the service that is paid for, and `arithmetic` is the calculation of `dollars` as text.
    what: str
    arithmetic: str
    dollars: float


class WayDocument(Document):
    """One way to train the model. All ways start from the same weights and use the same test set."""

    way: Literal["central", "large_batch", "federated"]
    batch_size: int
    learning_rate: float = Field(description="Learning rate after the warm-up, or in the last round.")
    warm_up_epochs: float = Field(description="Epochs over which the learning rate ramps up from that of the clients.")
    curve: tuple[CurvePoint, ...] = Field(description="From the initial weights to the final ones.")
    epochs: float = Field(description="Epochs at the last point.")
    score: float | None = Field(description="Score at the last point.")
    loss: float = Field(description="Loss at the last point.")
    seconds: float = Field(
        description=(
            "Central: time of the training steps in one process with one thread. "
            "Federated: time of the rounds, from the selection of clients to the evaluated model."
        )
    )
    bytes_from_owners: int = Field(
        description="Bytes that data owners send. Central: all clients' data, once. Federated: the accepted updates."
    )
    bytes_to_owners: int = Field(
        description="Bytes that data owners receive. Federated: the model, for each client in each round."
    )
    dollars: float = Field(description="Cost on AWS, by list prices.")
    costs: tuple[CostItem, ...]
    error: str | None = Field(
        description="Class and message of the error, if training failed; the curve ends before it."
    )


class ComparisonDocument(Document):
    """`edgetrain compare --json`."""

    task: str
    model: str
    parameters: int
    program_id: str
    dataset_id: str
    generated: bool = Field(description="Whether the data are generated.")
    clients: int
    examples: int = Field(description="Number of training examples.")
    test_examples: int
    metric: str = Field(
        description="The metric of `score`: the task's first, such as accuracy, ap50 or mean_absolute_error."
    )
    run_id: str = Field(description="Id of the federated run.")
    rounds: int
    clients_per_round: int
    local_epochs: int | None = Field(
        description="Null if clients train a number of steps, or one step on all their data."
    )
    optimizer: OptimizerName = Field(description="Optimizer of the clients and of central training.")
    strategy: StrategySettings
    seed: int
    times: int = Field(description="Factor between the clients' batch size and the large one.")
    instance: str = Field(description="SageMaker instance type for the cost of central training.")
    prices_region: str
    prices_date: str
    ways: tuple[WayDocument, ...] = Field(description="In the order central, large_batch, federated.")


#: File name in docs/reference/ -> the document.
COMPARISON_DOCUMENTS: dict[str, type[Document]] = {"comparison": ComparisonDocument}

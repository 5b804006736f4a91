"""The reference work in Flower's simulation, tuned as well as possible.

    python -m benchmarks.round.flower W1.npz ROUNDS       (in the environment of the peer `flower`)

It uses the Message API on Ray: one CPU per client, two actors, TensorFlow's step from `benchmarks.round.bare`,
and the data cached in each actor. Each node represents one client of the file's cohort.
Training and aggregation are timed, evaluation is not.
"""

import os
import sys
import time
from collections.abc import Iterable
from importlib.metadata import version
from pathlib import Path
from typing import Any

os.environ |= {"FLWR_TELEMETRY_ENABLED": "0", "RAY_USAGE_STATS_ENABLED": "0", "TF_CPP_MIN_LOG_LEVEL": "3"}
os.environ["PYTHONPATH"] = str(Path(__file__).parents[2])  # actors import this module
os.environ.setdefault("RAY_ACCEL_ENV_VAR_OVERRIDE_ON_ZERO", "0")
STDOUT = os.fdopen(os.dup(1), "w")
os.dup2(2, 1)  # keep the output of Ray and Flower out of the report
BEGAN = time.perf_counter()
from flwr.app import ArrayRecord, ConfigRecord, Context, Message, MetricRecord, RecordDict  # noqa: E402
from flwr.clientapp import ClientApp  # noqa: E402
from flwr.serverapp import Grid, ServerApp  # noqa: E402
from flwr.serverapp.strategy import FedAvg  # noqa: E402
from flwr.serverapp.strategy.strategy_utils import sample_nodes  # noqa: E402
from flwr.simulation import run_simulation  # noqa: E402

from benchmarks.round.reference_work import CLIENTS, COHORT, Work  # noqa: E402
from benchmarks.round.reports import print_report  # noqa: E402

IMPORT_SECONDS = time.perf_counter() - BEGAN
ACTORS = 2


def clients(file: str) -> ClientApp:
    """Return the clients of the reference work."""
    app = ClientApp()

    @app.train()
    def train(message: Message, context: Context) -> Message:  # noqa: ARG001 (Flower's signature)
        from benchmarks.round.bare import kept

        trainer, work = kept(file)
        x, y = work.client(message.content["config"]["client"])
        weights = trainer.train(message.content["arrays"].to_numpy_ndarrays(), x, y)
        content = {"arrays": ArrayRecord(weights), "metrics": MetricRecord({"num-examples": len(y)})}
        return Message(RecordDict(content), reply_to=message)

    @app.evaluate()
    def evaluate(message: Message, context: Context) -> Message:  # noqa: ARG001 (Flower's signature)
        from benchmarks.round.bare import kept

        trainer, work = kept(file)
        metrics = trainer.test(message.content["arrays"].to_numpy_ndarrays(), work)
        return Message(
            RecordDict({"metrics": MetricRecord({**metrics, "num-examples": len(work.y_test)})}), reply_to=message
        )

    return app


class ReferenceAvg(FedAvg):
    """FedAvg over the file's cohorts, with a clock."""

    def __init__(self, work: Work) -> None:
        super().__init__()
        self._work = work
        self._began = 0.0
        self.seconds: list[float] = []
        self.metrics: list[dict[str, float]] = []

    def configure_train(self, server_round: int, arrays: Any, config: Any, grid: Any) -> Iterable[Message]:  # noqa: ARG002
        """Send a message to a node for each client of the round."""
        self._began = time.perf_counter()
        nodes, _ = sample_nodes(grid, COHORT, COHORT)
        cohort = self._work.cohorts[server_round - 1].tolist()
        for node, client in zip(nodes, cohort, strict=True):
            content = RecordDict({"arrays": arrays, "config": ConfigRecord({"client": client})})
            yield Message(content, dst_node_id=node, message_type="train")

    def aggregate_train(self, server_round: int, replies: Iterable[Message]) -> Any:
        """Aggregate like Flower, but stop if a client failed."""
        arrived = list(replies)
        for reply in arrived:
            if reply.has_error():
                raise RuntimeError(f"round {server_round}: {reply.error.reason}")
        made = super().aggregate_train(server_round, arrived)
        self.seconds.append(time.perf_counter() - self._began)
        return made

    def configure_evaluate(self, server_round: int, arrays: Any, config: Any, grid: Any) -> Iterable[Message]:  # noqa: ARG002
        """Let one node evaluate."""
        (node,), _ = sample_nodes(grid, 1, 1)
        yield Message(RecordDict({"arrays": arrays}), dst_node_id=node, message_type="evaluate")

    def aggregate_evaluate(self, server_round: int, replies: Iterable[Message]) -> Any:
        """Store the evaluation's result."""
        evaluated = super().aggregate_evaluate(server_round, replies)
        self.metrics.append({"accuracy": evaluated["accuracy"], "loss": evaluated["loss"]})
        return evaluated


def main(file: str, rounds: int) -> None:
    """Run the rounds and print the results."""
    work = Work.read(Path(file))
    app = ServerApp()
    strategy = ReferenceAvg(work)

    @app.main()
    def serve(grid: Grid, context: Context) -> None:  # noqa: ARG001 (Flower's signature)
        strategy.start(grid, ArrayRecord(list(work.weights)), num_rounds=rounds)

    settings = {
        "client_resources": {"num_cpus": 1, "num_gpus": 0.0},
        "init_args": {"num_cpus": ACTORS, "log_to_driver": False},
    }
    run_simulation(app, clients(file), CLIENTS, backend_config=settings)
    versions = {package: version(package) for package in ("flwr", "ray", "tensorflow-cpu")}
    sys.stdout = STDOUT
    print_report("flower", strategy.seconds, strategy.metrics, IMPORT_SECONDS, versions)


if __name__ == "__main__":
    main(str(Path(sys.argv[1]).resolve()), int(sys.argv[2]))

"""The small clients of `benchmarks.scale.simulation_scale` in Flower's simulation,
with two actors and a training step in NumPy.

python -m benchmarks.scale.scale_flower CLIENTS OF_A_ROUND ROUNDS       (in the environment of the peer `flower`)
"""

import json
import os
import sys
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any

os.environ |= {"FLWR_TELEMETRY_ENABLED": "0", "RAY_USAGE_STATS_ENABLED": "0"}
os.environ["PYTHONPATH"] = str(Path(__file__).parents[2])  # actors import this module
os.environ.setdefault("RAY_ACCEL_ENV_VAR_OVERRIDE_ON_ZERO", "0")
STDOUT = os.fdopen(os.dup(1), "w")
os.dup2(2, 1)  # keep the output of Ray and Flower out of the report
BEGAN = time.perf_counter()
from flwr.app import ArrayRecord, Context, Message, MetricRecord, RecordDict  # noqa: E402
from flwr.clientapp import ClientApp  # noqa: E402
from flwr.serverapp import Grid, ServerApp  # noqa: E402
from flwr.serverapp.strategy import FedAvg  # noqa: E402
from flwr.simulation import run_simulation  # noqa: E402

from benchmarks.scale.small_clients import first_weights, rows_of, train  # noqa: E402

ACTORS = 2


class Clock(FedAvg):
    """FedAvg that measures the duration of each round, without evaluation."""

    def __init__(self, clients: int, cohort: int) -> None:
        super().__init__(fraction_train=cohort / clients, fraction_evaluate=0.0, min_available_nodes=clients)
        self._began = 0.0
        self.seconds: list[float] = []

    def configure_train(self, server_round: int, arrays: Any, config: Any, grid: Grid) -> Any:
        """Select clients like Flower."""
        self._began = time.perf_counter()
        return super().configure_train(server_round, arrays, config, grid)

    def aggregate_train(self, server_round: int, replies: Iterable[Message]) -> Any:
        """Average like Flower."""
        made = super().aggregate_train(server_round, replies)
        self.seconds.append(time.perf_counter() - self._began)
        return made


def main(clients: int, cohort: int, rounds: int) -> None:
    """Run the rounds and print one JSON document."""
    app = ServerApp()
    client = ClientApp()
    strategy = Clock(clients, cohort)

    @client.train()
    def step(message: Message, context: Context) -> Message:
        x, y = rows_of(int(context.node_config["partition-id"]))
        weights = train(message.content["arrays"].to_numpy_ndarrays(), x, y)
        content = {"arrays": ArrayRecord(weights), "metrics": MetricRecord({"num-examples": len(y)})}
        return Message(RecordDict(content), reply_to=message)

    @app.main()
    def serve(grid: Grid, context: Context) -> None:  # noqa: ARG001 (Flower's signature)
        strategy.start(grid, ArrayRecord(first_weights()), num_rounds=rounds)

    settings = {
        "client_resources": {"num_cpus": 1, "num_gpus": 0.0},
        "init_args": {"num_cpus": ACTORS, "log_to_driver": False},
    }
    run_simulation(app, client, clients, backend_config=settings)
    later = strategy.seconds[1:] or strategy.seconds
    report = {
        "clients": clients,
        "clients_per_round": cohort,
        "seconds_before_rounds": round(time.perf_counter() - BEGAN - sum(strategy.seconds), 1),
        "seconds_per_round": round(sum(later) / len(later), 2),
        "ms_per_client": round(1000 * sum(later) / len(later) / cohort, 2),
    }
    STDOUT.write(json.dumps(report) + "\n")
    STDOUT.flush()


if __name__ == "__main__":
    main(*map(int, sys.argv[1:4]))

"""Print how far the weights and metrics of Edgetrain are from those of Flower's own FedAvg,
for the ClientApp of a trainer's file.
"""

import json
import runpy
import sys
import tomllib
from pathlib import Path

import numpy as np
from flwr.app import ArrayRecord, ConfigRecord, Context, RecordDict
from flwr.serverapp.strategy import FedAvg
from flwr.supercore.task_identity import TaskIdentity

import edgetrain

CLIENTS = 7
ROUNDS = 3


class Nodes:
    """As much of a `Grid` as FedAvg uses. It calls the app in this process."""

    def __init__(self, app, run_config: dict) -> None:
        self._app = app
        self._run_config = run_config
        self._replies = {}

    def get_node_ids(self) -> range:
        return range(CLIENTS)

    def push_messages(self, messages) -> list[str]:
        for message in messages:
            vars(message.metadata)["_message_id"] = name = str(message.metadata.dst_node_id)
            self._replies[name] = self._app(message, self._context(message.metadata.dst_node_id))
        return [*self._replies]

    def pull_messages(self, ids) -> list:
        return [self._replies.pop(one) for one in ids]

    def _context(self, node: int) -> Context:
        return Context(1, node, {"partition-id": node, "num-partitions": CLIENTS}, RecordDict(), self._run_config)


def main(file: Path) -> None:
    ours = edgetrain.simulate(file, clients=CLIENTS, clients_per_round=CLIENTS, rounds=ROUNDS, progress=False)
    sys.path.insert(0, str(file.parent))
    trainer = runpy.run_path(str(file))
    run_config = tomllib.loads(file.with_name("pyproject.toml").read_text())["tool"]["flwr"]["app"]["config"]
    TaskIdentity.task_id = TaskIdentity.run_id = TaskIdentity.node_id = 1
    theirs = FedAvg().start(
        Nodes(trainer["app"], run_config),
        ArrayRecord(list(trainer["initial_weights"]().values())),
        ROUNDS,
        train_config=ConfigRecord({"lr": run_config["learning-rate"]}),
    )
    differences = [np.abs(ours.weights[name] - array.numpy()).max() for name, array in theirs.arrays.items()]
    metrics = theirs.evaluate_metrics_clientapp[ROUNDS]
    flower = {"loss": metrics["eval_loss"], "accuracy": metrics["eval_acc"]}
    json.dump({"difference": max(differences), "edgetrain": ours.run.rounds[-1].metrics, "flower": flower}, sys.stdout)


if __name__ == "__main__":
    main(Path(sys.argv[1]))

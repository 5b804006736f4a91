"""Private federated averaging in Flower, with clients in plain NumPy (started by `benchmarks.privacy` in
Flower's environment).

    python -m benchmarks.privacy.privacy_flower WORK.npz

WORK: `x` [n, 64] and `y` [n], of which client i has those from `starts[i]` to `starts[i + 1]`; `x_test`, `y_test`;
`weight_0`... in the order kernel, bias, kernel, bias...; `settings` (JSON), one object for each run.
Flower's `DifferentialPrivacyServerSideFixedClipping` clips and averages the updates, and adds the noise.
Prints a line for each run: the accuracy after each round, as a JSON list.
"""

import json
import logging
import sys
from collections.abc import Sequence
from importlib import import_module
from typing import Any

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float32

Int32 = npt.NDArray[np.int32]


def logits_of(weights: Sequence[Float32], x: Float32) -> tuple[Float32, list[Float32]]:
    """Return a perceptron's logits, and the input of each layer."""
    inputs = [x]
    for kernel, bias in zip(weights[:-2:2], weights[1:-2:2], strict=True):
        inputs.append(np.maximum(inputs[-1] @ kernel + bias, 0))
    return inputs[-1] @ weights[-2] + weights[-1], inputs


def train(
    base: Sequence[Float32], x: Float32, y: Int32, settings: dict[str, Any], rng: np.random.Generator
) -> list[Float32]:
    """Return the weights after SGD on one client's examples."""
    weights = [array.copy() for array in base]
    for _ in range(settings["epochs"]):
        order = rng.permutation(len(y))
        for start in range(0, len(y), settings["batch_size"]):
            rows = order[start : start + settings["batch_size"]]
            logits, inputs = logits_of(weights, x[rows])
            gradient = np.exp(logits - logits.max(axis=1, keepdims=True))
            gradient /= gradient.sum(axis=1, keepdims=True)
            gradient[np.arange(len(rows)), y[rows]] -= 1
            gradient /= len(rows)
            for layer in reversed(range(len(inputs))):
                kernel = weights[2 * layer]
                bias = weights[2 * layer + 1]
                following = (gradient @ kernel.T) * (inputs[layer] > 0)
                kernel -= settings["learning_rate"] * (inputs[layer].T @ gradient)
                bias -= settings["learning_rate"] * gradient.sum(axis=0)
                gradient = following
    return weights


def play(work: Any, settings: dict[str, Any]) -> list[float]:
    """Return the accuracy after each round."""
    common = import_module("flwr.common")
    strategies = import_module("flwr.server.strategy")
    rng = np.random.default_rng(settings["seed"])
    np.random.seed(settings["seed"])  # Flower draws its noise from it
    weights = [work[f"weight_{i}"] for i in range(sum(name.startswith("weight_") for name in work))]
    strategy = strategies.FedAvg()
    if settings["noise"] is not None:
        strategy = strategies.DifferentialPrivacyServerSideFixedClipping(
            strategy, settings["noise"], settings["clip_norm"], settings["clients_per_round"]
        )
    x = work["x"]
    y = work["y"]
    starts = work["starts"]
    accuracies = []
    for number in range(1, settings["rounds"] + 1):
        strategy.current_round_params = weights
        replies = []
        for client in rng.choice(len(starts) - 1, settings["clients_per_round"], replace=False):
            part = slice(starts[client], starts[client + 1])
            weight = 1 if settings["noise"] is not None else len(y[part])
            trained = common.ndarrays_to_parameters(train(weights, x[part], y[part], settings, rng))
            replies.append((None, common.FitRes(common.Status(common.Code.OK, ""), trained, weight, {})))
        parameters, _ = strategy.aggregate_fit(number, replies, [])
        weights = common.parameters_to_ndarrays(parameters)
        accuracies.append(float((logits_of(weights, work["x_test"])[0].argmax(axis=1) == work["y_test"]).mean()))
    return accuracies


def main(work_file: str) -> None:
    """Play each of the runs in the file."""
    logging.disable(logging.WARNING)  # the strategy logs a line for each client
    work = dict(np.load(work_file))
    for settings in json.loads(str(work.pop("settings"))):
        print(json.dumps(play(work, settings)), flush=True)


if __name__ == "__main__":
    main(sys.argv[1])

"""Train a federation by DP-SGD with Opacus, for `benchmarks.privacy.example_privacy`.

It runs in the environment of the peer `opacus`.

Standard input has the work as JSON, and standard output gets the results.
"""

import json
import sys
import time
from typing import Any

import numpy as np
import torch
from opacus import GradSampleModule
from opacus.accountants.utils import get_noise_multiplier
from opacus.optimizers import DPOptimizer
from opacus.utils.uniform_sampler import UniformWithReplacementSampler


def network_of(weights: list[Any]) -> Any:
    """Return dense layers with ReLU between them, from Keras's kernels and biases."""
    layers: list[Any] = []
    for kernel, bias in zip(weights[::2], weights[1::2], strict=True):
        dense = torch.nn.Linear(*np.shape(kernel))
        dense.load_state_dict({"weight": torch.tensor(kernel).T, "bias": torch.tensor(bias)})
        layers += [dense, torch.nn.ReLU()]
    return torch.nn.Sequential(*layers[:-1])


def train(network: Any, x: Any, y: Any, work: dict[str, Any], rate: float, noise: float) -> None:
    """Take one client's steps of a round."""
    optimizer = DPOptimizer(
        torch.optim.SGD(network.parameters(), lr=rate),
        noise_multiplier=noise,
        max_grad_norm=work["clip_norm"],
        expected_batch_size=work["sampling_rate"] * len(x),
    )
    for rows in UniformWithReplacementSampler(
        num_samples=len(x), sample_rate=work["sampling_rate"], steps=work["steps"]
    ):
        optimizer.zero_grad()
        torch.nn.functional.cross_entropy(network(x[rows]), y[rows]).backward()
        optimizer.step()


def federate(work: dict[str, Any], clients: list[tuple[Any, Any]], rate: float, noise: float) -> list[Any]:
    """Return the weights after all rounds of FedAvg, in Keras's layout."""
    network = GradSampleModule(network_of(work["weights"]))
    examples = sum(len(x) for x, _ in clients)
    model = torch.nn.utils.parameters_to_vector(network.parameters()).detach()
    for _ in range(work["rounds"]):
        mean = torch.zeros_like(model)
        for x, y in clients:
            torch.nn.utils.vector_to_parameters(model.clone(), network.parameters())
            train(network, x, y, work, rate, noise)
            mean += len(x) / examples * torch.nn.utils.parameters_to_vector(network.parameters()).detach()
        model = mean
    torch.nn.utils.vector_to_parameters(model, network.parameters())
    return [tensor.detach().numpy().T.tolist() for tensor in network.parameters()]


def main() -> None:
    """Train for each epsilon, with the noise that Opacus's own accountant finds."""
    torch.set_num_threads(1)
    work = json.load(sys.stdin)
    results = []
    clients = [(torch.tensor(x), torch.tensor(y)) for x, y in work["clients"]]
    for epsilon, rate in work["runs"]:
        noise = get_noise_multiplier(
            target_epsilon=epsilon,
            target_delta=work["delta"],
            sample_rate=work["sampling_rate"],
            steps=work["steps"] * work["rounds"],
            accountant="prv",
            epsilon_tolerance=epsilon / 1000,
        )
        began = time.process_time()
        models = [federate(work, clients, rate, noise) for _ in range(work["repeats"])]
        results.append({"noise": noise, "models": models, "seconds": (time.process_time() - began) / len(models)})
    json.dump(results, sys.stdout)


if __name__ == "__main__":
    main()

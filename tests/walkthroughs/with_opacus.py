"""Run by `test_opacus.py` with PyTorch and Opacus. It prints what it finds as JSON."""

import json
import sys
import tempfile
from pathlib import Path

import numpy as np
import torch
from opacus.accountants import PRVAccountant, RDPAccountant

import edgetrain
from edgetrain.contracts import ClientSettings, ExamplePrivacy
from edgetrain.models.runtime.trainers.calls import Misused
from edgetrain.models.runtime.trainers.dp_sgd import call_train

EXAMPLE = Path(__file__).parents[2] / "examples/own_trainer/opacus_digits.py"
ROUNDS = 6
STEPS = 10
RATE = 0.1
NOISE = 1.1
#: The example with Opacus's usual engine, its own noise and batches, and a first layer that is frozen.
ENGINE = """
from opacus import PrivacyEngine
from torch.utils.data import DataLoader, TensorDataset

def initial_weights(weights=None):
    net = network(weights)
    net[0].requires_grad_(False)
    return net

def train(weights, x, y, dp_sgd):
    net, engine = initial_weights(weights), PrivacyEngine(accountant="rdp")
    model, optimizer, loader = engine.make_private(
        module=net,
        optimizer=torch.optim.SGD(net[2].parameters(), lr=1.0),
        data_loader=DataLoader(TensorDataset(torch.as_tensor(x), torch.as_tensor(y)), batch_size=24),
        noise_multiplier=1.1,
        max_grad_norm=1.0,
    )
    for inputs, labels in loader:
        optimizer.zero_grad()
        nn.functional.cross_entropy(model(inputs), labels).backward()
        optimizer.step()
    return net, {"dp_sgd": engine.accountant.history}
"""


def simulated(file: Path, rounds: int) -> edgetrain.Result:
    noise = {"example_noise_multiplier": NOISE, "sampling_rate": RATE, "steps": STEPS}
    return edgetrain.simulate(file, clients=3, rounds=rounds, processes=1, progress=False, **noise)


def generator() -> dict:
    """Return whether PyTorch's seed repeats the numbers of a private training, and why one that seeds it is refused."""
    privacy = ExamplePrivacy(clip_norm=1, noise_multiplier=NOISE, sampling_rate=RATE)
    settings = ClientSettings(example_privacy=privacy, steps=STEPS)
    (seed, drawn), _ = call_train(lambda: (torch.initial_seed(), torch.randn(10_000)), settings)
    torch.manual_seed(seed)
    found = {"is_repeated": torch.equal(drawn, torch.randn(10_000)), "deviation": drawn.std().item(), "refusal": ""}
    try:
        call_train(lambda: torch.manual_seed(0), settings)
    except Misused as error:
        found["refusal"] = str(error)
    return found


def main() -> None:
    accountant = RDPAccountant()
    example = simulated(EXAMPLE, ROUNDS)
    accountant.history = [(NOISE, RATE, ROUNDS * STEPS)]
    with tempfile.TemporaryDirectory() as folder:
        (file := Path(folder, "engine.py")).write_text(EXAMPLE.read_text() + ENGINE)
        once, again = (simulated(file, 1).weights for _ in range(2))
    tight = PRVAccountant()
    tight.history = accountant.history
    found = {
        "epsilon": example.run.rounds[-1].example_epsilon,
        "epsilon_of_opacus": tight.get_epsilon(1e-5),
        "accuracy": example.history["accuracy"][-1],
        "same_in_two_runs": [name for name in once if np.array_equal(once[name], again[name])],
    }
    sys.stdout.write(json.dumps(found | generator()))


if __name__ == "__main__":
    main()

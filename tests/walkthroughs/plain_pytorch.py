"""Print how far `simulate` with the example in PyTorch ends from a plain loop, as JSON.

The argument is `digits` or `mnist`.
"""

import json
import runpy
import sys
import tempfile
from pathlib import Path

import torch

import edgetrain

EXAMPLE = Path(__file__).parents[2] / "examples/own_trainer/torch_digits.py"
ROUNDS = 3
RATE = 0.05
BATCH = 20
MU = 0.5


def plain(net, parts: dict, strategy: str) -> dict:
    """Return the weights after FedAvg, FedProx or SCAFFOLD (option II) with all clients."""
    g = {name: value.clone() for name, value in net.state_dict().items()}
    own = {client: dict.fromkeys(g, 0.0) for client in parts}
    shares = {client: len(y) / sum(len(y) for _, y in parts.values()) for client, (_, y) in parts.items()}
    for _ in range(ROUNDS):
        c = {name: sum(shares[k] * own[k][name] for k in parts) for name in g}
        mean = dict.fromkeys(g, 0.0)
        for client, (x, y) in parts.items():
            net.load_state_dict(g)
            starts = range(0, len(y), BATCH)
            for at in starts:
                net.zero_grad()
                logits = net(torch.tensor(x[at : at + BATCH]).float())
                torch.nn.functional.cross_entropy(logits, torch.tensor(y[at : at + BATCH]).long()).backward()
                for name, w in net.named_parameters():
                    pull = MU * (w.data - g[name]) if strategy == "fedprox" else 0
                    w.data -= RATE * (w.grad + c[name] - own[client][name] + pull)
            for name, w in net.state_dict().items():
                mean[name] += shares[client] * w
                if strategy == "scaffold":
                    own[client][name] = own[client][name] - c[name] + (g[name] - w) / (len(starts) * RATE)
        g = mean
    return g


def main(data: str, file: Path) -> None:
    text = EXAMPLE.read_text()
    if data == "mnist":
        text = text.replace("(8, 8)", "(28, 28)").replace("(1, 8)", "(1, 28)").replace("4 * 4", "14 * 14")
    else:
        # One rounding error can flip a ReLU or a maximum, and move weights by 1e-3.
        # In a smooth network, the test's bound can be tight.
        text = text.replace("nn.ReLU", "nn.Tanh").replace("nn.MaxPool2d", "nn.AvgPool2d")
    file.write_text(f"{text}del export\n")  # each simulation would spend seconds on it
    trainer = runpy.run_path(str(file))
    x, y = trainer["load"]() if data == "digits" else edgetrain.datasets.load("mnist").test
    x = x[:4000].reshape(-1, *trainer["example_shape"])
    y = y[:4000]
    cut = len(y) * 3 // 4
    found = {}
    parts = edgetrain.partition(x[:cut], y[:cut], clients=5, alpha=0.5)
    for strategy in ("fedavg", "fedprox", "scaffold"):
        client = {"shuffle": False, "batch_size": BATCH} | ({"proximal_mu": MU} if strategy == "fedprox" else {})
        options = {"rounds": ROUNDS, "strategy": strategy, "client": client, "initial_seed": 1, "processes": 1}
        result = edgetrain.simulate(file, data=parts, test=(x[cut:], y[cut:]), progress=False, **options)
        torch.manual_seed(1)
        right = plain(trainer["network"](), parts, strategy)
        found[strategy] = {
            "difference": max(float(abs(result.weights[name] - w.numpy()).max()) for name, w in right.items()),
            "accuracy": result.history["accuracy"][-1],
            "plain": float(trainer["evaluate"](right, x[cut:].astype("float32"), y[cut:].astype("int64"))["accuracy"]),
        }
    sys.stdout.write(json.dumps(found))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        main(sys.argv[1], Path(folder, "trainer.py"))

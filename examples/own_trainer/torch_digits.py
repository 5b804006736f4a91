"""A trainer in PyTorch (docs/own_trainer.md): edgetrain simulate --task torch_digits.py"""

import torch
from torch import nn

example_shape = (8, 8)
labels = range(10)
uses_sgd = True  # which SCAFFOLD and FedNova rely on
DEVICE = "cuda" if torch.cuda.is_available() else "cpu"


def network(weights=None):
    first = nn.Unflatten(1, (1, 8)), nn.Conv2d(1, 16, 3, padding=1), nn.GroupNorm(4, 16), nn.ReLU()
    net = nn.Sequential(*first, nn.MaxPool2d(2), nn.Flatten(), nn.Linear(16 * 4 * 4, 10))
    if weights is not None:
        net.load_state_dict({name: torch.as_tensor(array) for name, array in weights.items()})
    return net.to(DEVICE)


def initial_weights():
    return network().state_dict()


def train(weights, x, y, batches, correct, learning_rate=0.05, momentum=0.0):
    net, losses = network(weights), []
    x, y = torch.as_tensor(x, device=DEVICE), torch.as_tensor(y, device=DEVICE)
    optimizer = torch.optim.SGD(net.parameters(), lr=learning_rate, momentum=momentum)
    for rows in batches:
        optimizer.zero_grad()
        loss = nn.functional.cross_entropy(net(x[rows]), y[rows])
        loss.backward()
        correct(net.named_parameters())  # for FedProx, SCAFFOLD and Ditto
        optimizer.step()
        losses.append(loss.item())
    return net.state_dict(), {"loss": sum(losses) / max(1, len(losses))}


@torch.no_grad()
def evaluate(weights, x, y):
    logits, y = network(weights).eval()(torch.as_tensor(x, device=DEVICE)).cpu(), torch.as_tensor(y)
    return {"loss": nn.functional.cross_entropy(logits, y), "accuracy": (logits.argmax(1) == y).float().mean()}


def export(weights, folder):
    """Write the model that `edgetrain predict` and the endpoint run."""
    net, example = network(weights).cpu().eval(), torch.zeros(1, *example_shape)
    torch.onnx.export(net, (example,), folder / "model.onnx", output_names=["logits"], verbose=False)


def load():
    """Return data for a simulation: 1,797 handwritten digits. Devices and sites have their own."""
    from sklearn.datasets import load_digits

    digits = load_digits()
    return digits.images / 16, digits.target

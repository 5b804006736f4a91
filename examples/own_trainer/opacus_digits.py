"""DP-SGD by Opacus (docs/privacy.md): edgetrain simulate --task opacus_digits.py --clients 3 --example-epsilon 8"""

import warnings

import torch
from opacus import GradSampleModule
from opacus.accountants import RDPAccountant
from opacus.optimizers import DPOptimizer
from torch import nn

example_shape = (64,)
labels = range(10)
warnings.filterwarnings("ignore", "Full backward hook")  # of PyTorch, about each of Opacus's steps


def network(weights=None):
    net = nn.Sequential(nn.Linear(64, 32), nn.Tanh(), nn.Linear(32, 10))
    if weights is not None:
        net.load_state_dict({name: torch.as_tensor(array) for name, array in weights.items()})
    return net


def initial_weights():
    return network().state_dict()


def train(weights, x, y, batches, dp_sgd, learning_rate=1.0):
    net, x, y, accountant = network(weights), torch.as_tensor(x), torch.as_tensor(y), RDPAccountant()
    model, optimizer = net, torch.optim.SGD(net.parameters(), lr=learning_rate)
    if dp_sgd:  # None in a run without --example-epsilon
        model = GradSampleModule(net)
        optimizer = DPOptimizer(
            optimizer,
            noise_multiplier=dp_sgd.noise_multiplier,
            max_grad_norm=dp_sgd.clip_norm,
            expected_batch_size=dp_sgd.expected_batch_size,
        )
        optimizer.attach_step_hook(accountant.get_optimizer_hook_fn(dp_sgd.sampling_rate))
    for rows in batches:  # with dp_sgd, they are drawn in secret at its sampling rate
        optimizer.zero_grad()
        nn.functional.cross_entropy(model(x[rows]), y[rows]).backward()
        optimizer.step()
    return net.state_dict(), {"dp_sgd": accountant.history}


@torch.no_grad()
def evaluate(weights, x, y):
    logits, y = network(weights)(torch.as_tensor(x)), torch.as_tensor(y)
    return {"loss": nn.functional.cross_entropy(logits, y), "accuracy": (logits.argmax(1) == y).float().mean()}


def load():
    """Return data for a simulation: 1,797 handwritten digits. Devices and sites have their own."""
    from sklearn.datasets import load_digits

    digits = load_digits()
    return digits.data / 16, digits.target

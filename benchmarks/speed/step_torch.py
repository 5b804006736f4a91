"""PyTorch's worker for `benchmarks.speed.step`.

It runs in the peer's environment: `python -m benchmarks.speed.step_torch THREADS`.
"""

import sys
from typing import Any, Final

import numpy as np
import torch
from torch import nn

from benchmarks.speed.step_turns import BATCH, RATE, Loaded, Work, serve
from benchmarks.speed.step_twins import TWINS

FORMATS: Final = {"contiguous": torch.contiguous_format, "channels_last": torch.channels_last}


class TorchClient:
    """A twin in eager mode, with its examples in one memory format."""

    def __init__(self, network: str, memory_format: Any, examples: Any) -> None:
        torch.manual_seed(0)
        self._model = nn.Sequential(*TWINS[network]()).to(memory_format=memory_format)
        self._base = self._weights()
        learned = [parameter for parameter in self._model.parameters() if parameter.requires_grad]
        self._optimizer = torch.optim.SGD(learned, RATE, foreach=True)
        self._format = memory_format
        self.parameters = sum(parameter.numel() for parameter in learned)
        self.has_images = isinstance(next(self._with_weights()), nn.Conv2d)
        x = torch.from_numpy(examples["x"])
        self._y = torch.from_numpy(examples["y"]).long()
        if self.has_images:
            x = x.reshape(len(x), -1, *x.shape[-2:]).permute(0, 3, 1, 2).contiguous(memory_format=memory_format)
        self._x = x.long() if isinstance(next(self._with_weights()), nn.Embedding) else x

    def train(self) -> dict[str, Any]:
        """Load the initial weights, train on the examples once, in batches, and return the new weights."""
        self._model.load_state_dict(self._base)
        for rows in torch.randperm(len(self._x)).split(BATCH):
            self._optimizer.zero_grad()
            x = self._x[rows].contiguous(memory_format=self._format)
            loss = nn.functional.cross_entropy(self._model(x), self._y[rows])
            loss.backward()
            self._optimizer.step()
            loss.item()
        return self._weights()

    def _weights(self) -> dict[str, Any]:
        return {name: tensor.clone() for name, tensor in self._model.state_dict().items()}

    def _with_weights(self) -> Any:
        return (layer for layer in self._model.modules() if hasattr(layer, "weight"))


def load(work: Work) -> Loaded:
    """Return a client for each memory format that the network has."""
    examples = np.load(work.examples)
    clients = {}
    for name, memory_format in FORMATS.items():
        client = TorchClient(work.name, memory_format, examples)
        client.train()
        clients[name] = client.train
        if not client.has_images:
            break
    return Loaded(clients, {"trainable": client.parameters})


def main() -> None:
    """Serve with the given number of threads."""
    torch.set_flush_denormal(True)  # as TensorFlow does: the gradients of long sequences are otherwise slow
    torch.set_num_threads(int(sys.argv[1]))
    torch.set_num_interop_threads(1)
    serve(load)


if __name__ == "__main__":
    main()

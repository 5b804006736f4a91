"""Compare averaged batch statistics with statistics that each client keeps, on clients with different light.

    python examples/own_light.py

The digits of scikit-learn are divided among 20 clients, each with its own brightness and contrast, like cameras.
A small network with BatchNormalization is trained twice. The program prints the accuracy on the clients' own test sets.
"""

import json
from collections.abc import Iterator, Mapping
from typing import Any

import numpy as np
from keras import Sequential, layers

import edgetrain
from edgetrain import ClientPart, ClientSource

CLIENTS, HELD_OUT, ROUNDS = 20, 0.2, 20


def model() -> Sequential:
    """Return a small network with batch normalisation."""
    return Sequential(
        [
            layers.Input((8, 8, 1)),
            layers.Conv2D(16, 3, padding="same", use_bias=False),
            layers.BatchNormalization(momentum=0.9),
            layers.ReLU(),
            layers.MaxPooling2D(),
            layers.Flatten(),
            layers.Dense(10),
        ]
    )


class Cameras(ClientSource):
    """Equal parts of the digits, each with the light of another camera."""

    kind = "cameras"

    def description(self) -> Mapping[str, Any]:
        """See `ClientSource`."""
        return {"kind": self.kind, "clients": CLIENTS}

    def __len__(self) -> int:
        return 2 * CLIENTS

    def __iter__(self) -> Iterator[ClientPart]:
        examples, draws = edgetrain.get_task("digits").load(), np.random.default_rng(0)
        parts = np.array_split(draws.permutation(len(examples.x)), CLIENTS)
        for number, rows in enumerate(parts):
            contrast, brightness = draws.uniform(0.1, 1), draws.uniform(0, 1)
            x = (brightness + contrast * (examples.x[rows] - brightness)).astype(np.float32)
            held = int(HELD_OUT * len(rows))
            for held_out, some in ((False, slice(held, None)), (True, slice(held))):
                yield ClientPart(f"camera-{number:02d}", held_out, x[some], examples.y[rows][some])


def main() -> None:
    """Train twice and print both accuracies."""
    for kept in ("average", "local"):
        run = edgetrain.simulate(
            model,
            data=Cameras(),
            rounds=ROUNDS,
            clients_per_round=10,
            epochs=2,
            batch_size=20,
            learning_rate=0.05,
            evaluation_clients=CLIENTS,
            norm_statistics=kept,
        ).run
        found = run.rounds[-1].client_metrics["accuracy"]
        print(json.dumps({"norm_statistics": kept, "accuracy": round(found.mean, 3), "worst": round(found.worst, 3)}))


if __name__ == "__main__":
    main()

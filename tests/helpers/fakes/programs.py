"""A training program in NumPy (softmax regression) with configurable faults."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np

from edgetrain.contracts import ClientSettings, ModelPointer, TaskSpec, TensorSpec
from edgetrain.federated.weights import decode
from edgetrain.models.runtime.steps import Correction
from edgetrain.models.runtime.training_program import Outcome
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.rounds.train_client import read_client_examples
from edgetrain.storage.base import read_verified

SPEC = TaskSpec(
    task="toy",
    title="Toy",
    model="softmax regression",
    program_batch=4,
    x=TensorSpec(name="x", shape=(3,)),
    y=(TensorSpec(name="label", shape=(), dtype="int32"),),
    weights=(TensorSpec(name="kernel", shape=(3, 2)), TensorSpec(name="bias", shape=(2,))),
    labels=("no", "yes"),
    loss="softmax_cross_entropy",
    metrics=("accuracy",),
    client=ClientSettings(epochs=2, batch_size=4, learning_rate=0.5),
)


@dataclass
class ToyProgram:
    """Trains with one full-batch step per epoch.
    `fault` is called before each training with the number of previous calls.
    """

    spec: TaskSpec = SPEC
    classes: int = 2
    fault: Callable[[int], None] | None = None
    noise: float = 0.0
    calls: int = 0

    def train(
        self,
        base: Mapping[str, np.ndarray],
        x: np.ndarray,
        y: Mapping[str, np.ndarray],
        settings: ClientSettings,
        rng: np.random.Generator,
        *,
        deadline: float,
        optimizer: None = None,
        correction: Correction | None = None,
        clock: Callable[[], float],
        round_number: int = 1,
    ) -> Outcome:
        self.calls += 1
        if self.fault is not None:
            self.fault(self.calls - 1)
        weights = {name: value.copy() for name, value in base.items()}
        target = np.eye(2, dtype=np.float32)[y["label"]]
        loss = 0.0
        for _ in range(settings.epochs):
            p = self._softmax(self.infer(weights, x))
            loss = float(-np.mean(np.log(p[np.arange(len(x)), y["label"]])))
            gradient = (p - target) / len(x)
            for name, step in {"kernel": x.T @ gradient, "bias": gradient.sum(0)}.items():
                if correction is not None:
                    step += (correction.constant or {}).get(name, 0) + settings.proximal_mu * (
                        weights[name] - (correction.anchor or base)[name]
                    )
                weights[name] -= np.float32(settings.learning_rate) * step
        weights["bias"] += np.float32(self.noise)
        return Outcome(weights, loss, settings.epochs, stopped=False)

    def counted(self, x: Any) -> None:
        """It masks nothing."""

    def measure(self, *arguments: Any) -> dict[str, float]:
        return {}

    def infer(self, weights: Mapping[str, np.ndarray], x: np.ndarray) -> np.ndarray:
        return x @ weights["kernel"] + weights["bias"]

    @staticmethod
    def _softmax(logits: np.ndarray) -> np.ndarray:
        e = np.exp(logits - logits.max(1, keepdims=True))
        return (e / e.sum(1, keepdims=True)).astype(np.float32)


CENTRED: TaskSpec = SPEC.model_copy(
    update={"weights": (*SPEC.weights, TensorSpec(name="mean", shape=(3,))), "statistics": ("mean",)}
)


@dataclass
class CentredProgram(ToyProgram):
    """Centres examples, by their own mean during training, and later by the collected mean."""

    spec: TaskSpec = CENTRED
    momentum: float = 0.75

    def train(self, base: Mapping[str, np.ndarray], x: np.ndarray, *args: Any, **kwargs: Any) -> Outcome:
        outcome = super().train({**base, "mean": x.mean(0)}, x, *args, **kwargs)
        outcome.weights["mean"] = self._collected(base, x)
        return outcome

    def train_on(
        self, base: Mapping[str, np.ndarray], x: np.ndarray, y: object, settings: object, planned: list[Any]
    ) -> Outcome:
        ((rows, learning_rate),) = planned
        assert learning_rate == 0
        return Outcome({**base, "mean": self._collected(base, x[rows])}, 0.0, 1, stopped=False)

    def counted(self, x: Any) -> None:
        """It masks nothing."""

    def measure(self, *arguments: Any) -> dict[str, float]:
        return {}

    def infer(self, weights: Mapping[str, np.ndarray], x: np.ndarray) -> np.ndarray:
        return super().infer(weights, x - weights["mean"])

    def _collected(self, base: Mapping[str, np.ndarray], x: np.ndarray) -> np.ndarray:
        return np.float32(self.momentum) * base["mean"] + np.float32(1 - self.momentum) * x.mean(0)


@dataclass
class ToyPrograms:
    """A fake of `ProgramCache` that returns one program, and records the requests."""

    program: ToyProgram = field(default_factory=ToyProgram)
    asked: list[tuple[str, str]] = field(default_factory=list)

    def get(self, stores: RoundStores, task: str, program_id: str, thresholds: Any = None) -> Any:
        self.asked.append((task, program_id))
        return (
            self.program
            if thresholds is None
            else replace(self.program, spec=self.program.spec.with_thresholds(thresholds))
        )

    def read_examples(self, stores: RoundStores, program: Any, member: Any) -> Any:
        return read_client_examples(stores, program, member)

    def model(self, stores: RoundStores, pointer: ModelPointer) -> Any:
        return decode(read_verified(stores.runs, pointer.key, pointer.sha256))

"""Golden vectors for a browser as a client: its files, its training steps, and its inference results.

The folder `digits` next to the vectors was written by `edgetrain tasks build digits --model mlp`:
that program is small enough for the repository.
"""

import base64
import math
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, Final

import numpy as np
import numpy.typing as npt

from edgetrain import keys
from edgetrain.contracts import ClientSettings, RoundTerms, TaskSpec
from edgetrain.federated import weights
from edgetrain.federated.bounds import compute_norm
from edgetrain.federated.protocol.assignment import Assignment, make_client_rng
from edgetrain.federated.sums.number_format import choose_number_format
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.models.runtime.updates import make_update
from edgetrain.tasks.base import Task
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.builtin.femnist import Femnist
from edgetrain.tasks.compiler.building import build_program

SEED: Final = 21
PROGRAM: Final = "digits"
#: Folder for a model with batch normalisation and dropout, on the same images (`normalised`).
NORMALISED: Final = "normalised"
#: Folder for a model whose first layers are frozen.
FINE_TUNED: Final = "fine_tuned"
#: More than two of the program's batches, and not a multiple of one.
EXAMPLES: Final = 50
#: The client whose examples are shuffled: the run's seed, the round and the client's id.
CLIENT: Final = (7, 3, "browser-0f")
#: Every training method that a run can choose.
SETTINGS: Final[tuple[dict[str, Any], ...]] = (
    {"epochs": 2},
    {"epochs": 2, "shuffle": False},
    {"steps": 5, "batch_size": 7},
    {"batch_size": 33},
    {"full_batch": True},
    {"epochs": 2, "proximal_mu": 0.5},
    {"epochs": 2, "clip_norm": 0.3},
    {"epochs": 2, "optimizer": "adam", "learning_rate": 0.01},
    {"batch_size": 33, "optimizer": "adam", "learning_rate": 0.01, "proximal_mu": 0.5, "clip_norm": 0.3},
    {"epochs": 2, "learning_rate": 0.05, "momentum": 0.9, "weight_decay": 0.1},
    {"epochs": 2, "learning_rate": 0.05, "momentum": 0.5, "nesterov": True},
    {
        "epochs": 2,
        "optimizer": "adamw",
        "learning_rate": 0.01,
        "beta_1": 0.8,
        "beta_2": 0.99,
        "optimizer_epsilon": 0.001,
    },
    {"epochs": 2, "optimizer": "rmsprop", "learning_rate": 0.003, "momentum": 0.5},
)
#: How many numbers of a tensor the files contain.
SAMPLES: Final = 12


def handwriting_cases() -> list[dict[str, Any]]:
    """Return the task that the page assumes for drawings until a service lists its tasks."""
    task = Femnist()
    described = {"labels": task.labels, "shape": task.x.shape, "preprocessing": dict(task.preprocessing)}
    return [{"task": task.name, "title": task.title, **described}]


def safetensors_cases() -> list[dict[str, Any]]:
    """Return files byte by byte. `tensors` are float32, written as JSON numbers."""
    metadata = weights.make_update_metadata(
        run_id="digits-1", round_number=3, client="browser-0f", base_sha256="ab" * 32, num_examples=40
    )
    files: list[tuple[list[tuple[str, list[int], list[float]]], dict[str, str]]] = [
        ([("dense/kernel", [2, 3], [0, 1, -1, 0.5, 1e-7, 3e38]), ("dense/bias", [3], [1, 2, 3])], metadata),
        ([("7", [1], [1]), ("2", [], [2]), ("none", [0, 4], [])], {}),
        ([('Grüße, "\\\n\x7f 字 🖊', [1, 1], [0.1])], {"ä": "\t€"}),
    ]
    cases = []
    for tensors, header in files:
        arrays = {name: np.array(values, np.float32).reshape(shape) for name, shape, values in tensors}
        described = [{"name": name, "shape": shape, "values": values} for name, shape, values in tensors]
        file = base64.b64encode(weights.encode(arrays, header)).decode()
        cases.append({"tensors": described, "metadata": header, "expected": file})
    return cases


def draws_cases() -> list[dict[str, Any]]:
    """Return the order of examples in the first two passes of a client's training."""
    cases = []
    for seed, round_number, client, examples in ((*CLIENT, 10), (0, 1, "a", 1), (2**40 + 5, 100, "0" * 60, 300)):
        draws = make_client_rng(seed, round_number, client)
        expected = [draws.permutation(examples).tolist() for _ in range(2)]
        arguments = {"seed": seed, "round": round_number, "client": client, "examples": examples}
        cases.append({**arguments, "expected": expected})
    return cases


class Normalised(Digits):
    """The task of `NORMALISED`."""

    class_weight = "balanced"

    def models(self) -> Mapping[str, Callable[[], Any]]:
        """Return a perceptron with layers that collect statistics and draw random numbers."""
        from keras import Input, Sequential, layers

        members = [
            layers.Dense(8, use_bias=False),  # removed by the normalisation: its gradient would be noise
            layers.BatchNormalization(momentum=0.8),
            layers.ReLU(),
            layers.Dropout(0.25),
            layers.Dense(10),
        ]
        return {NORMALISED: lambda: Sequential([Input(self.x.shape), layers.Flatten(), *members])}


class FineTuned(Digits):
    """The task of `FINE_TUNED`."""

    class_weight: ClassVar[Any] = {3: 2.5, 7: 0}

    def models(self) -> Mapping[str, Callable[[], Any]]:
        """Return a new head on a frozen convolution."""
        from keras import Input, Sequential, layers

        members = [
            layers.Conv2D(6, 3, strides=2, activation="relu", trainable=False),
            layers.Flatten(),
            layers.Dense(10),
        ]
        return {FINE_TUNED: lambda: Sequential([Input(self.x.shape), *members])}


def write_programs(folder: Path, tasks: Sequence[type[Task]] = (Normalised, FineTuned)) -> None:
    """Build the programs of tasks into folders next to the vectors."""
    for task in tasks:
        built = build_program(task())
        (folder / built.model).mkdir(exist_ok=True)
        for name in (keys.PROGRAM_FILE, keys.WEIGHTS_FILE, keys.SPEC_FILE):
            (folder / built.model / name).write_bytes(built.files[name])


def training_cases(folder: Path, name: str = PROGRAM) -> list[dict[str, Any]]:
    """Return the changes of a client's training with each of `SETTINGS`, and the network's output before it.

    `x` and `y` are only in the first case: x in sixteenths, as in digits. They belong to `CLIENT`.
    """
    program, base, x, labels = _loaded(folder / name)
    spec = program.spec
    examples = {"sixteenths": (16 * x).astype(int).ravel().tolist(), "y": labels.tolist()}
    cases: list[dict[str, Any]] = [{**examples, "expected": {"logits": program.infer(base, x)[:3].tolist()}}]
    for changed in SETTINGS:
        settings = ClientSettings(**{"learning_rate": 0.2, **changed})
        outcome = program.train(base, x, {spec.y[0].name: labels}, settings, make_client_rng(*CLIENT), deadline=None)
        delta = {tensor.name: outcome.weights[tensor.name] - base[tensor.name] for tensor in spec.weights}
        expected = {
            "loss": outcome.loss,
            "steps": outcome.steps,
            "norm": compute_norm(delta.values()),
            "samples": _samples(delta),
        }
        cases.append({"settings": settings.model_dump(), "expected": expected})
    return cases


def moments_cases(folder: Path) -> list[dict[str, Any]]:
    """Return the norm of each tensor in the update of `CLIENT` if it shares Adam's second moments,
    whose roots are all `root`.
    """
    program, base, x, labels = _loaded(folder / PROGRAM)
    settings = ClientSettings(epochs=2, optimizer="adam", learning_rate=0.01, shared_moments=True)
    seed, number, client = CLIENT
    root = 0.0625
    tensors = program.spec.exchanged(settings).weights
    model = {tensor.name: np.full(tensor.shape, root, np.float32) for tensor in tensors} | base
    assignment = Assignment(golden_terms(number, settings, seed), client, "ab" * 32)
    update = make_update(program, model, x, {program.spec.y[0].name: labels}, assignment, deadline=math.inf)
    norms = {name: compute_norm([part]) for name, part in weights.decode(update.body).items()}
    return [{"settings": settings.model_dump(), "root": root, "expected": norms}]


def _loaded(
    folder: Path,
) -> tuple[TrainingProgram, dict[str, npt.NDArray[Any]], npt.NDArray[np.float32], npt.NDArray[np.int64]]:
    """Return the program in a folder, its weights, and random examples with their labels."""
    spec = TaskSpec.model_validate_json((folder / keys.SPEC_FILE).read_bytes())
    program = TrainingProgram((folder / keys.PROGRAM_FILE).read_bytes(), spec, "litert")  # as in browsers
    draws = np.random.default_rng(SEED)
    x = (draws.integers(0, 17, (EXAMPLES, *spec.x.shape)) / 16).astype(np.float32)
    labels = draws.integers(0, len(spec.labels), EXAMPLES)
    return program, weights.decode((folder / keys.WEIGHTS_FILE).read_bytes()), x, labels


def _samples(delta: Mapping[str, npt.NDArray[np.float32]]) -> dict[str, list[float]]:
    """Return the same number of values from each tensor, including the first and the last."""
    return {
        name: part.ravel()[np.linspace(0, part.size - 1, SAMPLES).astype(int)].tolist() for name, part in delta.items()
    }


def golden_terms(number: int, settings: ClientSettings, seed: int) -> RoundTerms:
    """Return the terms of a round with a single client."""
    return RoundTerms(
        run_id="golden",
        round=number,
        task="golden",
        settings=settings,
        number_format=choose_number_format(1, 8.0, 1024),
        max_examples=1024,
        max_update_norm=None,
        seed=seed,
    )

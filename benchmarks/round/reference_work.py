"""The reference work of `benchmarks.round`: one file that fixes as much as possible,
so that other projects do the same work.

    python -m benchmarks.round.reference_work build/benchmarks/W1.npz [--network resnet8]       (needs scikit-learn)

Data: scikit-learn's 1,797 digits, scaled bilinearly to 28x28, float32 in [0, 1]; 359 test images chosen by seed;
the others 13 times, moved by up to two pixels; divided among 100 clients by Dirichlet(0.3) over the labels. Model:
convolutions 5x5 of 32 and 64, each with ReLU and 2x2 max-pool, dense 512, dense 10: 1,663,370 parameters.
A client trains one epoch in the file's order, with batches of 20 and SGD 0.1; the server averages by examples.
There are ten clients a round: the file lists them, and contains the initial weights.

The second work has the same clients and the network `benchmarks.networks.resnet8`.
Its images are 32x32, with three equal channels.
"""

import argparse
import hashlib
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from benchmarks.networks import resnet8
from benchmarks.peers import ROOT
from edgetrain.common.array_types import Float32

HOME: Final = ROOT / "build" / "benchmarks" / "round"
CNN = "cnn"
RESNET8 = "resnet8"
#: Network -> the file of its work.
WORK_FILES: Final = {CNN: HOME / "W1.npz", RESNET8: HOME / "resnet8.npz"}
WORK_FILE: Final = WORK_FILES[CNN]

SEED: Final = 7
CLIENTS = 100
COHORT = 10
MAX_ROUNDS = 100
ALPHA = 0.3
TEST_IMAGES = 359
SIDE = 28
CLASSES = 10
#: Network -> height, width and channels of its images.
IMAGES: Final = {CNN: (SIDE, SIDE, 1), RESNET8: (32, 32, 3)}
BATCH = 20
LEARNING_RATE = 0.1
FARTHEST: Final = 2
#: Height, width, in, out; in, out. The first dense layer's rows are in the order height, width, channel.
SHAPES: Final = ((5, 5, 1, 32), (32,), (5, 5, 32, 64), (64,), (7 * 7 * 64, 512), (512,), (512, 10), (10,))

Int32 = npt.NDArray[np.int32]


@dataclass(frozen=True)
class Work:
    """`x` is float32 [examples, *image] and `y` int32 [examples];
    client i has those from `starts[i]` to `starts[i + 1]`.

    `cohorts` is int64 [rounds, 10]. The `weights` are in Keras's order.
    """

    x: Float32
    y: Int32
    x_test: Float32
    y_test: Int32
    starts: npt.NDArray[np.int64]
    cohorts: npt.NDArray[np.int64]
    weights: tuple[Float32, ...]
    network: str

    @classmethod
    def read(cls, path: Path) -> "Work":
        """Read the work from a file.

        Raises:
            SystemExit: it is not such a file.
        """
        names = ("x_train", "y_train", "x_test", "y_test", "starts", "cohorts")
        x, y, x_test, y_test, starts, cohorts = _held(path, *names)
        weights = weights_of(path)
        work = cls(x, y, x_test, y_test, starts, cohorts, weights, network_of(path))
        if work.network == CNN and tuple(weight.shape for weight in weights) != SHAPES:
            raise SystemExit(f"{path}: the weights are {[weight.shape for weight in weights]}: expected {list(SHAPES)}")
        return work

    def client(self, index: int) -> tuple[Float32, Int32]:
        """Return the examples of one client."""
        part = slice(self.starts[index], self.starts[index + 1])
        return self.x[part], self.y[part]


def network_of(path: Path) -> str:
    """Return the name of the work's network."""
    with _opened(path) as held:
        return str(held.get("network", CNN))


def weights_of(path: Path) -> tuple[Float32, ...]:
    """Return the initial weights, without reading the examples."""
    with _opened(path) as held:
        return tuple(held[f"weight_{i}"] for i in range(sum(name.startswith("weight_") for name in held)))


def digest_of(path: Path) -> str:
    """Return the file's SHA-256."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def cohorts_of(path: Path, rounds: int) -> npt.NDArray[np.int64]:
    """Return the clients of the first rounds, [rounds, 10], without reading the examples.

    Raises:
        SystemExit: it is not such a file, or has fewer rounds.
    """
    (cohorts,) = _held(path, "cohorts")
    if not 1 <= rounds <= len(cohorts):
        raise SystemExit(f"--rounds is {rounds}: expected 1 to {len(cohorts)}, as {path} has cohorts")
    return cohorts[:rounds]


def _held(path: Path, *names: str) -> list[npt.NDArray[Any]]:
    """Read only these arrays of a file."""
    with _opened(path) as held:
        return [held[name] for name in names]


@contextmanager
def _opened(path: Path) -> Iterator[Mapping[str, npt.NDArray[Any]]]:
    try:
        with np.load(path, allow_pickle=False) as held:
            yield held
    except (OSError, ValueError, KeyError) as error:
        raise SystemExit(f"{path}: {error}: expected a file of `python -m benchmarks.round.reference_work`") from error


def make(network: str = CNN) -> dict[str, npt.NDArray[np.generic]]:
    """Return the arrays of the file. They are reproducible with the same versions of NumPy, scikit-learn and Keras."""
    from sklearn.datasets import load_digits

    # imported late, because other projects' environments read the file without Edgetrain
    from edgetrain.tasks.partition import dirichlet

    images, labels = load_digits(return_X_y=True)
    rng = np.random.default_rng(SEED)
    order = rng.permutation(len(labels))
    test = order[:TEST_IMAGES]
    train = order[TEST_IMAGES:]
    side, _, channels = IMAGES[network]
    large = _enlarged(images.reshape(-1, 8, 8) / 16, side).astype(np.float32)
    span = range(-FARTHEST, FARTHEST + 1)
    moves = [(down, right) for down in span for right in span if abs(down) + abs(right) <= FARTHEST]
    x = np.concatenate([_moved(large[train], *move) for move in moves])
    y = np.tile(labels[train], len(moves)).astype(np.int32)
    parts = dirichlet(y, CLIENTS, ALPHA, SEED)
    whole = np.concatenate(parts)
    made: dict[str, npt.NDArray[np.generic]] = {
        "x_train": x[whole][..., None].repeat(channels, -1),
        "y_train": y[whole],
        "x_test": large[test][..., None].repeat(channels, -1),
        "y_test": labels[test].astype(np.int32),
        "starts": np.cumsum([0, *map(len, parts)]),
        "cohorts": np.stack([rng.choice(CLIENTS, COHORT, replace=False) for _ in range(MAX_ROUNDS)]),
    }
    if network == RESNET8:
        import keras

        keras.utils.set_random_seed(SEED)
        initial = {f"weight_{i}": weight for i, weight in enumerate(resnet8.model().get_weights())}
        return made | initial | {"network": np.array(network)}
    for i, shape in enumerate(SHAPES):  # Glorot and Bengio 2010, uniform; biases 0
        bound = (6 / (np.prod(shape[:-2]) * sum(shape[-2:]))) ** 0.5 if len(shape) > 1 else 0.0
        made[f"weight_{i}"] = rng.uniform(-bound, bound, shape).astype(np.float32)
    return made


def _enlarged(images: npt.NDArray[np.float64], to: int) -> npt.NDArray[np.float64]:
    """Scale [n, 8, 8] to [n, to, to], bilinearly, with pixel centres offset by half a pixel and edges clamped."""
    side = images.shape[1]
    at = np.clip((np.arange(to) + 0.5) * side / to - 0.5, 0, side - 1)
    matrix = np.maximum(0, 1 - np.abs(at[:, None] - np.arange(side)))
    larger: npt.NDArray[np.float64] = np.einsum("ah,nhw,bw->nab", matrix, images, matrix, optimize=True)
    return larger


def _moved(images: Float32, down: int, right: int) -> Float32:
    padded = np.pad(images, ((0, 0), (FARTHEST, FARTHEST), (FARTHEST, FARTHEST)))
    rows = FARTHEST - down
    columns = FARTHEST - right
    return padded[:, rows : rows + images.shape[1], columns : columns + images.shape[2]]


def write(path: Path, network: str = CNN) -> None:
    """Write the file."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("wb") as opened:
        np.savez(opened, allow_pickle=False, **make(network))


def options(description: str, *, rounds: int) -> argparse.ArgumentParser:
    """Return the common options of all programs that run the work; `rounds` is the default."""
    parser = argparse.ArgumentParser(description=description)
    work = parser.add_mutually_exclusive_group()
    work.add_argument("--data", type=work_file, default=str(WORK_FILE), help="the work (made when it is not given)")
    work.add_argument("--network", dest="data", type=_file_of, metavar="NAME", help=f"the work of {CNN} or {RESNET8}")
    parser.add_argument("--rounds", type=int, default=rounds)
    parser.add_argument("--json", action="store_true")
    return parser


def work_file(name: str) -> Path:
    """Return the file with the work; create a network's default one if it does not exist."""
    path = Path(name)
    for network, default in WORK_FILES.items():
        if path == default and not path.exists():
            write(path, network)
    return path


def _file_of(network: str) -> Path:
    if network not in WORK_FILES:
        raise argparse.ArgumentTypeError(f"expected {' or '.join(WORK_FILES)}")
    return work_file(str(WORK_FILES[network]))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description="Write the reference work.")
    parser.add_argument("file", type=Path)
    parser.add_argument("--network", choices=WORK_FILES, default=CNN)
    arguments = parser.parse_args()
    write(arguments.file, arguments.network)

"""Turn the files of public data sets into arrays.

The files' checksums are pinned, so their layout is not checked again. A data set is `Owned` if its examples come from
natural clients, such as hospitals or speakers, and otherwise `Pooled`.
"""

import gzip
import io
import tarfile
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.datasets.owners import client_ids

#: `x` and `y`.
Pair = tuple[npt.NDArray[Any], npt.NDArray[Any]]

CIFAR_SIDE: Final = 32
#: How the benchmark FLamby splits each hospital's patients: the share for training, and the seed. The split is
#: stratified if each class has more than `FEW` patients.
HEART_SHARE = 0.66
HEART_SEED = 43
FEW = 2


@dataclass(frozen=True)
class Pooled:
    """A training set and a test set that belong to nobody."""

    train: Pair
    test: Pair


@dataclass(frozen=True)
class Owned:
    """The training examples and the test examples of each owner."""

    train: Mapping[str, Pair]
    test: Mapping[str, Pair]


def read_unpacked(file: Path) -> bytes:
    """Return the bytes of a file; unpacked, if it is a single compressed file."""
    is_packed = file.suffix == ".gz" and not file.name.endswith(".tar.gz")
    return gzip.decompress(file.read_bytes()) if is_packed else file.read_bytes()


def read_idx(files: Sequence[Path]) -> Pooled:
    """Read MNIST's format: the training set's images and labels, then those of the test set."""
    x, y, test_x, test_y = (_idx(read_unpacked(file)) for file in files)
    # Images get a last axis for their one colour.
    return Pooled((x[..., None], y.astype(np.int32)), (test_x[..., None], test_y.astype(np.int32)))


def _idx(body: bytes) -> npt.NDArray[np.uint8]:
    """Return an array of bytes. The fourth byte is the number of axes, and their lengths follow."""
    shape = np.frombuffer(body, ">u4", count=body[3], offset=4)
    return np.frombuffer(body, np.uint8, offset=4 + shape.nbytes).reshape(shape).copy()


def read_cifar(files: Sequence[Path]) -> Pooled:
    """Read the archive of CIFAR-10's binary version.

    A record is a label, then the red, the green and the blue plane.
    """
    batches = {}
    with tarfile.open(files[0], "r:gz") as archive:
        for member in archive:
            if member.name.endswith(".bin") and (opened := archive.extractfile(member)):
                batches[Path(member.name).name] = np.frombuffer(opened.read(), np.uint8)

    def part(beginning: str) -> Pair:
        records = np.concatenate([batches[name] for name in sorted(batches) if name.startswith(beginning)])
        records = records.reshape(-1, 1 + 3 * CIFAR_SIDE**2)
        planes = records[:, 1:].reshape(-1, 3, CIFAR_SIDE, CIFAR_SIDE)
        # [n, colours, height, width] becomes [n, height, width, colours].
        return np.ascontiguousarray(planes.transpose(0, 2, 3, 1)), records[:, 0].astype(np.int32)

    return Pooled(part("data_batch"), part("test_batch"))


def read_heart(files: Sequence[Path]) -> Owned:
    """Read a file `processed.HOSPITAL.data` for each hospital, and prepare it as FLamby's Fed-Heart-Disease does.

    Three columns with many gaps are dropped, then incomplete rows. Chest pain and the resting ECG become one-hot,
    without their first value. Each hospital scales its numbers by its own training rows (Ogier du Terrail et al. 2022).
    """
    # Only this reader needs scikit-learn. Its function gives the same split as in FLamby.
    from sklearn.model_selection import train_test_split

    train = {}
    test = {}
    for file in files:
        # The dropped columns are slope, ca and thal. The files write a gap as `?`, which becomes NaN.
        table = np.delete(np.genfromtxt(io.BytesIO(read_unpacked(file)), delimiter=","), [10, 11, 12], axis=1)
        table = table[~np.isnan(table).any(axis=1)]
        # Eight columns stay numbers. Chest pain (column 2) gives three flags, and the resting ECG (column 6) two: 13 in
        # all.
        x = np.column_stack([table[:, [0, 1, 3, 4, 5, 7, 8, 9]], table[:, [2]] == [2, 3, 4], table[:, [6]] == [1, 2]])
        # The last column is 0 for no disease, and 1 to 4 for its degrees.
        y = (table[:, -1] > 0).astype(np.int32)
        _, rows = train_test_split(
            np.arange(len(y)),
            train_size=HEART_SHARE,
            test_size=1 - HEART_SHARE,
            random_state=HEART_SEED,
            stratify=y if np.bincount(y).min() > FEW else None,
        )
        tested = np.isin(np.arange(len(y)), rows)
        hospital = file.name.split(".")[1]
        # The 1e-9 avoids a division by zero in a column that is constant at a hospital.
        x = ((x - x[~tested].mean(0)) / (x[~tested].std(0, ddof=1) + 1e-9)).astype(np.float32)
        train[hospital] = (x[~tested], y[~tested])
        test[hospital] = (x[tested], y[tested])
    return Owned(train, test)


def read_plays(files: Sequence[Path]) -> Owned:
    """Read paragraphs whose first line is `SPEAKER:`.

    The last fifth of a speaker's speeches, rounded up, are for testing.

    Speakers with a single speech are left out. Those of the same name in different plays are one,
    because the text names no plays.
    """
    from edgetrain.tasks.builtin.shakespeare import examples_of

    spoken = defaultdict[str, list[str]](list)
    # The text has one "sha$l", a typo for "shall".
    for paragraph in read_unpacked(files[0]).decode().replace("$", "l").split("\n\n"):
        speaker, _, speech = paragraph.strip().partition(":\n")
        if speech:
            spoken[speaker.upper()].append(" ".join(speech.split()))
    train = {}
    test = {}
    # `client_ids` maps each speaker's name to a valid id of a client.
    for speaker, client in client_ids(name for name in spoken if len(spoken[name]) > 1).items():
        speeches = spoken[speaker]
        cut = len(speeches) * 4 // 5
        train[client] = examples_of(speeches[:cut])
        test[client] = examples_of(speeches[cut:])
    return Owned(train, test)

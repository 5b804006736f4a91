"""Small files in the formats of the public data sets, and data sets that pin them."""

import gzip
import hashlib
import io
import struct
import tarfile
from dataclasses import replace
from pathlib import Path

import numpy as np

from edgetrain.datasets.public.catalogue import DATASETS
from edgetrain.datasets.public.files import PublicFiles

PLAY = (
    "ROMEO:\nAy me,\nsad hours.\n\nFirst Citizen:\nSpeak.\n\nGHOST:\n\nRomeo:\nI sha$l.\n\nPAGE:\nOnce.\n\n"
    "First Citizen:\nAway!\n"
)


def make_images(count: int, *shape: int) -> tuple[np.ndarray, np.ndarray]:
    """Return random images, which differ with their number, and labels."""
    return np.random.default_rng(count).integers(0, 256, (count, *shape), np.uint8), np.arange(
        count, dtype=np.uint8
    ) % 10


def _idx(array: np.ndarray) -> bytes:
    return struct.pack(f">HBB{array.ndim}I", 0, 8, array.ndim, *array.shape) + array.tobytes()


def _cifar() -> bytes:
    x, y = make_images(60, 32, 32, 3)
    parts = {
        "data_batch_2": (x[30:], y[30:]),
        "test_batch": make_images(20, 32, 32, 3),
        "data_batch_1": (x[:30], y[:30]),
    }
    body = io.BytesIO()
    with tarfile.open(fileobj=body, mode="w:gz") as archive:
        for name, part in parts.items():
            records = b"".join(
                bytes([label]) + b"".join(image[..., colour].tobytes() for colour in range(3))
                for image, label in zip(*part, strict=True)
            )
            entry = tarfile.TarInfo(f"cifar-10-batches-bin/{name}.bin")
            entry.size = len(records)
            archive.addfile(entry, io.BytesIO(records))
    return body.getvalue()


def _hospital(seed: int) -> bytes:
    """Return 30 patients with a gap in a column that is dropped, and one with a gap that counts.

    Those with disease are older.
    """
    rng = np.random.default_rng(seed)
    rows = [
        f"{40 + 10 * (row % 3) + rng.integers(5)},{row % 2},{1 + row % 4},{rng.integers(100, 160)},"
        f"200,0,{row // 10},150,0,1.5,?,0,3,{row % 3}"
        for row in range(30)
    ]
    return "\n".join([*rows, "50,1,4,?,200,0,0,150,0,1.5,1,0,3,1", ""]).encode()


def small_files(name: str, folder: Path, origin: str = "") -> PublicFiles:
    """Write files for the data set of this name, and return it with their checksums and this address."""
    dataset = DATASETS[name]
    assert isinstance(dataset, PublicFiles)
    contents = {
        "cifar10": lambda: [_cifar()],
        "heart": lambda: [*map(_hospital, range(4))],
        "shakespeare": lambda: [PLAY.encode()],
    }.get(name, lambda: [*map(_idx, (*make_images(60, 28, 28), *make_images(20, 28, 28)))])()
    folder.mkdir(parents=True)
    digests = {}
    for file, content in zip(dataset.digests, contents, strict=True):
        (folder / file).write_bytes(gzip.compress(content) if file.endswith("ubyte.gz") else content)
        digests[file] = hashlib.sha256(content).hexdigest()
    return replace(dataset, origin=origin, digests=digests, kilobytes=100)

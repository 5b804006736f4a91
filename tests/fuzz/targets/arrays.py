"""NumPy's files, and LEAF's JSON."""

import io
import math
import zipfile
from functools import partial
from random import Random
from types import SimpleNamespace

import numpy as np

from edgetrain.datasets.arrays.leaf import LeafSource
from edgetrain.inputs.arrays.encode import load_array
from edgetrain.inputs.arrays.examples import array_names, checked_examples, name_labels, read_arrays
from tests.fuzz.documents import write_json, write_spoiled
from tests.fuzz.files import call_all, saved_files, seldom_damaged
from tests.fuzz.target import Target
from tests.helpers.numpy_files import make_npy_header, pack_npz

TYPES = ("<f4", "<f8", ">f8", "<f2", "<i8", "<u8", "|u1", "|b1", "<U2", "|S2", "<c8", "<M8[s]", "|V3")
ODD_TYPES = (
    "'|O'",
    "'<U0'",
    "'|V0'",
    "'a5'",
    "'<U999999999'",
    "'(9,9)f4'",
    "[('a', '<f4')]",
    "[]",
    "()",
    "5",
    "',f4'",
    "'\\d'",
)
ODD_SHAPES = (
    *(
        "()",
        "(0,)",
        "(0, 3)",
        "(3, 0)",
        "(-1,)",
        "(-1, -3)",
        "(True, 3)",
        "(3L,)",
        "(1.5,)",
        "(",
        "[3]",
        "(" + "1," * 70 + ")",
    ),
    *(
        f"({10**11}, 3)",
        f"({10**11}, 0)",
        f"({2**63}, 0)",
        f"({2**32}, {2**32})",
        f"({10**30},)",
        "-" * 5_000 + "1",
        "{[]}",
    ),
)
LABELS = ("a", "b", "c")
LEAF_TASK = SimpleNamespace(
    name="toy",
    kind="classification",
    characters="",
    labels=LABELS,
    x=SimpleNamespace(shape=(3,), size=3, dtype="float32"),
    x_range=None,
    output_heads=(),
    y=[SimpleNamespace(shape=())],
)


def make_npy(random: Random, shape: tuple[int, ...] | None = None) -> bytes:
    """Return an `.npy` file with small whole numbers or any bits. Its header may be wrong."""
    shape = shape or random.choice(((3,), (2, 3), (2, 9), (1, 12, 2), (8, 12, 3), (30_000, 3)))
    kind = np.dtype(random.choice((*TYPES, *TYPES[:6] * 2)))
    count = math.prod(shape)
    content = (np.arange(count) % 2).astype(kind).tobytes()
    if random.random() < 0.25:
        content = random.choice((random.randbytes(len(content)), b"\x7f\x80\xf1\x7f" * len(content)))
    header = make_npy_header(
        random.choice(ODD_TYPES) if random.random() < 0.1 else repr(kind.str),
        random.choice(ODD_SHAPES) if random.random() < 0.1 else repr(shape),
        random.choice((1, 1, 1, 2, 3)),
    )
    return header + content


def make_npz(random: Random) -> bytes:
    """Return an `.npz` file with x and y. A field of its directory may be wrong."""
    count = random.choice((*[1, 4, 4] * 6, 100_000))
    members = {
        random.choice(("x.npy", "x.npy", "x.npy", "X.npy", "x", "z.npy")): make_npy(random, (count, 3)),
        "y.npy": make_npy(random, random.choice(((count,), (count,), (count, 1), (count, 3)))),
    }
    if random.random() < 0.05:
        members[random.choice([*members])] = b"no array"
    methods = (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED, zipfile.ZIP_BZIP2, zipfile.ZIP_LZMA)
    body = bytearray(pack_npz(members, random.choice(methods if count < 100 else methods[:2])))
    if random.random() < 0.2:
        body[random.randrange(body.rindex(b"PK\1\2"), len(body))] = random.choice((1, 8, 99, 255))
    return bytes(body)


def make_arrays(random: Random) -> bytes:
    return random.choice((make_npy, make_npz, make_npz))(random)


def read_examples(body: bytes) -> None:
    with saved_files({"client.npz": body}) as folder:
        path = folder / "client.npz"
        call_all(partial(load_array, io.BytesIO(body), "the file"), partial(array_names, path))
        arrays = read_arrays(path, ("x", "y"))
    check = partial(checked_examples, "the file", arrays["x"], arrays["y"], shape=(3,), labels=LABELS)
    call_all(
        partial(name_labels, arrays["y"], LABELS),
        partial(check, kind="multilabel"),
        partial(check, kind="regression"),
        partial(check, steps=(3,)),
        partial(check, labels=()),
        check,
    )


def make_leaf_document(count: int = 2) -> dict:
    samples = {"x": [[0.5, 1, 0] for _ in range(count)], "y": [1] * count}
    return {
        "users": ["ann", 7],
        "num_samples": [count, 1],
        "user_data": {"ann": samples, "7": {"x": [[1, 2, 3]], "y": ["b"]}},
    }


def make_leaf(random: Random) -> bytes:
    return write_spoiled(make_leaf_document(random.choice((*[2] * 19, 5_000))), random)


def read_leaf(body: bytes) -> None:
    with saved_files({"train.json": body, "test.json": write_json(make_leaf_document(1)).encode()}) as folder:
        for part in LeafSource(LEAF_TASK, folder):
            assert np.isfinite(part.x).all()


TARGETS = [
    Target("arrays", seldom_damaged(make_arrays), read_examples, 200),
    Target("leaf", seldom_damaged(make_leaf), read_leaf, 150),
]

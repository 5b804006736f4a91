"""A file in several buffers behaves like its bytes."""

import hashlib
import io

import numpy as np
from hypothesis import given
from hypothesis import strategies as st

from edgetrain.common.pieces import Pieces, PiecesFile, digest_of

BUFFERS = st.lists(st.binary(max_size=9), max_size=6)


@given(BUFFERS)
def test_length_bytes_and_checksum(buffers: list[bytes]) -> None:
    pieces = Pieces(buffers)
    whole = b"".join(buffers)
    assert (len(pieces), bytes(pieces)) == (len(whole), whole)
    assert digest_of(pieces) == digest_of(whole) == hashlib.sha256(whole).digest()


@given(BUFFERS, st.lists(st.tuples(st.none() | st.integers(0, 60), st.none() | st.integers(-1, 30))))
def test_a_file_is_read_like_one_in_memory(buffers: list[bytes], moves: list[tuple[int | None, int | None]]) -> None:
    ours = PiecesFile(Pieces(buffers))
    theirs = io.BytesIO(b"".join(buffers))
    for place, size in moves:
        if place is not None:
            assert ours.seek(place) == theirs.seek(place)
        assert (ours.read(size), ours.tell()) == (theirs.read(size), theirs.tell())
    assert ours.seek(0, io.SEEK_END) == theirs.seek(0, io.SEEK_END)


def test_numbers_count_as_their_bytes() -> None:
    numbers = np.arange(3, dtype=np.float32)
    assert len(Pieces([numbers.data])) == 12
    assert Pieces([numbers.data]).part(4, 4) == numbers[1:2].tobytes()

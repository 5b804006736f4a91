"""Reading ahead: the same pieces in the same order, several at a time, in memory that is reused."""

import threading

import numpy as np
import pytest

from edgetrain.common.array_types import Float32
from edgetrain.federated.sums.aggregation import Read, read_ahead


def counting(first: int, into: Float32) -> None:
    into[:] = np.arange(first, first + len(into))


def reads(*lengths: int) -> list[Read]:
    return [(counting, 10 * number, length) for number, length in enumerate(lengths)]


@pytest.mark.parametrize("ahead", [0, 1, 3, 9])
def test_pieces_come_in_their_order(ahead: int) -> None:
    pieces = [piece.tolist() for piece in read_ahead(reads(4, 2, 0, 4, 1), 4, ahead)]
    assert pieces == [[0, 1, 2, 3], [10, 11], [], [30, 31, 32, 33], [40]]


@pytest.mark.parametrize("ahead", [0, 1, 3])
def test_memory_is_used_again(ahead: int) -> None:
    places = {piece.ctypes.data for piece in read_ahead(reads(*[4] * 50), 4, ahead)}
    assert len(places) <= ahead + 1


def test_the_next_pieces_are_on_their_way_while_one_is_worked_on() -> None:
    begun = [threading.Event() for _ in range(6)]

    def tell(first: int, into: Float32) -> None:
        begun[first].set()
        into[:] = first

    pieces = read_ahead([(tell, number, 1) for number in range(6)], 1, 3)
    assert next(pieces)[0] == 0
    assert all(event.wait(30) for event in begun[1:4])
    assert not any(event.is_set() for event in begun[4:])  # no memory is free for them yet
    pieces.close()


@pytest.mark.parametrize("ahead", [0, 2])
def test_a_read_that_fails_fails_in_its_turn(ahead: int) -> None:
    def fail(_: int, __: Float32) -> None:
        raise OSError("gone")

    pieces = read_ahead([*reads(1, 1), (fail, 0, 1), *reads(1)], 1, ahead)
    assert [next(pieces)[0], next(pieces)[0]] == [0, 10]
    with pytest.raises(OSError, match="gone"):
        next(pieces)

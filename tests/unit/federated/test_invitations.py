"""Invitations to a round: first the clients that were drawn, and soon all,
because some of the drawn ones are switched off.
"""

import pytest

from edgetrain.contracts import OpenRound
from edgetrain.federated.invitations import is_invited
from tests.helpers.rounds.invitations import START, opened


def invited(row: OpenRound, clients: int, after: float = 0, pause: float = 1) -> set[int]:
    return {client for client in range(clients) if is_invited(row, f"d-{client}", START + after, pause)}


def test_about_as_many_as_there_are_seats_are_drawn_and_others_in_each_round():
    first, second = (invited(opened(seats=100, available=1000, number=number), 1000) for number in (1, 2))
    assert 70 < len(first) < 130
    assert 70 < len(second) < 130
    assert len(first & second) < 40


@pytest.mark.parametrize(("available", "pause", "after"), [(3, 1, 2), (1_000, 20, 10), (100_000, 2_000, 10)])
def test_the_others_may_join_after_the_drawn_clients_had_time(available: int, pause: float, after: float):
    """In a small fleet the others follow at once, in a large one after ten seconds, long before the round gives up."""
    row = opened(seats=2, available=available)
    assert len(invited(row, 50, after - 0.1, pause)) < 50
    assert len(invited(row, 50, after, pause)) == 50


def test_a_fleet_that_has_room_is_not_drawn():
    assert len(invited(opened(seats=5, available=3), 3)) == 3


@pytest.mark.parametrize("wait", [300, 1_800])
def test_a_large_fleet_fills_its_seats_with_the_clients_that_ask_in_time(wait: float):
    in_time = 500  # of 10,000 that ask every 200 seconds
    assert 70 < len(invited(opened(seats=100, available=10_000, wait=wait), in_time, pause=200)) < 130
    assert len(invited(opened(seats=1_300, available=100_000, wait=wait), in_time, pause=2_000)) == in_time

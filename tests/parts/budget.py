"""Fill a budget with tests, and give the others their turn."""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from random import Random


@dataclass(frozen=True)
class Offer[Tests]:
    """Tests that run together or not at all. `shared` has the seconds of set-up that other offers may need, too."""

    tests: Tests
    seconds: float
    shared: Mapping[Hashable, float] = field(default_factory=dict)


class Basket[Tests]:
    """The chosen tests and their seconds. Shared set-up is paid for once."""

    def __init__(self) -> None:
        self.tests: list[Tests] = []
        self.seconds = 0.0
        self._paid: set[Hashable] = set()

    def list_unpaid(self, offer: Offer[Tests]) -> dict[Hashable, float]:
        """Return the set-up that an offer would add."""
        return {name: seconds for name, seconds in offer.shared.items() if name not in self._paid}

    def compute_price(self, offer: Offer[Tests]) -> float:
        """Return the seconds that an offer would add."""
        return offer.seconds + sum(self.list_unpaid(offer).values())

    def add(self, offers: Iterable[Offer[Tests]]) -> None:
        """Take offers, whatever they cost."""
        for offer in offers:
            self.seconds += self.compute_price(offer)
            self._paid.update(offer.shared)
            self.tests.append(offer.tests)

    def fill(self, offers: Iterable[Offer[Tests]], budget: float) -> list[Offer[Tests]]:
        """Take each offer that still fits into the budget, in their order, and return the others."""
        left = []
        for offer in offers:
            if self.seconds + self.compute_price(offer) <= budget:
                self.add([offer])
            else:
                left.append(offer)
        return left


def take_turn[Tests](offers: Sequence[Offer[Tests]], turns: int, random: Random) -> list[Offer[Tests]]:
    """Return offers with about one `turns`-th of the seconds.

    Each has a chance of exactly one in `turns`, whatever it costs.

    The offers lie on a circle in random order, each as long as its seconds.
    Those whose middles are on a random arc are taken.
    Independent draws would give the same chance, but a total that varies much more.
    """
    circle = sum(offer.seconds for offer in offers)
    position = random.uniform(0, circle)
    taken = []
    for offer in random.sample(offers, len(offers)):
        middle = (position + offer.seconds / 2) % circle
        if middle < circle / turns:
            taken.append(offer)
        position += offer.seconds
    return taken

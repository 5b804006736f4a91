"""Choose the test files for a change: those with new tests, the affected ones within a budget, and others in turn."""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from random import Random

from tests.parts.budget import Basket, Offer, take_turn
from tests.parts.changes import Change
from tests.parts.dependencies import ONE_STEP, WEAK_STEP, Dependencies
from tests.parts.offers import Files
from tests.parts.part import Part
from tests.parts.quick import is_of_privacy_or_access

#: Recorded seconds for the affected tests. After a wide change, most of the time goes to the turn instead.
BUDGET = 1200
WIDE_BUDGET = 600
#: The other files have a chance of one in so many, or a smaller one if they would exceed `TOTAL_BUDGET`.
TURNS = 16
WIDE_TURNS = 3
#: Recorded seconds for new tests, affected ones and the turn together. A slow machine with two cores needs 40 minutes.
TOTAL_BUDGET = 2000
#: A change is wide if more than this share of all test files is within so many steps of it.
WIDE_SHARE = 0.4
WIDE_STEPS = 3
#: Imports do not show who depends on packages and settings, or who reads the documents that a contract describes.
USED_BY_ALL = ("pyproject.toml", "requirements/", "edgetrain/contracts/")
#: These tests check all files of the repository.
OF_THE_REPOSITORY = "tests/unit/project/"


@dataclass(frozen=True)
class Reach:
    """The test files that depend on a change, with their steps from it, and the reason if the change is wide."""

    distances: Mapping[str, int]
    with_new_tests: Collection[str] = ()
    why_wide: str | None = None


@dataclass(frozen=True)
class Choice:
    """All offers, by what becomes of them. Each one that is neither new nor affected had a chance of one in `turns`."""

    new: list[Offer[Files]]
    affected: list[Offer[Files]]
    in_turn: list[Offer[Files]]
    left_out: list[Offer[Files]]
    turns: int

    @property
    def chosen(self) -> list[Offer[Files]]:
        return [*self.new, *self.affected, *self.in_turn]

    def list_parts(self) -> list[Part]:
        """Return the parts with only their chosen files."""
        files = defaultdict(list)
        for offer in self.chosen:
            part, of_offer = offer.tests
            files[part] += of_offer
        return [part.narrow(chosen) for part, chosen in files.items()]


def measure_reach(change: Change | None, dependencies: Dependencies, test_files: Collection[str]) -> Reach:
    """Return which test files a change affects. If in doubt, that is all of them."""
    if change is None:
        return Reach(dict.fromkeys(test_files, WEAK_STEP), why_wide="git cannot tell what has changed")
    distances = dependencies.measure_distances(change.files)
    near = sum(steps <= WIDE_STEPS for steps in distances.values())
    doubtful = sorted(file for file in change.files if file.startswith(USED_BY_ALL) or dependencies.is_untraced(file))
    why_wide = None
    if doubtful:
        why_wide = f"any test may depend on {doubtful[0]}"
        distances = dict.fromkeys(test_files, max(distances.values(), default=0) + 1) | distances
    elif near > WIDE_SHARE * len(test_files):
        why_wide = f"{near} of {len(test_files)} test files are within {WIDE_STEPS} imports of it"
    if change.files:
        distances |= {
            file: min(ONE_STEP, distances.get(file, ONE_STEP))
            for file in test_files
            if file.startswith(OF_THE_REPOSITORY)
        }
    return Reach(distances, change.with_new_tests, why_wide)


def choose_files(offers: Sequence[Offer[Files]], reach: Reach, seed: str, budget: float | None = None) -> Choice:
    """Divide offers into those that run and those that do not.

    The same arguments give the same choice on every machine.
    """
    random = Random(seed)
    if budget is None:
        budget = WIDE_BUDGET if reach.why_wide else BUDGET
    new = []
    affected = []
    others = []
    for offer in random.sample(offers, len(offers)):
        _, files = offer.tests
        if any(file in reach.with_new_tests for file in files):
            new.append(offer)
        elif any(file in reach.distances for file in files):
            affected.append(offer)
        else:
            others.append(offer)
    affected.sort(key=lambda offer: _rank_files(offer.tests[1], reach.distances))

    basket: Basket[Files] = Basket()
    basket.add(new)
    over_budget = basket.fill(affected, budget)
    waiting = [*over_budget, *others]
    turns = _count_turns(waiting, TOTAL_BUDGET - basket.seconds) if reach.why_wide else TURNS
    in_turn = take_turn(waiting, turns, random)
    return Choice(new, _subtract(affected, over_budget), in_turn, _subtract(waiting, in_turn), turns)


def _count_turns(waiting: Sequence[Offer[Files]], seconds_left: float) -> int:
    """Return into how many turns the tests are divided after a wide change, so that one fits into the time left."""
    seconds = sum(offer.seconds for offer in waiting)
    return next((turns for turns in range(WIDE_TURNS, TURNS) if seconds / turns <= seconds_left), TURNS)


def _rank_files(files: Collection[str], distances: Mapping[str, int]) -> tuple[int, bool]:
    """Return a key that sorts the nearest tests first, and among equally near ones those of privacy and access."""
    steps = min(distances[file] for file in files if file in distances)
    return steps, not any(is_of_privacy_or_access(file) for file in files)


def _subtract(offers: list[Offer[Files]], others: list[Offer[Files]]) -> list[Offer[Files]]:
    without = {offer.tests for offer in others}
    return [offer for offer in offers if offer.tests not in without]

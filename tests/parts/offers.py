"""Price the files of a part by their recorded costs."""

from collections.abc import Hashable
from statistics import median

from tests.parts.budget import Basket, Offer
from tests.parts.costs import Costs
from tests.parts.part import Part, read_source
from tests.parts.quick import can_be_quick, find_rationed_functions

#: Seconds for starting pytest, and for a file's import and its tests without a recorded cost.
START_SECONDS = 4.0
FILE_SECONDS = 0.3
#: A part, and those of its files that run together or not at all.
Files = tuple[Part, tuple[str, ...]]


def list_offers(part: Part, costs: Costs) -> list[Offer[Files]]:
    """Return an offer for each file that has tests beyond those of `make test`,
    or one for all files of an indivisible part.
    """
    files = [file for file in part.files() if part.is_indivisible or _has_more_than_quick_tests(file, costs)]
    offers = {file: _price_file(part, file, costs) for file in files if file in costs.tests}
    usual_seconds = median(offer.seconds for offer in offers.values()) if offers else _find_usual_seconds(part, costs)
    for file in files:
        offers.setdefault(file, Offer((part, (file,)), usual_seconds, {part.name: START_SECONDS}))
    if not part.is_indivisible:
        return [offers[file] for file in files]
    return [Offer((part, tuple(files)), sum_offers(list(offers.values())))]


def sum_offers(offers: list[Offer[Files]]) -> float:
    """Return the seconds of offers that run together."""
    basket: Basket[Files] = Basket()
    basket.add(offers)
    return basket.seconds


def _has_more_than_quick_tests(file: str, costs: Costs) -> bool:
    if not can_be_quick(file, needs_tensorflow="mark.tensorflow" in read_source(file)):
        return True
    return any(f"{file}::{name}" in find_rationed_functions() for name in costs.tests.get(file, ()))


def _price_file(part: Part, file: str, costs: Costs) -> Offer[Files]:
    seconds = FILE_SECONDS
    fixtures = set()
    for name, cost in costs.tests[file].items():
        if (quick_cases := find_rationed_functions().get(f"{file}::{name}")) is not None:
            seconds += cost.seconds_per_case * (cost.cases - cost.essential_cases - quick_cases)
            fixtures |= costs.find_fixtures(file, cost)
    shared: dict[Hashable, float] = {part.name: START_SECONDS}
    for place, name in sorted(fixtures):
        if place == file:
            seconds += costs.fixtures[place, name]
        else:
            shared[part.name, place, name] = costs.fixtures[place, name]
    return Offer((part, (file,)), seconds, shared)


def _find_usual_seconds(part: Part, costs: Costs) -> float:
    """Return the median cost of the files in the folder of a part that has no recorded file,
    such as a new walkthrough.
    """
    folder = part.tests[0].rpartition("/")[0]
    beside = [_price_file(part, file, costs).seconds for file in costs.tests if file.startswith(folder)]
    return median(beside) if beside else FILE_SECONDS

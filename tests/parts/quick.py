"""Choose the tests of `make test`: the essential ones, and the cheapest tests of logic,
privacy and access that fit a budget.
"""

import zlib
from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from fnmatch import fnmatch
from functools import cache
from typing import TYPE_CHECKING

from tests.parts.budget import Basket, Offer
from tests.parts.costs import Costs, name_function, read_costs

if TYPE_CHECKING:
    import pytest

#: In recorded seconds. Starting pytest, and the tests that count as free, come on top.
QUICK_BUDGET = 136
#: A test of privacy or access may cost this many times as much as one of logic.
WEIGHT_OF_PRIVACY = 8
PRIVACY_AND_ACCESS = (
    *(
        "tests/unit/clients/site/*",
        "tests/unit/clients/shared/*",
        "tests/unit/federated/masking/*",
        "tests/integration/grants/*",
    ),
    *("*privacy*", "*private_runs*", "*private_steps*", "*dp_sgd*", "*noise*", "*accounting*", "*redaction*"),
    *("*/test_masked_r*", "*/test_protect.py", "*/test_one_extreme_client.py", "*/test_device_policy.py"),
    *(
        "tests/unit/operating/test_erasure.py",
        "tests/unit/federated/fleet/test_tokens.py",
        "tests/unit/server/state/test_sessions.py",
    ),
    *("tests/integration/api/test_gateway.py", "tests/integration/cloud/test_sign_in.py", "*/test_removal.py"),
    *(
        f"tests/infrastructure/test_{name}.py"
        for name in (
            *("edge", "encryption", "grants", "identity", "inference", "isolation", "mask_keeper"),
            *("notebook_instance", "rules", "site", "steps_and_grants", "storage", "web_site"),
        )
    ),
)


@cache
def is_of_privacy_or_access(file: str) -> bool:
    return any(fnmatch(file, pattern) for pattern in PRIVACY_AND_ACCESS)


def can_be_quick(file: str, *, needs_tensorflow: bool) -> bool:
    """Return whether a test competes for the budget: it is about privacy or access,
    or is a unit test without TensorFlow.
    """
    is_logic = file.startswith("tests/unit/") and not needs_tensorflow
    return is_logic or is_of_privacy_or_access(file)


def count_quick_cases(costs: Costs, budget: float) -> Counter[str]:
    """Return how many cases of each recorded test function fit into the budget, after the essential ones.

    A function's next case ranks by all that the function costs with it.
    So a long table gives a sample, and a short one runs whole.
    """
    basket: Basket[str | None] = Basket()
    offers = []
    for file, functions in costs.tests.items():
        for name, cost in functions.items():
            shared = {fixture: costs.fixtures[fixture] for fixture in costs.find_fixtures(file, cost)}
            if cost.essential_cases:
                basket.add([Offer(None, cost.essential_cases * cost.seconds_per_case, shared)])
            if can_be_quick(file, needs_tensorflow=cost.needs_tensorflow):
                offer = Offer(f"{file}::{name}", cost.seconds_per_case, shared)
                offers.append((offer, cost.cases - cost.essential_cases, file))

    users = Counter(fixture for offer, _, _ in offers for fixture in offer.shared)
    ranked = []
    for offer, cases, file in offers:
        weight = WEIGHT_OF_PRIVACY if is_of_privacy_or_access(file) else 1
        share = sum(seconds / users[fixture] for fixture, seconds in basket.list_unpaid(offer).items())
        ranked += [((share + count * offer.seconds) / weight, offer) for count in range(1, cases + 1)]
    ranked.sort(key=lambda pair: pair[0])
    basket.fill((offer for _, offer in ranked), budget)
    return Counter(filter(None, basket.tests))


@cache
def find_rationed_functions() -> dict[str, int]:
    """Return the recorded test functions of which `make test` leaves out cases,
    with the number that its budget covers.
    """
    costs = read_costs()
    counts = count_quick_cases(costs, QUICK_BUDGET)
    return {
        f"{file}::{name}": counts[f"{file}::{name}"]
        for file, functions in costs.tests.items()
        for name, cost in functions.items()
        if counts[f"{file}::{name}"] + cost.essential_cases < cost.cases
    }


def mark_quick_tests(items: Sequence["pytest.Item"]) -> None:
    """Give the mark `quick` to the tests of `make test`. A function without a recorded cost counts as free."""
    cases_by_function = defaultdict(list)
    for item in items:
        marks: Collection[str] = {mark.name for mark in item.iter_markers()}
        if "essential" in marks:
            item.add_marker("quick")
        elif can_be_quick(item.nodeid.partition("::")[0], needs_tensorflow="tensorflow" in marks):
            cases_by_function[name_function(item.nodeid)].append(item)
    for function, cases in cases_by_function.items():
        count = find_rationed_functions().get(function, len(cases))
        for item in sorted(cases, key=_hash_name)[:count]:
            item.add_marker("quick")


def _hash_name(item: "pytest.Item") -> int:
    """Return a number by which a test's cases are shuffled alike in every process."""
    return zlib.crc32(item.name.encode())

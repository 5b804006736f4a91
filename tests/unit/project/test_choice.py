"""Which tests a change gets: the budget, the turn, and the choice for this project's own files."""

from collections import Counter
from random import Random
from statistics import fmean

import pytest

from tests.helpers.project import ROOT, tracked_files
from tests.parts.__main__ import main
from tests.parts.budget import Basket, Offer, take_turn
from tests.parts.changes import Change
from tests.parts.choice import TOTAL_BUDGET, Reach, choose_files, measure_reach
from tests.parts.costs import Cost, Costs, read_costs
from tests.parts.dependencies import Dependencies
from tests.parts.offers import list_offers
from tests.parts.part import Part, all_files
from tests.parts.table import CHANGED, CLIENTS, JUDGES, PARTS, TARGETS

PART = Part("part")


def offer_files(**seconds):
    return [Offer((PART, (file,)), cost) for file, cost in seconds.items()]


def name_files(offers):
    return [file for offer in offers for file in offer.tests[1]]


def test_shared_set_up_is_paid_once_and_a_cheaper_offer_may_still_fit():
    basket = Basket()
    cloud = {"cloud": 5}
    left = basket.fill([Offer("a", 1, cloud), Offer("b", 2, {"site": 3}), Offer("c", 4, cloud)], 10)
    assert (basket.tests, basket.seconds, [offer.tests for offer in left]) == (["a", "c"], 10, ["b"])


@pytest.mark.parametrize("turns", [3, 12])
def test_each_offer_has_the_same_chance_and_each_turn_about_the_same_cost(turns):
    offers = [Offer(number, seconds) for number, seconds in enumerate([0.3, 60, *[10] * 30])]
    draws = [take_turn(offers, turns, Random(seed)) for seed in range(1500)]
    counts = Counter(offer.tests for taken in draws for offer in taken)
    assert [counts[offer.tests] / len(draws) for offer in offers] == pytest.approx([1 / turns] * 32, abs=0.04)
    assert max(sum(offer.seconds for offer in taken) for taken in draws) <= 360.3 / turns + 35


def test_the_budget_goes_to_the_nearest_tests():
    reach = Reach({"far": 5, "near": 1, "edited": 0})
    choice = choose_files(offer_files(far=4, near=4, edited=4, other=1), reach, "seed", budget=10)
    assert name_files(choice.affected) == ["edited", "near"]
    assert sorted(name_files([*choice.in_turn, *choice.left_out])) == ["far", "other"]


def test_among_equally_near_tests_privacy_comes_first_and_the_seed_orders_the_others():
    offers = offer_files(a=1, b=1, c=1, privacy=1)
    reach = Reach(dict.fromkeys(("a", "b", "c", "privacy"), 2))
    chosen = {tuple(name_files(choose_files(offers, reach, str(seed), budget=2).affected)) for seed in range(30)}
    assert chosen == {("privacy", "a"), ("privacy", "b"), ("privacy", "c")}


def test_a_new_test_runs_beyond_the_budget():
    choice = choose_files(offer_files(new=900, edited=1), Reach({"new": 0, "edited": 0}, {"new"}), "seed", budget=5)
    assert (name_files(choice.new), choice.affected) == (["new"], [])


@pytest.mark.parametrize(("new", "others", "turns"), [(0, 60, 3), (0, 80, 4), (1000, 100, 10), (5000, 100, 16)])
def test_the_turn_of_a_wide_change_shrinks_to_the_time_that_is_left(new, others, turns):
    offers = offer_files(new=new, **{f"other{number}": 100 for number in range(others)})
    assert choose_files(offers, Reach({"new": 0}, {"new"}, "a contract"), "seed").turns == turns


def test_a_file_without_a_record_costs_as_much_as_its_neighbours(monkeypatch):
    first, second, *unknown = PARTS["e2e"].files()
    costs = Costs({first: {"test_a": Cost(10)}, second: {"test_b": Cost(30)}})
    rationed = {f"{first}::test_a": 0, f"{second}::test_b": 0}
    monkeypatch.setattr("tests.parts.offers.find_rationed_functions", lambda: rationed)
    seconds = [offer.seconds for offer in list_offers(PARTS["e2e"], costs)]
    assert seconds == pytest.approx([10.3, 30.3, *[20.3] * len(unknown)])


# --- this project


@pytest.fixture(scope="module")
def dependencies():
    return Dependencies(ROOT, [file.as_posix() for file in tracked_files()])


@pytest.fixture(scope="module")
def offers():
    return [offer for part in (*TARGETS[CHANGED], CLIENTS) for offer in list_offers(part, read_costs())]


def reach_of(dependencies, *files):
    return measure_reach(Change("base", frozenset(files)), dependencies, all_files())


@pytest.mark.parametrize(
    ("changed", "is_wide", "test"),
    [
        ("CHANGELOG.md", False, "tests/unit/project/test_messages.py"),
        ("docs/tutorials/hospitals.md", False, "tests/walkthroughs/test_hospitals.py"),
        ("web/src/main.ts", False, "tests/e2e/test_views.py"),
        ("examples/lora/run.sh", False, "tests/walkthroughs/test_lora.py"),
        ("edgetrain/datasets/boxes/voc.py", False, "tests/unit/sdk/test_random_labels.py"),
        ("edgetrain/server/rounds/seal_round.py", False, "tests/integration/federation/test_runs.py"),
        ("lambdas/federated/start_run/handler.py", False, "tests/integration/federation/test_runs.py"),
        ("stacks/central.py", False, "tests/infrastructure/test_central.py"),
        ("localcloud/iam/evaluator.py", False, "tests/judges/test_iam.py"),
        ("edgetrain/contracts/base.py", True, "tests/integration/sites/test_sites.py"),
        ("edgetrain/contracts/tickets.py", True, "tests/integration/sites/test_sites.py"),
        ("edgetrain/errors.py", True, "tests/integration/sites/test_sites.py"),
        ("requirements/dev.lock", True, "localcloud/tests/unit/test_system.py"),
        ("tests/conftest.py", True, "tests/faults/test_faults.py"),
    ],
)
def test_what_a_change_affects(changed, is_wide, test, dependencies):
    reach = reach_of(dependencies, changed)
    assert (reach.why_wide is not None, test in reach.distances) == (is_wide, True)


def test_a_page_affects_no_other_pages_walkthrough(dependencies):
    assert "tests/walkthroughs/test_sensors.py" not in reach_of(dependencies, "docs/tutorials/hospitals.md").distances


def test_every_file_of_the_product_affects_tests(dependencies):
    files = [file.as_posix() for file in tracked_files() if file.parts[0] in ("edgetrain", "lambdas", "stacks")]
    sample = Random(1).sample(files, 100)
    assert [file for file in sample if not dependencies.measure_distances([file])] == []


def test_after_an_unknown_change_every_file_has_a_chance_within_the_total_budget(dependencies, offers):
    reach = measure_reach(None, dependencies, all_files())
    choices = [choose_files(offers, reach, str(seed)) for seed in range(150)]
    assert fmean(sum(offer.seconds for offer in choice.chosen) for choice in choices) <= TOTAL_BUDGET
    assert {file for choice in choices for file in name_files(choice.chosen)} == set(name_files(offers))


def test_the_judges_get_all_files_of_their_part(offers):
    assert [offer.tests[1] for offer in offers if offer.tests[0] == JUDGES] == [tuple(JUDGES.files())]


def test_the_printed_command_repeats_the_choice(dependencies, monkeypatch, capsys):
    monkeypatch.setattr("tests.parts.__main__.Dependencies", lambda *_: dependencies)

    def choose(*options):
        assert main([CHANGED, "--list", *options]) == 0
        return capsys.readouterr().out

    first = choose("--since=HEAD", "--budget=20")
    settings = first.rpartition(f"make {CHANGED} ")[2].split()
    assert choose(*(f"--{setting.lower()}" for setting in settings)) == first
    assert choose("--since=HEAD", "--budget=20", "--seed=other").partition("To repeat")[0] not in first

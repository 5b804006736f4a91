"""Sites measure a version that they have never trained, under their own policies."""

import pytest

from edgetrain import keys
from edgetrain.errors import QuorumNotReached
from edgetrain.server.history.reading import read_facts
from tests.helpers.rounds.federation import RUN, put_version
from tests.helpers.sites.operator import SITES, Operator


def measure(operator: Operator, **given):
    put_version(operator.stores)
    operator.begin(rounds=0, base_version=1, **given)
    operator.collect(1)
    return read_facts(operator.stores, RUN).evaluation


@pytest.mark.parametrize("is_masked", [False, True])
def test_sites_send_only_their_tallies_and_log_the_work(operator: Operator, is_masked: bool):
    found = measure(operator, secure_aggregation=is_masked)
    assert (found.tested_by, set(found.measured_by), found.notes) == ("sites", set(SITES), ())
    assert found.examples == pytest.approx(0.2 * sum(count for _, count in SITES.values()), abs=len(SITES))
    for name, site in operator.sites.items():
        outcome = operator.outcome(name)
        assert (outcome.result.tally.seed is not None) == is_masked
        assert {record.about.work for record in site.records("sent")} == {"evaluate"}
    assert not any("/updates/" in key for key in operator.runs.keys(""))


def test_a_site_that_refuses_or_shares_nothing_is_named(operator: Operator):
    first, second, third = SITES
    operator.sites[first].allow(programs=[])
    operator.sites[second].allow(shares=[])
    found = measure(operator)
    assert found.measured_by == (third,)
    assert sorted(note.split(":")[0] + note.split(":")[1] for note in found.notes) == sorted(
        [f"{first} left out of the metrics program", f"{second} left out of the metrics it shares no metrics"]
    )


@pytest.mark.parametrize(("refusing", "given"), [(3, {}), (1, {"min_clients": 3})])
def test_too_few_answers_fail_the_run_and_are_not_recorded(operator: Operator, refusing: int, given: dict):
    for site in [*operator.sites.values()][:refusing]:
        site.allow(programs=[])
    with pytest.raises(QuorumNotReached, match=r"version 1 was not measured: .*program"):
        measure(operator, **given)
    assert operator.runs.find(keys.reported_round(RUN, 1)) is None


def test_a_site_with_a_budget_adds_noise_and_is_charged_for_it_alone(operator: Operator):
    for site in operator.sites.values():
        site.allow({"max_example_epsilon": 8}, shares=["noisy_metrics"])
        site.run()
    found = measure(operator)
    assert read_facts(operator.stores, RUN).record.input.example_privacy is None
    assert (found.metrics_deviation > 0, found.classes, found.baseline) == (True, {}, {})
    assert "noise ±" in found.verdict.summary
    for name in SITES:
        assert [count for _, count in operator.rows.site(name).declared.budget.spent] == [1]

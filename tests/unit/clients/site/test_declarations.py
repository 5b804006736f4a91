"""What a site declares reaches the operator, stays current, and is sent once."""

import pytest

from edgetrain.common.http import Reply
from edgetrain.contracts import SiteDeclaration
from edgetrain.contracts.learners import Trees
from edgetrain.errors import ApiRefused, InvalidRunInput
from edgetrain.federated.learners.registry import add_learner
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import put_program
from tests.helpers.sites.operator import Operator

ROUTE = "/device/site/declaration"
UNKNOWN_FIELD = Reply(400, {}, b'{"error":{"code":"body_invalid","message":"a field is unknown"}}')


def declarations(operator: Operator) -> int:
    return sum(url.endswith(ROUTE) for url, _ in operator.heard)


def test_a_declaration_follows_the_policy_and_the_ledger_and_is_sent_once(operator: Operator) -> None:
    north = operator.sites["north"]
    assert operator.rows.site("north").declared == SiteDeclaration(tasks={"toy": {"min_steps": 2}})
    north.restart()
    north.run()
    assert declarations(operator) == len(operator.sites)
    north.allow({"max_example_epsilon": 8})
    north.run()
    assert operator.rows.site("north").declared.budget.model_dump() == {"epsilon": 8, "delta": 1e-5, "spent": ()}
    operator.begin(sites=["north"], rounds=1, example_privacy={"noise_multiplier": 3}, client={"steps": 7})
    operator.open()
    north.run()
    ((step, count),) = operator.rows.site("north").declared.budget.spent
    assert (step.noise_multiplier, count) == (3, 7)


def test_a_site_that_was_upgraded_before_its_deployment_says_so(operator: Operator, monkeypatch) -> None:
    north = operator.sites["north"]
    north.allow({"max_example_epsilon": 8})
    with monkeypatch.context() as patched:
        patched.setattr(operator, "request", lambda *_: UNKNOWN_FIELD)
        with pytest.raises(ApiRefused, match="its operator has to upgrade it first"):
            north.run()
    north.run()
    assert operator.rows.site("north").declared.budget.epsilon == 8


def test_a_learners_run_starts_only_if_it_can_do_without_the_sites_with_a_budget(operator: Operator) -> None:
    put_program(operator.stores, "trees", made=add_learner(SPEC, Trees()))
    for name, budget in {"north": "max_example_epsilon", "west": "max_epsilon"}.items():
        operator.sites[name].allow({budget: 8})
        operator.sites[name].run()
    with pytest.raises(InvalidRunInput, match=r"north, west would refuse .* or train a network"):
        operator.begin(min_clients=2)
    operator.begin(min_clients=1, secure_aggregation=False)


def test_masks_whose_quorum_the_sites_would_refuse_are_named_before_the_run(operator: Operator) -> None:
    put_program(operator.stores, "trees", made=add_learner(SPEC, Trees()))
    for name in ("north", "west"):
        operator.sites[name].allow(min_sites=3)
        operator.sites[name].run()
    with pytest.raises(InvalidRunInput, match=r"north, west would refuse .* expected --min-clients 3"):
        operator.begin(min_clients=2)
    with pytest.raises(InvalidRunInput, match="expected at least 3 sites"):
        operator.begin(sites=["north", "south"])
    operator.begin(min_clients=3)


@pytest.mark.parametrize("client", [{"steps": 1}, {"full_batch": True}])
def test_a_single_step_that_the_sites_would_refuse_is_named_before_the_run(operator: Operator, client) -> None:
    for name, steps in {"north": 3, "south": 1}.items():
        operator.sites[name].allow(min_steps=steps)
        operator.sites[name].run()
    with pytest.raises(InvalidRunInput, match=r"north, west would refuse .* expected --epochs 3"):
        operator.begin(min_clients=2, client=client)
    operator.begin(min_clients=1, client=client)

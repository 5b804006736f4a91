"""Sites in runs whose strategy has a client side."""

import hashlib
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.clients.shared.data import read_examples
from edgetrain.clients.shared.rules import check_code
from edgetrain.clients.site import alone, worker
from edgetrain.contracts import ReportedRound
from edgetrain.errors import WorkRefused
from edgetrain.federated import weights
from edgetrain.federated.protocol.terms import make_round_terms
from edgetrain.federated.strategies import ditto
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.state.run_history import read_run_record
from tests.helpers.devices.features import leave_out
from tests.helpers.fakes.programs import SPEC, ToyProgram
from tests.helpers.rounds.federation import RUN
from tests.helpers.sites.operator import Operator, scores


def newest_state(operator: Operator, site: str):
    store = operator.sites[site].store
    return weights.decode(store.get(max(store.keys(keys.client_state(site, RUN, 3, "").removesuffix(".safetensors")))))


@pytest.mark.parametrize("masks", [False, True])
def test_scaffolds_variate_is_the_mean_of_those_that_the_sites_keep(operator: Operator, masks):
    operator.begin(rounds=3, strategy={"name": "scaffold"}, secure_aggregation=masks)
    for number in (1, 2, 3):
        operator.play(number)
        for site in operator.sites.values():
            site.restart()
    updates = operator.closed(3).updates
    own = [newest_state(operator, one.client)["kernel"] for one in updates]
    sizes = [one.num_examples for one in updates]
    assert len(own) == 3
    assert np.abs(own[0] - own[1]).max() > 1e-3
    np.testing.assert_allclose(weights.decode(operator.model(3))["c//kernel"], np.average(own, 0, sizes), atol=1e-6)
    assert len(operator.stores.data) == 0
    assert not verify_run(operator.stores.runs, operator.stores.models, RUN).findings


def test_a_site_keeps_its_own_model_and_reports_on_it_only_if_its_policy_says_so(operator: Operator):
    south = operator.sites["south"]
    south.allow(shares=["metrics", "own_metrics"])
    operator.begin(rounds=3, local_layers=["bias"])
    for number in (1, 2, 3):
        operator.play(number)
    operator.collect(3)
    own = weights.decode(south.store.get(keys.own_model("south", RUN)))
    np.testing.assert_array_equal(own["kernel"], weights.decode(operator.model(3))["kernel"])
    np.testing.assert_array_equal(own["bias"], newest_state(operator, "south")["bias"])
    (reported,) = operator.record(keys.reported_round(RUN, 3), ReportedRound).clients
    held = read_examples(south.folder, SPEC, "south", south.policy.tasks["toy"].read)
    assert reported.personal == pytest.approx(scores(own, held.test_x, held.test_y["label"]), abs=1e-5)


def test_a_users_strategy_runs_only_where_the_policy_names_its_hash(operator: Operator):
    code = Path(ditto.__file__).read_bytes()
    sha256 = hashlib.sha256(code).hexdigest()
    operator.stores.models.put_once(keys.strategy_file(sha256), code)
    for name in ("north", "south"):
        operator.sites[name].allow(strategies=[sha256])
    operator.begin(strategy={"name": "own", "code": sha256}, min_clients=2)
    operator.play()
    west = operator.sites["west"]
    assert [one.client for one in operator.closed().updates] == ["north", "south"]
    assert (operator.outcome("west").result.refusal, west.reads, west.program) == ("strategy", 0, ToyProgram())


def test_a_tasks_own_trainer_needs_its_hash_in_the_policy_too(operator: Operator):
    operator.begin()
    operator.select()
    terms = make_round_terms(read_run_record(operator.stores.runs, RUN), operator.cohort_record())
    terms = terms.model_copy(update={"trainer": "a" * 64})
    rules = operator.sites["west"].policy.tasks["toy"]
    check_code(rules.model_copy(update={"trainers": ("a" * 64,)}), terms)
    with pytest.raises(WorkRefused, match=r"trainers does not have a{64}") as refused:
        check_code(rules.model_copy(update={"strategies": ("a" * 64,)}), terms)
    assert refused.value.code == "trainer"


@pytest.mark.parametrize("strategy", ["fedavg", "fedadam"])
def test_only_a_site_that_knows_the_local_step_is_asked_for_it(operator: Operator, monkeypatch, strategy):
    """With fedadam no comparison is fair, so the local step is all that the site does for itself."""
    made = []

    def make(_program, shared, _training, held_out, **options):
        made.append((options["client"], len(held_out[0]), options["alone"] is not None))
        own = {name: np.full_like(values, 7) for name, values in shared.items()}
        return SimpleNamespace(weights=own, choice="continued", reason=None)

    monkeypatch.setattr(alone, "make_personal_model", make)
    monkeypatch.setattr(worker, "compare", lambda *_: None)
    operator.begin(rounds=1, personal=True, strategy={"name": strategy})
    operator.play()
    operator.hand_out(1, "last", is_last=True)
    operator.let_work("south")
    leave_out(monkeypatch, "personal")
    operator.let_work("north")
    assert made == [("south", 20, strategy == "fedavg")]
    assert (weights.decode(operator.sites["south"].store.get(keys.own_model("south", RUN)))["bias"] == 7).all()
    assert operator.sites["north"].store.find(keys.own_model("north", RUN)) is None
    assert operator.outcome("north").result.tally is not None

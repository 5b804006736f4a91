"""A run at sites goes back to an earlier round after a decline, by the sums of their tallies."""

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.clients.site import worker
from edgetrain.contracts import Manifest, PublishModelRequest
from edgetrain.federated import weights
from edgetrain.server.history.reading import read_facts
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.storage.base import read_record
from tests.helpers.rounds.federation import RUN
from tests.helpers.sites.operator import Operator


def play(operator: Operator, shifts, **given) -> Manifest:
    """Play a run in whose rounds each training moves the model towards one answer by these amounts."""
    operator.begin(rounds=len(shifts), **given)
    for number, shift in enumerate(shifts, 1):
        for site in operator.sites.values():
            site.program.noise = np.array([shift, -shift])
        operator.play(number)
    operator.collect(len(shifts))
    key = publish_model(operator.stores, PublishModelRequest(run_id=RUN)).manifest_key
    assert verify_run(operator.stores.runs, operator.stores.models, RUN).findings == ()
    return read_record(operator.stores.models, key, Manifest)


def test_a_spoiled_last_round_gives_way_to_one_with_a_whole_verdict(operator):
    manifest = play(operator, [0, 3], secure_aggregation=True)
    facts = read_facts(operator.stores, RUN)
    first = facts.rounds[0].reported
    assert operator.stores.models.get(keys.model_file("toy", 1, keys.WEIGHTS_FILE)) == operator.model(1)
    assert manifest.metrics == first.metrics
    low, high = facts.verdict.assessment.intervals["accuracy"]
    assert (facts.verdict.assessment.examples, facts.verdict.assessment.tested_by) == (first.examples, "sites")
    assert facts.rounds[1].metrics["accuracy"] < low < manifest.metrics["accuracy"] < high
    assert "This is round 1 of 2, because the model later became clearly worse" in str(facts.verdict)


@pytest.mark.parametrize("is_masked", [False, True])
def test_after_a_steady_decline_sites_make_their_own_models_from_the_published_one(operator, monkeypatch, is_masked):
    given = []
    monkeypatch.setattr(worker, "train_site_alone", lambda *_, **__: None)
    monkeypatch.setattr(worker, "make_site_model", lambda *args, **_: given.append(weights.encode(args[4])))
    manifest = play(operator, [0.05 * number for number in range(18)], personal=True, secure_aggregation=is_masked)
    number = manifest.lineage.round
    assert number < 6
    assert given == [weights.encode(weights.decode(operator.model(number)))] * 3
    assert f"This is round {number} of 18, because the model later became steadily worse" in str(
        read_facts(operator.stores, RUN).verdict
    )

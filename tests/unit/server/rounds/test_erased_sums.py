"""Compute a client's update from what a deployment has stored, before its erasure and after it."""

import copy
from dataclasses import replace
from itertools import count

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import PublishModelRequest
from edgetrain.errors import DataNotFound
from edgetrain.federated import weights
from edgetrain.operating.erasure.erase import erase_client
from edgetrain.operating.erasure.updates import plan_run_erasure
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.verification.verify_run import verify_run
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.stores import Failing
from tests.helpers.rounds.federation import RUN, Federation, put_program
from tests.helpers.rounds.privacy import world

#: A round is written as its clients' numbers. The client to erase is 0.
ERASED = "client-00"
CAUSE = f"client {ERASED} was erased"


def play(rounds: str, *, publishes: bool = True, **given) -> Federation:
    cohorts = [[f"client-0{digit}" for digit in word] for word in rounds.split()]
    made = world()
    put_program(made.stores)
    made.start(rounds=len(cohorts), cohorts=cohorts, clients_per_round=len(cohorts[0]), **given)
    for number in range(1, len(cohorts) + 1):
        made.play(number)
    if publishes:
        publish_model(made.stores, PublishModelRequest(run_id=RUN))
    return made


def erase(made: Federation, client: str = ERASED, **more):
    stores = {name: getattr(made.stores, name) for name in ("data", "runs", "models", "state_table")}
    return erase_client(replace(memory_federation(), **stores), "toy", client, **more)


def read(store, key: str, name: str = "kernel") -> np.ndarray | None:
    """Return a tensor of any version of an object."""
    return weights.decode(store.objects[key][0])[name].astype(float) if key in store else None


def list_outcomes(made: Federation) -> list[bool | str]:
    verdict = verify_run(made.runs, made.stores.models, RUN)
    assert verdict.findings == ()
    return [one.deleted or one.recomputed for one in verdict.rounds]


def subtract(made: Federation, rounds: int, made_again=None) -> dict[int, np.ndarray]:
    """Return the client's updates that follow from FedAvg's equations, by round.

    `made_again` has the other updates of the client's rounds, as another run with the same seed makes them.
    """
    models = {number: read(made.runs, keys.global_model(RUN, number)) for number in range(rounds + 1)}
    if (published := read(made.stores.models, keys.model_file("toy", 1, keys.WEIGHTS_FILE))) is not None:
        models[rounds] = published
    found = {}
    for number in [*range(1, rounds + 1)] * rounds:
        closed = made.closed(number)
        own = next((one for one in closed.updates if one.client == ERASED), None)
        source = made_again if own and made_again else made.runs
        others = [(one.num_examples, read(source, one.key)) for one in closed.updates if one is not own]
        if any(update is None for _, update in others):
            continue
        step = sum(examples * update for examples, update in others) / closed.examples
        before, after = models[number - 1], models[number]
        if own and before is not None and after is not None:
            found[number] = (after - before - step) * closed.examples / own.num_examples
        elif not own and before is not None:
            models[number] = before + step
        elif not own and after is not None:
            models[number - 1] = after - step
    return found


@pytest.mark.parametrize(
    ("rounds", "verified"),
    [
        ("01 01 01", []),
        ("01 23 12 23", [3, 4]),
        ("12 23 01 23 12", [1, 2, 5]),
        ("12 23 12 01", [1, 2]),
        ("1 0 2 3", [1, 4]),
        ("1 2 0 0", [1]),
    ],
)
@pytest.mark.parametrize("has_twin", [False, True])
def test_the_update_follows_from_the_others_only_until_it_is_erased(rounds, verified, has_twin):
    made = play(rounds)
    numbers = range(1, len(rounds.split()) + 1)
    twin = copy.deepcopy(made.runs) if has_twin else None
    found = subtract(made, len(numbers), twin)
    assert len(found) == rounds.count("0")
    for number, update in found.items():
        np.testing.assert_allclose(update, read(made.runs, keys.update(RUN, number, ERASED)), atol=1e-5)
    assert erase(made).exposing_versions == ()
    assert subtract(made, len(numbers), twin) == {}
    assert list_outcomes(made) == [number in verified or CAUSE for number in numbers]
    assert erase(made).deleted_objects == 0


def test_the_sum_of_erased_clients_alone_does_not_stay():
    made = play("2 3 1 0")
    erase(made)
    assert keys.global_model(RUN, 2) in made.runs
    assert erase(made, "client-01").exposing_versions == ()
    assert list(made.runs.keys(keys.globals_prefix(RUN))) == [keys.global_model(RUN, number) for number in (0, 1, 4)]


@pytest.mark.parametrize("rounds", ["01", "0 0"])
def test_a_version_that_hides_nothing_is_named_and_the_runs_copy_goes_once_it_is_pruned(rounds):
    made = play(rounds)
    assert erase(made).exposing_versions == (1,)
    made.stores.models.put(keys.model_file("toy", 1, keys.DELETED_FILE), b'{"deleted_at": "now"}')
    assert erase(made).exposing_versions == ()
    assert list(made.runs.keys(keys.globals_prefix(RUN))) == [keys.global_model(RUN, 0)]


def test_a_model_that_another_run_has_published_is_treated_as_published():
    made = play("12 23 01 23", publishes=False)
    plan = plan_run_erasure(made.runs, RUN, ERASED, {made.closed(3).next.sha256: [7]})
    assert (plan.list_rounds("updates"), plan.list_rounds("model")) == ([2, 3], [2])


def test_expired_updates_do_not_hide_that_the_client_was_in_a_sum():
    made = play("1 0 2 3")
    made.runs.delete([one for one in made.runs.versions("") if keys.ROUND_CONTENT.fullmatch(one.key)])
    assert 2 in subtract(made, 4)
    assert erase(made).emptied_rounds == {RUN: (2,)}
    assert subtract(made, 4) == {}


def test_a_later_momentum_leads_back_to_the_update_so_it_goes():
    made = play("1 0 2 3 4", strategy={"name": "fedavgm"})
    update = read(made.runs, keys.update(RUN, 2, ERASED))
    first, third = (read(made.runs, keys.global_model(RUN, number)) for number in (1, 3))
    momenta = [np.frombuffer(made.runs.get(made.closed(number).state[0].key))[:6].reshape(3, 2) for number in (1, 3)]
    # Neither the model nor the momentum of round 2 is needed.
    np.testing.assert_allclose(third - first - momenta[1] - 0.9 * momenta[0], update, atol=1e-5)
    erase(made)
    left = {int(found["round"]) for key in made.runs.objects if (found := keys.ROUND_MODEL.fullmatch(key))}
    assert (left, list_outcomes(made)) == ({0, 1}, [True] + [CAUSE] * 4)


def test_scaffolds_mean_minus_the_other_states_is_the_clients_so_both_go():
    made = play("01 23 23", strategy={"name": "scaffold", "weighting": "uniform"})
    data = made.stores.data
    states = {key.split("/")[1]: read(data, key) for key in data.keys(keys.STATES_PREFIX)}
    (name,) = (name for name in weights.decode(made.model(3)) if "kernel" in name and name != "kernel")
    own = states.pop(ERASED)
    np.testing.assert_allclose(
        10 * read(made.runs, made.closed(3).next.key, name) - sum(states.values()), own, atol=1e-4
    )
    erase(made)
    assert list(data.keys(keys.STATES_PREFIX)) == []
    assert list(made.runs.keys(keys.globals_prefix(RUN))) == [keys.global_model(RUN, 0)]
    assert name not in weights.decode(made.stores.models.get(keys.model_file("toy", 1, keys.WEIGHTS_FILE)))


def test_the_other_clients_keep_their_personal_models():
    made = play("01 01", strategy={"name": "ditto"})
    erase(made)
    assert {key.split("/")[1] for key in made.stores.data.keys(keys.STATES_PREFIX)} == {"client-01"}


def test_of_a_masked_round_only_the_keepers_answer_stays():
    made = play("012 345 345", secure_aggregation=True)
    erase(made)
    left = [key for key in made.runs.keys(keys.round_prefix(RUN, 1)) if not key.endswith(".json")]
    assert (left, keys.global_model(RUN, 1) in made.runs) == ([keys.mask_sum(RUN, 1)], False)
    assert list_outcomes(made) == [CAUSE, CAUSE, True]


@pytest.mark.parametrize(("has_total", "left"), [(True, []), (False, ["d-2"])])
def test_the_other_tallies_go_if_their_total_is_stored(has_total, left):
    made = play("12 12 12")
    for number, device in ((2, "d-1"), (2, "d-2"), (3, "d-2")):
        made.runs.put(keys.tally(RUN, number, "train", device), b"{}")
    for number in (1, 2) if has_total else ():
        made.runs.put(keys.reported_round(RUN, number), b"{}")
    erase(made, "d-1")
    expected = [*(keys.tally(RUN, 2, "train", device) for device in left), keys.tally(RUN, 3, "train", "d-2")]
    assert [key for key in made.runs.keys("") if "/tallies/" in key] == expected
    assert list_outcomes(made) == [True] * 3


def test_the_user_is_told_before_anything_goes():
    made = play("01 23 12")
    before = copy.deepcopy(made.runs.objects)
    said = []

    def refuse():
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        erase(made, confirm=refuse, announce=said.append)
    assert made.runs.objects == before
    (sentence,) = said
    assert sentence.startswith(f"Run {RUN} loses all updates of rounds 1 to 2 and the global models of round 1,")


def test_an_interrupted_erasure_leaves_no_finding_and_is_completed():
    made = play("12 01 23 12", strategy={"name": "fedadam"})
    start = copy.deepcopy(made.runs.objects)
    erase(made)
    whole = set(made.runs.objects)
    for changes in count():
        cut = replace(made, stores=replace(made.stores, runs=Failing(copy.deepcopy(start))))
        cut.runs.left = changes
        try:
            erase(cut)
            break
        except KeyboardInterrupt:
            list_outcomes(cut)
            erase(cut)
        assert set(cut.runs.objects) == whole
    assert changes > 20


@pytest.mark.parametrize(("rounds", "continues"), [("01 23", True), ("23 01", False)])
def test_a_run_without_its_last_model_says_why_it_cannot_continue(rounds, continues):
    """The data set is not retired, as for a device."""
    made = play(rounds, publishes=False)
    plan_run_erasure(made.runs, RUN, ERASED, {}).delete(made.runs, made.now)
    cohorts = [list(made.cohort(number)) for number in (1, 2)]

    def resume():
        return made.start("second", run_id=RUN, rounds=2, cohorts=cohorts, clients_per_round=2)

    if continues:
        assert resume().run_id == RUN
    else:
        with pytest.raises(DataNotFound, match=f"its model was deleted when {CAUSE}"):
            resume()

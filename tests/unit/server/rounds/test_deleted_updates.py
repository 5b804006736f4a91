"""Updates that expire or are erased: what is deleted, what a verification says, and which runs can continue."""

from dataclasses import replace

import pytest

from edgetrain import keys
from edgetrain.contracts import Deletion, ExpireUpdatesRequest
from edgetrain.errors import DataNotFound
from edgetrain.operating.erasure.erase import erase_client
from edgetrain.server.rounds.expire_updates import DAY_SECONDS, expire_updates
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.state.deletions import content_of, delete_content
from edgetrain.storage.folder import FolderStore
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.rounds.federation import RUN, Federation, put_program
from tests.helpers.rounds.privacy import world

COHORTS = [["client-00", "client-01"], ["client-02", "client-03"], ["client-01", "client-02"]]
PRIVATE = {"clip_norm": 0.5, "noise_multiplier": 1.0}


def erase(made: Federation, client: str):
    stores = made.stores
    return erase_client(
        replace(memory_federation(), data=stores.data, runs=stores.runs, state_table=stores.state_table), "toy", client
    )


def expire(made: Federation, after_days: float) -> int:
    now = made.now + after_days * DAY_SECONDS
    return expire_updates(made.runs, made.state_table, ExpireUpdatesRequest(days=7), clock=lambda: now)["rounds"]


def played(rounds: int = 3, **given) -> Federation:
    """Return a run whose rounds were stored on consecutive days."""
    made = world()
    put_program(made.stores)
    made.start(rounds=rounds, **given)
    for number in range(1, rounds + 1):
        if "privacy" in given:
            made.reserve(number)
        made.play(number)
        stored = made.runs.keys(keys.round_prefix(RUN, number))
        made.runs.stored_at |= dict.fromkeys(stored, made.now + (number - 1) * DAY_SECONDS)
    return made


def verdicts(made: Federation) -> list[bool | str]:
    verdict = verify_run(made.runs, made.stores.models, RUN)
    assert verdict.findings == ()
    assert verdict.verified == all(one.deleted is None for one in verdict.rounds)
    return [one.deleted or one.recomputed or one.is_summed for one in verdict.rounds]


@pytest.mark.parametrize(
    "given",
    [
        {},
        {"strategy": {"name": "median"}},
        {"strategy": {"name": "fedadam"}},
        {"secure_aggregation": True},
        {"privacy": PRIVATE, "clients_per_round": 10},
    ],
)
def test_updates_and_partial_sums_expire_with_all_versions(given):
    made = played(**given)
    made.runs.put(keys.update(RUN, 1, made.cohort()[0]), b"a later version")
    before = set(made.runs.objects)
    assert [expire(made, days) for days in (6.9, 8.5, 8.5)] == [0, 2, 0]
    due = {key for key in before if "/updates/" in key or ("/partials/" in key and not key.endswith(".json"))}
    assert before - set(made.runs.objects) == {key for key in due if "/00003/" not in key}
    assert verdicts(made) == ["the updates expired", "the updates expired", True]


def test_updates_with_the_noise_of_their_clients_stay():
    made = played(privacy=PRIVATE | {"where": "client"}, clients_per_round=10)
    assert (expire(made, 100), verdicts(made)) == (0, [True] * 3)


def test_a_run_continues_after_its_closed_rounds_expired_but_not_without_pending_updates():
    made = played(1)
    expire(made, 8)
    made.start("second", run_id=RUN, rounds=3)
    made.play(2)
    assert verdicts(made) == ["the updates expired", True]
    made.select(3)
    made.train(made.cohort(3), 3)
    expire(made, 8)
    with pytest.raises(DataNotFound, match="cannot continue, because updates of its unfinished round 3 have expired"):
        made.start("third", run_id=RUN, rounds=3)


def test_an_erased_client_takes_its_round_with_it_and_the_next_rounds_updates():
    made = played(4, cohorts=[*COHORTS, COHORTS[1]], clients_per_round=2)
    made.runs.put(keys.update(RUN, 1, "client-00"), b"a later version")
    made.runs.put(keys.update(RUN, 3, "client-00"), b"too late to count")
    before = set(made.runs.objects)
    done = erase(made, "client-00")
    assert (done.rounds, done.emptied_rounds) == ({RUN: (1, 3)}, {RUN: (1, 2)})
    assert before - set(made.runs.objects) == {
        *(keys.update(RUN, number, client) for number in (1, 2) for client in COHORTS[number - 1]),
        *(keys.partial_sum(RUN, number, 0) for number in (1, 2)),
        keys.global_model(RUN, 1),
        keys.update(RUN, 3, "client-00"),
    }
    assert verdicts(made) == ["client client-00 was erased"] * 2 + [True] * 2


def test_an_erasure_that_was_interrupted_before_the_sums_is_completed():
    made = played(cohorts=COHORTS, clients_per_round=2)
    erase(made, "client-00")
    made.runs.put(keys.partial_sum(RUN, 1, 0), b"not deleted yet")
    assert erase(made, "client-00").deleted_objects == 1
    assert keys.partial_sum(RUN, 1, 0) not in made.runs


def test_an_erasure_excuses_no_other_object():
    made = played(cohorts=COHORTS, clients_per_round=2)
    erase(made, "client-00")
    del made.runs.objects[keys.update(RUN, 3, "client-01")]
    del made.runs.objects[keys.global_model(RUN, 2)]
    made.runs.put(keys.global_model(RUN, 1), b"another model")
    found = verify_run(made.runs, made.stores.models, RUN).findings
    assert [(one.code, one.key) for one in found] == [
        ("altered", keys.global_model(RUN, 1)),
        ("missing", keys.global_model(RUN, 2)),
        ("missing", keys.update(RUN, 3, "client-01")),
    ]


def test_after_an_erasure_new_runs_start_without_the_client_and_earlier_ones_cannot_continue():
    made = played(1)
    erase(made, "client-03")
    with pytest.raises(DataNotFound, match="client client-03 was erased from its data set: start a new run"):
        made.start("second", run_id=RUN, rounds=2)
    made.start("new", clients_per_round=9)
    made.select(1, "new")
    assert b"client-03" not in made.runs.get(keys.cohort("new", 1))


def test_a_folder_deletes_like_a_bucket(tmp_path):
    runs = FolderStore(tmp_path)
    for key in (keys.update(RUN, 1, "a"), keys.partial_sum(RUN, 1, 0), keys.tile_result(RUN, 1, 0)):
        runs.put_once(key, b"x")
    delete_content(runs, RUN, Deletion(round=1, deleted_at=0), content_of(runs, RUN)[1])
    assert list(runs.keys("runs/")) == [keys.deletion(RUN, 1, None), keys.tile_result(RUN, 1, 0)]

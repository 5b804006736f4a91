"""No round waits for a site that was removed, has left, or is suspended."""

from collections.abc import Callable

import pytest

from edgetrain import keys
from edgetrain.contracts import SiteStep
from edgetrain.errors import QuorumNotReached, SiteInvalid
from edgetrain.server.api.runs.watched_rounds import WatchedRounds
from edgetrain.server.state.fleet.removals import revoke_site
from edgetrain.server.state.fleet.suspensions import suspend_site
from tests.helpers.rounds.federation import RUN
from tests.helpers.sites.operator import SITES, Operator
from tests.helpers.sites.peers import pin_all


def remove(operator: Operator, name: str) -> None:
    revoke_site(operator.rows, operator.devices, operator.waiting, operator.rows.site(name), operator.now)


def suspend(operator: Operator, name: str) -> None:
    at = operator.date().isoformat(timespec="seconds")
    suspend_site(operator.rows, operator.devices, operator.waiting, operator.rows.site(name), at)


def leave(operator: Operator, name: str) -> None:
    operator.sites[name].courier.serve(SiteStep(step="leave", policy=operator.sites[name].policy))


@pytest.mark.parametrize("end", [remove, suspend, leave])
@pytest.mark.parametrize("is_last", [True, False])
def test_the_round_goes_on_with_the_others(operator: Operator, end: Callable[[Operator, str], None], is_last: bool):
    operator.begin(min_clients=2, secure_aggregation=True)
    operator.open()
    steps = [lambda: end(operator, "west"), lambda: operator.let_work("north", "south")]
    steps[is_last]()
    assert operator.waiting.succeeded == []
    steps[not is_last]()
    assert operator.waiting.succeeded == ["round 1"]
    operator.finish()
    assert [(one.client, one.error) for one in operator.closed().refused] == [("west", "SiteUnreachable")]


def test_the_answer_of_a_site_that_was_suspended_during_its_work_is_refused(operator: Operator, caplog):
    operator.begin(min_clients=2)
    operator.open()
    west = operator.sites["west"]
    attempt = west.courier.ask(west.policy, RUN).attempt
    west.worker.work(west.policy, attempt)
    suspend(operator, "west")
    west.courier.send(west.policy, attempt)
    answered = [record for record in caplog.records if getattr(record, "route", "") == "POST /device/site/answers"]
    assert [(record.status, record.code) for record in answered] == [(403, "client_set_aside")]
    assert operator.stores.runs.find(keys.update(RUN, 1, "west")) is None


def test_below_the_quorum_the_run_fails_with_the_reason(operator: Operator):
    operator.begin()
    operator.open()
    operator.let_work("north", "south")
    remove(operator, "west")
    assert operator.waiting.succeeded == ["round 1"]
    with pytest.raises(QuorumNotReached, match=r"west \(SiteUnreachable: .* was removed"):
        operator.finish()


@pytest.mark.parametrize("is_waiting", [True, False])
def test_among_peers_the_run_fails_at_once_and_resumes_when_the_site_is_back(operator: Operator, is_waiting: bool):
    pin_all(operator)
    operator.begin(secure_aggregation=True)
    steps = [lambda: suspend(operator, "west"), operator.open]
    steps[is_waiting]()
    steps[not is_waiting]()
    assert (operator.waiting.succeeded, len(operator.woken)) == (["round 1"], 3 * is_waiting)
    with pytest.raises(QuorumNotReached, match=r"south .* a peer is gone.*west .* was removed or is suspended.*no sum"):
        operator.finish()
    suspend_site(operator.rows, operator.devices, operator.waiting, operator.rows.site("west"), None)
    operator.hand_out(1, "resumed")
    assert operator.waiting.succeeded == ["round 1"]
    operator.let_work()
    assert operator.waiting.succeeded == ["round 1", "resumed"]
    operator.finish()
    assert operator.closed().refused == ()


def test_a_removal_while_the_work_is_handed_out_is_not_missed(operator: Operator, monkeypatch):
    operator.begin(min_clients=2)
    rows = operator.stores.sites
    jobs_in = operator.stores.sites.jobs_in

    def removing(*arguments):
        monkeypatch.undo()
        remove(operator, "west")
        return jobs_in(*arguments)

    monkeypatch.setattr(rows, "jobs_in", removing)
    operator.open()
    operator.let_work("north", "south")
    assert operator.waiting.succeeded == ["round 1"]


def test_an_answer_from_before_the_removal_counts(operator: Operator):
    operator.begin()
    operator.open()
    operator.let_work("west")
    remove(operator, "west")
    operator.let_work("north", "south")
    operator.finish()
    assert operator.closed().refused == ()


def test_a_lost_invitation_lets_nobody_back_in(empty: Operator, tmp_path):
    account = SITES["north"][0]
    lost = empty.code("north", account)
    empty.new_site("north", account, tmp_path).join(empty.code("north", account))
    remove(empty, "north")
    with pytest.raises(SiteInvalid, match=r"was cancelled.*ask the operator for a new invitation"):
        empty.new_site("north", account, tmp_path).join(lost)
    assert empty.rows.site("north").left_at is not None


def test_watchers_do_not_learn_whose_tally_is_missing(operator: Operator):
    pin_all(operator)
    operator.begin(secure_aggregation=True, rounds=1)
    operator.play()
    remove(operator, "west")
    del operator.sites["west"]
    operator.collect(1)
    stores = operator.stores
    (watched,) = WatchedRounds(stores.runs, stores.state_table, stores.tickets, operator.rows).finished(
        RUN, range(1, 2)
    )
    assert b"there is none of west" in stores.runs.get(keys.reported_round(RUN, 1))
    assert watched.reported.why == "the sites' tallies have no sum; the run's report says why"

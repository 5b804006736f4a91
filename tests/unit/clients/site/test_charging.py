"""Work that had access to the data is charged and logged, whatever its answer is."""

from contextlib import nullcontext

import numpy as np
import pytest

from edgetrain.cli.display.site_log import show_log
from edgetrain.clients.shared import layout
from edgetrain.clients.shared.rules import charge_work
from edgetrain.clients.site.serving import work_once
from edgetrain.contracts import InputSpec, Spent
from edgetrain.errors import ApiUnavailable, WorkRefused
from edgetrain.federated.protocol.terms import make_round_terms
from edgetrain.inputs import Windows
from edgetrain.owners.site.log import read_log
from edgetrain.server.state.run_history import read_run_record
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN
from tests.helpers.sites.budgets import DP_SGD, again, spent
from tests.helpers.sites.operator import Operator, PlayedSite
from tests.helpers.sites.peers import pin_all


class Killed(BaseException):
    """The end of a process."""


def kill(*_):
    raise Killed


@pytest.fixture
def north(operator: Operator) -> PlayedSite:
    operator.now -= operator.now % 86_400
    operator.sites["north"].allow({"max_example_epsilon": 8}, shares=[])
    return operator.sites["north"]


def opened(site: PlayedSite, **run) -> None:
    site.operator.begin(sites=["north"], **DP_SGD, **run)
    site.operator.open()


def test_an_update_that_is_too_long_counts_against_the_day_and_the_budget(north: PlayedSite, capsys):
    north.allow(rounds_per_day=2)
    opened(north, max_update_norm=0.001)

    assert [again(north) for _ in range(4)] == ["failed", "failed", "rate", "rate"]
    assert (spent(north), north.reads) == ((2, 2), 2)
    assert [record.charged for record in north.records("refused")] == ["budget", "budget", None, None]
    show_log(read_log(north.store, north.policy, None))
    assert "code failed; charged as if its result had left" in " ".join(capsys.readouterr().out.split())


@pytest.mark.parametrize("fault", ["data", "examples"])
def test_unusable_data_count_against_the_day_but_cost_no_epsilon(north: PlayedSite, fault):
    north.allow(rounds_per_day=2)
    x = np.ones((20, 4 if fault == "data" else 3), np.float32)
    np.savez(north.folder / "patients.npz", x=x, y=np.arange(20) % 2)
    opened(north)

    assert [again(north) for _ in range(3)] == [fault, fault, "rate"]
    assert spent(north) == (2, 0)
    assert [record.charged for record in north.records("refused")] == ["work", "work", None]


@pytest.mark.parametrize(("when", "rounds"), [("reading", 0), ("training", 1)])
def test_a_worker_that_dies_is_charged_once_for_what_it_has_begun(north: PlayedSite, when, rounds):
    opened(north)
    north.program.fault = kill
    if when == "reading":
        north.worker._open_data = kill
    attempt = north.courier.ask(north.policy, RUN).attempt
    with pytest.raises(Killed):
        north.worker.work(north.policy, attempt)
    north.operator.lost.add("answers")
    with pytest.raises(ApiUnavailable):
        north.courier.send(north.policy, attempt)
    north.restart()
    north.courier.send(north.policy, attempt)

    assert (north.operator.outcome("north").result.refusal, spent(north)) == ("failed", (1, rounds))


@pytest.mark.parametrize("run", [{}, {"max_update_norm": 0.001}], ids=["result", "failure"])
def test_a_pause_in_between_is_charged_and_hides_how_the_work_has_ended(north: PlayedSite, run):
    opened(north, **run)
    attempt = north.courier.ask(north.policy, RUN).attempt
    north.worker.work(north.policy, attempt)
    north.store.put(layout.PAUSED, b"")
    north.courier.send(north.policy, attempt)
    assert (north.operator.outcome("north").result.refusal, spent(north)) == ("paused", (1, 1))

    north.store.delete(list(north.store.versions(layout.PAUSED)))

    assert (again(north), spent(north)) == (("failed", (2, 2)) if run else (None, (1, 1)))


@pytest.mark.parametrize("has_peers", [False, True], ids=["alone", "peers"])
def test_a_withheld_result_does_not_leave_under_a_stricter_policy(operator: Operator, has_peers):
    north = operator.sites["north"]
    north.allow(shares=["metrics", "own_metrics", "loss"])
    if has_peers:
        pin_all(operator)
    operator.begin(rounds=2)
    operator.play(1)
    operator.open(2)
    attempt = north.courier.ask(north.policy, RUN).attempt
    north.worker.work(north.policy, attempt)
    north.store.put(layout.PAUSED, b"")
    north.courier.send(north.policy, attempt)

    north.allow(shares=[])
    north.store.delete(list(north.store.versions(layout.PAUSED)))
    operator.hand_out(2, "resumed")
    north.run()

    last = north.records()[-1]
    assert (last.event, last.about.round) == ("sent", 2)
    assert (last.output.result.tally, last.output.result.own, last.output.update.loss) == (None, None, None)


def test_a_withheld_result_leaves_without_another_charge_after_the_limits_were_raised(north: PlayedSite):
    opened(north)
    attempt = north.courier.ask(north.policy, RUN).attempt
    north.worker.work(north.policy, attempt)
    north.store.put(layout.PAUSED, b"")
    north.courier.send(north.policy, attempt)
    north.allow({"max_example_epsilon": 9}, rounds_per_day=900)
    north.store.delete(list(north.store.versions(layout.PAUSED)))

    assert (again(north), spent(north), north.program.calls) == (None, (1, 1), 1)


@pytest.mark.parametrize("noise", [0.0, np.inf], ids=["result", "failure"])
def test_without_room_in_the_budget_the_answer_does_not_say_how_the_work_has_ended(north: PlayedSite, noise):
    north.allow({"max_example_epsilon": 2.5})
    opened(north)
    first = north.courier.ask(north.policy, RUN).attempt
    north.operator.rows.change_job("north", RUN, lambda job: job.model_copy(update={"ticket": "t" * 43}))
    second = north.courier.ask(north.policy, RUN).attempt
    north.worker.work(north.policy, first)
    north.program.noise = noise
    north.worker.work(north.policy, second)
    for attempt in (first, second):
        north.courier.send(north.policy, attempt)

    assert (north.records("refused")[0].output.result.refusal, spent(north)) == ("budget", (2, 1))


@pytest.mark.parametrize(("epsilon", "paid"), [(8, 2), (2.5, 1)])
def test_a_failure_is_charged_although_another_attempt_has_a_result(north: PlayedSite, epsilon, paid):
    """Otherwise waking a site twice would choose, for the price of one training,
    the noise with which an update keeps a limit.
    """
    north.allow({"max_example_epsilon": epsilon})
    opened(north)
    failing, other = (north.courier.ask(north.policy, RUN).attempt for _ in range(2))
    for attempt, noise in ((failing, np.inf), (other, 0.0)):
        north.program.noise = noise
        north.worker.work(north.policy, attempt)
    for attempt in (failing, other):
        north.courier.send(north.policy, attempt)

    assert (north.operator.outcome("north").result.refusal, spent(north)[1]) == ("failed", paid)


@pytest.mark.parametrize(("when", "paid", "events"), [("training", 2, 1), ("sending", 1, 1), ("answering", 1, 0)])
def test_a_server_that_is_killed_charges_its_work_at_the_next_start(north: PlayedSite, when, paid, events):
    opened(north)
    if when == "training":
        north.program.fault = kill
    else:
        setattr(north.courier, "send" if when == "sending" else "_answer", kill)
    with pytest.raises(Killed):
        work_once(north.store, north.courier, north.worker, north.policy)
    north.program.fault = None
    north.restart()

    assert [work_once(north.store, north.courier, north.worker, north.policy) for _ in range(2)] == [True, False]
    assert north.operator.outcome("north").result.refusal is None
    assert (spent(north), len(north.records("interrupted"))) == ((paid, paid), events)
    assert [*north.store.keys(layout.UNSETTLED)] == []


@pytest.mark.parametrize(("hop", "is_refused"), [(8, False), (7, True)])
def test_a_budget_refuses_windows_that_overlap_whatever_the_operator_has_checked(north: PlayedSite, hop, is_refused):
    opened(north)
    run = read_run_record(north.operator.stores.runs, RUN)
    terms = make_round_terms(run, north.operator.cohort_record())
    windows = Windows(channels=("ax",), rate=3, length=8, hop=hop)
    spec = SPEC.model_copy(update={"input_spec": InputSpec(kind=windows.to_json())})
    with pytest.raises(WorkRefused, match="its windows overlap") if is_refused else nullcontext():
        charge_work(north.policy, Spent(), "2027-01-01", "toy", (terms, spec))

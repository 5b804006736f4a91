"""Each rule of a policy refuses before the data are read, with a code that the operator sees."""

import pytest
from dp_accounting import GaussianDpEvent, PoissonSampledDpEvent, SelfComposedDpEvent
from dp_accounting.rdp import RdpAccountant

from edgetrain import keys
from edgetrain.clients.shared import layout
from edgetrain.clients.shared.handing_over import find_output, read_order
from edgetrain.common.p256 import new_key
from edgetrain.contracts import REFUSALS
from edgetrain.errors import RefusalCode
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.owners.site.log import read_log
from tests.helpers.rounds.federation import RUN
from tests.helpers.sites.operator import Operator

ANOTHER_KEEPER = Keeper(new_key(), MemoryAnswers()).terms().key
MASKED = {"secure_aggregation": True}
DP_SGD = {"example_privacy": {"noise_multiplier": 2, "sampling_rate": 0.25}, "client": {"steps": 8}}
#: The site's settings, the task's, the run's input, and the code.
REFUSED = {
    "one step on one example": ({}, {}, {"client": {"steps": 1, "batch_size": 1}}, "examples"),
    "few examples in many steps": ({}, {}, {"client": {"steps": 49, "batch_size": 1}}, "examples"),
    "steps that undo those before them": (
        {},
        {},
        {"client": {"steps": 100, "batch_size": 1, "proximal_mu": 2}},
        "examples",
    ),
    "weight decay that does the same": (
        {},
        {},
        {"client": {"steps": 100, "batch_size": 1, "weight_decay": 1, "learning_rate": 1}},
        "examples",
    ),
    "a sample of the examples": ({}, {}, {"max_device_examples": 49}, "examples"),
    "one step on all examples": ({}, {}, {"client": {"full_batch": True}}, "examples"),
    "another program": ({}, {"programs": ["0" * 64]}, {}, "program"),
    "no masks": ({}, {"mask_keeper": ANOTHER_KEEPER}, {}, "masks"),
    "another keeper": ({}, {"mask_keeper": ANOTHER_KEEPER}, MASKED, "masks"),
    "few sites": ({}, {"min_sites": 4}, {}, "cohort"),
    "a keeper that may reveal few": ({}, {"min_sites": 3}, {**MASKED, "min_clients": 2}, "cohort"),
    "no noise for examples": ({"max_example_epsilon": 8}, {}, {}, "noise"),
    "no noise for the site": ({"max_epsilon": 8}, {}, {}, "noise"),
    "too little noise": ({"max_example_epsilon": 1}, {}, DP_SGD, "budget"),
}


@pytest.mark.parametrize("case", REFUSED)
def test_a_rule_refuses_before_the_data_are_read(operator: Operator, case, monkeypatch):
    site, task, given, code = REFUSED[case]
    north = operator.sites["north"]
    north.allow(site, **task)
    # The site must not rely on the operator's own check.
    monkeypatch.setattr("edgetrain.server.validation.run.check_single_step", lambda *_: ())
    operator.begin(**given)
    operator.open()
    operator.let_work("north")
    assert (operator.outcome("north").result.refusal, north.reads) == (code, 0)
    assert north.records()[-1].output.result == operator.outcome("north").result
    assert keys.update(RUN, 1, "north") not in operator.runs


def test_every_code_has_its_sentence():
    assert tuple(REFUSALS) == RefusalCode.__args__


def test_a_task_that_the_policy_lacks_is_refused(operator: Operator):
    north = operator.sites["north"]
    north.policy = north.policy.model_copy(update={"tasks": {"other": north.policy.tasks["toy"]}})
    operator.begin()
    operator.open()
    operator.let_work("north")
    assert (operator.outcome("north").result.refusal, north.reads) == ("task", 0)


def test_too_few_examples_are_found_when_the_data_are_read(operator: Operator):
    operator.sites["west"].allow(min_examples=61)
    operator.begin()
    operator.open()
    operator.let_work("west")
    assert (operator.outcome("west").result.refusal, operator.sites["west"].program.calls) == ("examples", 0)


def test_a_new_program_runs_after_its_approval(operator: Operator):
    north = operator.sites["north"]
    north.allow(programs=[])
    operator.begin(sites=["north"])
    operator.open()
    operator.let_work("north")
    north.store.put(layout.approval("toy", north.records("refused")[0].about.program), b"")
    operator.hand_out(execution="resumed")
    operator.let_work("north")
    operator.finish()
    assert [update.client for update in operator.closed().updates] == ["north"]


def test_the_rounds_of_a_day_are_limited(operator: Operator):
    north = operator.sites["north"]
    north.allow(rounds_per_day=1)
    operator.now -= operator.now % 86_400
    operator.begin()
    operator.play(1)
    operator.open(2)
    operator.let_work()
    assert (operator.outcome("north").result.refusal, north.reads) == ("rate", 2)
    operator.now += 86_400
    operator.hand_out(2, "tomorrow")
    operator.let_work("north")
    assert operator.outcome("north").result.refusal is None


def test_the_ledger_holds_the_budget_of_single_examples(operator: Operator):
    def epsilon(rounds: int) -> float:
        event = SelfComposedDpEvent(PoissonSampledDpEvent(0.25, GaussianDpEvent(2)), 8 * rounds)
        return RdpAccountant().compose(event).get_epsilon(1e-5)

    north = operator.sites["north"]
    north.allow({"max_example_epsilon": (epsilon(2) + epsilon(3)) / 2})
    operator.begin(**DP_SGD)
    for number in (1, 2):
        operator.play(number)
        north.restart()
    operator.open(3)
    operator.let_work("north")
    assert (operator.outcome("north").result.refusal, north.reads) == ("budget", 4)
    assert read_log(north.store, north.policy, 1).example_epsilon == pytest.approx(epsilon(2), rel=0.01)


def test_the_ledger_holds_the_budget_of_the_whole_site(operator: Operator):
    north = operator.sites["north"]
    north.allow({"max_epsilon": 2.5})
    operator.begin(privacy={"noise_multiplier": 4, "clip_norm": 1, "where": "client"})
    operator.reserve(1)
    operator.play(1)
    wanted = RdpAccountant().compose(GaussianDpEvent(2)).get_epsilon(1e-5)
    assert 0.85 * wanted < read_log(north.store, north.policy, 1).epsilon <= wanted
    assert (north.records("sent")[0].output.update.examples, operator.outcome("north").result.tally) == (1, None)
    operator.reserve(2)
    operator.open(2)
    operator.let_work("north")
    assert (operator.outcome("north").result.refusal, north.reads) == ("budget", 2)


def test_of_two_results_that_fit_the_budget_alone_only_one_leaves(operator: Operator):
    north = operator.sites["north"]
    north.allow(rounds_per_day=1)
    operator.begin()
    operator.open()
    first = north.courier.ask(north.policy, RUN).attempt
    operator.rows.change_job("north", RUN, lambda job: job.model_copy(update={"ticket": "t" * 43}))
    second = north.courier.ask(north.policy, RUN).attempt
    for attempt in (first, second):
        north.worker.work(north.policy, attempt)
    for attempt in (first, second):
        north.courier.send(north.policy, attempt)
    assert (len(north.records("sent")), north.records("refused")[0].output.result.refusal) == (1, "rate")


@pytest.mark.parametrize(
    ("old", "new", "code"),
    [
        # Otherwise one site's masked update could be all the sites of a sum.
        pytest.param(b'"client":"north"', b'"client":"south"', "task", id="another name"),
        pytest.param(b'"client":"north"', b'"client":"north","send_examples":true', "version", id="an unknown field"),
        pytest.param(b'"requires":["masks"', b'"requires":["telepathy"', "version", id="an unknown feature"),
    ],
)
def test_a_changed_ticket_is_refused(operator: Operator, monkeypatch, old, new, code):
    north = operator.sites["north"]
    request = operator.request

    def changed(*asked):
        answer = request(*asked)
        return type(answer)(answer.status, answer.headers, answer.body.replace(old, new))

    operator.begin(**MASKED)
    operator.open()
    monkeypatch.setattr(operator, "request", changed)
    operator.let_work("north")
    assert (operator.outcome("north").result.refusal, north.reads) == (code, 0)
    assert north.records("refused")[0].output.result.refusal == code


def test_the_function_that_trains_applies_the_policy_itself(operator: Operator):
    north = operator.sites["north"]
    operator.begin()
    operator.open()
    attempt = north.courier.ask(north.policy, RUN).attempt
    assert "https://" not in read_order(north.store, attempt)[0].model_dump_json()
    north.allow(programs=[])
    north.worker.work(north.policy, attempt)
    assert (find_output(north.store, attempt)[0].result.refusal, north.reads) == ("program", 0)

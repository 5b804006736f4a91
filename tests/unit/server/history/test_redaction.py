"""What the API and a report may see of a round."""

from dataclasses import fields, replace

import pytest

from edgetrain.contracts import Refusal
from edgetrain.server.history.facts import Participation
from edgetrain.server.history.public import PublicHistory
from edgetrain.server.history.reading import read_facts
from edgetrain.server.history.redaction import redact_round, redact_run, redact_summary
from edgetrain.server.history.rounds import RoundSummary
from tests.helpers.reports.runs import made
from tests.helpers.rounds.federation import RUN

REFUSED = (Refusal(run_id=RUN, round=1, client="client-000", error="UpdateNotFinite", message="no"),)


def played(**run_input):
    """Return the API's history and the facts of a run of one round."""
    world = made()
    world.start(rounds=1, **run_input)
    if "privacy" in run_input:
        world.reserve()
    world.play()
    stores = world.stores
    return PublicHistory(stores.runs, stores.state_table, stores.tickets), read_facts(stores, RUN)


def test_the_api_and_the_report_have_the_same_summary_of_a_plain_round():
    history, facts = played()
    summary = history.evaluated(RUN, 1)
    (round_,) = facts.rounds
    assert summary.updates == {"lambda": round_.accepted}
    assert summary.examples > 0
    assert vars(summary).items() <= vars(round_).items()
    assert redact_round(facts.record, round_) == round_


def test_of_a_private_round_only_the_named_fields_remain():
    history, facts = played(privacy={"noise_multiplier": 2, "clip_norm": 1})
    round_ = facts.rounds[0]
    public = RoundSummary(
        number=1,
        updates={"lambda": 6},
        metrics=round_.metrics,
        private_results=round_.private_results,
        epsilon=round_.epsilon,
        model_privacy=round_.model_privacy,
    )
    assert history.evaluated(RUN, 1) == public
    kept = {"number", "metrics", "metrics_deviation", "private_results", "epsilon", "model_privacy"}
    secrets = {field.name: "secret" for field in fields(RoundSummary) if field.name not in kept}
    assert redact_summary(facts.record, replace(round_, **secrets)) == public


def test_a_report_shows_a_private_round_as_if_each_drawn_client_had_answered():
    _, facts = played(privacy={"noise_multiplier": 2, "clip_norm": 1})
    round_ = facts.rounds[0]
    other = replace(
        round_, updates={"lambda": 1}, accepted=1, refused=REFUSED, examples=7, train_loss=9.0, update_bytes=3, tiles=5
    )
    shown = redact_round(facts.record, other)
    assert shown == redact_round(facts.record, round_)
    assert (shown.accepted, shown.seconds) == (round_.clients, round_.seconds)


@pytest.mark.parametrize(("source", "test_examples"), [({"kind": "npz"}, 1), ({"split": "dirichlet"}, 40)])
def test_a_private_run_has_no_count_of_a_clients_examples_or_updates(source, test_examples):
    """A test set that was held out of the clients' data is theirs, too."""
    _, facts = played(clients_per_round=10, privacy={"noise_multiplier": 2, "clip_norm": 1})
    assert all(taken.accepted for taken in facts.participation.values())
    shown = redact_run(replace(facts, data=facts.data.model_copy(update={"source": source})))
    assert [(client.num_examples, client.sha256) for client in shown.data.clients] == [(1, "0" * 64)] * 10
    assert shown.data.test_examples == test_examples
    assert shown.participation == {client.client: Participation(drawn=1) for client in facts.data.clients}

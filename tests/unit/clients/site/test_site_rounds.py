"""Runs with sites: their sums, their metrics, and each way in which a site can fail."""

import hashlib
import json
import logging
from contextlib import nullcontext

import numpy as np
import pytest

from edgetrain import keys, limits
from edgetrain.aws import row_keys
from edgetrain.clients.shared import layout
from edgetrain.clients.shared.data import read_examples
from edgetrain.contracts import PublishModelRequest, ReportedRound, RunInput, SiteNotes, SiteOutcome
from edgetrain.errors import ApiUnavailable, ColumnsDiffer, InvalidRunInput, QuorumNotReached
from edgetrain.federated import weights
from edgetrain.owners.site.log import read_log
from edgetrain.runs.inputs import compose
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.page import report
from edgetrain.server.reports.reproduce import federate_command
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.state.fleet.site_work import changed
from edgetrain.server.state.run_history import read_run_record
from tests.helpers.fakes.programs import SPEC, ToyProgram
from tests.helpers.rounds.federation import RUN
from tests.helpers.sites.operator import SITES, Operator, examples_of, scores

MASKED = pytest.mark.parametrize("masks", [False, True], ids=["plain", "masked"])


def held(operator: Operator):
    return {
        name: read_examples(site.folder, SPEC, name, site.policy.tasks["toy"].read)
        for name, site in operator.sites.items()
    }


def trained(base, examples):
    return ToyProgram().train(base, examples.x, examples.y, SPEC.client, None, deadline=0, clock=float).weights


@MASKED
def test_the_model_is_the_weighted_mean_of_the_sites_models_although_the_operator_has_no_data(
    operator: Operator, masks
):
    operator.begin(secure_aggregation=masks)
    operator.play()
    base = weights.decode(operator.model(0))
    parts = held(operator).values()
    for name, found in weights.decode(operator.model()).items():
        wanted = np.average([trained(base, part)[name] for part in parts], 0, [len(part.x) for part in parts])
        np.testing.assert_allclose(found, wanted, atol=1e-6)
    assert len(operator.stores.data) == 0
    assert operator.waiting.succeeded == ["round 1"]
    assert not verify_run(operator.stores.runs, operator.stores.models, RUN).findings


def test_a_site_trains_on_more_than_the_thousand_examples_of_a_device(operator: Operator):
    x = np.random.default_rng(0).standard_normal((5000, 3)).astype(np.float32)
    np.savez(operator.sites["west"].folder / "patients.npz", x=x, y=(x[:, 0] > 0).astype(np.int32))
    operator.begin()
    operator.play()
    assert {update.client: update.num_examples for update in operator.closed().updates} == {
        "north": 120,
        "south": 80,
        "west": 4000,
    }


def test_a_large_update_is_uploaded_by_its_url(operator: Operator, monkeypatch):
    monkeypatch.setattr(limits, "INLINE_UPDATE_BYTES", 10)
    operator.begin()
    operator.play()
    assert sum(url.startswith("https://put/") for url, _ in operator.heard) == len(operator.closed().updates) == 3


@MASKED
def test_reported_metrics_are_those_of_all_test_sets_together(operator: Operator, masks):
    operator.sites["south"].allow(shares=["metrics", "own_metrics"])
    operator.begin(rounds=2, secure_aggregation=masks)
    operator.play(1)
    assert operator.play(2).last_evaluation.round == 2
    operator.collect(2)
    parts = held(operator)
    x = np.concatenate([part.test_x for part in parts.values()])
    y = np.concatenate([part.test_y["label"] for part in parts.values()])
    for number in (1, 2):
        model = weights.decode(operator.model(number))
        reported = operator.record(keys.reported_round(RUN, number), ReportedRound)
        assert reported.metrics == pytest.approx(scores(model, x, y), abs=1e-5)
        assert (reported.examples, reported.sites) == (len(x), tuple(SITES))
        (own,) = reported.clients
        assert own.client == "south"
        assert own.metrics == pytest.approx(
            scores(model, parts["south"].test_x, parts["south"].test_y["label"]), abs=1e-5
        )
    assert all((operator.outcome(site).result.tally.seed is not None) == masks for site in SITES)
    publish_model(operator.stores, PublishModelRequest(run_id=RUN))
    manifest = json.loads(operator.stores.models.get(keys.model_file("toy", 1, keys.MANIFEST_FILE)))
    assert (manifest["metrics"], manifest["lineage"]["sites"]) == (reported.metrics, "north,south,west")
    page = report(read_facts(operator.stores, RUN))
    assert "they cannot be recomputed" in page
    assert page.count("not shared") == 2 * len(reported.metrics)


def test_a_masked_tally_is_never_opened_without_enough_others(operator: Operator):
    operator.sites["west"].allow(shares=[])
    operator.begin(rounds=1, secure_aggregation=True)
    operator.play()
    operator.collect(1)
    assert operator.outcome("west").result.tally is None
    assert operator.record(keys.reported_round(RUN, 1), ReportedRound).metrics == {}
    assert "Too few sites share metrics" in report(read_facts(operator.stores, RUN))


def test_a_small_test_set_is_not_reported(operator: Operator):
    west = operator.sites["west"]
    west.allow(min_group=16, shares=["metrics", "own_metrics"])
    operator.begin(rounds=1)
    operator.play()
    operator.collect(1)
    assert operator.record(keys.reported_round(RUN, 1), ReportedRound).sites == ("north", "south")
    assert operator.outcome("west").result.own is None
    assert (
        "the test set has 15 examples, and min_group is 16" in read_log(west.store, west.policy, 1).entries[0].notes[0]
    )


def test_a_site_learns_what_it_has_gained_and_tells_nobody(operator: Operator):
    operator.begin(rounds=2)
    operator.play(1)
    operator.play(2)
    operator.collect(2)
    north = operator.sites["north"]
    part = held(operator)["north"]
    comparison = read_log(north.store, north.policy, None).comparison
    alone = trained(trained(weights.decode(operator.model(0)), part), part)
    assert comparison.alone == pytest.approx(scores(alone, part.test_x, part.test_y["label"]), abs=1e-5)
    assert comparison.together == pytest.approx(
        scores(weights.decode(operator.model(2)), part.test_x, part.test_y["label"]), abs=1e-5
    )
    assert (comparison.rounds_alone, comparison.examples) == (2, 30)
    assert not any(str(comparison.alone["loss"]).encode() in body for _, body in operator.heard)


def test_the_audit_log_has_what_the_operator_got_before_it_leaves(operator: Operator, monkeypatch):
    north = operator.sites["north"]
    request = operator.request
    known = []

    def watched(method, url, *rest):
        known.extend([len(north.records("sent"))] * url.endswith("/answers"))
        return request(method, url, *rest)

    operator.begin()
    operator.open()
    monkeypatch.setattr(operator, "request", watched)
    operator.let_work("north")
    assert known == [1]
    (record,) = north.records("sent")
    assert record.output.update.sha256 == hashlib.sha256(operator.runs.get(keys.update(RUN, 1, "north"))).hexdigest()
    assert (record.output.result, record.policy, record.about.program) == (
        operator.outcome("north").result,
        north.policy.sha256,
        operator.program,
    )
    assert operator.rows.job("north", RUN).ticket not in record.model_dump_json()


@pytest.mark.parametrize("shares", [[], ["loss"]])
def test_the_loss_leaves_only_if_it_is_shared(operator: Operator, shares):
    operator.sites["north"].allow(shares=shares)
    operator.begin()
    operator.play()
    receipt = operator.sealed().accepted[0]
    assert (receipt.client, receipt.loss is not None, receipt.seconds) == ("north", bool(shares), None)


# --- failures


def test_all_sites_are_needed_and_each_failure_is_named(operator: Operator):
    operator.gone.add("north")
    operator.sites["south"].store.put(layout.PAUSED, b"")
    operator.begin()
    operator.open()
    operator.let_work("south")
    operator.sites["west"].courier.ask(operator.sites["west"].policy, RUN)
    assert operator.waiting.succeeded == []
    with pytest.raises(
        QuorumNotReached,
        match=r"north \(SiteUnreachable.*south \(SiteRefused: paused.*west \(UpdateLate: it began its work",
    ):
        operator.seal()


def test_each_obstacle_to_a_wake_up_has_its_own_reason(operator: Operator):
    operator.denied = {
        "north": "UnrecognizedClientException",
        "south": "ServiceException",
        "west": "AccessDeniedException",
    }
    operator.begin()
    operator.open()
    with pytest.raises(
        QuorumNotReached,
        match=r"north \(.*not enabled the site's region eu-west-1.*enable-region --region-name eu-west-1`\); "
        r"south \(.*eu-west-1 does not answer\); west \(.*its stack is gone",
    ):
        operator.seal()
    # Earlier versions wrote this for every obstacle, and can still read it.
    stored = '{"site":"west","wakes":1,"is_reachable":false,"has_asked":false,"result":null}'
    assert operator.outcome("west").model_dump_json() == stored
    assert "its stack is gone" in SiteOutcome.model_validate_json(stored).failure[1]


@pytest.mark.parametrize(
    ("fault", "word"), [("gone", "gone"), ("paused", "refused"), ("slow", "slow"), ("silent", "silent")]
)
def test_with_a_smaller_quorum_the_report_names_the_missing_site(operator: Operator, fault, word):
    west = operator.sites["west"]
    operator.gone |= {"west"} if fault == "gone" else set()
    operator.begin(min_clients=2, rounds=1)
    operator.open()
    operator.let_work("north", "south")
    if fault == "paused":
        west.store.put(layout.PAUSED, b"")
    if fault in ("paused", "slow"):
        west.courier.ask(west.policy, RUN)
    assert operator.waiting.succeeded == ["round 1"] * (fault in ("gone", "paused"))
    operator.finish()
    assert [update.client for update in operator.closed().updates] == ["north", "south"]
    assert f"{word} in 1 round" in report(read_facts(operator.stores, RUN))


def test_a_failed_run_resumes_and_only_the_missing_site_works_again(operator: Operator):
    west = operator.sites["west"]
    west.store.put(layout.PAUSED, b"")
    operator.begin(secure_aggregation=True)
    operator.open()
    operator.let_work()
    with pytest.raises(QuorumNotReached):
        operator.seal()
    west.store.delete(list(west.store.versions(layout.PAUSED)))
    operator.woken.clear()
    operator.now += 5000
    operator.hand_out(execution="resumed")
    assert [name for name, _ in operator.woken] == ["west"]
    operator.let_work()
    assert operator.waiting.succeeded[-1] == "resumed"
    operator.finish()
    assert [site.program.calls for site in operator.sites.values()] == [1, 1, 1]
    assert "woken again in 1 round" in report(read_facts(operator.stores, RUN))


@MASKED
def test_a_run_resumes_after_the_work_of_its_sites_has_expired(operator: Operator, masks: bool):
    west = operator.sites["west"]
    west.store.put(layout.PAUSED, b"")
    operator.begin(secure_aggregation=masks, min_clients=3)
    operator.open()
    operator.let_work()
    with pytest.raises(QuorumNotReached):
        operator.seal()
    west.store.delete(list(west.store.versions(layout.PAUSED)))
    operator.now += (limits.SITE_WORK_DAYS + 2) * 86_400
    for name, site in operator.sites.items():
        site.store.delete([one for prefix in layout.TEMPORARY for one in site.store.versions(prefix)])
        del operator.table.rows[row_keys.dynamo_site_work(name)][RUN]
    operator.hand_out(execution="resumed")
    operator.let_work()
    assert operator.waiting.succeeded[-1] == "resumed"
    operator.finish()
    assert [receipt.client for receipt in operator.sealed().accepted] == sorted(SITES)


def test_a_site_that_is_woken_twice_sends_one_update_and_is_charged_once(operator: Operator):
    north = operator.sites["north"]
    operator.begin(secure_aggregation=True)
    operator.open()
    attempts = [north.courier.ask(north.policy, RUN).attempt for _ in range(2)]
    for step in (north.worker.work, north.courier.send):
        for attempt in attempts:
            step(north.policy, attempt)
    first, second = north.records("sent")
    assert (first.output, second.spent.today) == (second.output, {"toy": 1})
    assert north.records("not accepted") == []
    assert north.courier.ask(north.policy, RUN).attempt is None


def test_after_a_lost_response_a_cold_function_sends_the_same_update(operator: Operator):
    north = operator.sites["north"]
    operator.begin(secure_aggregation=True, sites=["north", "south"])
    operator.open()
    operator.let_work("south")
    attempt = north.courier.ask(north.policy, RUN).attempt
    north.worker.work(north.policy, attempt)
    operator.lost.add("answers")
    with pytest.raises(ApiUnavailable):
        north.courier.send(north.policy, attempt)
    north.restart()
    north.courier.send(north.policy, attempt)
    operator.finish()
    assert (len(operator.closed().updates), north.records()[-1].spent.today) == (2, {"toy": 1})


def test_a_function_that_dies_ends_in_the_code_failed(operator: Operator):
    north = operator.sites["north"]
    operator.begin()
    operator.open()
    north.courier.send(north.policy, north.courier.ask(north.policy, RUN).attempt)
    assert operator.outcome("north").result.refusal == "failed"
    assert "memory_mb" in north.records("refused")[0].reason


def test_a_late_update_counts_when_the_run_resumes_without_a_second_training(operator: Operator):
    north = operator.sites["north"]
    operator.begin(secure_aggregation=True)
    operator.open()
    attempt = north.courier.ask(north.policy, RUN).attempt
    north.worker.work(north.policy, attempt)
    operator.now += limits.SITE_WAIT_SECONDS
    north.courier.send(north.policy, attempt)
    assert "past its deadline" in north.records("not accepted")[0].reason
    operator.hand_out(execution="resumed")
    operator.let_work()
    operator.finish()
    assert (len(operator.closed().updates), north.program.calls, north.records()[-1].spent.today) == (3, 1, {"toy": 1})


def test_a_stopped_run_has_no_work(operator: Operator):
    operator.begin()
    operator.open()
    operator.waiting.gone.add("round 1")
    operator.now += 10
    operator.let_work("north")
    assert operator.sites["north"].reads == 0


def test_a_tally_whose_seed_the_keeper_cannot_open_is_left_out(operator: Operator):
    operator.begin(rounds=1, secure_aggregation=True, min_clients=2)
    operator.play()
    operator.hand_out(1, "last", is_last=True)
    operator.let_work()
    result = operator.outcome("south").result
    operator.rows.change_job("north", RUN, lambda job: changed(job, result=result))
    operator.collect(1)
    reported = operator.record(keys.reported_round(RUN, 1), ReportedRound)
    assert (reported.sites, reported.examples) == (("south", "west"), 35)


def test_a_pause_stops_work_in_progress(operator: Operator):
    north = operator.sites["north"]
    operator.begin()
    operator.open()
    attempt = north.courier.ask(north.policy, RUN).attempt
    north.worker.work(north.policy, attempt)
    north.store.put(layout.PAUSED, b"")
    north.courier.send(north.policy, attempt)
    assert operator.outcome("north").result.refusal == "paused"
    assert keys.update(RUN, 1, "north") not in operator.runs


@pytest.mark.parametrize("fault", ["cell", "class", "exception", "warning"])
def test_a_marker_in_the_data_is_only_in_the_owners_notes(operator: Operator, fault, caplog, capfd, recwarn):
    import warnings

    north = operator.sites["north"]
    marker = "Erika Mustermann"

    def fail(_: int) -> None:
        if fault == "exception":
            raise KeyError(marker)
        if fault == "warning":
            warnings.warn(marker, stacklevel=1)

    north.program.fault = fail
    if fault in ("cell", "class"):
        row = f"1,2,{marker},no" if fault == "cell" else f"1,2,3,{marker}"
        (north.folder / "patients.npz").unlink()
        (north.folder / "patients.csv").write_text("a,b,c,label\n" + "1,2,3,no\n" * 80 + row)
    operator.begin()
    operator.open()
    with caplog.at_level(logging.DEBUG):
        operator.let_work("north")
    assert operator.outcome("north").result.refusal == {"cell": "data", "exception": "failed"}.get(fault)
    with_marker = [key for key in north.store.keys("") if marker.encode() in north.store.get(key)]
    assert [key.partition("/")[0] for key in with_marker] == ["notes"]
    assert marker in " ".join(SiteNotes.model_validate_json(north.store.get(with_marker[0])).notes)
    assert marker not in str(operator.heard) + caplog.text + str(capfd.readouterr()) + str([*map(str, recwarn)])


@pytest.mark.parametrize(
    ("given", "sentence"),
    [
        ({"sites": ["north", "east"]}, "east has not joined"),
        ({"sites": ["north", "north"]}, "each site only once"),
        ({"clients_per_round": 2}, "each of them trains in every round"),
        ({"cohort": {"lambda": 1, "device": 2}}, "cohort: expected none with sites"),
        ({"min_devices": 1}, "min_clients is their quorum"),
        ({"min_clients": 4}, "min_clients: expected at most"),
        ({"norm_statistics": "local"}, "there is no test set"),
    ],
)
def test_a_wrong_run_is_refused_before_a_site_is_woken(operator: Operator, given, sentence):
    with pytest.raises(InvalidRunInput, match=sentence):
        operator.begin(**given)
    assert operator.woken == []


def test_the_reports_command_starts_the_same_run(operator: Operator):
    operator.begin(secure_aggregation=True, min_clients=2)
    given = read_run_record(operator.stores.runs, RUN).input
    assert federate_command(given) == (
        "edgetrain federate --task toy --rounds 10 --sites north,south,west --secure-aggregation --min-clients 2 "
        f"--seed 0 --run-id {RUN}"
    )
    typed = compose(
        "toy",
        {"rounds": 10, "sites": "north, south,west", "secure_aggregation": True, "min_clients": 2, "run_id": RUN},
        metric="loss",
    )
    assert RunInput.model_validate(typed.input) == given


@pytest.mark.parametrize("header", ["Pulse,Oxygen,Age", "oxygen,pulse,age"])
def test_a_run_is_refused_if_the_sites_columns_differ_and_the_task_does_not_name_them(operator: Operator, header):
    for name, site in operator.sites.items():
        x, y = examples_of(name, 100)
        (site.folder / "patients.npz").unlink()
        names = f"{header if name == 'south' else 'pulse,oxygen,age'},label"
        np.savetxt(site.folder / "patients.csv", np.c_[x, y], "%g", ",", header=names, comments="")
    operator.begin()
    if header.startswith("Pulse"):
        operator.play()
        assert len(operator.closed().updates) == len(SITES)
    else:
        with pytest.raises(ColumnsDiffer, match="at north, west have other names or another order than at south"):
            operator.play()
    assert not any(b"oxygen" in body.lower() for _, body in operator.heard)


def slow_down_west(operator: Operator, monkeypatch, step: str, seconds: int):
    """Return a site whose frozen layers take this many seconds, and whose worker has 5 for `step`."""

    class Heavy(ToyProgram):
        def guard_features(self, guard):
            self.guard = guard
            return nullcontext()

        def train(self, *given, **options):
            operator.now += seconds
            self.guard()
            return super().train(*given, **options)

    site = operator.sites["west"]
    site.program = Heavy()
    work = getattr(site.worker, step)
    monkeypatch.setattr("edgetrain.clients.site.worker.TrainingProgram", Heavy)
    monkeypatch.setattr(site.worker, step, lambda policy, attempt: work(policy, attempt, operator.now + 5))
    return site


def test_frozen_layers_that_outlast_a_comparison_are_stopped_with_the_remedy(operator: Operator, monkeypatch):
    site = slow_down_west(operator, monkeypatch, "compare", 30)
    operator.begin(rounds=1)
    operator.play(1)
    operator.collect(1)
    assert read_log(site.store, site.policy, None).comparison is None
    assert any(b"computed features): set instance_type" in site.store.get(key) for key in site.store.keys(""))


def test_frozen_layers_that_outlast_a_sites_function_are_stopped_with_the_remedy(operator: Operator, monkeypatch):
    site = slow_down_west(operator, monkeypatch, "work", 10)
    operator.begin()
    operator.open()
    operator.let_work("west")
    assert any(b"computed features: set instance_type" in site.store.get(key) for key in site.store.keys(""))

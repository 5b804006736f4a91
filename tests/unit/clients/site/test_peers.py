"""Sites that mask against each other: what the operator can read, what the sites refuse,
and what happens when one drops out.
"""

import base64
from collections.abc import Mapping
from dataclasses import replace
from itertools import combinations
from types import SimpleNamespace

import numpy as np
import pytest

from edgetrain import keys, limits
from edgetrain.clients.shared import layout
from edgetrain.clients.site import alone, worker
from edgetrain.contracts import ReportedRound, TallyQuestion
from edgetrain.errors import InvalidRunInput, MasksDiffer, QuorumNotReached, SiteInvalid, SitesFailed
from edgetrain.federated import weights
from edgetrain.federated.masking.checks import MASKED
from edgetrain.federated.masking.ring import sign_extend, view_elements
from edgetrain.operating.sites.asking import Questions
from edgetrain.server.api.fleet import members
from edgetrain.server.api.runs.messages import RunEntry
from edgetrain.server.api.runs.watched_rounds import WatchedRounds
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.page import report
from edgetrain.server.rounds.verification.verify_run import verify_run
from tests.helpers.devices.features import leave_out
from tests.helpers.rounds.federation import RUN
from tests.helpers.sites.operator import SITES, Operator, PlayedSite
from tests.helpers.sites.peers import key_of, pin, pin_all

DP_SGD = {"example_privacy": {"noise_multiplier": 2, "sampling_rate": 0.5}, "client": {"steps": 8}}
AGES = TallyQuestion.model_validate({"columns": [{"name": "age", "edges": [50]}]})


@pytest.fixture
def peers(operator: Operator) -> Operator:
    """Return an operator without a keeper, whose three sites have pinned each other."""
    operator.stores = replace(operator.stores, keeper=None)
    pin_all(operator)
    return operator


def begin(operator: Operator, **given) -> None:
    operator.begin(**{"secure_aggregation": True, **given})


def change_work(operator: Operator, site: str, terms: Mapping = {}, training: Mapping = {}, **job) -> None:
    """Give a site other work than the run has handed out, without the start's checks."""

    def changed(found):
        parts = {"terms": found.terms.model_copy(update=terms), "training": found.training.model_copy(update=training)}
        return found.model_copy(update=parts | job)

    operator.rows.change_job(site, RUN, changed)


def ask_again(operator: Operator, site: str) -> None:
    """Hand out the same work with a new ticket, as a run does that is resumed after the rows of its
    work have expired.
    """
    change_work(operator, site, ticket="x" * 43, outcome=operator.outcome(site).model_copy(update={"result": None}))
    operator.sites[site].restart()
    operator.sites[site].run()


def lose_outbox(site: PlayedSite) -> None:
    site.store.delete(list(site.store.versions(layout.OUTBOX)))


def stored_numbers(operator: Operator, site: str, number: int = 1) -> np.ndarray:
    body = weights.decode(operator.stores.runs.get(keys.update(RUN, number, site)))[MASKED].tobytes()
    size = operator.cohort_record(number).number_format.masked_bytes
    return view_elements(body + bytes(2), len(body) // size, size).copy()


def tally_numbers(operator: Operator, site: str) -> np.ndarray:
    return np.frombuffer(base64.b64decode(operator.outcome(site).result.tally.numbers), "<u8")


def is_noise(numbers: np.ndarray, size: int = 8) -> bool:
    """Return whether some number is larger than any of these small updates and tallies.

    Eight random ones are, but for 2^-40.
    """
    return np.abs(sign_extend(numbers.copy(), size)).max() > 2 ** (8 * size - 6)


@pytest.mark.parametrize(
    "given",
    [{}, {"strategy": {"name": "scaffold"}}, {"max_abs_delta": 0.0625, "client": {"learning_rate": 0.01}}],
    ids=str,
)
def test_model_and_metrics_are_those_with_a_keeper_and_verify_recomputes_them(operator: Operator, given):
    def play() -> tuple[bytes, list[dict]]:
        begin(operator, rounds=2, **given)
        operator.play(1)
        operator.play(2)
        operator.collect(2)
        assert not verify_run(operator.stores.runs, operator.stores.models, RUN).findings
        reported = [operator.record(keys.reported_round(RUN, number), ReportedRound) for number in (1, 2)]
        return operator.model(2), [one.metrics for one in reported]

    for site in operator.sites.values():
        site.allow(mask_keeper=operator.stores.keeper.key())
    with_keeper = play()
    assert all(with_keeper[1])
    assert "for the mask keeper" in report(read_facts(operator.stores, RUN))
    operator.forget_run()
    pin_all(operator)
    assert play() == with_keeper
    assert operator.closed(2).masks is None
    assert operator.cohort_record().number_format.masked_bytes == (6 if "max_abs_delta" in given else 8)
    assert "among all 3 sites" in report(read_facts(operator.stores, RUN))


@pytest.mark.parametrize("strategy", ["fedavg", "fedadam"])
def test_earlier_sites_and_those_that_know_the_local_step_mask_against_each_other(peers, monkeypatch, strategy):
    """An earlier site gets other terms for the last evaluation,
    and the masks of its tally have to cancel all the same.
    """

    def make(_program, shared, *_given, **_options):
        return SimpleNamespace(weights=shared, choice="continued", reason=None, scarce=('"fails"',))

    def play(earlier: str | None, **given) -> tuple[bytes, dict]:
        begin(peers, rounds=1, strategy={"name": strategy}, **given)
        let_work = Operator.let_work

        def work(operator: Operator) -> None:
            for name in operator.sites:
                with monkeypatch.context() as patch:
                    if name == earlier:
                        leave_out(patch, "personal")
                    let_work(operator, name)

        with monkeypatch.context() as patch:
            patch.setattr(Operator, "let_work", work)
            peers.play()
            peers.collect(1)
        return peers.model(1), peers.record(keys.reported_round(RUN, 1), ReportedRound).metrics

    monkeypatch.setattr(alone, "make_personal_model", make)
    monkeypatch.setattr(worker, "compare", lambda *_: None)
    mixed = play("north", personal=True)
    assert is_noise(tally_numbers(peers, "north"))
    for key in (keys.own_model, keys.own_model_spec):
        assert {name for name, site in peers.sites.items() if site.store.find(key(name, RUN))} == {"south", "west"}
    assert b'"fails"' in peers.sites["west"].store.get(keys.own_model_description("west", RUN))
    peers.forget_run()
    assert mixed[1]
    assert play(None) == mixed


def test_neither_the_stored_bytes_nor_the_keeper_open_less_than_the_sum_of_all(operator: Operator, monkeypatch):
    pin_all(operator)
    for name in ("terms", "unreadable", "masks"):
        monkeypatch.setattr(operator.stores.keeper, name, lambda *_: pytest.fail("the keeper was asked"))
    begin(operator, rounds=2)
    operator.play(1)
    operator.play(2)
    size = operator.cohort_record().number_format.masked_bytes
    updates = {site: stored_numbers(operator, site, 2) for site in SITES}
    tallies = {site: tally_numbers(operator, site) for site in SITES}
    for found, width in ((updates, size), (tallies, 8)):
        assert not is_noise(sum(found.values()), width)
        for some in (*combinations(SITES, 1), *combinations(SITES, 2)):
            assert is_noise(sum(found[site] for site in some), width)
    for site in SITES:
        assert is_noise(updates[site] - stored_numbers(operator, site, 1), size)
        assert is_noise(updates[site] - tallies[site][: len(updates[site])], size)
    assert operator.sealed(2).seeds == {}
    sent = b"".join(body for _, body in operator.heard)
    assert b'"seed"' not in sent
    for site in operator.sites.values():
        secret = site.store.get(layout.PEER_KEY_FILE)
        seeds = site.courier._last[1].peers
        readable = b"".join(site.store.get(key) for key in site.store.keys("") if not key.startswith(layout.IDENTITY))
        for spelling in (secret, secret.hex().encode(), base64.b64encode(secret)):
            assert spelling not in sent + readable
        logged = b"".join(map(site.store.get, site.store.keys(layout.AUDIT)))
        assert not any(seed.encode() in sent + logged for seed in (*seeds.added, *seeds.subtracted))


@pytest.mark.parametrize(
    ("given", "sentence"),
    [
        ({"sites": ["north", "south"]}, r"north would refuse \(cohort: .*expected --sites north,south,west"),
        ({"sites": ["west"], "secure_aggregation": False}, r"west would refuse \(cohort"),
        ({"secure_aggregation": False}, "secure_aggregation is false: expected true"),
        ({"min_clients": 2}, "min_clients is 2: expected 3 or none"),
        ({"strategy": {"weighting": "uniform"}}, "strategy.weighting is uniform: expected examples"),
        ({"max_device_examples": 119}, "max_device_examples is 119: expected none"),
        ({"privacy": {"epsilon": 8, "clip_norm": 1}}, "privacy.where is 'server': expected client"),
        ({"privacy": {"epsilon": 8, "clip_norm": 1, "where": "client"}}, "privacy is set: expected none"),
    ],
)
def test_a_run_that_could_single_out_a_site_does_not_start(peers: Operator, given, sentence):
    with pytest.raises(InvalidRunInput, match=sentence):
        begin(peers, **given)


def test_the_start_names_who_has_pinned_what_differently(peers: Operator):
    west = peers.sites["west"]
    right = peers.sites["west"].policy.peers
    pin(west, {})
    with pytest.raises(InvalidRunInput, match="west has pinned no peers"):
        begin(peers)
    pin(west, right)
    key_of(peers.sites["south"], "renew")
    peers.sites["south"].run()
    with pytest.raises(InvalidRunInput, match=r"north would refuse \(masks: it has pinned another key than south has"):
        begin(peers)
    pin_all(peers)
    begin(peers)
    peers.play()
    assert len(peers.closed().updates) == 3
    assert key_of(peers.sites["south"]) in peers.sites["south"].records("renewed")[0].reason


def test_the_operator_is_told_which_masks_a_site_and_a_run_have(operator: Operator):
    def listed() -> tuple:
        entry = members._site(operator.rows.site("north"), [], operator.now)
        return entry.masks, entry.peers

    north = operator.sites["north"]
    assert listed() == ("optional", ())
    north.allow(mask_keeper=operator.stores.keeper.key())
    north.join("")
    assert listed() == ("keeper", ())
    pin_all(operator)
    assert listed() == ("peers", ("south", "west"))
    operator.begin()
    stores = operator.stores
    watched = WatchedRounds(stores.runs, stores.state_table, stores.tickets, operator.rows)
    entry = watched.described(RunEntry.model_construct(run_id=RUN, rounds=1, rounds_done=0, error=None), 0, admin=False)
    assert (entry.is_masked, entry.has_peers) == (True, True)


def test_a_site_itself_refuses_such_work_before_it_reads_data(operator: Operator):
    begin(operator)
    operator.open()
    for_keeper = operator.rows.job("north", RUN)
    operator.forget_run()
    pin_all(operator)
    begin(operator)
    operator.open()
    north = operator.sites["north"]
    job = operator.rows.job("north", RUN)
    masks = job.training.masks
    cases = [
        ("cohort", {"sites": ("north", "south")}, {}),
        ("cohort", {"sites": ("north", "south", "west", "east")}, {}),
        ("masks", {}, {"masks": None}),
        ("masks", {}, {"masks": for_keeper.training.masks}),
        ("masks", {"masks": None}, {}),
        ("masks", {"masks": for_keeper.terms.masks}, {}),
        ("masks", {"masks": job.terms.masks.model_copy(update={"peers": "0" * 64})}, {}),
        ("noise", {}, {"masks": masks.model_copy(update={"weighting": "uniform"})}),
        ("noise", {}, {"max_examples": 119}),
    ]
    for code, terms, training in cases:
        operator.rows.change_job("north", RUN, lambda _: job)
        change_work(operator, "north", terms, training)
        north.run()
        assert (operator.outcome("north").result.refusal, north.reads) == (code, 0), (terms, training)
    operator.rows.change_job("north", RUN, lambda _: job)
    pin(north, {})
    north.run()
    assert (operator.outcome("north").result.refusal, north.reads) == ("masks", 0)


def test_with_a_budget_peers_may_count_alike(peers: Operator):
    for site in peers.sites.values():
        site.allow({"max_example_epsilon": 50})
        site.join("")
    begin(peers, rounds=1, strategy={"weighting": "uniform"}, **DP_SGD)
    peers.play()
    assert len(peers.closed().updates) == 3


@pytest.mark.parametrize("what", ["seed", "rate", "weights", "metrics", "order"])
def test_a_sum_whose_masks_are_for_different_terms_is_named_and_not_published(peers: Operator, what):
    begin(peers, rounds=2)
    peers.play(1)
    first = peers.rows.job("west", RUN).training
    peers.open(2)
    terms, training = {
        "seed": ({}, {"seed": 7}),
        "rate": ({}, {"settings": first.settings.model_copy(update={"learning_rate": 1e-30})}),
        "weights": ({}, {"weights": first.weights}),
        "metrics": ({"wants_metrics": False}, {}),
        "order": ({"sites": ("west", "north", "south")}, {}),
    }[what]
    change_work(peers, "west", terms, training)
    peers.let_work()
    size = peers.cohort_record(2).number_format.masked_bytes
    assert is_noise(sum(stored_numbers(peers, site, 2) for site in SITES), size)
    with pytest.raises(MasksDiffer, match="masks of north, south are for other keys or terms than those of west"):
        peers.seal(2)
    assert peers.stores.runs.find(keys.sealed_round(RUN, 2)) is None


def test_tallies_have_a_sum_only_if_all_are_there_and_fit(peers: Operator):
    begin(peers, rounds=2)
    peers.play(1)
    peers.sites["west"].allow(shares=[])
    peers.play(2)
    missing = peers.record(keys.reported_round(RUN, 1), ReportedRound)
    assert (missing.metrics, "there is none of west" in missing.why) == ({}, True)
    peers.sites["west"].allow(shares=["metrics"])
    peers.hand_out(2, "last", is_last=True)
    change_work(peers, "west", training={"seed": 7})
    peers.let_work()
    peers.collect(2)
    noise = peers.record(keys.reported_round(RUN, 2), ReportedRound)
    assert (noise.metrics, "than those of west, so the sum would be noise" in noise.why) == ({}, True)


def test_without_one_site_there_is_no_sum_and_the_run_goes_on_when_it_is_back(peers: Operator):
    begin(peers, rounds=1, **DP_SGD)
    peers.open()
    peers.let_work("north", "south")
    with pytest.raises(QuorumNotReached, match=rf"west \(UpdateMissing.*no sum without all.*runs resume {RUN}`"):
        peers.seal()
    peers.now += limits.SITE_WAIT_SECONDS
    peers.hand_out(execution="resumed")
    peers.let_work()
    peers.finish()
    assert [site.program.calls for site in peers.sites.values()] == [1, 1, 1]
    assert not verify_run(peers.stores.runs, peers.stores.models, RUN).findings


@pytest.mark.parametrize(
    ("given", "is_lost", "noise", "trainings", "refusal"),
    [
        ({}, False, 0.5, 1, None),
        (DP_SGD, False, 0.5, 1, None),
        ({}, True, 0.0, 2, None),
        ({}, True, 0.5, 2, "repeated"),
        (DP_SGD, True, 0.5, 1, "repeated"),
    ],
    ids=["stored", "stored with noise", "lost and the same", "lost and changed", "lost with noise"],
)
def test_a_mask_never_covers_two_updates(peers: Operator, given, is_lost, noise, trainings, refusal):
    north = peers.sites["north"]
    begin(peers, rounds=1, **given)
    peers.open()
    peers.let_work()
    if is_lost:
        lose_outbox(north)
    north.program.noise = noise
    ask_again(peers, "north")
    assert (peers.outcome("north").result.refusal, north.program.calls) == (refusal, trainings)
    assert len({record.output.update.sha256 for record in north.records("sent")}) == 1
    peers.finish()
    assert len(peers.closed().updates) == 3


def test_metrics_with_noise_whose_masks_are_used_are_refused_before_they_are_charged(peers: Operator):
    north = peers.sites["north"]
    for site in peers.sites.values():
        site.allow({"max_example_epsilon": 8}, shares=["noisy_metrics"])
        site.join("")
    begin(peers, rounds=1)
    peers.play()
    peers.collect(1)
    lose_outbox(north)
    before = north.reads, north.records()[-1].spent
    ask_again(peers, "north")
    assert (peers.outcome("north").result.refusal, north.reads, north.records()[-1].spent) == ("repeated", *before)


def test_a_mask_never_covers_two_tallies(peers: Operator):
    north = peers.sites["north"]
    begin(peers, rounds=1)
    peers.play()
    peers.collect(1)
    lose_outbox(north)
    with np.load(north.folder / "patients.npz") as data:
        np.savez(north.folder / "patients.npz", x=-data["x"], y=data["y"])
    ask_again(peers, "north")
    assert peers.outcome("north").result.refusal == "repeated"


def test_one_site_cannot_be_made_to_train_from_another_state(peers: Operator):
    begin(peers, rounds=2, strategy={"name": "scaffold"})
    peers.play(1)
    peers.open(2)
    last = peers.rows.job("north", RUN).last_update
    change_work(peers, "north", last_update=last.model_copy(update={"sha256": "0" * 64}))
    change_work(peers, "south", last_update=None)
    west = peers.sites["west"]
    kept = {key: west.store.get(key) for key in west.store.keys(keys.STATES_PREFIX)}
    west.store.delete(list(west.store.versions(keys.STATES_PREFIX)))
    peers.let_work()
    assert [peers.outcome(site).result.refusal for site in SITES] == ["task", None, "failed"]
    for key, body in kept.items():
        west.store.put(key, body)
    peers.hand_out(2, "resumed")
    peers.let_work()
    with pytest.raises(MasksDiffer, match="than those of south"):
        peers.seal(2)


def test_descriptions_cannot_be_subtracted(peers: Operator, monkeypatch):
    for age, site in zip((30, 60, 70), peers.sites.values(), strict=True):
        (site.folder / "patients.npz").unlink()
        (site.folder / "rows.csv").write_text(
            "age,ill\n" + "".join(f"{age + row % 2},{row % 3}\n" for row in range(40))
        )

    def questions(*names: str) -> Questions:
        def let_work() -> None:
            for name in names:
                peers.sites[name].run(None)

        return Questions(peers.rows, peers.wake, None, "toy", names, seconds=600, pause=let_work)

    total = questions(*SITES).tally(AGES)
    assert (total[0], *total[-2:]) == (120, 40, 80)
    for name in SITES:
        (job,) = peers.rows.jobs_of(name)
        assert np.abs(np.frombuffer(base64.b64decode(job.outcome.result.tally.numbers), "<i8")).max() > 2**50
    with pytest.raises(SiteInvalid, match=r"north would refuse \(cohort"):
        questions("north", "south")
    with pytest.raises(SiteInvalid, match="answer only with masks"):
        Questions(peers.rows, peers.wake, None, "toy", [*SITES], seconds=600, pause=pytest.fail, is_masked=False)
    monkeypatch.setattr("edgetrain.operating.sites.asking.group_of", lambda *_: job.terms.masks.peers)
    for ask in (Questions.columns, lambda asked: asked.tally(AGES)):
        with pytest.raises(SitesFailed, match=r"north, south \(cohort"):
            ask(questions("north", "south"))

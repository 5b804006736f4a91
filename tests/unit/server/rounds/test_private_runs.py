"""Private runs, executed step by step with the toy task."""

import hashlib
import hmac
import json
import math

import dp_accounting
import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import PrivacyBudget, PublishModelRequest, ReservedRound
from edgetrain.errors import DataInvalid, InvalidRunInput, PrivacyBudgetSpent
from edgetrain.federated.privacy.noise import discrete_gaussian
from edgetrain.federated.privacy.private_sums import derive_seed
from edgetrain.federated.weights import decode
from edgetrain.server.rounds.publish_model import publish_model
from tests.helpers.rounds.federation import RUN, Federation
from tests.helpers.rounds.privacy import budget

PRIVATE = {"clip_norm": 0.5, "noise_multiplier": 1.0}
SECRET = bytes(range(32))


def plant(world, run_id=RUN):
    """A run uses an existing secret, so that two runs make the same draws."""
    world.runs.put_once(keys.noise_seed(run_id), SECRET)


def play(world, number=1):
    world.reserve(number)
    return world.play(number)


def reserved(world, number=1, run_id=RUN):
    return world.record(keys.round_privacy(run_id, number), ReservedRound)


@pytest.mark.parametrize(("rounds", "clip_norm"), [(1, 0.5), (2, 0.5), (1, 1e-6)])
def test_a_round_is_the_clipped_sum_with_noise_by_the_expected_number(federation, rounds, clip_norm):
    """Recompute the model from its objects and the secret.

    With a tiny norm, the noise that covers the rounding is visible.
    """
    plant(federation)
    position = federation.start(privacy={**PRIVATE, "clip_norm": clip_norm}, rounds=2)
    assert position.is_private
    for number in range(1, rounds + 1):
        assert play(federation, number).is_private
    closed = federation.closed(rounds)
    cohort = federation.cohort_record(rounds)
    scale = 2.0**cohort.number_format.fraction_bits
    total = np.zeros(8)
    for entry in closed.updates:
        delta = np.concatenate([part.ravel() for part in decode(federation.runs.get(entry.key)).values()])
        assert np.linalg.norm(delta.astype(np.float64)) <= clip_norm
        total += np.rint(delta.astype(np.float64) * scale)
    sigma = clip_norm * scale + math.sqrt(8) / 2
    total += discrete_gaussian(derive_seed(SECRET, "sum", rounds), 0, 8, sigma)
    base, following = (
        np.concatenate([part.ravel() for part in decode(federation.runs.get(pointer.key)).values()])
        for pointer in (closed.base, closed.next)
    )
    assert np.array_equal((base + total / (6 * scale)).astype(np.float32), following)


def test_updates_that_were_long_are_as_long_as_the_bound(federation):
    federation.start(privacy={"clip_norm": 0.01, "noise_multiplier": 1.0})
    play(federation)
    for entry in federation.closed().updates:
        delta = np.concatenate([part.ravel() for part in decode(federation.runs.get(entry.key)).values()])
        assert 0.00999 < np.linalg.norm(delta.astype(np.float64)) <= 0.01


def test_an_update_that_was_not_clipped_is_refused(federation):
    federation.start(privacy=PRIVATE, min_clients=1)
    plant(federation)
    federation.reserve()
    federation.select()
    first, *others = federation.cohort()
    federation.send(first, federation.update(first, 0.25))  # 0.25 in each of eight numbers: a norm of 0.71
    federation.train(others)
    for tile in federation.seal():
        federation.aggregate(tile)
    assert federation.refusals() == {first: "UpdateNormExceeded"}


def test_clients_report_no_loss_and_are_drawn_with_the_secret(federation):
    plant(federation)
    federation.start(privacy=PRIVATE, rounds=9)
    counts = [federation.reserve(number) for number in range(1, 10)]
    assert len(set(counts)) > 1, "how many is left to chance"
    assert 3 < np.mean(counts) < 9
    federation.select()
    federation.train(federation.cohort())
    assert federation.cohort() == reserved(federation).clients
    assert [receipt.loss for receipt in federation.receipts()] == [None] * counts[0]
    other = Federation(stores=federation.stores)
    other.start("other", privacy=PRIVATE)
    other.reserve(run_id="other")
    assert reserved(other, run_id="other").privacy.seed_sha256 != reserved(federation).privacy.seed_sha256


@pytest.mark.parametrize(("given", "expected"), [({}, 6), ({"cohort": {"lambda": 2, "device": 4}}, 2)])
def test_each_round_draws_the_functions_share_of_the_clients_with_the_secret(federation, given, expected):
    plant(federation)
    federation.start(privacy=PRIVATE, rounds=3, **given)
    for number in (1, 2, 3):
        federation.reserve(number)
        seed = derive_seed(SECRET, "clients", number)
        names = [f"client-{i:02d}" for i in range(10)]
        chances = {name: int.from_bytes(hmac.digest(seed, name.encode(), "sha256")) / 2**256 for name in names}
        assert reserved(federation, number).clients == tuple(name for name in names if chances[name] < expected / 10)


def test_the_count_that_moves_the_clip_norm_gets_secret_noise_in_each_round(federation):
    """All updates are longer than the norm, so the count without noise is minus half of their number
    (Andrew et al. 2021).
    """
    plant(federation)
    federation.start(privacy={**PRIVATE, "clip_norm": "adaptive"}, rounds=2, client={"learning_rate": 5})
    for number in (1, 2):
        play(federation, number)
        closed = federation.closed(number)
        norm = reserved(federation, number).privacy.clip_norm
        assert federation.tile(0, number).unclipped == 0
        noise = discrete_gaussian(derive_seed(SECRET, "count", number), 0, 1, 2 * 2.0**21)[0] / 2**21
        moved = norm * math.exp(-0.2 * (noise - len(closed.updates) / 2) / 6)
        assert closed.privacy.next_clip_norm == pytest.approx(moved, rel=1e-12)


@pytest.mark.parametrize(("where", "noise"), [("server", 3.0), ("client", 1.5)])
def test_a_round_has_the_runs_noise_and_is_charged_at_the_runs_delta(federation, where, noise):
    """A client's own noise counts half: two of its updates can be twice the clip norm apart."""
    federation.start(
        clients_per_round=10, privacy={"clip_norm": 1, "noise_multiplier": 3, "delta": 1e-8, "where": where}
    )
    federation.reserve()
    privacy = reserved(federation).privacy
    assert privacy.noise_multiplier == 3
    assert privacy.epsilon == pytest.approx(dp_accounting.get_epsilon_gaussian(noise, 1e-8), abs=2e-3)


def test_the_same_secret_gives_the_same_bytes(federation):
    models = set()
    for _ in range(2):
        world = Federation()
        world.stores.data.objects.update(federation.stores.data.objects)
        world.stores.models.objects.update(federation.stores.models.objects)
        plant(world)
        world.start(privacy={"clip_norm": "adaptive", "epsilon": 8.0}, rounds=2, strategy={"name": "fedadam"})
        play(world, 1)
        play(world, 2)
        assert world.closed(1).privacy.next_clip_norm == reserved(world, 2).privacy.clip_norm != 0.1
        assert reserved(world, 2).privacy.epsilon <= 8
        models.add(world.model(2))
    assert len(models) == 1


def test_a_round_without_drawn_clients_contains_only_noise(federation):
    """A model must not reveal that nobody took part."""
    federation.start(clients_per_round=1, privacy=PRIVATE, rounds=40)
    empty = next(number for number in range(1, 41) if not federation.reserve(number))
    if empty > 1:  # its base is the previous model
        key = keys.closed_round(RUN, empty - 1)
        model = {"key": keys.global_model(RUN, 0), "sha256": hashlib.sha256(federation.model(0)).hexdigest()}
        before = {"round": empty - 1, "base": model, "next": model, "updates": [], "refused": [], "examples": 0}
        before |= dict.fromkeys(("previous_sha256", "cohort_sha256", "sealed_sha256"), model["sha256"])
        federation.runs.put(key, json.dumps(before | {"train_loss": None, "started_at": 0, "closed_at": 0}).encode())
    federation.select(empty)
    assert federation.seal(empty) == ()
    federation.close(empty)
    assert federation.closed(empty).updates == ()
    assert federation.model(empty) != federation.model(0)


def test_clients_can_add_the_noise_themselves(federation):
    federation.start(privacy={**PRIVATE, "where": "client"})
    play(federation)
    norms = [
        np.linalg.norm(np.concatenate([part.ravel() for part in decode(federation.runs.get(entry.key)).values()]))
        for entry in federation.closed().updates
    ]
    assert max(norms) > 0.5
    private = reserved(federation).privacy
    # The server sees individual updates: neither the draw nor other updates hide them.
    assert private.epsilon > 5


# --- the budget


def test_a_round_takes_its_share_once(federation):
    federation.start(privacy=PRIVATE, rounds=3)
    for _ in range(3):
        federation.reserve(1)
    federation.runs.objects.pop(keys.round_privacy(RUN, 1))  # the function ended before it wrote this
    federation.reserve(1)
    (share,) = federation.state_table.privacy_budget("toy").runs
    assert (share.rounds, share.noise_multiplier, share.sampling_probability) == (1, 1.0, 0.6)
    federation.reserve(2)
    assert [share.rounds for share in federation.state_table.privacy_budget("toy").runs] == [2]


def test_no_run_begins_without_room_for_its_rounds(federation):
    budget(federation, 6.0)
    federation.start(privacy=PRIVATE, rounds=10)
    with pytest.raises(
        PrivacyBudgetSpent, match=r"10 rounds of run 'run-1' .* epsilon 1\d.*budget is 6, of which 0 is"
    ):
        federation.reserve()
    assert federation.state_table.privacy_budget("toy").runs == ()


def test_runs_share_a_budget(federation):
    budget(federation, 5.0)
    federation.start(privacy=PRIVATE, rounds=1)
    federation.reserve()
    federation.start("second", privacy=PRIVATE, rounds=1)
    with pytest.raises(PrivacyBudgetSpent, match=r"1 rounds? of run 'second'"):
        federation.reserve(run_id="second")
    budget(federation, None)
    assert federation.reserve(run_id="second") >= 0


def test_a_run_that_gets_more_rounds_stays_within_its_epsilon(federation):
    federation.start(privacy={"clip_norm": 1.0, "epsilon": 5.0}, rounds=2)
    for number in (1, 2):
        federation.reserve(number)
    assert 4.9 < reserved(federation, 2).privacy.epsilon <= 5.0
    with pytest.raises(PrivacyBudgetSpent, match="round 3 would bring run 'run-1' to epsilon"):
        federation.reserve(3)


def test_data_with_a_budget_are_for_private_runs(federation):
    budget(federation, 3.0)
    with pytest.raises(InvalidRunInput, match=r"have a privacy budget \(epsilon 3\): expected privacy"):
        federation.start()


def test_a_run_without_privacy_does_not_resume_on_data_with_a_budget(federation):
    federation.start(rounds=1)
    federation.play(1)
    publish_model(federation.stores, PublishModelRequest(run_id=RUN))
    budget(federation, 3.0)
    assert not federation.start("again", run_id=RUN, rounds=1).more_rounds
    with pytest.raises(InvalidRunInput, match="have a privacy budget"):
        federation.start("more", run_id=RUN, rounds=2)
    assert federation.state_table.run(RUN).rounds == 1


def test_another_secret_than_the_run_began_with_is_noticed(federation):
    federation.start(privacy=PRIVATE, rounds=2)
    federation.reserve(1)
    federation.runs.objects[keys.noise_seed(RUN)] = [SECRET]
    with pytest.raises(DataInvalid, match="noise/seed has the SHA-256"):
        federation.reserve(2)


def test_a_delta_that_promises_nothing(federation):
    with pytest.raises(InvalidRunInput, match=r"privacy\.delta is 0\.1: expected less than 1 / 10"):
        federation.start(privacy={**PRIVATE, "delta": 0.1})


def test_a_budget_of_an_earlier_version_reads():
    assert PrivacyBudget.model_validate_json('{"task": "toy"}').epsilon is None

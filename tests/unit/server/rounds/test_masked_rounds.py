"""Rounds with secure aggregation give the same models, from updates that cannot be read."""

import math
from dataclasses import replace

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.common.p256 import new_key
from edgetrain.contracts import KeeperTerms, RunRecord
from edgetrain.errors import InvalidRunInput, QuorumNotReached
from edgetrain.federated import headers, weights
from edgetrain.federated.headers import MemorySource
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.federated.privacy.noise import discrete_gaussian
from edgetrain.federated.privacy.norm_limits import compute_noise_deviation
from edgetrain.federated.privacy.private_sums import derive_seed
from edgetrain.federated.protocol.terms import make_round_terms
from edgetrain.server.rounds.verification.verify_run import verify_run
from tests.helpers.fakes.programs import CENTRED, CentredProgram, ToyPrograms
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program
from tests.helpers.rounds.privacy import world


@pytest.fixture
def masked() -> Federation:
    made = world()
    put_program(made.stores)
    return made


@pytest.mark.parametrize("weighting", ["examples", "uniform"])
@pytest.mark.parametrize(("bound", "size"), [(8.0, 6), (2.0**18, 8)])
def test_masks_change_no_bit_of_the_model(weighting, bound, size):
    """With the larger bound, the sum of six updates does not fit into 48 bits."""
    models = {}
    for secure in (False, True):
        made = world()
        put_program(made.stores)
        given = {"max_abs_delta": bound, "max_examples": 16, "strategy": {"name": "fedavgm", "weighting": weighting}}
        made.start(rounds=2, updates_per_tile=4, secure_aggregation=secure, **given)
        made.play(1)
        made.play(2)
        models[secure] = made.model(1), made.model(2)
        assert made.cohort_record().number_format.masked_bytes == (size if secure else None)
    assert models[True] == models[False]


def plain_model(clients=None, **given) -> bytes:
    """Return the model of a first round without masks, in which these clients train; by default all."""
    plain = Federation()
    put_data(plain.stores, clients=10)
    put_program(plain.stores)
    plain.start(**given)
    plain.select()
    plain.train(clients or plain.cohort())
    for tile in plain.seal():
        plain.aggregate(tile)
    plain.close()
    return plain.model()


def test_a_model_larger_than_a_block_and_than_an_answer_of_the_keeper_is_unmasked(masked, monkeypatch):
    monkeypatch.setattr("edgetrain.federated.masking.updates.BLOCK", 4)
    monkeypatch.setattr("edgetrain.limits.MASKS_AT_ONCE", 3)
    masked.start(secure_aggregation=True)
    masked.play()
    assert masked.model() == plain_model()


def test_statistics_are_masked_too():
    models = []
    for secure in (False, True):
        made = world(programs=ToyPrograms(CentredProgram()))
        put_program(made.stores, made=CENTRED)
        made.start(secure_aggregation=secure, max_abs_delta=2.0**-6, client={"learning_rate": 1e-3})
        made.play()
        if not secure:
            wholes = np.frombuffer(made.runs.get(keys.partial_sum(RUN, 1, 0)), "<i8")[-3:]
            assert wholes.any(), "the means change by more than weights may"
        models.append(made.model())
    assert models[0] == models[1]


def test_a_masked_update_reveals_nothing_about_its_numbers(masked):
    """Two clients with the same update send different bytes, which are distributed like random ones."""
    masked.start(secure_aggregation=True)
    masked.select()
    masked.train(masked.cohort())
    sent = [weights.decode(masked.runs.get(keys.update(RUN, 1, client))) for client in masked.cohort()]
    assert {name for arrays in sent for name in arrays} == {"masked"}
    bits = np.unpackbits(np.concatenate([arrays["masked"] for arrays in sent]))
    assert abs(bits.mean() - 0.5) < 5 * 0.5 / np.sqrt(len(bits))


def test_who_drops_out_before_the_seal_costs_nothing(masked):
    masked.start(secure_aggregation=True)
    masked.select()
    *others, gone = masked.cohort()
    masked.train(others)
    for tile in masked.seal():
        masked.aggregate(tile)
    assert masked.close()["updates"] == 5
    assert gone not in masked.sealed().seeds
    assert masked.model() == plain_model(others)


def test_updates_without_a_seed_for_the_keeper_are_refused(masked):
    masked.start(secure_aggregation=True, min_clients=3)
    masked.select()
    plain, odd, strange, *others = masked.cohort()
    masked.train([strange, *others])
    masked.send(plain, masked.update(plain))
    # This is the seed of another client's mask, which is bound to that client.
    body = masked.runs.get(keys.update(RUN, 1, strange))
    seed = headers.read_header(MemorySource(body)).metadata["mask_seed"]
    masked.send(odd, weights.encode(weights.decode(body), masked.metadata(odd, mask_seed=seed)))
    masked.seal()
    assert masked.refusals() == {plain: "UpdateSeedUnreadable", odd: "UpdateSeedUnreadable"}
    masked.aggregate()
    assert masked.close()["updates"] == 4


@pytest.mark.parametrize(("error", "is_sealed"), [("UpdateTruncated", False), ("UpdateForAnotherRound", True)])
def test_a_refused_update_is_in_neither_sum(masked, error, is_sealed):
    """Its seed is valid, but its bytes are not: the seal or the tile refuses it,
    and the keeper is not asked for its mask.
    """
    masked.start(secure_aggregation=True, min_clients=3)
    masked.select()
    bad, *others = masked.cohort()
    masked.train(masked.cohort())
    body = masked.runs.get(keys.update(RUN, 1, bad))
    masked.state_table.receipt_rows.pop((RUN, 1, bad))
    metadata = {**headers.read_header(MemorySource(body)).metadata, "base_sha256": "0" * 64}
    masked.send(bad, weights.encode(weights.decode(body), metadata) if is_sealed else body[:-6])
    masked.seal()
    assert (bad in masked.sealed().seeds) == is_sealed
    masked.aggregate()
    masked.close()
    assert masked.refusals() == {bad: error}
    assert [update.client for update in masked.closed().updates] == others
    assert masked.model() == plain_model(others, min_clients=3)


def test_a_masked_run_is_verified(masked):
    masked.start(rounds=2, updates_per_tile=2, secure_aggregation=True)
    masked.play(1)
    masked.play(2)
    verdict = verify_run(masked.runs, masked.stores.models, RUN)
    assert verdict.verified
    masked.runs.objects[keys.mask_sum(RUN, 1)][-1] = b"x" * len(masked.runs.get(keys.mask_sum(RUN, 1)))
    found = verify_run(masked.runs, masked.stores.models, RUN).findings
    assert [(finding.code, finding.key) for finding in found] == [("altered", keys.mask_sum(RUN, 1))]


def test_what_a_run_with_masks_cannot_have(federation, masked):
    with pytest.raises(InvalidRunInput, match="no mask keeper is deployed"):
        federation.start(secure_aggregation=True)
    with pytest.raises(InvalidRunInput, match="min_clients is 1: expected 2 or more with secure_aggregation"):
        masked.start(secure_aggregation=True, min_clients=1)
    masked.start()
    assert "masks" not in masked.runs.get(keys.run_record(RUN)).decode()
    assert "secure" not in masked.runs.get(keys.run_record(RUN)).decode()


def test_the_quorum_counts_clients_with_valid_seeds(masked):
    masked.start(secure_aggregation=True, min_clients=6)
    masked.select()
    first, *others = masked.cohort()
    masked.train(others)
    masked.send(first, masked.update(first))
    for tile in masked.seal():
        masked.aggregate(tile)
    with pytest.raises(QuorumNotReached, match="UpdateSeedUnreadable"):
        masked.close()


PRIVATE = {"clip_norm": 0.5, "noise_multiplier": 1.0}
SECRET = bytes(range(32))


def play_in_private(**given) -> Federation:
    """Play a private round of always the same six clients."""
    made = world()
    put_program(made.stores)
    made.runs.put_once(keys.noise_seed(RUN), SECRET)
    made.start(privacy=PRIVATE, **given)
    made.reserve()
    made.play()
    return made


def test_the_keeper_adds_the_noise_of_a_private_round():
    plain = play_in_private()
    masked = play_in_private(secure_aggregation=True)
    assert masked.closed().updates[0].client == plain.closed().updates[0].client
    scale = 2.0 ** plain.cohort_record().number_format.fraction_bits
    sums = []
    for made in (plain, masked):
        base, following = (
            np.concatenate(
                [part.ravel() for part in weights.decode(made.runs.get(pointer.key)).values()], dtype=np.float64
            )
            for pointer in (made.closed().base, made.closed().next)
        )
        sums.append((following - base) * 6 * scale)
    known = discrete_gaussian(
        derive_seed(SECRET, "sum", 1), 0, 8, compute_noise_deviation(0.5, 1.0, plain.cohort_record().number_format, 8)
    )
    of_keeper = sums[1] - (sums[0] - known)
    sigma = masked.cohort_record().number_format.masked_noise
    assert 0.2 * sigma < np.abs(of_keeper).max() < 10 * sigma
    assert abs(np.corrcoef(of_keeper, known)[0, 1]) < 0.999, "it is not the service's own"


def test_the_keeper_is_asked_for_the_runs_noise(masked):
    masked.start(secure_aggregation=True, privacy={"clip_norm": 0.25, "noise_multiplier": 3.0}, clients_per_round=10)
    masked.reserve()
    masked.select()
    form = masked.cohort_record().number_format
    assert form.masked_noise == math.ceil(3 * (0.25 * 2**form.fraction_bits + math.sqrt(8) / 2))


def test_a_private_run_with_masks_is_verified_without_any_secret():
    made = play_in_private(secure_aggregation=True)
    verdict = verify_run(made.runs, made.stores.models, RUN)
    assert verdict.verified
    assert not any(round_verdict.is_summed for round_verdict in verdict.rounds), (
        "the model was made again, and not only the sums"
    )


def test_what_a_private_run_with_masks_cannot_have(masked):
    private = {"secure_aggregation": True, "privacy": PRIVATE}
    with pytest.raises(InvalidRunInput, match="clip_norm is 'adaptive': expected a number with secure_aggregation"):
        masked.start(**private | {"privacy": {"noise_multiplier": 1.0}})
    with pytest.raises(InvalidRunInput, match="min_clients is 1: expected 2 or more"):
        masked.start(**private, min_clients=1)
    centred = world(programs=ToyPrograms(CentredProgram()))
    put_program(centred.stores, made=CENTRED)
    with pytest.raises(InvalidRunInput, match="BatchNormalization"):
        centred.start(**private)


def test_a_private_round_with_masks_needs_two_clients(masked):
    masked.start(secure_aggregation=True, privacy=PRIVATE)
    masked.reserve()
    masked.select()
    masked.train(masked.cohort()[:1])
    with pytest.raises(QuorumNotReached):
        masked.seal()


# --- the keeper's terms


def with_smallest_cohort(fewest: int) -> Federation:
    made = world(Keeper(new_key(), MemoryAnswers(), fewest))
    put_program(made.stores)
    return made


@pytest.mark.parametrize("given", [{"clients_per_round": 5}, {"min_clients": 5}])
def test_a_run_below_the_smallest_cohort_is_refused_at_its_start(given):
    made = with_smallest_cohort(6)
    with pytest.raises(InvalidRunInput, match=f"{next(iter(given))} is 5: expected 6 or more .* keeper's owner"):
        made.start(secure_aggregation=True, **given)
    assert keys.run_record(RUN) not in made.runs


def test_a_round_below_the_smallest_cohort_stays_open():
    made = with_smallest_cohort(6)
    made.start(secure_aggregation=True)
    made.select()
    made.train(made.cohort()[:5])
    with pytest.raises(QuorumNotReached, match="5 updates were accepted, min_clients is 6"):
        made.seal()
    made.play()
    assert len(made.closed().updates) == 6


class FirstKeeper(Keeper):
    """A keeper that knows only the first version of contexts, and refuses the fields of the second."""

    def terms(self):
        return KeeperTerms.model_validate({"key": self.key()})

    def unreadable(self, question):
        assert not {"version", "masked_bytes"} & question.model_dump().keys()
        return super().unreadable(question)

    def masks(self, question):
        assert "version" not in question.model_dump()
        return super().masks(question)


def test_a_run_keeps_the_context_with_which_it_began():
    key = new_key()
    earlier = world(FirstKeeper(key, MemoryAnswers()))
    later = world()
    for made in (earlier, later):
        put_program(made.stores)
        made.start(secure_aggregation=True, rounds=2)
        made.play(1)
        made.select(2)
        made.train(made.cohort(2)[:3], 2)
    earlier.stores = replace(earlier.stores, keeper=Keeper(key, MemoryAnswers()))
    versions = []
    for made in (earlier, later):
        made.start("again", run_id=RUN, secure_aggregation=True, rounds=2)
        made.play(2)
        assert verify_run(made.runs, made.stores.models, RUN).verified
        versions.append(
            make_round_terms(made.record(keys.run_record(RUN), RunRecord), made.cohort_record()).masks.version
        )
    assert earlier.model(2) == later.model(2)
    assert versions == [1, 2]

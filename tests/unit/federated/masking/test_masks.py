"""Masked numbers, sealed seeds, and a keeper that answers one question for each round."""

import base64

import numpy as np
import pytest
from cryptography.hazmat.primitives.asymmetric import ec
from hypothesis import given
from hypothesis import strategies as st
from pydantic import ValidationError

from edgetrain.common.p256 import new_key
from edgetrain.contracts import SeedsQuestion, SumQuestion
from edgetrain.errors import MasksRefused
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.federated.masking.ring import pack_elements, sign_extend, view_elements
from edgetrain.federated.masking.seeds import encode_context, encode_public_key, open_seed, seal_seed
from edgetrain.federated.masking.streams import expand_seed

KEY = new_key()
SEED = bytes(range(32))
CONTEXT = {"run_id": "run-1", "round": 3, "nonce": "ab" * 16, "fewest": 2, "version": 2, "masked_bytes": 8}


@given(st.lists(st.integers(-(2**47), 2**47 - 1)), st.sampled_from([6, 8]))
def test_numbers_come_back_from_their_bytes(numbers, size):
    given_ones = np.array(numbers, np.int64)
    raw = pack_elements(given_ones.view(np.uint64), size).tobytes()
    assert len(raw) == size * len(numbers)
    assert sign_extend(view_elements(raw + b"??", len(numbers), size).copy(), size).tolist() == numbers


def test_a_mask_is_aes_256_in_counter_mode():
    """Return two blocks from McGrew and Viega's test case 13 for GCM, whose key is zeros:
    H is block 0, and the tag is block 1.
    """
    blocks = "dc95c078a2408989ad48a21492842087530f8afbc74536b9a963b4f1c4cb738b"
    assert expand_seed(bytes(32), 0, 4, 8).tobytes().hex() == blocks
    assert pack_elements(expand_seed(bytes(32), 0, 5, 6), 6).tobytes().hex() == blocks[:60]


@pytest.mark.parametrize("size", [6, 8])
@pytest.mark.parametrize(("first", "count"), [(0, 1), (1, 5), (7, 30), (99, 1)])
def test_any_part_of_a_mask_can_be_had(size, first, count):
    whole = expand_seed(SEED, 0, 100, size)
    assert expand_seed(SEED, first, count, size).tolist() == whole[first : first + count].tolist()


def sealed(client, seed=SEED, key=KEY, **changed):
    question = SeedsQuestion(**{**CONTEXT, **changed}, seeds={})
    context = encode_context(question, question.run_id, question.round, client, question.masked_bytes, question.noise)
    return seal_seed(seed, encode_public_key(key), context)


def test_a_seed_is_opened_only_in_its_own_context():
    context = encode_context(SeedsQuestion(**CONTEXT, seeds={}), "run-1", 3, "a", 8, None)
    assert open_seed(sealed("a"), KEY, context) == SEED
    assert open_seed(sealed("a"), new_key(), context) is None
    others = [
        sealed("b"),
        *(sealed("a", **changes) for changes in ({"run_id": "r"}, {"round": 4}, {"nonce": "cd" * 16})),
    ]
    assert [open_seed(box, KEY, context) for box in [*others, sealed("a", fewest=3), sealed("a", seed=b"short")]] == [
        None
    ] * 6


def test_a_sealed_seed_is_hpke():
    """RFC 9180, A.3.1: the recipient's key, the sender's message, and its content.

    The vector has additional data, which we do not use, so the test calls the library's function for them.
    """
    from cryptography.hazmat.bindings._rust import openssl

    from edgetrain.federated.masking.seeds import SUITE

    recipient = ec.derive_private_key(
        0xF3CE7FDAE57E1A310D87F1EBBDE6F328BE0A99CDBCADF4D6589CF29DE4B8FFD2, ec.SECP256R1()
    )
    sent = bytes.fromhex(
        "04a92719c6195d5085104f469a8b9814d5838ff72b60501e2c4466e5e67b325ac98536d7b61a1af4b78e5b7f951c0900be863c403ce65c9bfcb9382657222d18c4"
        "5ad590bb8baa577f8619db35a36311226a896e7342a6d836d8b7bcd2f20b6c7f9076ac232e3ab2523f39513434"
    )
    info = bytes.fromhex("4f6465206f6e2061204772656369616e2055726e")
    opened = openssl.hpke._decrypt_with_aad(SUITE, sent, recipient, info, b"Count-0")
    assert opened == b"Beauty is truth, truth beauty"


def question(seeds, **changed):
    return SumQuestion(**{**CONTEXT, "first": 0, "count": 10, **changed}, seeds=seeds)


def test_the_keeper_sums_the_masks():
    keeper = Keeper(KEY, MemoryAnswers())
    seeds = {"a": sealed("a"), "b": sealed("b", bytes(32))}
    expected = expand_seed(SEED, 5, 3, 8) + expand_seed(bytes(32), 5, 3, 8)
    assert keeper.masks(question(seeds, first=5, count=3)) == expected.tobytes()


def test_the_keeper_answers_a_round_for_one_list_of_clients():
    keeper = Keeper(KEY, MemoryAnswers())
    three = {client: sealed(client) for client in "abc"}
    first = keeper.masks(question(three))
    assert keeper.masks(question(dict(reversed(three.items())))) == first, "asked again"
    two = {client: three[client] for client in "ab"}
    narrow = {client: sealed(client, masked_bytes=6) for client in "abc"}
    for other in (question(two), question(narrow, masked_bytes=6)):
        with pytest.raises(MasksRefused, match="was already summed for other clients"):
            keeper.masks(other)
    with pytest.raises(MasksRefused, match="3 seeds cannot be decrypted"):
        keeper.masks(question(three, round=4))


@pytest.mark.parametrize("fewest", [2, 3])
def test_the_keeper_refuses_sums_of_too_few_clients(fewest):
    seeds = {client: sealed(client, fewest=fewest) for client in "ab"[: fewest - 1]}
    with pytest.raises(MasksRefused, match=f"expected at least {fewest}"):
        Keeper(KEY, MemoryAnswers()).masks(question(seeds, fewest=fewest))


def test_seeds_cannot_be_opened_for_fewer_clients_than_agreed():
    seeds = {client: sealed(client, fewest=3) for client in "ab"}
    with pytest.raises(MasksRefused, match="2 seeds cannot be decrypted"):
        Keeper(KEY, MemoryAnswers()).masks(question(seeds, fewest=2))


def test_the_keeper_names_clients_with_unreadable_seeds():
    rubbish = base64.b64encode(b"x" * 113).decode()
    asked = SeedsQuestion(**CONTEXT, seeds={"a": sealed("a"), "b": rubbish, "c": sealed("a")})
    assert Keeper(KEY, MemoryAnswers()).unreadable(asked) == ("b", "c")


def test_the_keeper_leaves_the_noise_that_clients_were_promised_in_the_sum():
    keeper = Keeper(KEY, MemoryAnswers())
    count = 20_000
    sigma = 2**40
    noise = {}
    for nonce in ("ab" * 16, "cd" * 16):
        seeds = {client: sealed(client, nonce=nonce, noise=sigma) for client in "ab"}
        asked = question(seeds, nonce=nonce, noise=sigma, count=count)
        answer = np.frombuffer(keeper.masks(asked), "<u8")
        assert keeper.masks(asked) == answer.tobytes(), "asked again"
        part = question(seeds, nonce=nonce, noise=sigma, first=7_000, count=100)
        assert keeper.masks(part) == answer[7_000:7_100].tobytes()
        noise[nonce] = (2 * expand_seed(SEED, 0, count, 8) - answer).view(np.int64).astype(np.float64)
    one, other = noise.values()
    assert 0.97 < np.std(one) / sigma < 1.03
    assert abs(np.corrcoef(one, other)[0, 1]) < 0.05


@pytest.mark.parametrize("asked", [None, 5])
def test_who_asks_for_less_noise_than_the_clients_were_promised_finds_their_seeds_closed(asked):
    seeds = {client: sealed(client, noise=2**40) for client in "ab"}
    with pytest.raises(MasksRefused, match="2 seeds cannot be decrypted"):
        Keeper(KEY, MemoryAnswers()).masks(question(seeds, noise=asked))


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        ({"version": 1}, "edgetrain mask/{}/run-1/3/a/2"),
        ({"version": 1, "noise": 77}, "edgetrain mask/{}/run-1/3/a/2/77"),
        ({}, "edgetrain mask/{}/run-1/3/a/2"),  # an earlier client in a new run
        ({"masked_bytes": 6}, "edgetrain mask 2/{}/run-1/3/a/2/6/0"),
        ({"noise": 77}, "edgetrain mask 2/{}/run-1/3/a/2/8/77"),
    ],
)
def test_the_keeper_opens_seeds_in_the_documented_contexts(changed, expected):
    seeds = {"a": seal_seed(SEED, encode_public_key(KEY), expected.format(CONTEXT["nonce"]).encode())}
    assert Keeper(KEY, MemoryAnswers()).unreadable(SeedsQuestion(**CONTEXT | changed, seeds=seeds)) == ()


@pytest.mark.parametrize("asked", [{"masked_bytes": 6}, {"masked_bytes": 6, "version": 1}, {"version": 1}])
def test_seeds_cannot_be_opened_for_another_width_or_version(asked):
    seeds = {client: sealed(client) for client in "ab"}
    with pytest.raises(MasksRefused, match="2 seeds cannot be decrypted"):
        Keeper(KEY, MemoryAnswers()).masks(question(seeds, **asked))


@pytest.mark.parametrize("version", [1, 2])
def test_the_keeper_adds_noise_only_to_numbers_of_eight_bytes(version):
    keeper = Keeper(KEY, MemoryAnswers())
    narrow = {"version": version, "noise": 2**40, "masked_bytes": 6}
    with pytest.raises(MasksRefused, match="noise was requested for numbers of 6 bytes: expected 8"):
        keeper.masks(question({client: sealed(client, **narrow) for client in "ab"}, **narrow))
    wide = narrow | {"masked_bytes": 8}
    assert len(keeper.masks(question({client: sealed(client, **wide) for client in "ab"}, **wide))) == 80


@pytest.mark.parametrize("changed", [{"nonce": "ab" * 16 + "/run-1"}, {"masked_bytes": None}])
def test_a_question_cannot_shift_or_omit_the_parts_of_a_context(changed):
    with pytest.raises(ValidationError, match=next(iter(changed))):
        SeedsQuestion(**CONTEXT | changed, seeds={})


def test_the_smallest_cohort_of_the_owner_holds_whatever_the_question_says():
    keeper = Keeper(KEY, MemoryAnswers(), fewest=4)
    seeds = {client: sealed(client) for client in "abcd"}
    with pytest.raises(MasksRefused, match="the masks of 3 clients were requested: expected at least 4"):
        keeper.masks(question({client: seeds[client] for client in "abc"}))
    assert len(keeper.masks(question(seeds))) == 80

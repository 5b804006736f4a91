"""A device with its own limit: which noise it trusts, what it charges, and that nothing leaves without a charge."""

import re
import time
from typing import Any

import numpy as np
import pytest

from edgetrain.clients.device.starting import open_training
from edgetrain.clients.device.terms import terms_of_options
from edgetrain.clients.device.training import Trainer
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.common.p256 import new_key
from edgetrain.contracts import ClientPrivacy, ClientSettings, PrivacySettings, RunInput, Ticket, Uses
from edgetrain.errors import ApiUnavailable, DataInvalid
from edgetrain.federated import headers, weights
from edgetrain.federated.headers import MemorySource
from edgetrain.federated.masking.seeds import encode_public_key
from edgetrain.federated.privacy.accounting import compute_epsilon, plan_share
from edgetrain.storage.folder import FolderStore
from tests.helpers.devices.machines import Client
from tests.helpers.devices.station import Station
from tests.helpers.devices.terms import KEEPER, KEPT, MASKS, NOISY, OWN
from tests.helpers.fakes.programs import SPEC


def limited(client: Client, epsilon: float = 3.0, **more: Any) -> Trainer:
    return client.start(max_epsilon=epsilon, **more)


def releases(client: Client) -> list[str]:
    """Return the SHA-256 of the updates that the device's own audit log has."""
    records = AuditLog(FolderStore(client.folder / "device")).records()
    return [record.output.update.sha256 for record in records if record.event == "sent"]


def noisy(**changes: Any) -> dict[str, Any]:
    return {"number_format": NOISY.model_copy(update=changes)}


# --- what a private round is told


@pytest.mark.parametrize("terms", [OWN, KEPT, OWN | {"privacy": ClientPrivacy(clip_norm=0.5)}])
def test_a_private_round_learns_neither_examples_nor_loss_nor_seconds(client: Client, terms: dict[str, Any]):
    done = client.start().take_part(client.cloud.open_round(**terms))
    assert (done.state, done.num_examples) == ("counted", 9)
    assert {(offer.num_examples, offer.loss, offer.seconds) for offer in client.cloud.offers} == {(1, None, None)}
    assert headers.read_header(MemorySource(client.cloud.counted[0])).metadata["num_examples"] == "1"


def test_a_round_that_protects_examples_learns_their_number_but_no_seconds(client: Client):
    privacy = {"clip_norm": 1, "noise_multiplier": 1, "sampling_rate": 0.5}
    client.start().take_part(client.cloud.open_round(settings=ClientSettings(steps=2, example_privacy=privacy)))
    assert {(offer.num_examples, offer.seconds) for offer in client.cloud.offers} == {(9, None)}


def test_the_noise_does_not_follow_from_the_ticket(client: Client):
    for _ in range(2):
        client.start().take_part(client.cloud.open_round(**OWN))
    one, other = (weights.decode(update)["kernel"] for update in client.cloud.counted)
    assert (one != other).all()


def test_an_infinite_update_is_not_sent_unclipped(client: Client):
    client.program.noise = float("inf")
    done = client.start().take_part(client.cloud.open_round(**OWN))
    assert (done.state, client.cloud.offers) == ("refused", [])
    assert "infinite" in done.reason


@pytest.mark.parametrize(("limit", "examples"), [(None, "9"), (3.0, "1")])
def test_with_a_limit_the_check_in_has_no_number_of_examples(client: Client, limit: float | None, examples: str):
    given: dict[str, Any] = {"once": True, "also_answers": False, "http": client.cloud, "tell": print, "say": print}
    client.cloud.now = time.time()
    terms = terms_of_options("toy", max_epsilon=limit)
    with open_training(client.folder / "device", client.folder / "data", terms, **given) as take_part:
        take_part()
    assert [query["examples"] for query in client.cloud.queries] == [examples]


# --- the noise that it trusts


@pytest.mark.parametrize(
    ("terms", "keeper", "message"),
    [
        ({}, None, 'adds no noise that hides a whole client.*privacy.where "client"'),
        (OWN | {"privacy": ClientPrivacy(clip_norm=0.5)}, None, "the service adds the run's noise.*--mask-keeper"),
        (KEPT, None, "has not pinned it.*--mask-keeper"),
        (KEPT, encode_public_key(new_key()), "for another keeper than --mask-keeper"),
        (KEPT | noisy(masked_noise=None), KEEPER, "the service adds the run's noise"),
        (KEPT | noisy(masked_bytes=6), KEEPER, "numbers of 8 bytes"),
        (KEPT | {"masks": MASKS.model_copy(update={"version": 1})}, KEEPER, "an upgraded mask keeper"),
        (KEPT | noisy(masked_noise=2**20), KEEPER, "one round of this run costs epsilon 6.* more noise"),
        (KEPT | noisy(masked_noise=15, fraction_bits=1), KEEPER, "does not fit the run's number format"),
        (KEPT | noisy(fraction_bits=5000), KEEPER, "5000 fraction bits"),
        (OWN | {"privacy": ClientPrivacy(clip_norm=1e300, noise_multiplier=1e-300)}, None, "does not fit"),
        (OWN | {"privacy": ClientPrivacy(clip_norm=0.5, noise_multiplier=0.3)}, None, "costs epsilon 49.9, more than"),
        (OWN | {"norm_statistics": "average"}, None, "norm_statistics average, which its noise does not cover"),
        (OWN | {"max_update_norm": 5.0}, None, "max_update_norm, which"),
        (
            OWN | {"settings": SPEC.client.changed({"optimizer": "adam", "shared_moments": True})},
            None,
            "shared_moments",
        ),
    ],
)
def test_other_tickets_are_declined(client: Client, terms: dict[str, Any], keeper: str | None, message: str):
    done = limited(client, mask_keeper=keeper).take_part(client.cloud.open_round(**terms))
    assert (done.state, done.is_last) == ("refused", False)
    assert re.search(message, done.reason), done.reason
    assert (client.program.calls, client.cloud.offers, releases(client)) == (0, [], [])


@pytest.mark.parametrize(("terms", "keeper"), [(OWN, None), (KEPT, KEEPER)])
def test_rounds_are_charged_as_the_accountant_does_until_the_limit(client: Client, terms: dict[str, Any], keeper: str):
    done = [limited(client, mask_keeper=keeper).take_part(client.cloud.open_round(n, **terms)) for n in (1, 2, 3)]
    assert [(one.state, one.is_last) for one in done] == [("counted", False), ("counted", True), ("refused", True)]
    settings = PrivacySettings(clip_norm=0.5, noise_multiplier=4.0, where="client")
    runs = (RunInput(task="toy", rounds=rounds, privacy=settings) for rounds in (2, 3))
    two, three = (compute_epsilon(Uses(runs=(plan_share("run", run, 10),)), 1e-5) for run in runs)
    assert done[2].notes == [f"this device has spent epsilon {two:.3g} of 3 at delta 1e-05, in 2 updates"]
    assert f"epsilon to {three:.3g}, and --max-epsilon is 3" in done[2].reason
    assert (len(client.cloud.counted), client.program.calls) == (2, 2)


def test_two_updates_never_share_the_noise_of_one_sum(client: Client):
    trainer = limited(client, 100, mask_keeper=KEEPER)
    assert trainer.take_part(client.cloud.open_round(**KEPT)).state == "counted"
    done = trainer.take_part(client.cloud.open_round(**KEPT, ticket="x" * 43, client="other"))
    assert (done.state, len(client.cloud.counted)) == ("refused", 1)
    assert "the keeper's noise covers only one" in done.reason


@pytest.mark.parametrize(
    ("terms", "keeper", "noise"), [(OWN, None, float("nan")), (KEPT | {"max_update_norm": 1e-6}, KEEPER, 0.0)]
)
def test_a_failed_training_looks_like_any_other(client: Client, terms: dict[str, Any], keeper: str, noise: float):
    client.program.noise = noise
    done = limited(client, mask_keeper=keeper).take_part(client.cloud.open_round(**terms))
    assert (done.state, len(releases(client))) == ("counted", 1)
    assert "zeros with noise, because the training failed" in done.notes[0]
    assert all(np.isfinite(part).all() and part.any() for part in weights.decode(client.cloud.counted[0]).values())


def test_an_example_that_the_model_cannot_take_is_not_revealed(client: Client):
    def refuse(_call: int) -> None:
        raise DataInvalid("an id is out of range")

    client.program.fault = refuse
    done = limited(client).take_part(client.cloud.open_round(**OWN))
    assert (done.state, len(releases(client))) == ("counted", 1)
    assert done.notes[0] == "The update is zeros with noise, because the training failed: an id is out of range"


def test_it_stops_at_the_limit(client: Client):
    station = Station(client)
    client.cloud.open_round(**OWN)
    station.start(max_epsilon=2.5).run()
    assert ([done.state for done in station.contributions], station.slept) == (["counted"], [])
    assert "epsilon 1.99 of 2.5" in station.messages[0]
    assert "this device stops training" in station.messages[1]


# --- the ledger


def interrupted(client: Client) -> Ticket:
    """Charge an update whose upload fails."""
    ticket = client.cloud.open_round(**OWN)
    client.cloud.faults["PUT update"] = [ApiUnavailable("nothing answers")] * 100
    assert limited(client).take_part(ticket).state == "late"
    client.cloud.faults.clear()
    return ticket


def test_a_repeated_ticket_gets_the_same_update_without_another_charge(client: Client):
    ticket = interrupted(client)
    assert limited(client, 2.0).take_part(ticket).state == "counted"
    assert {offer.sha256 for offer in client.cloud.offers} == set(releases(client))
    assert (client.program.calls, limited(client).describe_spending()[-11:]) == (1, "in 1 update")


def test_another_update_for_the_same_ticket_is_charged(client: Client):
    ticket = interrupted(client)
    (stored,) = (client.own / "outbox").iterdir()
    stored.write_bytes(stored.read_bytes()[:-1])
    assert limited(client).take_part(ticket).state == "counted"
    assert (len(set(releases(client))), limited(client).describe_spending()[-12:]) == (2, "in 2 updates")

"""A device in a run whose strategy has a client side: its state, and the code that its owner allows."""

import hashlib
import os

import pytest

from edgetrain import keys, limits
from edgetrain.clients.device.allowed_code import identify_code
from edgetrain.contracts import ClientHalf, CountedUpdate
from edgetrain.errors import UsageError
from edgetrain.federated import weights
from tests.helpers.devices.machines import Client
from tests.helpers.devices.terms import CODE, SHA256
from tests.helpers.fakes.programs import SPEC


def take_part(client: Client, number: int, last: CountedUpdate | None = None, codes=(SHA256,), code=CODE):
    settings = SPEC.client.model_copy(update={"strategy": ClientHalf(name="own", code=SHA256)})
    ticket = client.cloud.open_round(number, settings=settings, strategy=client.cloud.file(code), last_update=last)
    return client.start(codes=codes).take_part(ticket)


def sent(client: Client, number: int) -> tuple[float, CountedUpdate]:
    update = client.cloud.counted[-1]
    return weights.decode(update)["bias"][0], CountedUpdate(round=number, sha256=hashlib.sha256(update).hexdigest())


def test_a_device_continues_from_the_update_that_its_ticket_names(client: Client):
    take_part(client, 1)
    first, after_first = sent(client, 1)
    take_part(client, 2, after_first)  # the round refuses this update later
    second, _ = sent(client, 2)
    take_part(client, 3, after_first)
    third, after_third = sent(client, 3)
    take_part(client, 4, after_third)
    assert (first, second, third, sent(client, 4)[0]) == (1, 2, 2, 3)
    assert len(list((client.own / keys.client_states("porch", "run")).glob("*.safetensors"))) == 2


def test_a_device_that_has_lost_its_state_begins_anew_and_says_so(client: Client):
    done = take_part(client, 5, CountedUpdate(round=4, sha256="0" * 64))
    assert (done.state, sent(client, 5)[0]) == ("counted", 1)
    assert done.notes == ["the state of porch after round 4 of run run is not stored: the strategy begins anew here"]


@pytest.mark.parametrize("given", [{"codes": ()}, {"code": CODE + b"# another"}])
def test_code_that_the_owner_has_not_allowed_is_not_even_downloaded(client: Client, given):
    done = take_part(client, 1, **given)
    assert (done.state, set(client.cloud.asked) & set(client.cloud.files), client.cloud.counted) == (
        "refused",
        set(),
        [],
    )
    assert "--allow-code" in done.reason


def test_code_is_allowed_by_its_file_or_its_hash(tmp_path):
    (file := tmp_path / "counting.py").write_bytes(CODE)
    assert identify_code(str(file)).sha256 == identify_code(f" {SHA256.upper()}").sha256 == SHA256
    with pytest.raises(UsageError, match="expected a file"):
        identify_code(SHA256[:12])


def test_a_new_run_deletes_the_states_of_old_ones_but_no_own_model(client: Client, monkeypatch):
    monkeypatch.setattr(limits, "RUNS_WITH_STATE", 2)
    stored = ["order.secret", "porch/c/own/weights.safetensors"]
    stored += [f"porch/{run}/00001-{SHA256}.safetensors" for run in "cba"]
    states = client.own / "client-state"
    for at, name in enumerate(stored, 4_000_000_000):  # the clock has been set back since
        (states / name).parent.mkdir(parents=True, exist_ok=True)
        (states / name).touch()
        os.utime(states / name, (at, at))
    take_part(client, 1)
    assert [(states / name).exists() for name in stored] == [True, True, False, False, True]
    assert {path.name for path in (states / "porch").iterdir()} == {"a", "c", "run"}

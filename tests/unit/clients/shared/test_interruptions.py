"""Kill a device at each step of its turn, and fill its disk at each. Its update counts once, and is charged once."""

import itertools
import json
import os
import stat
from collections.abc import Callable
from pathlib import Path

import pytest

from edgetrain.clients.shared.audit import AuditLog
from edgetrain.contracts import ClientHalf, UpdateOffer
from edgetrain.errors import DeviceLedgerUnusable
from edgetrain.storage.folder import FolderStore
from tests.helpers.devices.machines import Client
from tests.helpers.devices.terms import CODE, KEEPER, KEPT, MASKED, SHA256
from tests.helpers.fakes.disks import full, killed, killed_while
from tests.helpers.fakes.programs import SPEC

LIMITED = {"max_epsilon": 3.0, "mask_keeper": KEEPER}


def watch(client: Client, patch: pytest.MonkeyPatch, step: Callable[[str], None]) -> None:
    """Call `step` in each download, in the training, before bytes reach the disk, and before and after each request."""
    pieces = client.cloud.pieces
    answer = client.cloud._answer
    sync = os.fsync

    def downloading(url, start):
        yield from pieces(url, start)
        step("download")

    def answering(name, *rest):
        step(f"before {name}")
        given = answer(name, *rest)
        step(f"after {name}")
        return given

    def syncing(handle):
        step("folder" if stat.S_ISDIR(os.fstat(handle).st_mode) else "file")
        sync(handle)

    patch.setattr(client.cloud, "pieces", downloading)
    patch.setattr(client.cloud, "_answer", answering)
    patch.setattr(client.program, "fault", lambda _: step("training"))
    patch.setattr(os, "fsync", syncing)


def killed_at(client: Client, options: dict, number: int) -> str | None:
    """Work on the open round in a process that is killed at a step.

    Return the step's name; None if there are not so many.
    """
    cloud = client.cloud
    steps = itertools.count()
    file = client.folder / "cloud"

    def step(name: str) -> None:
        if next(steps) == number:
            offers = [offer.model_dump_json() for offer in cloud.offers]
            file.write_text(json.dumps([name, (cloud.stored or b"").hex(), len(cloud.counted), offers]))
            killed()

    def work() -> None:
        watch(client, pytest.MonkeyPatch(), step)
        client.start(**options).take_part(cloud.ticket)

    if not killed_while(work):
        return None
    name, stored, counted, offers = json.loads(file.read_text())
    cloud.stored = bytes.fromhex(stored) or None
    cloud.counted = [bytes.fromhex(stored)] * counted
    cloud.offers = [*map(UpdateOffer.model_validate_json, offers)]
    return name


@pytest.mark.parametrize(("options", "terms"), [(LIMITED, KEPT), ({}, MASKED)])
def test_after_a_kill_at_any_step_one_update_counts(tmp_path: Path, options, terms):
    seen = set()
    for number in itertools.count():
        client = Client(tmp_path / str(number))
        ticket = client.cloud.open_round(**terms)
        if (name := killed_at(client, options, number)) is None:
            break
        seen.add(name)
        trainer = client.start(**options)
        assert trainer.take_part(ticket).state == "counted", name
        assert (len(client.cloud.counted), len({offer.sha256 for offer in client.cloud.offers})) == (1, 1), name
        assert not options or trainer.describe_spending().endswith("epsilon 1.99 of 3 at delta 1e-05, in 1 update"), (
            name
        )
        assert not options or list(AuditLog(FolderStore(client.folder / "device")).records())
    requests = {f"{when} {name}" for when in ("before", "after") for name in ("POST updates", "PUT update")}
    assert seen == {"download", "training", "file", "folder", *requests}


def fill_disk(client: Client, patch: pytest.MonkeyPatch, room: int) -> None:
    """Leave room for this many files."""
    files = itertools.count()
    watch(client, patch, lambda name: full() if name == "file" and next(files) >= room else None)


@pytest.mark.parametrize("room", range(5))
def test_nothing_trains_unless_the_record_of_the_examples_can_be_stored(client: Client, monkeypatch, room: int):
    fill_disk(client, monkeypatch, room)
    done = client.start().take_part(client.cloud.open_round())
    assert (done.state, client.cloud.offers) == ("refused", [])
    assert "(No space left on device), so nothing was sent" in done.reason


#: After three downloads and the record's two files: the result, the opening balance, its place, and the charge.
@pytest.mark.parametrize("room", range(5, 10))
def test_with_a_full_disk_nothing_leaves_uncharged_and_nothing_is_lost(client: Client, room: int):
    ticket = client.cloud.open_round(**KEPT)
    with pytest.MonkeyPatch.context() as patch:
        fill_disk(client, patch, room)
        with pytest.raises(DeviceLedgerUnusable, match=r"\(No space left on device\), so nothing was sent.*free space"):
            client.start(**LIMITED).take_part(ticket)
    assert client.cloud.offers == []
    assert [path for path in client.folder.rglob("*") if path.name.startswith(".") or path.suffix == ".part"] == []
    trainer = client.start(**LIMITED)
    assert (trainer.take_part(ticket).state, trainer.describe_spending()[-11:]) == ("counted", "in 1 update")


def test_a_device_without_a_ledger_trains_with_a_full_disk(client: Client, monkeypatch):
    client.start().take_part(client.cloud.open_round())
    fill_disk(client, monkeypatch, 0)
    assert client.start().take_part(client.cloud.open_round(2)).state == "counted"


def test_no_update_leaves_if_its_state_cannot_be_stored(client: Client, monkeypatch):
    settings = SPEC.client.model_copy(update={"strategy": ClientHalf(name="own", code=SHA256)})
    ticket = client.cloud.open_round(settings=settings, strategy=client.cloud.file(CODE))
    fill_disk(client, monkeypatch, 0)
    done = client.start(codes=(SHA256,)).take_part(ticket)
    assert (done.state, client.cloud.offers) == ("refused", [])
    assert "(No space left on device), so nothing was sent" in done.reason

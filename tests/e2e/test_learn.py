"""Browsers, functions and a device train in the same rounds. The browsers' drawings never leave them."""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from playwright.sync_api import Request, expect
from sklearn.datasets import load_digits

from edgetrain import keys
from edgetrain.cli.demos.learn_page import LearnPage
from edgetrain.contracts import Receipt, SealedRound, UpdateOffer
from edgetrain.federated import weights
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.storage.base import read_record
from tests.helpers.browser.learn_page import requests_of, start_open, wait_until_open
from tests.helpers.browser.site import SCREENS, Open, Site
from tests.helpers.browser.views import Looking
from tests.helpers.cloud.player import TASK, Player
from tests.helpers.cloud.shell import Shell

ROUNDS = 3


@pytest.fixture
def attic(player: Player, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Shell:
    """Return the command line of a device that has joined."""
    monkeypatch.setenv("EDGETRAIN_DEVICE_DIR", str(tmp_path / "device"))
    shell = Shell(player.cloud.data_dir)
    enrolment = shell.json("devices", "enrol", "attic")
    shell.run("device", "enrol", "--api", enrolment["api"], "--code", enrolment["code"])
    return shell


@pytest.fixture
def examples(tmp_path: Path) -> Path:
    """Return a folder with training data for the device."""
    digits = load_digits()
    folder = tmp_path / "examples"
    folder.mkdir()
    np.savez(folder / "today.npz", x=digits.images[:60, :, :, None] / 16, y=digits.target[:60])
    return folder


def accepted(player: Player, run_id: str, number: int) -> tuple[Receipt, ...]:
    """Return the accepted updates of a round."""
    return read_record(player.federation.runs, keys.sealed_round(run_id, number), SealedRound).accepted


def test_two_browsers_a_device_and_six_functions(
    site: Site, learner: str, see: Open, player: Player, attic: Shell, examples: Path
) -> None:
    pages = [
        LearnPage(see(person=learner).page),
        LearnPage(see(person=site.reviewer, **SCREENS["phone"], has_touch=True).page, by_finger=True),
    ]
    for page, digits in zip(pages, ("0127", "3467"), strict=True):
        page.draw_all(digits)
    sent = [requests_of(page, "PUT", "POST") for page in pages]
    run = player.start(
        "together",
        rounds=ROUNDS,
        cohort={"lambda": 6, "device": 3},
        device_wait_seconds=240,
        client={"learning_rate": 0.1},
    )
    wait_until_open(player, "together")
    device = attic.start("device", "train", "--task", TASK, "--data", str(examples), "--rounds", str(ROUNDS))
    for page in pages:
        page.join.click()
    ended = player.wait(run)
    assert (ended.status, ended.cause) == ("SUCCEEDED", None)
    assert device.wait(60) == 0

    for number in range(1, ROUNDS + 1):
        kinds = [receipt.kind for receipt in accepted(player, "together", number)]
        assert sorted(kinds) == ["browser", "browser", "device", *["lambda"] * 6]
    verdict = verify_run(player.federation.runs, player.federation.models, "together")
    assert (verdict.findings, len(verdict.rounds)) == ((), ROUNDS)
    for page in pages:
        expect(page.page.get_by_text(f"Round {ROUNDS}: your update counts")).to_be_visible()
        expect(page.guess).to_contain_text(
            f"After your training in round {ROUNDS}, the model reads your last drawing as"
        )
        expect(page.page.get_by_text(f"Your training in round {ROUNDS} changed")).to_be_visible()
        expect(page.drawings.filter(has_text=re.compile(r"\d"))).to_have_count(8)
    first, last = (sum(page.known(number) for page in pages) for number in (1, ROUNDS))
    assert last > first, "the model reads more of their drawings"
    for page, kind in zip(pages, SCREENS, strict=True):
        assert Looking(kind).at("learned", page.page) == []
    base = weights.decode(player.federation.runs.get(keys.global_model("together", 0)))
    for requests in sent:
        sends_an_update_and_nothing_else(requests, base)


def sends_an_update_and_nothing_else(requests: list[Request], base: Mapping[str, Any]) -> None:
    """Check that each round sends an offer, the update with a number for each weight, and the offer again,
    but nothing else.
    """
    offers = [request for request in requests if request.url.endswith("/updates")]
    uploads = [request.post_data_buffer or b"" for request in requests if request.method == "PUT"]
    assert len(offers) == 2 * len(uploads) == 2 * ROUNDS
    for offer in offers:
        UpdateOffer.model_validate_json(offer.post_data_buffer or b"")
    for upload in uploads:
        update = weights.decode(upload)
        assert {name: array.shape for name, array in update.items()} == {
            name: array.shape for name, array in base.items()
        }
        assert len(upload) < sum(array.nbytes for array in update.values()) + 2_000, "beside them a header"


def test_a_round_continues_without_a_closed_browser(learner: str, see: Open, player: Player) -> None:
    """The browser closes during its training. Its missed heartbeat releases the round before the deadline."""
    page = LearnPage(see(person=learner).page)
    page.draw_all("17")
    run = start_open(player, "left", cohort={"lambda": 3, "device": 1}, client={"epochs": 1000})
    page.join.click()
    expect(page.page.get_by_text("learning from your drawings")).to_be_visible()
    page.page.close()
    assert player.wait(run).status == "SUCCEEDED"
    assert [receipt.kind for receipt in accepted(player, "left", 1)] == ["lambda"] * 3

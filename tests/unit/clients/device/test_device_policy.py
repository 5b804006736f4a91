"""A device with a site's policy."""

import hashlib
import json
import shutil
from unittest.mock import Mock

import pytest

from edgetrain.clients.shared.ledger import Ledger
from edgetrain.contracts import ExamplePrivacy
from edgetrain.errors import DataInvalid, SiteInvalid
from edgetrain.owners.site.device_policy import terms_of_policy
from edgetrain.sdk.sites.owner import open_site
from edgetrain.storage.folder import DurableFolder
from tests.helpers.devices.machines import Client
from tests.helpers.devices.policies import ALLOWING, guarded
from tests.helpers.fakes.programs import SPEC
from tests.helpers.owners import PROGRAM


def test_an_update_is_in_the_audit_log_and_leaves_without_loss_or_time(client: Client):
    trainer, site = guarded(client, ALLOWING)
    assert trainer.take_part(client.cloud.open_round()).state == "counted"
    (entry,) = site.log().entries
    assert entry.record.output.update.sha256 == hashlib.sha256(client.cloud.counted[0]).hexdigest()
    assert {(offer.loss, offer.seconds) for offer in client.cloud.offers} == {(None, None)}


@pytest.mark.parametrize(
    ("text", "ticket", "code"),
    [
        (ALLOWING, {"settings": SPEC.client.model_copy(update={"steps": 1, "batch_size": 1})}, "examples"),
        (ALLOWING.replace("= 9", "= 10"), {}, "examples"),
        (ALLOWING.replace(PROGRAM, "0" * 64), {}, "program"),
        (ALLOWING + "min_sites = 2\n", {}, "cohort"),
        ("max_example_epsilon = 8\n" + ALLOWING, {}, "noise"),
    ],
)
def test_a_refused_ticket_is_not_trained(client: Client, text, ticket, code):
    trainer, site = guarded(client, text)
    done = trainer.take_part(client.cloud.open_round(**ticket))
    assert (done.state, done.reason.partition(":")[0], client.program.calls, client.cloud.offers) == (
        "refused",
        code,
        0,
        [],
    )
    assert site.log().entries[0].record.reason == done.reason


def refuse_labels(*_):
    raise DataInvalid("a label is no class")


@pytest.mark.parametrize(("name", "value"), [("noise", float("nan")), ("fault", refuse_labels)])
def test_a_failed_training_is_in_the_log_and_counts(client: Client, name, value):
    trainer, site = guarded(client, ALLOWING + "rounds_per_day = 1\n")
    setattr(client.program, name, value)
    assert [trainer.take_part(client.cloud.open_round(number)).state for number in (1, 2)] == ["refused"] * 2
    found = [(entry.record.reason.partition(":")[0], entry.record.charged) for entry in site.log().entries]
    assert (found, client.program.calls) == ([("failed", "budget"), ("rate", None)], 1)


@pytest.mark.parametrize("line", ["", 'order = "secret"'])
def test_the_order_is_secret_only_if_the_policy_says_so(client: Client, line):
    trainer, _ = guarded(client, ALLOWING + line)
    assert trainer.take_part(client.cloud.open_round()).state == "counted"
    assert len([*client.folder.rglob("order.secret")]) == bool(line)


def test_an_approval_names_what_else_the_offering_run_would_be_refused_for(client: Client, capsys):
    trainer, site = guarded(client, '[tasks.toy]\ndata = "data"\nmin_examples = 1000000\n')
    assert trainer.take_part(client.cloud.open_round()).cause == "program"
    open_site(site.file).approve()
    said = capsys.readouterr().err
    assert "min_examples is 1,000,000" in said
    assert 'needs "metrics" in shares' in said
    assert trainer.take_part(client.cloud.open_round(2)).cause == "failed", "no cause is about the examples"


def test_the_owners_commands_apply_to_a_device(client: Client):
    trainer, site = guarded(client, ALLOWING.replace(f'"{PROGRAM}"', "") + "rounds_per_day = 1\n")

    def outcome(number: int) -> str:
        return trainer.take_part(client.cloud.open_round(number)).reason.partition(":")[0]

    assert outcome(1) == "program"
    assert site.approve() == PROGRAM
    site.pause()
    assert outcome(2) == "paused"
    site.resume()
    assert [outcome(3), outcome(4)] == ["", "rate"]


@pytest.mark.parametrize(
    ("text", "data", "sentence"),
    [
        (ALLOWING.replace("toy", "other"), None, "has no task toy"),
        (ALLOWING, "elsewhere", "either as --data, or as tasks.toy.data"),
        (ALLOWING + 'read.test_by = "position"', None, "holds out examples by their content"),
        ("[tasks.toy]", None, "either as --data, or as tasks.toy.data"),
    ],
)
def test_what_a_device_cannot_apply_is_refused(tmp_path, text, data, sentence):
    (tmp_path / "site.toml").write_text(text)
    with pytest.raises(SiteInvalid, match=sentence):
        terms_of_policy(tmp_path / "site.toml", "toy", data and tmp_path / data)


@pytest.mark.parametrize("change", ["nothing", "policy", "data"])
def test_a_stored_result_leaves_only_under_the_policy_and_the_data_that_made_it(client: Client, change, monkeypatch):
    text = ALLOWING.replace("= 9", "= 5") + 'shares = ["loss"]\n'
    trainer, _ = guarded(client, text)
    ticket = client.cloud.open_round()
    monkeypatch.setattr(trainer, "_send", Mock(side_effect=KeyboardInterrupt))
    with pytest.raises(KeyboardInterrupt):
        trainer.take_part(ticket)
    if change == "data":
        (client.folder / "data/b.npz").unlink()
    trainer, _ = guarded(client, text.replace('"loss"', "") if change == "policy" else text)
    assert trainer.take_part(ticket).state == "counted"
    offer = client.cloud.offers[-1]
    assert (offer.loss is None, offer.num_examples) == (change == "policy", 5 if change == "data" else 9)
    assert client.program.calls == 1 + (change != "nothing")


def test_nothing_leaves_of_files_that_were_all_deleted(client: Client):
    trainer, _ = guarded(client, ALLOWING)
    assert trainer.take_part(client.cloud.open_round(1)).state == "counted"
    for file in (client.folder / "data").iterdir():
        file.unlink()
    assert "was deleted" in trainer.take_part(client.cloud.open_round(2)).reason
    assert len(client.cloud.counted) == 1


@pytest.mark.parametrize("before", ["this version", "an earlier version"])
@pytest.mark.parametrize("move", ["the file", "the folder", "a deletion"])
def test_the_budget_for_each_example_follows_the_device(client: Client, before, move):
    step = ExamplePrivacy(clip_norm=1, noise_multiplier=2, sampling_rate=1)
    settings = SPEC.client.model_copy(
        update={"steps": 2, "example_privacy": step}
    )  # epsilon 3.2 for one round, and 4.7 for two
    text = "max_example_epsilon = 4\n" + ALLOWING.replace('"data"', json.dumps(str(client.folder / "data")))

    def start(place):
        (file := client.folder / place / "site.toml").parent.mkdir(exist_ok=True)
        file.write_text(text)
        return client.start(terms_of_policy(file, "toy", None)[1])

    first = start("first")
    if before == "an earlier version":  # which charged only the policy's log
        first._budgets = None
        first._ledger = Ledger(DurableFolder(first.terms.home))
    assert first.take_part(client.cloud.open_round(1, settings=settings)).state == "counted"
    assert "epsilon 3.19 of 4 for each example" in start("first").describe_spending()
    if move == "the folder":
        (client.folder / "first").rename(client.folder / "second")
    elif move == "a deletion":
        shutil.rmtree(client.folder / "first")
    for place in ("second", "first"):
        assert start(place).take_part(client.cloud.open_round(2, settings=settings)).reason.startswith("budget:")
        assert "epsilon 3.19 of 4" in start(place).describe_spending()

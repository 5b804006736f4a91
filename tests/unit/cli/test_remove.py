"""`edgetrain remove` asks for confirmation."""

from types import SimpleNamespace

import pytest

from edgetrain.cloud import removal
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.retained import REMOVERS


@pytest.fixture
def deleted(monkeypatch):
    """Return the prefixes whose stacks were deleted. One stack exists."""
    found = []
    monkeypatch.setattr(Connection, "account", "123456789012")
    monkeypatch.setattr("edgetrain.cli.commands.remove.find_connection", lambda *_: Connection(region="eu-central-1"))
    monkeypatch.setattr(removal, "find_leftovers", lambda *_: [])
    monkeypatch.setattr(removal, "list_deployed_stacks", lambda *_: ["EdgetrainStorage"])
    monkeypatch.setattr(removal, "list_retained", lambda *_: [removal.Resource("AWS::S3::Bucket", "pictures")])
    monkeypatch.setattr(removal, "remove", lambda _, prefix, __: found.append(prefix) or [])
    return found


def test_it_deletes_the_listed_resources_after_confirmation(edgetrain_, deleted):
    outcome = edgetrain_("remove", "--yes")
    assert (outcome.code, deleted) == (0, [""])
    assert "bucket pictures" in outcome.stdout


def test_without_an_answer_there_is_no_confirmation(edgetrain_, deleted):
    outcome = edgetrain_("remove")
    assert (outcome.code, deleted) == (2, [])
    assert "expected --yes" in outcome.stderr


@pytest.mark.parametrize(("typed", "code", "prefixes"), [("123456789012", 0, [""]), ("yes", 2, [])])
def test_the_accounts_number_is_the_answer(edgetrain_, deleted, monkeypatch, typed, code, prefixes):
    terminal = SimpleNamespace(isatty=lambda: True)
    monkeypatch.setattr("edgetrain.cli.commands.remove.sys", SimpleNamespace(stdin=terminal))
    questions = []
    monkeypatch.setattr("typer.prompt", lambda question, **_: questions.append(question) or typed)
    assert edgetrain_("remove").code == code
    assert deleted == prefixes
    assert questions == ["Type the account id to delete all of this in account 123456789012, region eu-central-1"]


def test_without_stacks_it_names_account_and_region(edgetrain_, deleted, monkeypatch):
    monkeypatch.setattr(removal, "list_deployed_stacks", lambda *_: [])
    outcome = edgetrain_("remove", "--yes")
    assert (outcome.code, deleted) == (0, [])
    assert "not deployed in account 123456789012, region eu-central-1" in outcome.stdout


def test_what_deleted_stacks_have_left_is_listed_and_deleted(edgetrain_, deleted, monkeypatch):
    monkeypatch.setattr(removal, "list_deployed_stacks", lambda *_: [])
    monkeypatch.setattr(
        removal, "find_leftovers", lambda *_: [("Old", removal.Resource(kind, "x")) for kind in REMOVERS]
    )
    outcome = edgetrain_("remove", "--yes")
    assert (outcome.code, deleted) == (0, [""])
    assert "user accounts x, left by a deleted stack Old" in outcome.stdout
    assert "/aws/sagemaker/TrainingJobs" in outcome.stdout


@pytest.mark.parametrize("is_confirmed", [True, False])
def test_the_embedded_clouds_backups_are_listed_and_deleted(edgetrain_, deleted, monkeypatch, tmp_path, is_confirmed):
    (tmp_path / "backups" / "one").mkdir(parents=True)
    monkeypatch.setattr("edgetrain.deployment.backups.find_data_dir", lambda _: tmp_path)
    outcome = edgetrain_("remove", *["--yes"] * is_confirmed)
    assert f"backups from before upgrades, in {tmp_path / 'backups'}" in outcome.stdout
    assert (tmp_path / "backups").exists() != is_confirmed


def test_what_is_left_is_named(edgetrain_, deleted, monkeypatch):
    monkeypatch.setattr(removal, "remove", lambda *_: ["stack EdgetrainStorage is DELETE_FAILED"])
    outcome = edgetrain_("remove", "--yes")
    assert outcome.code == 1
    assert "left: stack EdgetrainStorage is DELETE_FAILED" in outcome.stderr

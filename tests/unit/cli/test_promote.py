"""`edgetrain models promote` and `Models.promote` with a version that is worse than the live one."""

import re
from dataclasses import replace

import pytest

import edgetrain
from edgetrain import keys
from edgetrain.cli import confirming
from edgetrain.cloud.connection import Connection
from edgetrain.errors import ChangedMeanwhile, UsageError
from edgetrain.server.comparison.decision import Decision
from edgetrain.server.state.live_version import read_served_pointer
from edgetrain.tasks.builtin import objects
from tests.helpers.fakes.api import FakeVersions
from tests.helpers.fakes.sagemaker import Bucket, SageMaker

SCORES = {1: 0.7, 2: 0.8, 3: 0.6, 4: 0.9}


@pytest.fixture
def promote(edgetrain_, federation, monkeypatch):
    """Return a function that runs the command, and returns its exit code and the live version. Version 2 is live."""
    served = replace(federation, outputs=replace(federation.outputs, shared_endpoint="shared"))
    clients = {"s3": Bucket(federation.models), "sagemaker-runtime": SageMaker()}
    monkeypatch.setattr("edgetrain.cloud.federation.connect", lambda _connection: served)
    monkeypatch.setattr("edgetrain.limits.POINTER_SECONDS", 0)
    monkeypatch.setattr(Connection, "client", lambda _self, name: clients[name])
    files = {keys.MODEL_FILE: b"model", keys.DETECTOR_FILE: objects.pretrained_files()[keys.DETECTOR_FILE]}
    for version, score in SCORES.items():
        manifest = FakeVersions.publish(federation.models, "cats", version, files)
        scored = manifest.model_copy(update={"metrics": {"ap50": score}})
        federation.models.put(keys.model_file("cats", version, keys.MANIFEST_FILE), scored.model_dump_json().encode())

    def run(version, *options):
        outcome = edgetrain_("models", "promote", "cats", "--version", str(version), *options)
        return outcome.code, read_served_pointer(federation.models, "cats").version

    assert [run(1), run(2)] == [(0, 1), (0, 2)]
    return run


def test_a_script_promotes_a_worse_version_only_with_force(edgetrain_, promote):
    assert [promote(3), promote(3, "--yes")] == [(2, 2), (2, 2)]
    refusal = edgetrain_("models", "promote", "cats", "--version", "3").sentence
    assert "without --force: version 3 seems worse than version 2" in refusal
    advice = Decision(("lost_class", "worse"), "").explain("cats", 3)
    forced = edgetrain_(*re.findall(r"`edgetrain (.+)`", advice)[0].split())
    assert "cats version 3 is live" in forced.stdout
    assert "worse than version 2" in forced.stderr


def test_only_a_rollback_to_the_previous_version_needs_no_force(promote):
    assert [promote(4), promote(1), promote(2), promote(4)] == [(0, 4), (2, 4), (0, 2), (0, 4)]
    assert [promote(3, "--force"), promote(4), promote(3)] == [(0, 3), (0, 4), (0, 3)]


def test_a_script_does_not_undo_a_rollback(promote):
    assert [promote(3, "--force"), promote(2), promote(3)] == [(0, 3), (0, 2), (2, 2)]


@pytest.mark.parametrize(
    ("answer", "options", "expected"), [(False, (), (2, 2)), (True, (), (0, 3)), (False, ("--force",), (0, 3))]
)
def test_a_terminal_asks_unless_it_is_forced(promote, monkeypatch, answer, options, expected):
    monkeypatch.setattr(confirming, "_has_terminal", lambda: True)
    monkeypatch.setattr("typer.confirm", lambda *_, **__: answer)
    assert promote(3, *options) == expected


@pytest.mark.usefixtures("promote")
@pytest.mark.parametrize("consent", [{"force": True}, {"confirm": lambda _: True}])
def test_python_promotes_a_worse_version_only_with_force_or_a_confirmation(consent, tmp_path):
    models = edgetrain.connect(data_dir=tmp_path / "cloud", progress=False).models
    for confirm in (None, lambda _: None):
        with pytest.raises(UsageError, match="without force=True: version 3 seems worse"):
            models.promote("cats", 3, confirm=confirm)
    assert models.promote("cats", 3, **consent).previous_version == 2


def test_a_confirmation_does_not_cover_a_version_that_goes_live_later(promote, federation, tmp_path):
    models = edgetrain.connect(data_dir=tmp_path / "cloud", progress=False).models
    with pytest.raises(ChangedMeanwhile, match="version 4 is live now"):
        models.promote("cats", 3, confirm=lambda _: promote(4) == (0, 4))
    assert read_served_pointer(federation.models, "cats").version == 4

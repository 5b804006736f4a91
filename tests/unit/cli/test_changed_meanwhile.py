"""`edgetrain models rollout` does not replace a roll-out that another operator has made while it asked."""

import json

from edgetrain import keys
from edgetrain.cli import confirming
from tests.helpers.cli.devices import cloud

__all__ = ["cloud"]  # fixtures


def test_a_confirmation_does_not_cover_a_later_roll_out(edgetrain_, cloud, monkeypatch):
    for version, ap50 in ((1, 0.9), (2, 0.7), (3, 0.95)):
        cloud.publish(version)
        key = keys.model_file("objects", version, keys.MANIFEST_FILE)
        manifest = json.loads(cloud.versions.get(key)) | {"metrics": {"ap50": ap50}}
        cloud.versions.put(key, json.dumps(manifest).encode())
    edgetrain_("models", "rollout", "objects", "1")

    def confirm_late(*_, **__):
        cloud.roll_out(3)
        return True

    monkeypatch.setattr(confirming, "_has_terminal", lambda: True)
    monkeypatch.setattr("typer.confirm", confirm_late)
    refused = edgetrain_("models", "rollout", "objects", "2")
    assert refused.code == 2
    assert "version 3 is now rolled out to all devices" in " ".join(refused.stderr.split())
    assert cloud.devices.rollout("objects").ordered.version == 3

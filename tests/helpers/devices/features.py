"""Let today's devices and sites name fewer features, as other clients may."""

import pytest

from edgetrain.clients.device import api


def leave_out(monkeypatch: pytest.MonkeyPatch, *features: str) -> None:
    monkeypatch.setattr(api, "FEATURES", api.FEATURES - {*features})
    monkeypatch.setattr(api, "SITE_FEATURES", api.SITE_FEATURES - {*features})

"""A site on its owner's server, set up by commands."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import numpy as np
import pytest
from botocore.exceptions import NoCredentialsError

from edgetrain import new_site
from edgetrain.contracts import Invitation, InvitedTask
from edgetrain.owners.site.in_account import InAccount
from tests.helpers.fakes.programs import SPEC

KEEPER = "A" * 87 + "="
DATA = "s3://ward-data/toy/"


def invitation(**changes) -> Invitation:
    given = {
        "name": "north",
        "account": "011122223333",
        "operator": "123456789012",
        "api": "https://api.example/api",
        "code": "secret",
        "expires_at": datetime.now(UTC) + timedelta(days=1),
        "tasks": {"toy": InvitedTask(program="a" * 64, spec=SPEC)},
        "mask_keeper": KEEPER,
    }
    return Invitation(**given | changes)


@pytest.fixture(autouse=True)
def here(tmp_path, monkeypatch):
    """These owners have no credentials; test_data_keys.py has one who does."""

    def without_credentials(_):
        raise NoCredentialsError

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(InAccount, "connection", property(without_credentials))


def server(examples: int = 100, width: int = 3):
    Path("my data").mkdir(exist_ok=True)
    np.savez(
        "my data/all.npz", x=np.arange(examples * width, dtype=np.float32).reshape(-1, width), y=np.arange(examples) % 2
    )
    return new_site(invitation(account=None), "my data", "owner/site.toml", epsilon=False, progress=False)

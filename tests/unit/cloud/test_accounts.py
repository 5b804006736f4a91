"""Wrong ids and regions of additional accounts get a remedy, and change nothing."""

from pathlib import Path

import pytest

from edgetrain.cloud.accounts import connect_account, start_account
from edgetrain.errors import CloudNotRunning, UsageError


@pytest.mark.parametrize(
    ("account", "region", "words"),
    [
        ("1111", None, "is not the id of an account: expected twelve digits"),
        ("../elsewhere", None, "is not the id of an account"),
        ("123456789012", None, "is the first account"),
        ("111122223333", "europe", "'europe' is not a region of AWS"),
    ],
)
def test_an_invalid_account_is_not_created(tmp_path: Path, account: str, region: str | None, words: str) -> None:
    with pytest.raises(UsageError, match=words):
        start_account(tmp_path / "cloud", account, region=region)
    assert list(tmp_path.iterdir()) == []


def test_a_missing_account_is_reported_with_the_command_that_creates_it(tmp_path: Path) -> None:
    with pytest.raises(
        CloudNotRunning, match=r"no account 111122223333, only 123456789012: .* --account 111122223333`"
    ):
        connect_account(tmp_path, "111122223333")

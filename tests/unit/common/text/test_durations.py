"""Durations as options take them. CONTRIBUTING.md leads a newcomer through this file."""

import pytest

from edgetrain.common.text.durations import parse_duration
from edgetrain.errors import UsageError


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("2.56s", 2.56),
        ("10m", 600),
        ("2 hours", 7200),
        ("1d", 86_400),
    ],
)
def test_a_duration_is_read(text: str, seconds: float) -> None:
    assert parse_duration(text) == seconds


@pytest.mark.parametrize("text", ["128", "0s", "2 apples"])
def test_other_text_is_refused_with_the_name_of_its_option(text: str) -> None:
    with pytest.raises(UsageError, match=f"--every is '{text}': expected a duration"):
        parse_duration(text, "--every")

"""Conditional reads by date."""

from datetime import datetime
from types import SimpleNamespace

import pytest

from localcloud.s3.conditions import is_not_modified


@pytest.mark.parametrize(
    ("date", "expected"),
    [
        ("Sun, 06 Nov 1994 08:49:37 GMT", True),
        ("Sun Nov  6 08:49:37 1994", True),
        ("Sun Nov  6 08:49:36 1994", False),
        ("yesterday", False),
        ("", False),
    ],
)
def test_each_format_of_an_http_date_is_compared_in_utc(date, expected):
    request = SimpleNamespace(header=lambda name: date if name == "if-modified-since" else "")
    version = SimpleNamespace(etag='"a"', last_modified=datetime(1994, 11, 6, 8, 49, 37))
    assert is_not_modified(request, version) is expected

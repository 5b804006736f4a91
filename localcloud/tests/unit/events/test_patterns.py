"""Match events with patterns."""

import json
from typing import Any

import pytest

from localcloud.events.patterns import PatternInvalid, read_pattern

EVENT = {
    "source": "shop",
    "resources": ["a", "b"],
    "detail": {
        "state": "Running",
        "count": 5,
        "ratio": 5.0,
        "is_new": True,
        "none": None,
        "empty": [],
        "address": "10.0.0.7",
        "items": [{"kind": "cup", "size": 1}, {"kind": "jug", "size": 9}],
    },
}


def matches(pattern: dict[str, Any]) -> bool:
    return read_pattern(json.dumps(pattern)).matches(EVENT)


@pytest.mark.parametrize(
    "field",
    [
        {"state": ["Stopped", "Running"]},
        {"count": [5]},
        {"is_new": [True]},
        {"none": [None]},
        {"state": [{"prefix": "Run"}]},
        {"state": [{"prefix": {"equals-ignore-case": "RUN"}}]},
        {"state": [{"suffix": "ing"}]},
        {"state": [{"equals-ignore-case": "running"}]},
        {"state": [{"wildcard": "R*n*g"}]},
        {"state": [{"anything-but": "Stopped"}]},
        {"state": [{"anything-but": ["Stopped", "Failed"]}]},
        {"state": [{"anything-but": {"prefix": ["Stop", "Fail"]}}]},
        {"count": [{"anything-but": [4, 6]}]},
        {"count": [{"numeric": [">", 0, "<=", 5]}]},
        {"ratio": [{"numeric": ["=", 5]}]},
        {"address": [{"cidr": "10.0.0.0/24"}]},
        {"state": [{"exists": True}]},
        {"nothing": [{"exists": False}]},
        {"nothing": {"deeper": [{"exists": False}]}},
        {"empty": [{"exists": False}]},
        {"items": [{"exists": False}]},  # the path does not end there
        {"items": {"kind": ["jug"], "size": [{"numeric": [">", 5]}]}},
        {"nothing": [{"exists": False}, "a"], "state": ["Running"]},
        {"$or": [{"state": ["Stopped"]}, {"count": [5]}]},
    ],
)
def test_what_is_meant(field):
    assert matches({"source": ["shop"], "detail": field})
    assert not matches({"source": ["another"], "detail": field})


@pytest.mark.parametrize(
    "field",
    [
        {"state": ["running"]},
        {"count": ["5"]},
        {"count": [5.0]},
        {"is_new": [1]},
        {"none": [{"exists": False}]},
        {"state": [{"prefix": "run"}]},
        {"state": [{"wildcard": "R*x"}]},
        {"state": [{"wildcard": "Run\\*"}]},
        {"state": [{"anything-but": {"suffix": "ing"}}]},
        {"nothing": [{"anything-but": "a"}]},
        {"is_new": [{"numeric": ["=", 1]}]},
        {"state": [{"numeric": ["=", 1]}]},
        {"address": [{"cidr": "10.0.1.0/24"}]},
        {"state": [{"cidr": "10.0.1.0/24"}]},
        {"state": [{"exists": False}]},
        {"items": {"kind": ["cup"], "size": [9]}},  # the values are in different objects
        {"$or": [{"state": ["Stopped"]}, {"count": [6]}]},
        {"$or": [{"state": ["Running"]}, {"count": [6]}], "is_new": [False]},
    ],
)
def test_what_is_not(field):
    assert not matches({"detail": field})


def test_a_list_has_one_that_matches():
    assert matches({"resources": ["b", "c"]})
    assert not matches({"resources": ["c"]})


@pytest.mark.parametrize(
    ("pattern", "reason"),
    [
        ("{", "not JSON"),
        ("[" * 100_000, "not JSON"),
        ("[]", "must be an object"),
        ("{}", "not empty"),
        ('{"a": "b"}', "'a' must be an object"),
        ('{"a": []}', "'a' is an empty list"),
        ('{"a": [["b"]]}', "list in its list"),
        ('{"a": [{"prefix": "b", "suffix": "c"}]}', "exactly one comparison"),
        ('{"a": [{"starts-with": "b"}]}', "no comparison 'starts-with'"),
        ('{"a": [{"exists": "yes"}]}', "no comparison 'exists'"),
        ('{"a": [{"prefix": 1}]}', "expected a text"),
        ('{"a": [{"anything-but": ["b", 1]}]}', "only text or only numbers"),
        ('{"a": [{"anything-but": []}]}', "only text or only numbers"),
        ('{"a": [{"numeric": [">"]}]}', "must be a list"),
        ('{"a": [{"numeric": ["!", 1]}]}', "expected a comparison"),
        ('{"a": [{"numeric": [[">"], 1]}]}', "expected a comparison"),
        ('{"a": [{"numeric": [{}, 1]}]}', "expected a comparison"),
        ('{"a": [{"cidr": "nowhere"}]}', "expected a network"),
        ('{"$or": [{"a": ["b"]}]}', "at least two"),
    ],
)
def test_what_is_no_pattern(pattern, reason):
    with pytest.raises(PatternInvalid, match=reason):
        read_pattern(pattern)


def test_json_that_is_too_deep_for_a_pattern(monkeypatch):
    # The depth at which JSON is still read, but a pattern is not, depends on Python's version.
    written = [1]
    for _ in range(5000):
        written = {"a": written}
    with monkeypatch.context() as patch:
        patch.setattr(json, "loads", lambda _: written)
        with pytest.raises(PatternInvalid, match="nested too deeply"):
            read_pattern("deep")

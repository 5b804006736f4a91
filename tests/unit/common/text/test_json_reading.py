"""JSON files are read in every Unicode encoding, as a whole or as a stream, and refused if a value would be lost."""

import io
import json
import sys
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edgetrain.common.text import json_reading
from edgetrain.common.text.json_reading import (
    MAX_NESTING,
    JsonInvalid,
    NestedTooDeeply,
    parse_json,
    read_entries,
    read_json,
    read_member,
    read_members,
)
from edgetrain.errors import DataFileInvalid

TEXT = '{"größe": 1.5, "images": [{"id": 1, "of": {"a": 2}}, {"id": 2.0}], "users": {"f1": [1], "f2": [2]}}'
ENCODINGS = ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"]


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_every_unicode_encoding_is_read(tmp_path, encoding):
    path = tmp_path / "a.json"
    path.write_bytes(TEXT.encode(encoding))
    document = read_json(path, "an object")
    assert document["größe"] == 1.5
    assert list(read_entries(path, "images")) == document["images"] == [{"id": 1, "of": {"a": 2}}, {"id": 2.0}]
    assert dict(read_members(path, "users")) == document["users"]
    assert read_member(path, "users") == document["users"]
    assert list(read_entries(path, "labels")) == []
    assert read_member(path, "labels") is None


def test_standard_input_is_read(monkeypatch):
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO('{"a": 1}'.encode("utf-16"))))
    assert read_json(Path("-"), "an object") == {"a": 1}


@pytest.mark.parametrize(
    ("body", "message"), [(b"", "is empty: expected an object"), (None, "cannot be read: No such file")]
)
def test_a_file_without_json(tmp_path, body, message):
    path = tmp_path / "a.json"
    if body is not None:
        path.write_bytes(body)
    with pytest.raises(DataFileInvalid, match=message):
        read_json(path, "an object")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('{"a": 1,\n "b": True}', "^line 2, column 7: Expecting value$"),
        ('{"a": {"b": 1, "\\u0062": 2}}', "'b' is given twice"),
        *((f"[{word}]", f"^{word} is not a valid number") for word in ("NaN", "Infinity", "-Infinity", "1e999")),
        pytest.param("9" * 5000, "thousands of digits", id="digits"),
        pytest.param("[" * 1_000_000, "nested too deeply", id="brackets"),
    ],
)
def test_what_a_whole_document_refuses(text, message):
    with pytest.raises(JsonInvalid, match=message):
        parse_json(text)


@pytest.mark.parametrize(
    ("body", "message"),
    [
        (
            b'{"images": [{"id": 1}, {"id": 7, "id": 8}]}',
            r"an object has 'id' twice: expected it only once \(in {'id': 7}\)",
        ),
        (b'{"images": [\n"gr\xf6\xdfe"]}', r"is not valid UTF-8: expected text saved as UTF-8"),
        (b'{"images": [1e999]}', "is not JSON: .*overflow.* near .*1e999"),
        (b'{"images": [NaN]}', "is not JSON: .* near .*NaN"),
        ('{"images": ["\ud800 "]}'.encode("utf-16", "surrogatepass"), "is not valid UTF-16"),
    ],
)
def test_what_a_stream_refuses(tmp_path, body, message):
    path = tmp_path / "a.json"
    path.write_bytes(body)
    with pytest.raises(DataFileInvalid, match=message):
        list(read_entries(path, "images"))


def test_a_member_twice_is_refused(tmp_path):
    path = tmp_path / "a.json"
    path.write_text('{"users": {"f1": 1, "f2": 2, "f1": 3}}')
    with pytest.raises(DataFileInvalid, match="'f1' is in users twice: expected it only once"):
        list(read_members(path, "users"))


@pytest.mark.parametrize("read", [read_json, read_member])
def test_nesting_is_limited(tmp_path, read):
    path = tmp_path / "a.json"
    path.write_text('{"a": ' + "[" * (MAX_NESTING - 1) + "]" * (MAX_NESTING - 1) + "}")
    assert read(path, "a")
    path.write_text('{"a": ' + "[" * MAX_NESTING + "]" * MAX_NESTING + "}")
    with pytest.raises(DataFileInvalid, match=r"a\.json.* nested too deeply: expected at most 100 levels"):
        read(path, "a")


def test_the_parser_gets_a_long_token_in_few_parts():
    body = b'{"a": "' + b"x[" * 500_000 + b'"}'
    stream = json_reading._Stream(io.StringIO(body.decode()))
    parts = [*iter(lambda: stream.read(1_000), b"")]
    assert b"".join(parts) == body
    assert len(parts) == 11


TEXTS = st.text('[]{}"\\a\n', max_size=4)
DOCUMENTS = st.recursive(TEXTS, lambda inner: st.lists(inner) | st.dictionaries(TEXTS, inner), max_leaves=8)


def count_levels(value):
    if isinstance(value, str):
        return 0
    inner = value.values() if isinstance(value, dict) else value
    return 1 + max(map(count_levels, inner), default=0)


@given(DOCUMENTS, st.sampled_from([1, 2, 3, 1_000]))
def test_the_depth_is_that_of_the_parsed_document(document, size):
    body = json.dumps(document).encode()

    def check(limit):
        nesting = json_reading._Nesting(limit)
        for at in range(0, len(body), size):
            nesting.check(body[at : at + size])

    check(count_levels(document))
    with pytest.raises(NestedTooDeeply):
        check(count_levels(document) - 1)

"""JSON files are read in every Unicode encoding, as a whole or as a stream, with the same error messages."""

import io
import sys
from pathlib import Path

import ijson
import pytest
from edgetrain.common.text.json_files import read_entries, read_json, read_member, read_members
from edgetrain.common.text.json_nesting import MAX_NESTING
from edgetrain.common.text.json_places import PlacedStream
from tests.helpers.json_faults import FAULTS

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


@pytest.mark.parametrize("before", ['{"images": [],\n"größe": ', '{"größe": "' + "ä" * 50_000 + '",\n"a": '])
@pytest.mark.parametrize("text", FAULTS)
def test_a_stream_is_refused_in_the_words_of_a_whole_document(tmp_path, text, before):
    path = tmp_path / "a.json"
    path.write_text(before + text, encoding="utf-8")
    sentences = []
    for read in (lambda: read_json(path, "an object"), lambda: list(read_entries(path, "images"))):
        with pytest.raises(DataFileInvalid) as caught:
            read()
        sentences.append(str(caught.value))
    assert sentences[0] == sentences[1]
    assert sentences[0].startswith(f"{path}, line 2, column ")


def test_a_stream_without_yajl_still_names_a_line(tmp_path, monkeypatch):
    monkeypatch.setattr(ijson, "items", ijson.get_backend("python").items)
    path = tmp_path / "a.json"
    path.write_text('{"images": [1, 2,]}')
    with pytest.raises(DataFileInvalid, match=r"a\.json, line 1, column 1: the following text is not valid JSON"):
        list(read_entries(path, "images"))


@pytest.mark.parametrize(
    ("body", "message"),
    [
        (
            b'{"images": [{"id": 1}, {"id": 7, "id": 8}]}',
            r"an object has 'id' twice: expected it only once \(in {'id': 7}\)",
        ),
        (b'{"images": [\n"gr\xf6\xdfe"]}', r"line 2, column 4: this is not UTF-8: expected text saved as UTF-8"),
        (b'{"images": [1e999]}', "line 1, column 13: this number is too large: expected at most 64 bits"),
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
    stream = PlacedStream(io.BytesIO(body))
    parts = [*iter(lambda: stream.read(1_000), b"")]
    assert b"".join(parts) == body
    assert len(parts) == 11

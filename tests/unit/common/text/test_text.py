import codecs

import pytest

from edgetrain.common.text.decoding import decode, open_utf8
from edgetrain.common.text.figures import name_metric
from edgetrain.errors import DataFileInvalid

TEXT = "größe;label\n1;klein\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
def test_unicode_is_read_with_and_without_a_mark(encoding):
    assert decode(TEXT.encode(encoding), "a.csv") == TEXT


def test_a_mark_of_the_other_byte_order_counts():
    assert decode(codecs.BOM_UTF16_BE + TEXT.encode("utf-16-be"), "a.csv") == TEXT


def test_other_encodings_are_read_when_they_are_named():
    body = TEXT.encode("windows-1252")
    assert decode(body, "a.csv", "windows-1252") == TEXT
    with pytest.raises(DataFileInvalid, match=r"^a.csv, line 1: byte 0xf6 is not UTF-8: expected text saved as UTF-8$"):
        decode(body, "a.csv")


def test_a_byte_order_mark_overrides_a_named_encoding():
    assert decode(TEXT.encode("utf-8-sig"), "a.csv", "windows-1252") == TEXT


def test_the_line_of_a_wrong_byte_is_named():
    with pytest.raises(DataFileInvalid, match="line 3: byte 0xff"):
        decode(b"a\nb\n\xff", "a.csv")


def test_an_unknown_encoding_is_refused():
    with pytest.raises(DataFileInvalid, match="the encoding 'latin-99' is unknown"):
        decode(b"a", "a.csv", "latin-99")


def test_nothing_is_empty_text():
    assert decode(b"", "a.csv") == ""


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be"])
def test_a_stream_gives_utf8_whatever_the_file_has(tmp_path, encoding):
    path = tmp_path / "a.json"
    path.write_bytes((TEXT * 5000).encode(encoding))
    with open_utf8(path) as opened:
        parts = iter(lambda: opened.read(1001), b"")
        assert b"".join(parts).decode() == TEXT * 5000


def test_a_recoded_stream_has_every_method_of_one(tmp_path):
    path = tmp_path / "a.json"
    path.write_bytes(TEXT.encode("utf-16"))
    with open_utf8(path) as opened:
        buffer = bytearray(3)
        assert (opened.readinto(buffer), bytes(buffer)) == (3, TEXT.encode()[:3])
        assert opened.readline() + opened.read() == TEXT.encode()[3:]


@pytest.mark.parametrize(
    ("metric", "words"),
    [
        ("false_negatives", "number of false negatives"),
        ("acc_share", "accuracy"),
        ("priority_binary_accuracy_share", "priority binary accuracy"),
        ("near_share", "near share"),
    ],
)
def test_a_metric_is_named_as_the_subject_of_a_sentence(metric, words):
    assert name_metric(metric) == words

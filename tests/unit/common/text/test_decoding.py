"""Bytes become the text that was saved, or are refused with their line."""

import codecs
import io
import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edgetrain.common.text import decoding
from edgetrain.common.text.decoding import READ_BYTES, decode_unicode, detect_encoding, find_encoding
from edgetrain.errors import DataFileInvalid

TEXT = "größe;label\n1;klein\n"
UNICODE = ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"]
ROWS = "size,label\n" + "1.5,ok\n" * 30_000


def decode(body, encoding=None, known=()):
    return body.decode(find_encoding(io.BytesIO(body), "a.csv", encoding, known).name)


@pytest.mark.parametrize("encoding", UNICODE)
def test_unicode_is_read_with_and_without_a_mark(encoding):
    assert decode(TEXT.encode(encoding)) == decode_unicode(TEXT.encode(encoding), "a.toml") == TEXT


def test_a_mark_of_the_other_byte_order_counts():
    assert decode(codecs.BOM_UTF16_BE + TEXT.encode("utf-16-be")) == TEXT


@given(st.text(st.characters(codec="utf-8", exclude_characters="\0\ufeff")), st.sampled_from([(), ("Ã©", "ß")]))
def test_valid_utf8_is_nothing_else(text, known):
    assert decode(text.encode(), known=known) == text


def test_utf8_is_not_taken_for_the_garbled_words_of_a_task():
    assert decode("a,é\n".encode(), known=["Ã©"]) == "a,é\n"


@pytest.mark.parametrize("shift", range(3))
@pytest.mark.parametrize("between", ["", "\r"])
def test_utf8_is_recognised_wherever_its_sample_ends(shift, between):
    text = "a" * shift + between.join(f"東{number}京" for number in range(READ_BYTES // 2))
    assert detect_encoding(io.BytesIO(text.encode())) == "utf-8"


@pytest.mark.parametrize("before", ["", ROWS], ids=["short", "late"])
@pytest.mark.parametrize(
    ("encoding", "word"),
    [
        *(("windows-1252", word) for word in ("niño", "£", "µg/m³", "città")),
        *(("windows-1250", "Łódź"), ("windows-1251", "да"), ("mac-roman", "grün"), ("cp850", "heiß")),
        *(("cp932", "犬"), ("cp932", "ポスト"), ("gbk", "狗"), ("euc-kr", "정상"), ("big5", "合格")),
    ],
)
def test_one_known_word_shows_the_code_page(encoding, word, before):
    text = f"{before}1|{word}\n"
    assert decode(text.encode(encoding), known=[word.upper() if word == "да" else word, "ok"]) == text


@pytest.mark.parametrize(
    ("encoding", "word"),
    [("windows-1252", "Temp (°C)"), ("windows-1252", "Größe"), ("windows-1251", "собака"), ("cp932", "りんご")],
)
def test_a_code_page_is_guessed_without_known_words(encoding, word):
    text = f"{ROWS}1,{word}\n"
    assert decode(text.encode(encoding)) == text


def test_a_task_that_has_garbled_classes_still_finds_them():
    body = "1,собака\n".encode("windows-1251")
    assert decode(body, known=["ñîáàêà"]) == "1,ñîáàêà\n"


def test_a_named_encoding_overrules_a_guess_and_not_a_mark():
    assert decode(TEXT.encode("windows-1252"), "windows-1251") == "grцЯe;label\n1;klein\n"
    assert decode(TEXT.encode("utf-8-sig"), "windows-1252") == TEXT


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16-le"])
@pytest.mark.parametrize("before", ["ä\nb\n", f"ä{ROWS}"], ids=["short", "late"])
def test_the_line_of_a_wrong_byte_is_named(encoding, before):
    body = f"{before}\udcff\n".encode(encoding, "surrogatepass")
    with pytest.raises(DataFileInvalid, match=rf"^a.csv, line {before.count('\n') + 1}: byte 0x.. is not UTF"):
        decode(body, encoding)


def test_a_byte_behind_the_sample_is_not_replaced(monkeypatch):
    monkeypatch.setattr(decoding, "MAX_PARTS", 1)
    with pytest.raises(DataFileInvalid, match=r"line 30002: byte 0xfc is not UTF-8: .* or use --encoding to change it"):
        decode(f"ä{ROWS}".encode() + b"1,gr\xfcn\n")


def test_a_format_that_is_unicode_has_no_code_page():
    with pytest.raises(
        DataFileInvalid, match=r"^a.toml, line 1: byte 0xf6 is not UTF-8: expected text saved as UTF-8$"
    ):
        decode_unicode(TEXT.encode("windows-1252"), "a.toml")


def test_an_unknown_encoding_is_refused():
    with pytest.raises(DataFileInvalid, match="the encoding 'latin-99' is unknown"):
        decode(b"a", "latin-99")


def test_random_bytes_are_binary_and_zeros_after_a_power_cut_are_not():
    assert detect_encoding(io.BytesIO(random.Random(1).randbytes(5000))) is None
    assert detect_encoding(io.BytesIO(TEXT.encode("windows-1252") + bytes(4096))) == "windows-1252"


@pytest.mark.parametrize("known", [(), ("price", "£")])
@pytest.mark.parametrize("cell", ["città", "£12.50", "20 °C", "Müller", "5 µm", "€", "São João", "it\u2019s"])
def test_a_few_bytes_beyond_ascii_are_those_of_windows_1252(cell, known):
    text = f"name,price\n{cell},1\nother,2\n"
    body = text.encode("cp1252")
    assert body.decode(find_encoding(io.BytesIO(body), "table.csv", None, known).name) == text


def test_garbled_western_text_is_not_taken_for_another_script():
    rng = random.Random(0)
    garbled = ["í©", "Û±", "ô\xf4", "\xed\xa3", "\xc1\xfb", "\xe5\xa3"]
    words = ["Cafe", "Jardim", "Restaurante", "Paulo", "Caddesi", "Quadra", "Bloco"]
    text = "".join(f"{rng.choice(words)}{rng.choice(garbled)}{rng.choice(words).lower()} {at},1\n" for at in range(300))
    assert decode(text.encode("cp1252")) == text

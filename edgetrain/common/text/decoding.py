"""Turn bytes into text. chardet names the encoding, and Python's codecs skip byte order marks.

`where` begins a message, `encoding` is the user's choice, and `known` are words that the text should have, such as a
task's classes and columns.
"""

import codecs
import io
import json
import re
from collections.abc import Collection, Iterator
from functools import lru_cache
from itertools import filterfalse
from typing import BinaryIO, Final, NamedTuple

from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid

READ_BYTES: Final = 2**16
#: The bytes at the beginning of a file that show whether it is text.
HEAD_BYTES: Final = 4096
#: The sample comes from this many parts of a file that are not ASCII.
MAX_PARTS: Final = 16
#: The fewest different bytes beyond ASCII that can show a code page.
MIN_BYTES: Final = 4
FIRST_BEYOND_ASCII: Final = 0x80
#: Text that was garbled by wrong conversions resembles no language, and chardet then names any at less than this.
MIN_CONFIDENCE: Final = 0.015
#: Turns whatever ends a cell into a line feed. A bar can be the second byte of a letter.
CELL_ENDS: Final = bytes.maketrans(bytes(range(32)) + b',;"', b"\n" * 35)
#: A power cut can leave these in any text.
ZEROS: Final = re.compile(rb"\0{8,}")
#: The codecs for text that begins with a byte order mark.
MARKED: Final = ("utf-8-sig", "utf-16", "utf-32")
#: These codecs are refused. They decode escapes, which may give lone surrogates, and UTF-8 cannot encode those.
ESCAPING_CODECS: Final = ("punycode", "unicode-escape", "raw-unicode-escape", "utf-7")


class TextEncoding(NamedTuple):
    """A codec's name, and a remark for the end of error messages if it may be the wrong one."""

    name: str
    doubt: str = ""


def detect_encoding(file: BinaryIO, known: Collection[str] = ()) -> str | None:
    """Return the codec for a file's bytes, or None if they are not text."""
    sample = _take_sample(file)
    # ASCII has no sample, and so is spared the time to load chardet.
    return _detect(sample, frozenset(filterfalse(str.isascii, known))) if sample else "utf-8"


@lru_cache(maxsize=64)  # a device's lines repeat their words
def _detect(sample: bytes, known: frozenset[str]) -> str | None:
    import chardet

    candidates = _list_candidates(sample, known)
    found = chardet.detect(
        sample, include_encodings=candidates, no_match_encoding=candidates[0], max_bytes=READ_BYTES, compat_names=False
    )
    name = found["encoding"] if found["confidence"] >= MIN_CONFIDENCE else found["encoding"] and candidates[0]
    return name and name.replace("ascii", "utf-8").replace("cp125", "windows-125")


def _take_sample(file: BinaryIO) -> bytes:
    """Return the different cells beyond ASCII. Numbers and repetitions would drown the few words of a table."""
    head = ZEROS.sub(b"", file.read(HEAD_BYTES))
    if b"\0" in head:  # cells cannot be cut from UTF-16 or from binary data
        return head
    file.seek(0)
    cells = dict[bytes, None]()
    rest = b""
    parts = 0
    while parts < MAX_PARTS and len(rest) < READ_BYTES and (part := file.read(READ_BYTES)):
        if rest.isascii() and part.isascii():
            rest = b""
            continue
        parts += 1
        *whole, rest = (rest + part).translate(CELL_ENDS).split(b"\n")
        cells |= dict.fromkeys(filterfalse(bytes.isascii, whole))
    # One byte more than chardet reads tells it that the last character may be cut.
    return b" ".join([*cells, b"" if rest.isascii() else rest])[: READ_BYTES + 1]


def _list_candidates(sample: bytes, known: frozenset[str]) -> list[str]:
    """Return the encodings in which the sample has the most known words, or else the usual ones; and Unicode's."""
    from chardet import EncodingEra
    from chardet.registry import get_candidates

    # Windows has supersets of the two that are left out.
    usual = [one.name for one in get_candidates(EncodingEra.MODERN_WEB) if one.name not in ("shift_jis_2004", "euc_kr")]
    unicode = [*filter(is_unicode, usual)]
    # A pound sign or one accent fits most code pages, and windows-1252 is the commonest by far.
    is_telling = sum(byte >= FIRST_BEYOND_ASCII for byte in set(sample)) >= MIN_BYTES
    likely: list[str] = ["cp1252", *(usual if is_telling else unicode)]
    if not known:
        return likely
    names = [*usual, *(one.name for one in get_candidates(EncodingEra.LEGACY_MAC | EncodingEra.DOS))]
    words = {*_split_words(sample)}
    found = {name: len(words & _spell(known, name)) for name in names}
    most = max(found.values())
    fitting = [name for name in names if found[name] == most and not is_unicode(name)]
    # The first one counts if chardet cannot decide.
    return [*sorted(fitting, key=lambda name: name != "cp1252"), "utf-8", *unicode] if most else likely


@lru_cache(maxsize=256)
def _spell(known: frozenset[str], encoding: str) -> frozenset[bytes]:
    """Return the bytes of words in an encoding, in any usual letter case. A device asks for each of its lines."""
    text = " ".join(known)
    cases = f"{text} {text.lower()} {text.upper()} {text.title()}"
    return frozenset(_split_words(cases.encode(encoding, "replace")))


def _split_words(text: bytes) -> Iterator[bytes]:
    return filterfalse(bytes.isascii, text.translate(CELL_ENDS).replace(b"|", b" ").split())


def is_unicode(encoding: str) -> bool:
    """Return whether a result of `detect_encoding` is certain, unlike the guess of a code page."""
    return encoding.startswith("utf")


def describe_guess(encoding: str) -> str:
    """Return the remark about files that were read in a detected code page."""
    remark = f"Files that are not UTF-8, read as {encoding}"
    return f"{remark} (change it with {words})" if (words := option("encoding")) else remark


def find_encoding(file: BinaryIO, where: str, encoding: str | None, known: Collection[str]) -> TextEncoding:
    """Return the encoding of a file of any size. Only a byte order mark overrules the user.

    Raises:
        DataFileInvalid: the bytes are not text in it, or the user's encoding is unknown.
    """
    detected = detect_encoding(file, known)
    name = detected if encoding is None or detected in MARKED else check_encoding(encoding, where)
    if name is None:
        raise DataFileInvalid(f"{where} is binary: expected text")
    remedy = f"use {option('encoding')} to change it"
    is_guessed = encoding is None and not is_unicode(name)
    advice = f"name its own, as in {option('encoding', 'latin-1')}: {name} was a guess" if is_guessed else remedy
    check_text(file, where, name, f", or {advice}")
    if is_guessed:
        return TextEncoding(name, f" (not UTF-8: read as {name}; {remedy})")
    if encoding is not None and detected == "utf-8" and not all(map(bytes.isascii, _read_parts(file))):
        return TextEncoding(name, f" (read as {encoding} because of {option('encoding')}, but it is also valid UTF-8)")
    return TextEncoding(name)


def check_encoding(encoding: str, where: str) -> str:
    """Return the codec for a user's encoding of text without a byte order mark.

    Raises:
        DataFileInvalid: it is unknown.
    """
    try:
        # This trial raises for an unknown codec, and for one that is not meant for files, such as idna or base64.
        b"a".decode(encoding, "replace")
        if (name := codecs.lookup(encoding).name) in ESCAPING_CODECS:
            raise LookupError(encoding)
    except (LookupError, ValueError) as error:
        raise DataFileInvalid(
            f"{where}: the encoding {encoding!r} is unknown: expected one such as utf-8 or windows-1252"
        ) from error
    # The incremental decoders of these two fail without a mark.
    return f"{name}-le" if name in ("utf-16", "utf-32") else encoding


def check_text(file: BinaryIO, where: str, encoding: str, remedy: str = "") -> None:
    """Raise `DataFileInvalid` with the line of the first byte that is not text in an encoding, in constant memory."""
    decoder = codecs.getincrementaldecoder(encoding)()
    try:
        for part in _read_parts(file):
            decoder.decode(part)
        decoder.decode(b"", final=True)
    except UnicodeDecodeError as error:
        # Counting lines takes longer than decoding, so it waits for a fault. `error.object` ends where the file is.
        place = file.tell() - len(error.object) + error.start
        parts = _read_parts(file)
        before = (next(parts)[: place - start] for start in range(0, place, READ_BYTES))
        line = 1 + sum(text.count("\n") for text in codecs.iterdecode(before, encoding, "replace"))
        raise DataFileInvalid(
            f"{where}, line {line}: byte {error.object[error.start]:#04x} is not "
            f"{encoding.upper().removesuffix('-SIG')}: expected text saved as UTF-8{remedy}"
        ) from error


def _read_parts(file: BinaryIO) -> Iterator[bytes]:
    file.seek(0)
    return iter(lambda: file.read(READ_BYTES), b"")


def decode_unicode(body: bytes, where: str, encoding: str | None = None) -> str:
    """Decode a format that is Unicode by definition, such as JSON or TOML. `encoding` is a request's charset.

    Raises:
        DataFileInvalid: the bytes are not such text, or the encoding is unknown.
    """
    name: str = json.detect_encoding(body)
    if encoding is not None and name not in MARKED:
        name = check_encoding(encoding, where)
    check_text(io.BytesIO(body), where, name)
    return body.decode(name)

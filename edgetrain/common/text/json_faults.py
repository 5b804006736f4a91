"""Explain why text is not JSON, at the position where a parser stopped.

Parsers say little more than "Expecting value". `fault_at` looks at the text around that position for the mistakes that
people make, such as a trailing comma, a comment or Python's `True`. `json_text.py` calls it for Python's parser, and
`json_places.py` for the streaming one.
"""

import re
from dataclasses import dataclass
from typing import Final

#: Characters shown before and after an error.
BEFORE = 30
AFTER = 20
#: The most characters of a word that are examined and shown.
WORD_CHARACTERS: Final = 40
#: A word or a number without quotes.
BARE: Final = re.compile(r"[\w.+-]*")
#: A number as JSON allows it.
NUMBER: Final = re.compile(r"-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?")
#: Programs' spellings of numbers that JSON does not allow.
NO_NUMBERS: Final = frozenset({"nan", "inf", "infinity"})
#: Python's words, and their equivalents in JSON.
WORDS: Final = {"True": "true", "False": "false", "None": "null"}
#: White space that a string may contain only as an escape, and its name in a message.
CONTROLS: Final = {"\n": "a line break", "\r": "a line break", "\t": "a tab"}
#: Text at the position of an error, and what it means.
BEGINNINGS: Final = {
    "```": "a Markdown fence: expected only the text between the fences",
    "//": "a comment, which JSON does not allow",
    "/*": "a comment, which JSON does not allow",
    "#": "a comment, which JSON does not allow",
    "<": "'<' is not valid JSON: this may be a web page or XML",
    "\\": "a backslash within quotes: expected two (\\\\)",
} | dict.fromkeys("'`\u2018\u2019\u201a\u201c\u201d\u201e\xab\xbb", 'another quotation mark: expected "')


@dataclass(frozen=True)
class Fault:
    """The reason why text is not JSON, and the position of the error in characters."""

    place: int
    cause: str


def fault_at(text: str, place: int, *, beyond: bool = False) -> Fault:
    """Explain the error at the position where a parser stopped. `beyond`: a complete document ends before it."""
    before = text[:place].rstrip()
    rest = text[place:]
    # The first rule that fits gives the cause, so special mistakes come before general ones.
    if not rest.strip():
        whole = "the JSON is incomplete: expected the rest of it"
        return Fault(len(text.rstrip()), whole if before else "the text is empty: expected JSON")
    # A parser skips white space between tokens, so it stops at such a character only within a string.
    if rest[0] in CONTROLS:
        return Fault(place, f"{CONTROLS[rest[0]]} within quotes: expected {rest[0]!a}")
    if before.endswith("\\"):
        return Fault(len(before) - 1, BEGINNINGS["\\"])
    # No later quotation mark, other than an escaped one, closes the string that begins here.
    if rest[0] == '"' and not re.search(r'[^\\]"', rest):
        return Fault(place, "these quotes are not closed: expected the rest of the text")
    # For a trailing comma, a parser may stop at the closing bracket or at the comma itself.
    if rest[0] in "]}" and before.endswith(","):
        return Fault(len(before) - 1, f"a comma before {rest[0]}: expected none")
    if rest[0] == "," and (closing := rest[1:].lstrip()[:1]) in ("]", "}"):
        return Fault(place, f"a comma before {closing}: expected none")
    for beginning, cause in BEGINNINGS.items():
        if rest.startswith(beginning):
            return Fault(place, cause)
    if beyond:
        return Fault(place, "there is more after the end of the JSON: expected one document")
    return _word_fault(text, place) or Fault(place, _grammar(before, rest[0]))


def no_number(word: str) -> str:
    """Return the error for a number that is not finite."""
    return f"{word[:WORD_CHARACTERS]} is not a valid number in JSON: expected a finite number"


def words_around(text: str, place: int) -> str:
    """Return the text around an error, on one line."""
    return " ".join(text[max(0, place - BEFORE) : place + AFTER].split())


def _word_fault(text: str, place: int) -> Fault | None:
    """Explain an error in a bare word or number, from its first character; None if it is not the cause."""
    # The parser may have stopped within the word, so go back to its beginning.
    if BARE.fullmatch(text[place]):
        place -= len(re.findall(r"[\w.+-]*$", text[max(0, place - WORD_CHARACTERS) : place])[0])
    match = BARE.match(text, place)
    word = match.group()[:WORD_CHARACTERS] if match else ""
    before = text[:place].rstrip()
    if word in WORDS:
        return Fault(place, f"{word}: expected {WORDS[word]}")
    if word.lstrip("+-").casefold() in NO_NUMBERS:
        return Fault(place, no_number(word))
    # The word begins like a number. If it is a valid one, None leaves the explanation to `_grammar`.
    if re.match(r"[+-]?\.?\d|[+-]$", word):
        # A digit and a comma directly before it suggest a decimal comma, as in `{"a": 0,5}`.
        if re.search(r"\d,$", text[:place]):
            return Fault(place - 1, "a comma within a number: expected a point")
        if NUMBER.fullmatch(word):
            return None
        return Fault(place, f"{word} is not a valid number in JSON: expected one such as -0.5")
    # Quotes help only where a name or a value may begin. The test is also true at the start, where `before` is empty.
    return Fault(place, f'{word} is not in quotes: expected "{word}"') if word and before[-1:] in ",:[{" else None


def _grammar(before: str, following: str) -> str:
    """Explain which punctuation is missing between the parsed text and the following one."""
    if following in ",:]}":
        return f"{following} where a value is expected" if before[-1:] in ",:[" else f"{following} does not belong here"
    if before.endswith("{"):
        return f"{following!r}: expected a name in double quotes"
    if not before or before[-1] in ",:[":
        return f"{following!r} is not the start of a value"
    return "expected a comma or a colon before this"

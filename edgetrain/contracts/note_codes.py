"""Store the codes of notes next to their sentences, and join the two when a record is read.

A `Note` (`edgetrain/notes.py`) is a sentence for people, with a code by which the program recognises it. JSON keeps
only the text. So a record with such sentences, such as a data set's index, has a second field of the type `NoteCodes`.
Its writer fills that field with `collect_codes`, and its reader calls `restore_codes`. A note's `amount` is not stored.
"""

from collections.abc import Mapping, Sequence
from typing import Annotated

from pydantic import Field

from edgetrain.contracts.base import Contract
from edgetrain.migrations.records.wordings import read_note
from edgetrain.notes import Note, NoteCode


class StoredCode(Contract):
    """The code of a stored sentence, and what that is about."""

    code: NoteCode
    # What the sentence is about, such as the name of a column. `exclude_if` leaves an empty one out of the JSON.
    subject: str = Field(default="", exclude_if=lambda subject: not subject)


#: The codes by a sentence's position in its list. The list itself remains one of plain strings, because users rely on
#: that form. An empty dictionary is left out of the JSON.
NoteCodes = Annotated[dict[int, StoredCode], Field(exclude_if=lambda codes: not codes)]


def collect_codes(sentences: Sequence[str]) -> dict[int, StoredCode]:
    """Return the codes of those sentences that have one, by position."""
    return {
        position: StoredCode(code=sentence.code, subject=sentence.subject)
        for position, sentence in enumerate(sentences)
        if isinstance(sentence, Note) and sentence.code is not None
    }


def restore_codes(sentences: Sequence[str], codes: Mapping[int, StoredCode]) -> tuple[str, ...]:
    """Return stored sentences, as a `Note` if they have a code.

    If a record has no codes at all, the reader of stored wordings gives them.
    """
    if not codes:
        return tuple(map(read_note, sentences))
    restored = list(sentences)
    for position, sentence in enumerate(sentences):
        if (stored := codes.get(position)) is not None:
            restored[position] = Note(sentence, stored.code, subject=stored.subject)
    return tuple(restored)

"""Store the codes of notes beside their sentences, and join the two when a record is read."""

from collections.abc import Mapping, Sequence
from typing import Annotated

from pydantic import Field

from edgetrain.contracts.base import Contract
from edgetrain.contracts.earlier_wordings import recognise_earlier_note
from edgetrain.notes import Note, NoteCode


class StoredCode(Contract):
    """The code of a stored sentence, and what that is about."""

    code: NoteCode
    subject: str = Field(default="", exclude_if=lambda subject: not subject)


#: By a sentence's position in its list. The list itself stays one of strings, which is what users were promised.
NoteCodes = Annotated[dict[int, StoredCode], Field(exclude_if=lambda codes: not codes)]


def collect_codes(sentences: Sequence[str]) -> dict[int, StoredCode]:
    """Return the codes of those sentences that have one, by position."""
    return {
        position: StoredCode(code=sentence.code, subject=sentence.subject)
        for position, sentence in enumerate(sentences)
        if isinstance(sentence, Note) and sentence.code is not None
    }


def restore_codes(sentences: Sequence[str], codes: Mapping[int, StoredCode]) -> tuple[str, ...]:
    """Return stored sentences with their codes. A record without any may be an earlier release's, which stored none."""
    if not codes:
        return tuple(map(recognise_earlier_note, sentences))
    restored = list(sentences)
    for position, sentence in enumerate(sentences):
        if (stored := codes.get(position)) is not None:
            restored[position] = Note(sentence, stored.code, subject=stored.subject)
    return tuple(restored)

"""Sentences with a code, so that the program never has to search its own words (ADR 28)."""

from typing import Literal, Self

#: What a note says, whatever its wording. Records store these codes, so none may be renamed or removed.
NoteCode = Literal[
    # What a reader of data has left out or changed.
    "skipped_column",  # the subject is the column's name
    "unknown_categories",  # the same
    "unmarked_gaps",
    "other_classes",
    "without_label",
    "without_window",
    "dips",
    "irregularity",  # of a log: the subject is the remark, and the amount says how often it applies
    "rows",  # the place that a remark is about: the amount is the number of its rows
    # How a test set was chosen.
    "trained_on_test_names",
    "sides_kept",
    "other_input_settings",
    "known_clients",
    "own_test_set",
    # Why a column is no input of a generated task.
    "free_text",
    "too_many_values",
    "many_categories",  # the amount is the limit
    "mostly_different",
    "unusable_column",
    "unnamed_column",  # the subject is what messages call the column
    # Other reasons.
    "option_of_new_task",  # a refusal: the subject is its reason, without the advice
    "deletion_unconfirmed",
    "own_model",
    # Messages that their reader may show differently. No record stores these.
    "routine_step",  # of a deployment or a setup
    "unnamed_input",  # it begins with "the input": the subject is the rest of the sentence
    "unnamed_example",  # it begins with an example's position, which is the amount: the subject is the rest
]


class Note(str):
    """A sentence for people, with a code for the program. Most sentences decide nothing, and are plain strings.

    Any text that is made from a note is a plain string again, and so is a note in a field of a contract. `keep_code`
    carries the code over to another text, and `edgetrain.contracts.note_codes` stores it.

    Attributes:
        code: what the sentence says.
        subject: what it is about, if its code has a subject.
        amount: the number in it, if its code has one.
    """

    code: NoteCode | None
    subject: str
    amount: int

    # The code has a default because `copy` and `pickle` pass only the text, and restore the attributes afterwards.
    def __new__(cls, text: str, code: NoteCode | None = None, *, subject: str = "", amount: int = 0) -> Self:
        note = super().__new__(cls, text)
        note.code = code
        note.subject = subject
        note.amount = amount
        return note


def find_note(text: object, *codes: NoteCode) -> Note | None:
    """Return the text as a note if it has one of these codes, and otherwise None."""
    return text if isinstance(text, Note) and text.code in codes else None


def has_code(text: object, *codes: NoteCode) -> bool:
    """Return whether a text is a note with one of these codes."""
    return find_note(text, *codes) is not None


def mark_routine(step: str) -> Note:
    """Return the report of a step that is not worth showing among many others, as those of `edgetrain up`."""
    return Note(step, "routine_step")


def describe_fault(name: str, fault: str, *, position: str = "") -> str:
    """Return the sentence that an input or an example has a fault.

    If `name` is only a stand-in, the sentence is a note with the fault as its subject. A caller that knows the input's
    file can then word the sentence with a better name.

    Args:
        name: what the sentence is about.
        fault: the rest of the sentence, with the space or colon that follows the name.
        position: a place within the input, which the better name replaces, too.
    """
    text = f"{name}{position}{fault}"
    if stand_in := find_note(name, "unnamed_input", "unnamed_example"):
        return Note(text, stand_in.code, subject=fault, amount=stand_in.amount)
    return text


def read_message(error: BaseException) -> str:
    """Return an error's message with its code, which `str(error)` would lose."""
    return error.args[0] if error.args and isinstance(error.args[0], Note) else str(error)


def keep_code(text: str, origin: str) -> str:
    """Return a text that was made from the sentence `origin`, with that sentence's code if it has one."""
    if not isinstance(origin, Note):
        return text
    return Note(text, origin.code, subject=origin.subject, amount=origin.amount)

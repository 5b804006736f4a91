"""Sentences with a code, so that the program never has to search its own words (ADR 28).

Readers of data and other parts of Edgetrain explain what they did in sentences for the user. Some later code has to
recognise one of these, for example to add advice or to hide it. Such a sentence is created as a `Note`, which is a
`str` with a code, and is recognised with `has_code` or `find_note`. So its wording can change freely.
"""

from typing import Literal, Self

#: What a note says, whatever its wording. Records store these codes, so none may be renamed or removed.
NoteCode = Literal[
    # What a reader of data has left out or changed.
    "skipped_column",  # the subject is the column's name
    "unknown_categories",  # the subject is the column's name
    "unmarked_gaps",  # missing values were filled, and no input of the task marks them: the subject may be their column
    "other_classes",  # examples of classes that the task lacks were skipped
    "without_label",  # rows without a label were skipped
    "without_window",  # logs were skipped that have no whole window with a label
    "dips",  # rows in which a running total falls give no forecast
    "irregularity",  # of a log: the subject is the remark, and the amount says how often it applies
    "rows",  # the place that a remark is about: the amount is the number of its rows
    # How a test set was chosen.
    "sources",  # which sources were found, whose examples share a side: the subject says what they are
    "trained_on_test_names",  # data that are named like a test set were used for training
    "sides_kept",  # examples of earlier imports stay in the training or the test set
    "known_clients",  # the test examples are from clients that also train
    "own_test_set",  # owners chose the test examples for an earlier version's columns and classes
    # Why a column is no input of a generated task.
    "free_text",
    "too_many_values",  # more different values than are counted
    "many_categories",  # the amount is the limit
    "mostly_different",  # most values differ, as ids do
    "unusable_column",  # it is empty, for example, or has durations
    "unnamed_column",  # the subject is what messages call the column
    # Other reasons.
    "option_of_new_task",  # a refusal: the subject is its reason, without the advice
    "deletion_unconfirmed",  # an item is kept, because the user has not confirmed its deletion
    "own_model",  # a device's owner runs another version, with `device run --model`
    # Messages that their reader may show differently. No record stores these.
    "needs_steps",  # a run's option rules out all learners
    "deployed_solved",  # a new task's file is for a deployed task with `Linear`: the subject is its model's name
    "deployed_network",  # the same for one that is trained by steps
    "routine_step",  # of a deployment or a setup
    "lasting_fault",  # it holds for all further rows of a stream, so a device says it once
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
    """Return a line of progress as a note that a command with many steps, such as `edgetrain up`, may hide."""
    return Note(step, "routine_step")


def describe_fault(name: str, fault: str, *, position: str = "") -> str:
    """Return the sentence that an input or an example has a fault.

    `name` may be only a stand-in such as "the input", which is a note with the code `unnamed_input` or
    `unnamed_example`. The sentence is then a note with that code, and with the fault as its subject. So a caller that
    knows the input's file can word the sentence with a better name.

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

"""Recognise the sentences that releases up to 0.8 have stored without a code (ADR 28).

These wordings are frozen: they describe records and deployments that exist. Do not change one when you reword
today's sentence, and do not build today's sentence from it.

A `Note` is a string with a *code*, which identifies what the sentence means, and sometimes with a `subject` and an
`amount`. Programs decide by the code, so that sentences can be reworded. Those of earlier releases have only their
text, from which the functions here recover what is now a code or a separate field.
"""

import re
from typing import Final

from edgetrain.notes import Note, NoteCode

#: The first pattern that is found in a sentence gives its code.
EARLIER_NOTES: Final[tuple[tuple[str, NoteCode], ...]] = (
    (r"are filled, but the task has no input that marks them", "unmarked_gaps"),
    (r"^Skipped the column (?P<subject>.*?), which the task does not use: ", "skipped_column"),
    (r"^Skipped the column (?P<subject>.*?): ", "skipped_column"),
    (r"^Categories of (?P<subject>.*?) that the task does not know count as none of its own", "unknown_categories"),
    (r"of classes that the task does not have", "other_classes"),
    (r"^Examples of earlier imports stay in the training or the test set", "sides_kept"),
    (r"^Owners chose test examples for an earlier version's columns and classes", "own_test_set"),
)
#: In the `audience` of a run's promotion. No site's name has a full stop.
EARLIER_SITE_NAMES: Final = r"was trained at the sites [^.]*"


def read_note(sentence: str) -> str:
    """Return a stored note or caveat with the code that it would get today; unchanged if it would get none."""
    for pattern, code in EARLIER_NOTES:
        if match := re.search(pattern, sentence, re.DOTALL):
            return Note(sentence, code, subject=match.groupdict().get("subject", ""))
    return sentence


def anonymize_earlier_audience(audience: str) -> str:
    """Remove the names of sites from the `audience` of a promotion that has no `anonymous_audience`."""
    return re.sub(EARLIER_SITE_NAMES, "was trained at sites", audience)


def is_earlier_caveat_on_clients(caveat: str) -> bool:
    """Return whether one of a data set's `earlier_caveats` concerns only the clients' test sets, and not the common."""
    return "own test sets" in caveat

"""A stored sentence keeps its code whatever its wording. One of an earlier release gets its code when it is read."""

import copy
import json

import pytest

from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import DataIndex
from edgetrain.contracts.records import MeasuredAs
from edgetrain.notes import Note, has_code

#: Notes as earlier releases have stored them, with their codes and subjects. Never reword these.
EARLIER_NOTES = {
    "Gaps in heat are filled, but the task has no input that marks them: north.csv, line 4": ("unmarked_gaps", ""),
    "Some gaps are filled, but the task has no input that marks them": ("unmarked_gaps", ""),
    "Skipped the column cost: net, which the task does not use: north.csv": ("skipped_column", "cost: net"),
    "Skipped the column id: north.csv, south.csv": ("skipped_column", "id"),
    "Categories of line that the task does not know count as none of its own (A): east.csv, lines 2-3": (
        "unknown_categories",
        "line",
    ),
    "Skipped objects of classes that the task does not have: 3 (kite)": ("other_classes", ""),
    "Examples of earlier imports stay in the training or the test set, whatever the seed, unless the share has "
    "changed": ("sides_kept", ""),
    "Input columns: heat, line": None,
}
EARLIER_PLAN = (
    '{"model":"own_program","caveats":["Owners chose test examples for an earlier version\'s columns and classes, '
    'so they may differ between versions."]}'
)


def describe_codes(notes):
    return [(note.code, note.subject) if isinstance(note, Note) else None for note in notes]


def store_and_read(notes):
    stored = DataIndex.without_data("pumps").with_notes(notes).model_dump_json()
    return DataIndex.model_validate_json(stored)


def test_the_notes_of_an_earlier_import_get_their_codes_and_keep_their_bytes():
    fields = json.loads(DataIndex.without_data("pumps").model_dump_json())
    assert "note_codes" not in fields
    stored = json.dumps(fields | {"notes": [*EARLIER_NOTES]}, separators=(",", ":"))
    index = DataIndex.model_validate_json(stored)
    assert describe_codes(index.read_notes()) == [*EARLIER_NOTES.values()]
    assert index.read_notes() == index.notes == tuple(EARLIER_NOTES)
    assert index.model_dump_json() == stored


def test_the_caveat_of_an_earlier_evaluation_gets_its_code_and_keeps_its_bytes():
    plan = MeasuredAs.model_validate_json(EARLIER_PLAN)
    assert describe_codes(plan.read_caveats()) == [("own_test_set", "")]
    assert plan.model_dump_json() == EARLIER_PLAN


def test_stored_codes_do_not_depend_on_the_wording():
    index = store_and_read(["Nothing special", Note("Not used: cost", "skipped_column", subject="cost")])
    assert json.loads(index.model_dump_json())["notes"] == ["Nothing special", "Not used: cost"]
    assert describe_codes(index.read_notes()) == [None, ("skipped_column", "cost")]


def test_a_record_with_codes_is_not_searched_for_earlier_wordings():
    file_name = "Skipped files: 1 (photos of classes that the task does not have.zip)"
    index = store_and_read([file_name, Note("They stay", "sides_kept")])
    assert describe_codes(index.read_notes()) == [None, ("sides_kept", "")]


def test_a_code_follows_its_note_when_another_one_is_removed():
    index = store_and_read([Note("They stay", "sides_kept"), Note("Holes", "unmarked_gaps")])
    shorter = index.with_notes([note for note in index.read_notes() if not has_code(note, "sides_kept")])
    assert describe_codes(shorter.read_notes()) == [("unmarked_gaps", "")]


def test_remarks_keep_their_codes_when_they_get_counts_and_names():
    remarks = Remarks()
    remarks.add(Note("Other animals", "other_classes"), "kite", 3)
    remarks.name("Input columns", "heat")
    assert remarks.sentences() == ["Other animals: 3 (kite)", "Input columns: heat"]
    assert describe_codes(remarks.sentences()) == [("other_classes", ""), None]


@pytest.mark.parametrize("duplicate", [copy.copy, copy.deepcopy])
def test_a_note_reaches_another_process_with_its_code(duplicate):
    note = duplicate(Note("Gaps: 3", "irregularity", subject="Gaps", amount=3))
    assert (note, note.code, note.subject, note.amount) == ("Gaps: 3", "irregularity", "Gaps", 3)

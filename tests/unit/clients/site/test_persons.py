"""With `person_column`, a site's rules count people."""

import numpy as np
import pytest
from pydantic import ValidationError

from edgetrain.clients.shared.data import open_tables, read_examples
from edgetrain.clients.site.describing import columns_of
from edgetrain.clients.site.places import in_folders
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import SiteData, SitePolicy
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.persons import number_persons, person_id
from edgetrain.owners.site.checking import check_task
from tests.helpers.fakes.site_data import spec_of
from tests.helpers.fakes.tasks import LABELS, edited

SPEC = spec_of(edited())
BY_PERSON = SiteData(person_column="patient")


def visits(ids, first=0):
    """Return a table whose column `a` grows from `first`."""
    rows = (f"{one},{first + row}.5,{row % 7},0.5,1,{LABELS[row % 3]}\n" for row, one in enumerate(ids))
    return "Patient,a,b,c,d,label\n" + "".join(rows)


@pytest.mark.parametrize(
    "spellings",
    [
        ("7", "007", " 7 ", "7.0", "#7", "\N{FULLWIDTH DIGIT SEVEN}", "\N{ARABIC-INDIC DIGIT SEVEN}"),
        ("P-007", "p7", "P 07", "p_7"),
        ("Zoë O'Neil", "zoe  oneil", "ZOE O\N{RIGHT SINGLE QUOTATION MARK}NEIL"),
        ("943 476 5919", "9434765919"),
    ],
)
def test_the_spellings_of_an_id_are_one_person(spellings):
    assert len({*map(person_id, spellings)}) == 1


def test_different_ids_are_different_people():
    ids = ("0", "7", "70", "7.5", "a7", "7a", "1-11", "11-1", "111", "12345678901234567890", "12345678901234567891")

    assert len({*map(person_id, ids)} - {""}) == len(ids)


def test_a_person_is_the_same_in_every_file_and_rows_of_nobody_are_left_out(tmp_path):
    (tmp_path / "a.csv").write_text(visits(["007", "8", "", "n/a", "???", "-1"]))
    (tmp_path / "b.csv").write_text(visits(["x9", "7", "8.0"], 10))
    (tmp_path / "c.csv").write_text(visits(["", ""], 20))
    settings = SiteData(person_column="patient", missing=("-1",), test_share=0)
    files = open_tables(tmp_path, settings, "north")
    tables = [table for _, table in files.read(files.options.reading, Remarks())]

    seven, eight, nine, *again = number_persons(tables, "patient")
    examples = read_examples(tmp_path, SPEC, "north", settings)

    assert ({seven, eight, nine}, again) == ({0, 1, 2}, [seven, eight])
    assert number_persons(tables, None).tolist() == [0, 1, 2, 3, 4]
    assert (examples.x[:, 0].tolist(), examples.people) == ([0.5, 1.5, 10.5, 11.5, 12.5], 3)
    assert "Skipped rows without a person: a.csv, lines 4-7, c.csv" in " ".join(examples.notes)


def test_all_rows_of_a_person_are_in_one_set_and_stay_there(tmp_path):
    (tmp_path / "2024.csv").write_text(visits([*range(100)] * 3))
    before = read_examples(tmp_path, SPEC, "north", BY_PERSON)
    (tmp_path / "2023.csv").write_text(visits([f"{one:04d}" for one in range(150)], 1000))

    after = read_examples(tmp_path, SPEC, "north", BY_PERSON)

    assert (before.people + before.test_people, after.people + after.test_people) == (100, 150)
    assert 10 <= before.test_people <= 30
    assert len(before.test_x) == 3 * before.test_people
    assert not np.intersect1d(after.persons, after.test_persons).size
    assert {*before.test_x[:, 0]} == {row for row in after.test_x[:, 0] if row < 1000}


def test_the_column_is_neither_an_input_nor_described(tmp_path):
    (tmp_path / "a.csv").write_text(visits([*range(30)] * 12))

    assert read_examples(tmp_path, SPEC, "north", BY_PERSON).columns == ("a", "b", "c", "d")
    assert "Patient" not in [column.name for column in columns_of(tmp_path, BY_PERSON, 10).columns]


@pytest.mark.parametrize(
    ("column", "message"),
    [("mrn", "there is no column mrn: expected one for person_column"), ("label", "uses the column label")],
)
def test_a_column_that_cannot_name_people_is_refused(tmp_path, column, message):
    (tmp_path / "a.csv").write_text(visits(range(30)))

    with pytest.raises(DataFileInvalid, match=message):
        read_examples(tmp_path, SPEC, "north", SiteData(person_column=column))


def test_arrays_have_no_such_column(tmp_path):
    np.savez(tmp_path / "a.npz", x=np.eye(4), y=[0, 1, 2, 0])

    with pytest.raises(DataFileInvalid, match="person_column is set, but data in the format npz have no such setting"):
        read_examples(tmp_path, SPEC, "north", BY_PERSON)


def test_people_cannot_be_held_out_by_position():
    with pytest.raises(ValidationError, match="would put rows of one person into both sets"):
        SiteData(person_column="patient", test_by="position")


def checked(folder, text, top=None, spec=SPEC, **task):
    (folder / "a.csv").write_text(text)
    policy = SitePolicy.model_validate({**(top or {}), "tasks": {"toy": {"data": ".", **task}}})
    return check_task(policy, "toy", spec, in_folders(folder))


@pytest.mark.parametrize("spec", [SPEC, None])
def test_the_check_points_out_ids_and_says_what_the_budget_means_for_a_person(tmp_path, spec):
    text = visits([f"P{one}" for one in (*range(100), 7, 7)])
    budget = {"max_example_epsilon": 2}

    notes = " ".join(checked(tmp_path, text, budget, spec).notes)
    named = checked(tmp_path, text, budget, spec, read={"person_column": "patient"})

    assert 'one id has 3 rows. If it is, write person_column = "Patient"' in notes
    assert "with 3 it is 6, at delta 0.0016" in notes
    assert "person_column" not in " ".join(note for note in named.notes if "stay together" not in note)
    assert "epsilon 2 for each person" in named.exposure[0]
    assert spec is None or named.people + named.test_people == 100


def test_the_check_points_out_no_id_that_does_not_repeat(tmp_path):
    assert "person_column" not in " ".join(checked(tmp_path, visits([f"P{one}" for one in range(100)])).notes)


def test_the_check_counts_people_for_min_examples(tmp_path):
    with pytest.raises(DataFileInvalid, match="has 30 people to train on, and min_examples is 50"):
        checked(tmp_path, visits([*range(30)] * 5), read={"person_column": "patient", "test_share": 0})


@pytest.mark.parametrize(
    ("task", "sentence"),
    [
        ({"order": "seed"}, "two runs show it single rows"),
        ({"read": {"test_by": "position"}}, "new rows move others"),
        ({"read": {"test_last": True, "person_column": "patient"}}, "a person may be in both sets"),
        ({"min_group": 21}, "trains on batches of 20"),
        ({}, "The 400 examples have only 100 different inputs"),
    ],
)
def test_the_check_warns_of_settings_that_expose_rows(tmp_path, task, sentence):
    names, _, rows = visits([f"P{one}" for one in range(100)]).partition("\n")

    assert sentence in " ".join(checked(tmp_path, f"{names}\n{rows * 4}", **task).notes)

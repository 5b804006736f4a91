"""LEAF's text files: the data in valid ones, and the error message for each invalid one."""

import json

import numpy as np
import pytest

from edgetrain.datasets.arrays.leaf import LeafSource
from edgetrain.errors import DataFileInvalid
from edgetrain.tasks.builtin.shakespeare import LENGTH, examples_of
from edgetrain.tasks.registry import get_task

SHAKESPEARE = get_task("shakespeare")
ROLES = {"AS_YOU_LIKE_IT_ROSALIND": "Nay, I'll go - now.\n", "AS_YOU_LIKE_IT_TOUCHSTONE": 'Why? "No!"\n'}


def samples(line):
    text = " " * LENGTH + line
    return {"x": [text[first : first + LENGTH] for first in range(len(line))], "y": list(line)}


def document(lines):
    return {
        "users": list(lines),
        "hierarchies": ["AS YOU LIKE IT"] * len(lines),
        "num_samples": [len(line) for line in lines.values()],
        "user_data": {name: samples(line) for name, line in lines.items()},
    }


def write(folder, trained, held_out=None):
    tested = held_out or document(dict.fromkeys(trained["users"], "Ay.\n"))
    for half, content in (("train", trained), ("test", tested)):
        (folder / half).mkdir(exist_ok=True)
        (folder / half / "all_data.json").write_text(json.dumps(content))
    return LeafSource(SHAKESPEARE, folder)


def written(part):
    """Return the text from which a part's examples were made."""
    assert (part.x.shape, part.x.dtype, part.y.dtype) == ((len(part.y), LENGTH), np.uint8, np.int32)
    return "".join(SHAKESPEARE.characters[number] for number in part.y)


def test_each_role_is_a_client_with_its_lines(tmp_path):
    parts = list(write(tmp_path, document(ROLES)))
    assert [(part.client, written(part)) for part in parts[:2]] == list(ROLES.items())
    assert [(part.client, part.held_out, written(part)) for part in parts[2:]] == [
        (name, True, "Ay.\n") for name in ROLES
    ]
    x, y = examples_of(list(ROLES.values()))
    np.testing.assert_array_equal(np.concatenate([part.x for part in parts[:2]]), x)
    np.testing.assert_array_equal(np.concatenate([part.y for part in parts[:2]]), y)


def test_numbers_are_read_as_text_is(tmp_path):
    numbered = document(ROLES)
    for data in numbered["user_data"].values():
        data["x"] = [[SHAKESPEARE.characters.index(character) for character in text] for text in data["x"]]
        data["y"] = [SHAKESPEARE.characters.index(character) for character in data["y"]]
    first, *_ = write(tmp_path, numbered)
    x, y = examples_of([ROLES[first.client]])
    np.testing.assert_array_equal(first.x, x)
    np.testing.assert_array_equal(first.y, y)


def test_typographic_characters_are_converted_to_ascii(tmp_path):
    typed = {"A": "Nay, I\u2019ll go \u2013 now.\n", "B": "Why? \u201cNo!\u201d\n", "C": "caf\u00e9\u00a0\n"}
    found = [written(part) for part in write(tmp_path, document(typed))]
    assert found[:3] == [*ROLES.values(), "cafe \n"]


def test_held_out_samples_may_be_fewer_than_leaf_counts(tmp_path):
    """LEAF omits the first 79 samples, whose characters are in the training data, but counts them."""
    tested = document({"A": "Ay.\n"})
    tested["num_samples"] = [4 + 79]
    assert [len(part.y) for part in write(tmp_path, document({"A": "No.\n"}), tested)] == [4, 4]
    with pytest.raises(DataFileInvalid, match="writer A: 4 samples, but num_samples is 83: expected the same number"):
        list(write(tmp_path, tested, document({"A": "No.\n"})))


def test_roles_without_lines_are_left_out_and_named(tmp_path):
    source = write(tmp_path, document({**ROLES, "GHOST": ""}), document({"AS_YOU_LIKE_IT_ROSALIND": "Ay.\n"}))
    assert [part.client for part in source] == [*ROLES, "AS_YOU_LIKE_IT_ROSALIND"]
    assert len(source) == 3
    assert source.notes == ["Skipped, because they have no samples: GHOST"]


def test_long_names_are_shortened_and_stay_apart(tmp_path):
    play = "THE_SECOND_PART_OF_KING_HENRY_THE_FOURTH_CONTAINING_HIS_DEATH_"
    parts = list(write(tmp_path, document({f"{play}FIRST_DRAWER": "Ay.\n", f"{play}SECOND_DRAWER": "No.\n"})))
    names = [part.client for part in parts]
    assert names[:2] == names[2:]
    assert len(set(names)) == 2
    assert {len(name) for name in names} == {64}


def test_a_role_may_have_more_samples_than_a_writer_has_images(tmp_path):
    parts = list(write(tmp_path, document({"HAMLET": "To be, " * 1_500})))
    assert len(parts[0].y) == 10_500


def change_x(data, value):
    data["x"][3] = value


def change_y(data, value):
    data["y"][3] = value


BAD = {
    "a short text": (change_x, "To be", "sample 3 has 5 characters: expected 80 characters, as LEAF's"),
    "a long text": (change_x, "a" * 81, "sample 3 has 81 characters: expected 80 characters"),
    "a number among texts": (change_x, 7, "sample 3 has 7: expected 80 characters"),
    "another alphabet": (
        change_x,
        "\u0416" * 80,
        "sample 3 has the character '\u0416': expected those of task shakespeare",
    ),
    "a character that is not there": (change_y, "\u20ac", "sample 3 has the character '\u20ac': expected those of"),
    "a word for a character": (change_y, "be", "sample 3 has label 'be': expected the next character"),
    "nothing for a character": (change_y, "", "sample 3 has label '': expected the next character"),
}


@pytest.mark.parametrize("what", BAD)
def test_bad_text_is_named_with_role_and_sample(tmp_path, what):
    change, value, result = BAD[what]
    changed = document(ROLES)
    change(changed["user_data"]["AS_YOU_LIKE_IT_TOUCHSTONE"], value)
    with pytest.raises(DataFileInvalid) as caught:
        list(write(tmp_path, changed))
    assert f"all_data.json, writer AS_YOU_LIKE_IT_TOUCHSTONE, {result}" in str(caught.value)

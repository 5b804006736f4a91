"""A program's messages name keywords, and a command's name options."""

import shlex
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.arguments.calls import word_for_python
from edgetrain.common.entrances import enter_command
from edgetrain.common.phases import MARK
from edgetrain.common.reporter import Notes, choose_reporter
from edgetrain.common.text.addresses import COPIES_PREFIX, find_copies_parent
from edgetrain.common.text.option_words import option
from edgetrain.errors import EdgetrainError, UsageError

TABLE = pd.DataFrame({"heat": range(40), "state": ["on", "off"] * 20, "wind": range(40, 0, -1)})
spell = word_for_python()(option)


@pytest.mark.parametrize(
    ("name", "value", "expected"),
    [
        ("window", "", "window="),
        ("window", "2.56s", 'window="2.56s"'),
        ("test_clients", 0.2, "test_clients=0.2"),
        ("clients", "N", "clients=N"),
        ("label_column", "3", 'label_column="3"'),
        ("keep_column", shlex.quote("Ada's zip or town"), 'keep_column="Ada\'s zip or town"'),
        ("model", "small or large", 'model="small" or "large"'),
        ("test_last", "", "test_last=True"),
        ("no_baselines", "", "baselines=False"),
    ],
)
def test_a_program_reads_a_keyword(name, value, expected):
    assert spell(name, value) == expected


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ({}, "expected label_column="),
        ({"label_column": "state", "model": "forest"}, "model= is 'forest'"),
        ({"label_column": "state", "learn": "numbers"}, 'or learn="classes"'),
        ({"label_column": "state", "keep_column": "state"}, 'keep_column="state" names the label'),
        ({"label_column": "state", "classes": "on,off"}, "expected bounds= or categories="),
        ({"label_column": "state", "test_clients": 0.2}, "test_clients= needs real clients"),
        ({"label_column": "state", "test": TABLE, "test_last": True}, "test= cannot be combined with test_last=True"),
    ],
)
def test_the_commonest_refusals_are_in_pythons_words(tmp_path, monkeypatch, arguments, expected):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(EdgetrainError) as caught:
        edgetrain.simulate("pumps", data=TABLE, clients=2, processes=1, **arguments)
    assert expected in str(caught.value)
    assert "--" not in str(caught.value)


def test_a_command_keeps_its_words_also_in_its_threads():
    with enter_command(), ThreadPoolExecutor() as pool:
        assert pool.submit(spell, "test_last").result() == "--test-last"
    assert spell("test_last") == "test_last=True"


def test_a_generator_has_keywords_only_while_it_computes():
    @word_for_python()
    class Judge:
        def follow(self):
            yield option("rounds", 9)
            yield option("rounds", 10)

    seen = [(item, option("rounds")) for item in Judge().follow()]
    assert seen == [("rounds=9", "--rounds"), ("rounds=10", "--rounds")]


def test_notes_and_errors_name_a_copy_by_its_address():
    copy = find_copies_parent() / f"{COPIES_PREFIX}abc/0/lake/a.csv"
    notes = []

    @word_for_python()
    def read():
        choose_reporter(Notes(notes.append)).note(f"{copy} has gaps")
        raise UsageError(f"{copy} is empty")

    with pytest.raises(UsageError, match=r"^s3://lake/a\.csv is empty"):
        read()
    assert notes == ["s3://lake/a.csv has gaps"]
    assert getattr(choose_reporter(True).note, MARK)


def test_a_notebook_can_follow_the_note_on_a_series(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    heat, wind = np.random.default_rng(0).normal(size=(2, 600)).cumsum(1)
    frame = pd.DataFrame({"meter": np.repeat([*"abc"], 200), "heat": heat, "wind": wind, "label": 2 * heat})
    notes = []
    given = {"data": frame, "client_column": "meter", "model": "trees", "rounds": 2, "baselines": False, "processes": 1}
    edgetrain.simulate("load", say=notes.append, **given)
    assert any("the last stretches of them are tested" in note and "sources=" in note for note in notes)
    assert [note for note in notes if "--" in note] == []

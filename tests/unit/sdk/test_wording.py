"""A program gets advice as calls and keywords, and a command as commands and options."""

from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.common.entrances import enter_command
from edgetrain.common.phases import MARK
from edgetrain.common.reporter import Notes, choose_reporter
from edgetrain.common.text.brevity import Detail
from edgetrain.contracts.verdicts import InterfaceChange, Verdict
from edgetrain.errors import UsageError
from edgetrain.sdk.wording.boundary import word_for_python


@word_for_python()
def refuse(message, data=None, *, force=False):
    raise UsageError(message())


def read_error(text, **arguments):
    with pytest.raises(UsageError) as caught:
        refuse(lambda: text, **arguments)
    return str(caught.value)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("test (--test-clients 0.2), or (--test-last).", "test (test_clients=0.2), or (test_last=True)."),
        ("--window is 3: use --window 2.56s.", 'window= is 3: use window="2.56s".'),
        ("as in --rate 50 --bounds ax=-2:2", 'as in rate=50, bounds="ax=-2:2"'),
        ("--keep-column 'zip code' or --label-column 3", 'keep_column="zip code" or label_column="3"'),
        ("--no-baselines avoids a longer --device-wait", "baselines=False avoids a longer device_wait_seconds="),
        ("the clients' `--keep best`, or a site's --force", "the clients' `keep=\"best\"`, or a site's force=True"),
        ("`edgetrain models rollout 7 2 --percent 5`", '`deployment.models.rollout("7", 2, percent=5)`'),
        ("`edgetrain tasks update fans --classes A,B`", '`edgetrain.update_task("fans", classes="A,B")`'),
        ("`edgetrain tasks update fans --categories C=A,B`", '`edgetrain.update_task("fans", categories="C=A,B")`'),
        ("`edgetrain runs resume first`", '`deployment.run("first").resume()`'),
        ("`edgetrain schedule soil --rounds 0 --now`", '`deployment.schedules.run("soil", evaluation=True)`'),
        (
            "`edgetrain tasks update soil --csv 'my data' --missing=-9 --missing x --header`",
            '`edgetrain.update_task("soil", csv="my data", missing=["-9", "x"], header=True)`',
        ),
    ],
)
def test_advice_is_reworded(text, expected):
    assert read_error(text) == expected


@pytest.mark.parametrize(
    "text",
    [
        "the cell is 'use --rounds 3', and the class is \"a --seed\"",
        "runs/--rounds, a--seed and --seed.csv do not exist",
        "its train raised ValueError: pass --epochs 3",
        "run `edgetrain device train --task soil` there, or `pip install --target x`",
        "ask its owner for `edgetrain site approve`",
        "`edgetrain up --detach --account 1`",
        "\n# With --example-epsilon, this file's settings apply",
    ],
)
def test_users_text_and_what_python_lacks_stay(text):
    assert read_error(text) == text


@pytest.mark.parametrize(
    "data", ["a --seed", {"a --seed": 1}, [pd.DataFrame(columns=["a --seed"])], edgetrain.DataOptions(csv="a --seed")]
)
def test_a_name_among_the_arguments_stays_without_quotes(data):
    assert read_error("a --seed needs another --seed", data=data) == "a --seed needs another seed="


def test_a_command_keeps_its_words_also_in_its_threads():
    with enter_command(), ThreadPoolExecutor() as pool:
        assert pool.submit(read_error, "--test-last").result() == "--test-last"
    assert read_error("--test-last") == "test_last=True"


def test_notes_and_the_sentences_of_results_are_reworded():
    notes = []
    stored = Verdict(is_poor=True, summary="Poor.", remarks=("Try --rounds 9.",))
    change = InterfaceChange(other_version=1, added_columns=("--rounds",), refuses_input=False, summary="")

    @word_for_python()
    class Judge:
        def follow(self):
            choose_reporter(Notes(notes.append)).note(Detail("Try --test-last."))
            yield [stored, change]

    ((verdict, same),) = Judge().follow()
    assert (verdict.remarks, stored.remarks) == (("Try rounds=9.",), ("Try --rounds 9.",))
    assert same is change
    assert notes == ["Try test_last=True."]
    assert isinstance(notes[0], Detail)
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


def test_a_devices_prediction_names_only_the_keywords_that_it_takes():
    @word_for_python("device")
    def predict(**options):
        raise UsageError("expected --date-order day-first, or the operator's --rounds")

    with pytest.raises(UsageError, match=r'date_order="day-first", or the operator.s --rounds'):
        predict()


def test_a_thread_in_the_background_gets_the_words_of_the_call_that_began_it():
    @word_for_python()
    def start(progress, share_counts=False):
        return choose_reporter(progress).note

    said = []
    with ThreadPoolExecutor(1) as pool:
        pool.submit(start(Notes(said.append)), "leave out --share-counts").result()
    assert said == ["leave out share_counts=True"]

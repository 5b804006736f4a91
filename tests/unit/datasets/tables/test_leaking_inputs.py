"""Neither the label nor a clock becomes an input, and options cannot contradict a task."""

import numpy as np
import pandas as pd
import pytest

from edgetrain.contracts import TaskOrigin, TensorSpec
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.named_inputs import Inputs
from edgetrain.datasets.tables.contradictions import compare_notation
from edgetrain.datasets.tables.files import TableOptions, Tables
from edgetrain.datasets.tables.rows import TableSource
from edgetrain.datasets.tables.survey import survey_tables
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.tables.reading import Reading
from edgetrain.tables import Columns, Date, Number
from tests.helpers.fakes.tasks import edited

ROWS = np.arange(300)
NOISE = np.random.default_rng(0).random(300)
UNEVEN = NOISE.cumsum()
PLAIN = edited(("0", "1"), x=TensorSpec(name="x", shape=(2,)))
GENERATED = PLAIN.changed(columns=Columns(Number("time"), Number("shake")), task_origin=TaskOrigin(kind="clients"))
LOG = pd.DataFrame({"time": UNEVEN, "shake": NOISE, "label": ROWS % 2})


def tables_of(frame, **options):
    return Tables({"one": frame}, TableOptions(**options))


@pytest.mark.parametrize(
    ("name", "cells", "is_input"),
    [
        *(("it", ((1_772_442_000 + UNEVEN) * unit).round(2), False) for unit in (1, 1e3, 1e6, 1e9)),
        ("timestamp", 1_772_442_000 + 1e6 * NOISE, False),
        ("Time (ms)", UNEVEN, False),
        ("uptime", UNEVEN % 60, False),
        ("t", UNEVEN[::-1], False),
        ("it", 46_000 + ROWS / 1440, False),
        ("it", 20 * ROWS + (3 * NOISE).round(), False),
        ("it", [f"{row / 2} s" for row in ROWS], False),
        ("it", pd.date_range("2026-03-02", periods=300, freq="min"), False),
        ("it", pd.date_range("2026-03-02", periods=300, freq="h"), True),
        ("weight", np.sort(NOISE), True),
        ("reaction_time", np.sort(NOISE), True),
        ("age", np.sort((80 * NOISE).round()), True),
        ("time", NOISE, True),
        ("time", ROWS % 24, True),
    ],
)
def test_a_clock_is_left_out_unless_it_is_kept(name, cells, is_input):
    frame = LOG.drop(columns="time").assign(**{name: cells})
    assert (name in survey_tables(tables_of(frame)).columns.names) == is_input
    assert name in survey_tables(tables_of(frame, kept=(name,))).columns.names


def test_each_client_of_one_table_has_its_own_clock():
    frame = LOG.assign(who=ROWS % 3, it=ROWS / 2 + 1000 * (ROWS % 3))
    assert survey_tables(tables_of(frame, client_column="who")).columns.names == ("shake",)


def test_a_model_without_columns_gets_no_clock():
    with pytest.raises(DataFileInvalid, match=r"it is a clock.*--keep-column time"):
        [*TableSource(PLAIN, tables_of(LOG), HoldOut(0))]
    with pytest.raises(DataFileInvalid, match="it is a clock"):
        Inputs(PLAIN).example("data", LOG[["time", "shake"]], LOG["label"])
    assert [*TableSource(PLAIN, tables_of(LOG, kept=("time",)), HoldOut(0))]
    assert TableSource(PLAIN, tables_of(LOG.assign(tilt=-NOISE)), HoldOut(0)).inputs[0].names == ("shake", "tilt")


def test_a_clock_that_a_task_names_is_noted():
    assert [*(source := TableSource(GENERATED, tables_of(LOG), HoldOut(0)))]
    assert "takes time as an input, but it is a clock" in source.notes[0]


@pytest.mark.parametrize(
    ("options", "sentence"),
    [
        ({"label_column": "Shake"}, "Shake is an input of task .* delete its file"),
        ({"label_column": "shake", "owner": "site"}, "cannot be the label.* without this input$"),
        ({"label_column": "other"}, "predicts the column label.* delete its file"),
        ({"ignored": ("shake",)}, "uses the column shake.* delete its file"),
        ({"kept": ("other",)}, "is for a new task.* delete its file"),
        ({"kept": ("label",)}, "names the label"),
    ],
)
def test_options_that_contradict_a_task_are_refused(options, sentence):
    with pytest.raises(UsageError, match=sentence):
        TableSource(GENERATED, tables_of(LOG.assign(other=1), **options), HoldOut(0))


def test_the_label_column_may_have_another_name_in_other_files():
    assert [*TableSource(GENERATED, tables_of(LOG.rename(columns={"label": "y"}), label_column="y"), HoldOut(0))]


def test_a_dataframe_of_inputs_may_not_have_the_label():
    x = LOG[["shake", "label"]]
    with pytest.raises(DataFileInvalid, match="'label' is both the label and an input"):
        Inputs(PLAIN).example("data", x, x["label"])
    for y in (x, x["label"].shift(-1, fill_value=0)):  # an autoencoder, a forecast
        assert Inputs(PLAIN).example("data", x, y)[0].shape == (300, 2)


def test_a_notation_that_predictions_would_not_share():
    task = GENERATED.changed(columns=Columns(Date("day", ["weekday"], day_first=True), missing=["-1"]))
    assert compare_notation(task, Reading(missing=("-1", "unknown"), day_first=True)) == []
    assert "--date-order applies only to these files" in compare_notation(task, Reading(day_first=False))[0]
    with pytest.raises(UsageError, match=r"--missing is -999.* delete its file"):
        compare_notation(task, Reading(missing=("-999",)))


def test_a_copy_of_the_label_is_an_input_only_on_request():
    frame = pd.DataFrame({"result": ROWS % 2, "nearly": np.maximum(ROWS % 2, ROWS == 298), "label": ROWS % 2})
    assert survey_tables(tables_of(frame)).left_out == {"result": "it is a copy of the label"}
    assert survey_tables(tables_of(frame, kept=("result",))).columns.names == ("result", "nearly")

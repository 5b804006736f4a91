"""Each data option gives with DataFrames what it gives with their files, or is refused by its name."""

import inspect
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.arguments import keywords
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.common.reporter import SILENT
from edgetrain.common.text.option_groups import MEASURING, PREDICTING
from edgetrain.datasets.formats import list_combinable
from edgetrain.datasets.option_fields import DATA_OPTIONS
from edgetrain.errors import UsageError
from edgetrain.inputs.registry import list_formats

RNG = np.random.default_rng(3)
COUNT = 240
HEAT = RNG.normal(20, 4, COUNT).round(2)
ROWS = pd.DataFrame({"heat": HEAT, "size": RNG.choice(["S", "L"], COUNT), "label": (HEAT > 20).astype(int)})
NUMBERS = ROWS.drop(columns="size")
OWNED = ROWS.assign(home=np.repeat([*"abcd"], COUNT // 4))
TIMES = pd.date_range("2024-03-01", periods=COUNT, freq="h")
LOG = pd.DataFrame({"time": TIMES, "heat": HEAT, "label": np.tile(np.repeat(["off", "on"], 20), COUNT // 40)})
TREES = {"model": "trees"}
PUBLIC = {"classes": "0,1", "bounds": {"heat": (0, 40)}, "categories": {"size": ["S", "L"]}, **TREES}
WINDOWS = {"window": "8rows"}


@dataclass(frozen=True)
class Case:
    """A value of an option, a table on which it has an effect, and the other arguments."""

    value: Any
    table: pd.DataFrame = field(default_factory=ROWS.copy)
    others: dict[str, Any] = field(default_factory=TREES.copy)


CASES = {
    "clients": Case(3),
    "alpha": Case(0.5, others={"clients": 3, **TREES}),
    "test_share": Case(0.4),
    "test_last": Case(True),
    "sources": Case("home", OWNED),
    "test_clients": Case(["south"]),
    "label_column": Case("size"),
    "learn": Case("numbers"),
    "event_column": Case("label", others={"label_column": "heat", "model": "regression"}),
    "client_column": Case("home", OWNED),
    "ignore_column": Case("size"),
    "keep_column": Case("id", ROWS.assign(id=range(COUNT))),
    "text_column": Case("size"),
    "missing": Case("-999", ROWS.assign(heat=np.where(np.arange(COUNT) % 9, HEAT, -999))),
    "header": Case(True, NUMBERS.set_axis(["21.5", "1"], axis=1), {"label_column": "1", **TREES}),
    "no_header": Case(True, NUMBERS.set_axis([0, 1], axis=1), {"label_column": "2", **TREES}),
    "totals": Case("skip", ROWS.assign(size=[*ROWS["size"][:-1], "Total"])),
    "date_order": Case(
        "day-first", ROWS.assign(day=[f"{day:02}/{month:02}/2024" for day, month in RNG.integers(1, 13, (COUNT, 2))])
    ),
    "decimal_mark": Case("comma", ROWS.assign(heat=[f"{value:.3f}" for value in HEAT])),
    "public_test": Case("../public.csv"),
    "classes": Case("1,0", others=PUBLIC),
    "bounds": Case({"heat": (10, 30)}, others=PUBLIC),
    "categories": Case({"size": ["S", "M", "L"]}, others=PUBLIC),
    "statistics_epsilon": Case(0, others=PUBLIC),
    "window": Case("12rows", LOG, WINDOWS),
    "hop": Case("2h", LOG, WINDOWS),
    "ahead": Case("2h", LOG.drop(columns="label"), {"label_column": "heat", **WINDOWS}),
    "rate": Case(5, LOG.drop(columns="time"), WINDOWS),
    "time_column": Case("sent", LOG.assign(sent=pd.date_range("2024-03-01", periods=COUNT, freq="2h")), WINDOWS),
    "sensors": Case(
        ["left", "right"],
        pd.concat([LOG.assign(side="left"), LOG.assign(side="right", heat=-HEAT)]).sort_values(["time", "side"]),
        WINDOWS,
    ),
}
#: Those that name the DataFrames themselves, and those that tables have only in files.
OF_FRAMES = ("csv", "files")
OF_FILES = ("encoding", "sheet", "labels_from")
TAKEN = [name for name in DATA_OPTIONS if name in list_combinable("csv") and name not in OF_FILES]
#: What DataFrames get anyway.
DEFAULTS = ("header",)


def halve(table):
    return {"north": table[: len(table) // 2], "south": table[len(table) // 2 :]}


@pytest.fixture
def read(tmp_path, monkeypatch):
    """Return a function that generates a task in a new folder, and returns its source and its examples."""
    ROWS[:30].to_csv(tmp_path / "public.csv", index=False)

    def read_examples(**arguments):
        folder = tmp_path / str(len([*tmp_path.iterdir()]))
        folder.mkdir()
        monkeypatch.chdir(folder)
        with task_and_data(gather_arguments(task="trial", seed=2, **arguments), SILENT) as (_, source):
            parts = [(part.client, part.split, part.x[:].tobytes(), part.y.tolist()) for part in source]
            return Path("trial.py").read_text(), parts

    return read_examples


def mark(name):
    """Tasks for logs have Keras models."""
    is_log = name in CASES and "window" in CASES[name].others
    return pytest.param(name, marks=pytest.mark.tensorflow if is_log else ())


@pytest.mark.parametrize("name", [*map(mark, TAKEN)])
def test_an_option_gives_what_it_gives_with_files(name, read, tmp_path):
    case = CASES[name]
    frames = halve(case.table)
    options = {**case.others, name: case.value}
    (tmp_path / "files").mkdir()
    for client, frame in frames.items():
        frame.to_csv(tmp_path / "files" / f"{client}.csv", index=False, header=name != "no_header")
    found = read(data=frames, **options)
    assert found == read(csv=tmp_path / "files", **options)
    try:
        without = read(data=frames, **case.others)
    except UsageError as refusal:
        without = refusal
    assert (found == without) == (name in DEFAULTS)


@pytest.mark.parametrize("name", [name for name in DATA_OPTIONS if name not in (*TAKEN, *OF_FRAMES)])
def test_another_option_is_refused_by_its_name(name, read):
    with pytest.raises(UsageError, match=f"^{name}= is not for tables"):
        read(data=ROWS, **{name: "1"})


@pytest.mark.parametrize("name", OF_FRAMES)
def test_options_may_hold_the_dataframe(name, read):
    options = {"client_column": "home", "test_last": True}
    expected = read(data=OWNED, **options, **TREES)
    assert read(data=edgetrain.DataOptions(**{name: OWNED}, **options), **TREES) == expected
    with pytest.raises(UsageError, match=f"{name}= names the data a second time"):
        read(data=OWNED, **{name: OWNED})


def test_a_public_test_set_may_be_a_dataframe(read):
    given = {"data": halve(ROWS), **TREES}
    assert read(public_test=ROWS[:30], **given) == read(public_test="../public.csv", **given)


@pytest.mark.tensorflow
def test_the_index_of_a_log_may_be_its_clock(read):
    assert read(data=halve(LOG.set_index("time")), **WINDOWS) == read(data=halve(LOG), **WINDOWS)


@pytest.mark.tensorflow
def test_a_keras_model_takes_the_options_of_tables():
    import keras

    model = keras.Sequential([keras.Input((1,)), keras.layers.Dense(2)])
    given = gather_arguments(
        task=model, data={"a": ROWS}, label_column="size", ignore_column="label", test_last=True, test_share=0.1
    )
    with task_and_data(given, SILENT) as (task, source):
        (tested,) = [part.x[:].ravel() for part in source if part.held_out]
    assert task.labels == ("L", "S")
    assert tested == pytest.approx(HEAT[-24:])


@pytest.mark.parametrize(
    ("function", "further", "expected"),
    [
        (edgetrain.simulate, keywords.SimulateOptions, DATA_OPTIONS),
        (edgetrain.Deployment.import_data, keywords.ImportOptions, DATA_OPTIONS),
        (edgetrain.update_task, keywords.UpdateOptions, DATA_OPTIONS),
        (edgetrain.evaluate, keywords.EvaluateOptions, (*MEASURING, *list_formats(), "files")),
        (edgetrain.predict, keywords.PredictOptions, PREDICTING),
    ],
)
def test_type_checkers_know_the_options_of_each_function(function, further, expected):
    known = {*inspect.signature(function).parameters, *further.__annotations__}
    assert known.intersection(DATA_OPTIONS) == {*expected}


def simulate(**options):
    return edgetrain.simulate("trial", save="model", baselines=False, progress=False, processes=1, **options)


def test_a_model_is_measured_applied_and_updated_with_dataframes_as_with_files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    result = simulate(data=OWNED, client_column="home", test_last=True, rounds=2, **TREES)
    written = ["unread", *(f"{value:.3f}".replace(".", ",") for value in HEAT[1:])]
    new = OWNED.assign(heat=written).rename(columns={"label": "hot"})
    new.to_csv("new.csv", index=False)
    reading = {"decimal_mark": "comma", "missing": "unread"}
    values = result.predict(new, **reading).values
    assert np.array_equal(values, edgetrain.predict("model", "new.csv", **reading).values)
    assert np.array_equal(values[1:], result.predict(ROWS[1:]).values)
    reading |= {"label_column": "hot", "client_column": "home"}
    measured = edgetrain.evaluate("model", new, **reading)
    assert measured.metrics["accuracy"] > 0.9
    assert measured.verdict == edgetrain.evaluate("model", "new.csv", **reading).verdict
    with pytest.raises(UsageError, match="did you mean missing="):
        edgetrain.evaluate("model", new, mising="unread")
    updated = edgetrain.update_task("trial", data=new.assign(id=range(COUNT)), keep_column="id", **reading)
    assert updated.columns == ("id",)
    assert "unread" in Path("trial.py").read_text()


@pytest.mark.tensorflow
def test_a_log_without_times_is_measured_and_predicted_by_its_rate(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    result = simulate(data=halve(LOG), **WINDOWS)
    untimed = LOG.drop(columns="time")
    indexed = LOG.set_index("time")
    expected = result.predict(LOG).values
    assert result.predict(untimed, rate="1/1h").values == pytest.approx(expected)
    assert result.predict(indexed).values == pytest.approx(expected)
    LOG.to_csv("log.csv", index=False)
    Path("model-examples.hashes").unlink()  # with them, the training examples would not count
    metrics = edgetrain.evaluate("model", "log.csv").metrics
    assert edgetrain.evaluate("model", untimed, rate="1/1h").metrics == pytest.approx(metrics)
    assert edgetrain.evaluate("model", indexed).metrics == pytest.approx(metrics)

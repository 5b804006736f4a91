"""A program's rows are all answered and trained on, by every entrance, whatever they look like."""

import gzip
import json
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.clients.device.folders import Files
from edgetrain.clients.device.inputs import Instances
from edgetrain.clients.device.lines import Lines
from edgetrain.common.reporter import SILENT
from edgetrain.inputs.examples import InputOrigin
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import JSON, read_body
from edgetrain.tables import Category, Columns, Number
from tests.helpers.entrances import ask_device
from tests.helpers.fakes.predictors import MatrixModel, spec_for, use_matrices, write_version
from tests.helpers.typed_rows import CLASSES, COLUMNS, LOOKALIKES, NAMES, encode_rows, list_records

#: The rows of all cases. The last is a total by its word.
EVERY_ROW = [row for rows in LOOKALIKES.values() for row in rows]


@pytest.fixture(autouse=True)
def version(monkeypatch, tmp_path):
    """A regression whose answers are its encoded inputs."""
    use_matrices(monkeypatch)
    monkeypatch.chdir(tmp_path)
    labels = tuple(f"input{at}" for at in range(COLUMNS.width))
    spec = spec_for((COLUMNS.width,), labels, "regression", table_columns=COLUMNS.to_json())
    return write_version(tmp_path / "version", spec, np.eye(COLUMNS.width))


def write_json_lines(records):
    return "".join(f"{json.dumps(record)}\n" for record in records)


def list_entrances(rows):
    """Return the rows in each form that `predict` takes."""
    records = list_records(rows, NAMES[:-1])
    frame = pd.DataFrame(records)
    frame.to_parquet("rows.parquet")
    Path("rows.json").write_text(json.dumps(records))
    Path("rows.jsonl").write_text(write_json_lines(records))
    return [records, frame, frame.to_dict("list"), "rows.parquet", "rows.json", "rows.jsonl"]


@pytest.mark.parametrize("case", LOOKALIKES)
def test_predict_answers_every_row(version, case):
    for rows in list_entrances(LOOKALIKES[case]):
        assert edgetrain.predict(version, rows).values.tolist() == encode_rows(LOOKALIKES[case])


def test_predict_skips_one_total_on_request(version):
    rows = LOOKALIKES["a sum without a word"]
    doubled = [*rows, ("A", 40, 50, "low")]  # what is left ends with a sum, too
    for given in list_entrances(doubled):
        assert edgetrain.predict(version, given, totals="skip").values.tolist() == encode_rows(rows)


@pytest.mark.parametrize("case", LOOKALIKES)
def test_a_request_and_a_devices_json_lines_keep_every_row(version, case):
    predictor = Predictor(version)
    records = list_records(LOOKALIKES[case])
    table = read_body(predictor, json.dumps({"instances": records}).encode(), JSON)
    assert COLUMNS.encode(table, alone=True).tolist() == encode_rows(LOOKALIKES[case])
    (chunk,) = Lines(InputOrigin("-")).read(predictor, write_json_lines(records).encode(), is_last=True)
    assert [type(part) for part in chunk.parts] == [Instances] * len(records)


@pytest.mark.parametrize("form", ["frames", "parquet"])
def test_a_generated_task_gets_every_row_and_class(form):
    data = {"north": pd.DataFrame(EVERY_ROW, columns=NAMES), "south": pd.DataFrame(LOOKALIKES["a mean"], columns=NAMES)}
    count = sum(map(len, data.values()))
    if form == "parquet":
        Path("rows").mkdir()
        for client, frame in data.items():
            frame.to_parquet(f"rows/{client}.parquet")
        data = "rows"
    given = gather_arguments(task="trial", data=data, label_column="state", model="trees")
    with task_and_data(given, SILENT) as (task, source):
        assert sum(len(part.y) for part in source) == count
        assert {*task.labels} == {*CLASSES}


def test_a_sample_keeps_a_class_that_only_its_last_row_has():
    frame = pd.DataFrame(LOOKALIKES["a mean"], columns=NAMES)
    edgetrain.new_task("trial", sample=frame, label_column="state", model="trees")
    assert '"average"' in Path("trial.py").read_text()


def test_an_evaluation_counts_every_row(tmp_path, monkeypatch):
    monkeypatch.setattr("edgetrain.models.runtime.frozen.FrozenModel", MatrixModel)
    spec = spec_for((COLUMNS.width,), CLASSES, table_columns=COLUMNS.to_json(), label_column="state")
    classifier = write_version(tmp_path / "classifier", spec, np.zeros((COLUMNS.width, len(CLASSES))))
    frame = pd.DataFrame(EVERY_ROW, columns=NAMES)
    frame.to_parquet("rows.parquet")
    for data in (frame, "rows.parquet"):
        assert edgetrain.evaluate(classifier, data).examples == len(EVERY_ROW)


def test_every_entrance_reads_the_nested_rows_of_spark_alike(tmp_path):
    columns = Columns(
        Number("home.floor", mean=9, gaps=True), Number("usage.1", mean=8, gaps=True), Category("tags", ["p;q", "p"])
    )
    labels = tuple(f"input{at}" for at in range(columns.width))
    spec = spec_for((columns.width,), labels, "regression", table_columns=columns.to_json())
    version = write_version(tmp_path / "nested", spec, np.eye(columns.width))
    flat = pd.DataFrame({"home.floor": [1, None], "usage.1": [3, 5], "tags": ["p;q", "p"]})
    wanted = edgetrain.predict(version, flat).values.tolist()
    rows = [{"home": {"floor": 1}, "usage": [2, 3], "tags": ["p", "q"]}, {"usage": [4, 5], "tags": ["p"]}]
    Path("rows").mkdir()
    Path("rows/part-00000.json.gz").write_bytes(gzip.compress(write_json_lines(rows).encode()))
    Path("rows.jsonl").write_text(write_json_lines(rows))
    for given in ("rows", "rows.jsonl", [{"home": None, **row} for row in rows]):
        assert edgetrain.predict(version, given).values.tolist() == wanted
    for name in ("rows", "rows.jsonl"):
        lines, _ = ask_device(Predictor(version), Files(Path(name), is_watched=False))
        assert [[*line["values"].values()] for line in lines] == wanted

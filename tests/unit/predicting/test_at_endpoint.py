"""`deployment.predict` gives the answers of `edgetrain.predict`, in as many requests as it takes."""

from dataclasses import astuple, dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain import limits
from edgetrain.arguments.calls import word_for_python
from edgetrain.errors import InputInvalid, ModelNotFound, ServiceBusy
from edgetrain.models.inference.predictor import Predictor
from edgetrain.predicting.at_endpoint import predict_at_endpoint
from tests.helpers.fakes.api import FakeEndpoints, FakeVersions
from tests.helpers.fakes.images import jpeg, png
from tests.helpers.fakes.predictors import spec_for, use_matrices, write_pumps, write_version

ROWS = [{"Heat": 81.5, "Line": "B", "Age": None}, {"Heat": -3, "Line": "new", "Age": 2}]


@dataclass
class Served:
    """Task `pumps`, whose live version 1 is in `folder`."""

    folder: Path

    def __post_init__(self) -> None:
        self.versions = FakeVersions()
        self.endpoints: Any = FakeEndpoints(version="1", predictors={"pumps": Predictor(self.folder)})
        for version in (1, 2):
            self.versions.publish("pumps", version, {path.name: path.read_bytes() for path in self.folder.iterdir()})
        self.versions.promote("pumps", 1)

    def predict(self, data: Any) -> Any:
        return word_for_python()(predict_at_endpoint)(self.versions, self.endpoints, "pumps", data)

    def check(self, data: Any) -> Any:
        """Compare the endpoint's answers with those of this machine."""
        there = self.predict(data)
        here = edgetrain.predict(self.folder, data)
        np.testing.assert_allclose(there.values, here.values, rtol=1e-6, atol=1e-6)
        assert there.lines.tolist() == here.lines.tolist()
        # `==` would compare only the answers, as for arrays.
        same = {"values": None, "lines": None, "row_index": None}
        assert astuple(replace(there, **same)) == astuple(replace(here, **same, version=1))
        np.testing.assert_array_equal(there.row_index, here.row_index)
        return there


@pytest.fixture
def pumps(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Served:
    use_matrices(monkeypatch)
    return Served(write_pumps(tmp_path / "model"))


def test_rows_in_every_form(pumps: Served, tmp_path: Path) -> None:
    folder = tmp_path / "new"
    folder.mkdir()
    for name in ("a.csv", "b.csv"):
        (folder / name).write_bytes("Heat;Line;Age;Größe\n81,5;B;;1\n-3;Süd;2;1\n".encode("cp1252"))
    columns = {name: [row[name] for row in ROWS] for name in ROWS[0]}
    for data in (ROWS, ROWS[0], columns, np.ones((3, 5)), folder / "a.csv"):
        pumps.check(data)
    assert any("Süd" in note for note in pumps.check(folder).notes)


def test_a_long_table_is_read_as_a_whole_and_sent_in_parts(
    pumps: Served, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Only the last row shows that the comma is the decimal mark."""
    monkeypatch.setattr(limits, "PREDICTION_ROWS", 2)
    file = tmp_path / "long.csv"
    file.write_text("Heat;Line;Age\n" + "1,250;A;1\n" * 4 + "0,5;A;1\n")
    assert pumps.check(file).values[:, 0].tolist() == [1.25] * 4 + [0.5]
    assert len(pumps.endpoints.asked) == 3


@pytest.mark.parametrize(("cell", "words"), [("hot", "line 6: Heat is 'hot'"), ("77", "line 6: an example has")])
def test_an_error_names_the_line_in_the_whole_file(
    pumps: Served, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, cell: str, words: str
) -> None:
    """The model itself refuses 77, in the third request."""
    monkeypatch.setattr(limits, "PREDICTION_ROWS", 2)
    file = tmp_path / "long.csv"
    file.write_text("Heat,Line,Age\n" + "1,A,1\n" * 4 + f"{cell},A,1\n")
    with pytest.raises(InputInvalid, match=f"long.csv, {words}"):
        pumps.predict(file)


def test_no_request_has_more_bytes_than_an_endpoint_takes(pumps: Served) -> None:
    size = 300_000
    spec = spec_for((size,), ("sum",), "regression")
    wide = Served(write_version(pumps.folder.with_name("wide"), spec, np.ones((size, 1), int)))
    assert wide.predict(np.arange(7).repeat(size).reshape(7, size)).values[:, 0].tolist() == [*range(0, 7 * size, size)]
    assert len(wide.endpoints.asked) == 3


def test_images_as_files_and_bytes(pumps: Served, tmp_path: Path) -> None:
    matrix = np.random.default_rng(0).normal(size=(12, 2)) / 255
    served = Served(write_version(tmp_path / "pictures", spec_for((2, 2, 3), ("a", "b")), matrix))
    (tmp_path / "one.png").write_bytes(png())
    assert served.check(tmp_path / "one.png").files == (str(tmp_path / "one.png"),)
    assert len(served.check([jpeg(), png()] * 10).classes) == 20
    with pytest.raises(InputInvalid, match="does not take images"):
        pumps.predict(png())


def test_all_answers_come_from_one_version(pumps: Served, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "PREDICTION_ROWS", 1)
    versions = iter("1222212")
    predict = pumps.endpoints.predict
    monkeypatch.setattr(pumps.endpoints, "predict", lambda *given: replace(predict(*given), version=next(versions)))
    assert (pumps.predict(ROWS).version, len(pumps.endpoints.asked)) == (2, 4)
    with pytest.raises(ServiceBusy, match="keeps changing"):
        pumps.predict(ROWS)


def test_only_the_request_that_meets_a_starting_endpoint_is_repeated(
    pumps: Served, monkeypatch: pytest.MonkeyPatch
) -> None:
    def predict(*given: Any) -> Any:
        if (code := next(codes)) is not None:
            raise ServiceBusy("not now", code=code)
        return answer(*given)

    codes = iter([None, "too_slow", "endpoint_busy", None, "endpoint_failed"])
    answer = pumps.endpoints.predict
    monkeypatch.setattr(limits, "PREDICTION_ROWS", 1)
    monkeypatch.setattr(pumps.endpoints, "predict", predict)
    monkeypatch.setattr("edgetrain.aws.cold_start.sleep", lambda _: None)
    notes: list[str] = []
    assert len(predict_at_endpoint(pumps.versions, pumps.endpoints, "pumps", ROWS, say=notes.append)) == 2
    assert (len(pumps.endpoints.asked), len(notes)) == (2, 1)
    with pytest.raises(ServiceBusy, match="not now"):
        pumps.predict(ROWS)


def test_a_task_without_a_live_version_names_the_remedy(pumps: Served) -> None:
    with pytest.raises(ModelNotFound, match="edgetrain models promote digits"):
        predict_at_endpoint(pumps.versions, pumps.endpoints, "digits", ROWS)


def test_the_live_versions_answers_are_explained_here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    heat, age = np.random.default_rng(0).normal(size=(2, 200))
    rows = {"heat": heat, "age": age}
    given: Any = {"rounds": 6, "clients": 2, "processes": 1, "baselines": False, "progress": False}
    data = pd.DataFrame(rows | {"wear": heat * age + heat})
    edgetrain.simulate("pumps", data=data, label_column="wear", save="model", **given)
    served = Served(tmp_path / "model")
    there = predict_at_endpoint(served.versions, served.endpoints, "pumps", rows, explain=True)
    here = edgetrain.predict("model", rows, explain=True)
    assert there.explanation is not None
    assert here.explanation is not None
    np.testing.assert_array_equal(there.explanation.contributions, here.explanation.contributions)
    np.testing.assert_allclose(there.explanation.totals, there.values, atol=1e-5)

"""`edgetrain predict --explain`, as CSV and as JSON."""

import io
import json

import numpy as np
import pandas as pd

import edgetrain
from tests.helpers.fakes.workers import without_workers
from tests.helpers.large_requests import HEADER, ROW, VERSIONS

__all__ = ["without_workers"]  # a fixture


def test_both_formats_add_up_to_the_answer_and_name_the_reference(edgetrain_, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    rows = pd.DataFrame({"age": np.tile([40, 50, 60, 70], 50), "sex": np.repeat(["F", "M"], 100)})
    rows = rows.sample(frac=1, random_state=0)
    rows.to_csv("new.csv", index=False)
    data = rows.assign(total=rows.age * (1 + (rows.sex == "M")) + np.random.default_rng(0).normal(size=200))
    given = {"rounds": 10, "clients": 2, "processes": 1, "baselines": False, "progress": False}
    edgetrain.simulate("costs", data=data, label_column="total", save="model", **given)
    printed = edgetrain_("predict", "model", "new.csv", "--explain")
    table = pd.read_csv(io.StringIO(printed.stdout))
    assert ",".join(table) == "line,total,scale,base,contribution_age,contribution_sex,clipping,total_"
    np.testing.assert_allclose(table.base + table.contribution_age + table.contribution_sex, table.total, rtol=1e-5)
    assert "age = 55, sex = F" in " ".join(printed.stderr.split())
    document = json.loads(edgetrain_("predict", "model", "new.csv", "--explain", "--json").stdout)
    explanation = document["explanation"]
    assert (explanation["scale"], explanation["reference"]) == ("value", {"age": 55, "sex": "F"})
    np.testing.assert_allclose(explanation["totals"], document["values"], rtol=1e-5)
    np.testing.assert_allclose(np.squeeze(explanation["contributions"]), table.filter(like="contribution_"), rtol=1e-6)
    assert "explanation" not in json.loads(edgetrain_("predict", "model", "new.csv", "--json").stdout)


def test_a_network_is_refused_with_the_remedy(edgetrain_, tmp_path):
    (file := tmp_path / "rows.csv").write_text(f"{HEADER}\n{ROW}\n")
    outcome = edgetrain_("predict", str(VERSIONS / "pumps"), str(file), "--explain")
    assert (outcome.code, outcome.stdout) == (2, "")
    assert "--explain is for trees and regressions" in outcome.sentence
    assert "--model trees" in outcome.sentence

"""A verdict and its report say what the sources are, and an error says what to do if they are too few."""

from html import unescape

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.errors import DataFileInvalid

PEOPLE = np.arange(60).repeat(8)
VISITS = pd.DataFrame({"patient_id": PEOPLE, "a": np.random.default_rng(0).normal(PEOPLE % 3), "label": PEOPLE % 3})
SAID = "The test's sources are values of patient_id."


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def simulate(data, **options):
    return edgetrain.simulate(
        "visits", data=data, model="trees", rounds=1, baselines=False, progress=False, processes=1, **options
    )


def test_the_verdict_and_the_report_name_the_column(tmp_path):
    verdict = simulate(VISITS, save="model").verdict
    assert "of 12 sources" in verdict.summary
    assert verdict.remarks[0] == SAID
    assert SAID in unescape((tmp_path / "model" / "report.html").read_text())


def test_a_test_set_without_that_column_has_other_sources():
    drift = np.random.default_rng(1).normal(size=600).cumsum() / 10
    test = pd.DataFrame({"a": drift, "label": np.arange(600) // 20 % 3})
    assert simulate(VISITS, test=test).verdict.remarks[0] == "The test's sources are stretches of time."


def test_one_person_for_each_class_gets_a_remedy():
    with pytest.raises(DataFileInvalid, match=r"too few to test one .*: add more, or give .*sources.*none"):
        simulate(VISITS[:24], clients=2, sources="patient_id")
    assert simulate(VISITS[:24], clients=2, sources="none").verdict.assessment.source_kind is None

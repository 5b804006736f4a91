"""`edgetrain report`: the written file, and errors."""

import json

import pytest

from edgetrain.cloud.federation import Federation as ClientFederation
from tests.helpers.fakes.federation import OUTPUTS, MemoryExecutions
from tests.helpers.reports.reading_html import parse
from tests.helpers.reports.runs import made, publish
from tests.helpers.rounds.federation import RUN


@pytest.fixture
def deployed(monkeypatch):
    """Return a federation with one completed run."""
    world = made()
    world.start(rounds=1)
    world.play()
    publish(world)
    stores = world.stores
    found = ClientFederation(
        OUTPUTS,
        stores.data,
        stores.runs,
        stores.models,
        stores.state_table,
        stores.tickets,
        MemoryExecutions(),
        is_local=True,
    )
    monkeypatch.setattr("edgetrain.cloud.session.Session.federation", found)
    return found


def test_a_report_is_one_file(deployed, edgetrain_, tmp_path):
    file = tmp_path / "r.html"
    outcome = edgetrain_("report", RUN, "--out", str(file), "--json")
    assert outcome.code == 0, outcome.stderr
    body = file.read_bytes()
    assert json.loads(outcome.stdout) == {"runs": [RUN], "file": str(file), "size": len(body)}
    assert f"Run {RUN}" in parse(body.decode()).text
    assert list(tmp_path.iterdir()) == [file]


def test_a_run_that_is_not_there(deployed, edgetrain_, tmp_path):
    outcome = edgetrain_("report", "nobody", "--out", str(tmp_path / "r.html"))
    assert outcome.code == 2
    assert "there is no run 'nobody'" in outcome.stderr
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("words", "sentence"),
    [([RUN, RUN], "expected each run only once"), ([f"r{number}" for number in range(9)], "expected at most 8")],
)
def test_runs_that_cannot_be_compared(deployed, edgetrain_, words, sentence):
    outcome = edgetrain_("report", *words)
    assert outcome.code == 2
    assert sentence in outcome.stderr


def test_a_file_that_cannot_be_written(deployed, edgetrain_, tmp_path):
    outcome = edgetrain_("report", RUN, "--out", str(tmp_path / "nowhere" / "r.html"))
    assert outcome.code == 2
    assert outcome.sentence.endswith(
        "nowhere/r.html cannot be written: No such file or directory; create its folder, or choose another place"
    )

"""`edgetrain trainings`, and `edgetrain report` for a central training."""

from types import SimpleNamespace

import pytest

from edgetrain.documents import general as documents
from edgetrain.runs.trainings import Trainings
from edgetrain.server.state.central.jobs import SageMakerJobs
from tests.helpers.fakes.federation import MemoryExecutions
from tests.helpers.reports.reading_html import parse
from tests.helpers.reports.trainings import ID, begun, promoted


@pytest.fixture
def deployed(monkeypatch):
    """Return a function that sets the deployed training."""

    def deploy(trained):
        stores = trained.stores
        executions = MemoryExecutions()
        trainings = Trainings(stores.runs, executions, SimpleNamespace(), stores.data)
        monkeypatch.setattr("edgetrain.runs.trainings.connect_trainings", lambda _: trainings)
        found = SimpleNamespace(data=stores.data, runs=stores.runs, models=stores.models, executions=executions)
        monkeypatch.setattr("edgetrain.cloud.session.Session.federation", found)
        cloud = SimpleNamespace(client=lambda _: None)
        monkeypatch.setattr("edgetrain.cli.cloud.find_connection", lambda *_: cloud)
        monkeypatch.setattr(SageMakerJobs, "usage", lambda _, name: trained.jobs.usage(name))

    return deploy


def test_list_and_show(edgetrain_, deployed):
    deployed(promoted())
    listed = documents.TrainingsDocument.model_validate(edgetrain_("trainings", "list", "--json").document)
    assert [(training.training_id, training.status, training.version) for training in listed.trainings] == [
        (ID, "PROMOTED", 2)
    ]
    assert ID in edgetrain_("trainings", "list").stdout
    shown = edgetrain_("trainings", "show", ID, "--json").document
    assert documents.TrainingDocument.model_validate(shown).metrics == {"ap50": 0.81, "ap": 0.52}
    output = edgetrain_("trainings", "show", ID).stdout
    assert "0.8100" in output
    assert "0.7000" in output
    assert "version 1" in output


def test_a_training_that_is_not_there(edgetrain_, deployed):
    deployed(promoted())
    outcome = edgetrain_("trainings", "show", "nobody")
    assert outcome.code == 2
    assert "there is no central training 'nobody'" in outcome.stderr


def test_a_report_of_a_training(edgetrain_, deployed, tmp_path):
    deployed(promoted())
    file = tmp_path / "r.html"
    outcome = edgetrain_("report", ID, "--out", str(file))
    assert outcome.code == 0, outcome.stderr
    assert f"Training {ID}" in parse(file.read_text()).text


def test_a_training_whose_execution_was_stopped(edgetrain_, deployed, tmp_path):
    deployed(begun())
    file = tmp_path / "r.html"
    assert edgetrain_("report", ID, "--out", str(file)).code == 0
    assert "The training was stopped: there is no new version." in parse(file.read_text()).text

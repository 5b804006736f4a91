"""A container counts its answers, and writes the counts within requests."""

import json

import pytest
from werkzeug.test import Client

from edgetrain.contracts.drift import ENDPOINT
from edgetrain.errors import TransientError
from edgetrain.tables import Columns, Number
from tests.helpers.fakes.predictors import spec_for, use_matrices, write_version
from training_jobs.serve.app import ServingApplication
from training_jobs.serve.counts import CountsWriter
from training_jobs.serve.models import Models
from training_jobs.serve.pool import load_pool
from training_jobs.serve.versions import Registry


class Endpoint:
    def __init__(self, folder):
        self.now = 0
        self.rows = []
        self.events = []
        self.is_failing = False
        registry = Registry(None, "pumps", folder)
        self.counts = CountsWriter(self.write, self.log, lambda: self.now)
        models = Models(registry, lambda version: load_pool(registry, 1, version), most_bytes=10**9, log=self.log)
        self.client = Client(ServingApplication(models, task="pumps", log=self.log, counts=self.counts))

    def log(self, event, **_):
        self.events.append(event)

    def write(self, row):
        if self.is_failing:
            raise TransientError("no answer")
        assert (row.task, row.source, row.part.version) == ("pumps", ENDPOINT, 1)
        self.last = row.part.counts
        self.rows.append((row.part.counts and row.part.counts.answers, row.part.ends_day))

    def ask(self, now, count, pressure=5):
        """Send a request at a time, and return the rows that it has written."""
        self.now = now
        self.rows = []
        body = json.dumps({"instances": [{"pressure": pressure}] * count})
        assert self.client.post("/invocations", data=body, content_type="application/json").status_code == 200
        return self.rows


@pytest.fixture
def endpoint(tmp_path, monkeypatch):
    use_matrices(monkeypatch)
    columns = Columns(Number("pressure", mean=5.0, deviation=1.1))
    return Endpoint(write_version(tmp_path, spec_for((1,), ("a", "b"), table_columns=columns.to_json()), [[0, 1]]))


def test_each_answer_is_written_once_and_writes_are_seldom(endpoint):
    written = [endpoint.ask(*request) for request in ((0, 50), (9, 60), (10, 1), (70, 3), (71, 500), (72, 57))]
    assert written == [[(50, False)], [], [(61, False)], [], [(503, True)], []]
    endpoint.counts.close()
    assert endpoint.rows == [(57, False)]


def test_the_counts_of_few_answers_are_never_written(endpoint):
    assert [endpoint.ask(0, 1), endpoint.ask(10**6, 48)] == [[], []]
    endpoint.counts.close()
    assert endpoint.rows == []


def test_one_request_vanishes_among_the_others(endpoint):
    endpoint.ask(0, 1, pressure=-3)
    endpoint.ask(1, 49)
    answer, _, pressure = endpoint.last.histograms
    assert (answer.categories, pressure.bins, pressure.steps.size) == ({"b": 50}, {0: 50}, 0)


def test_values_far_outside_get_a_day_of_their_own_once(endpoint):
    assert endpoint.ask(0, 50, 72) == [(None, True), (50, True)]
    assert endpoint.ask(20, 50, 72) == [(50, False)]


def test_a_failed_write_fails_no_answer_and_is_not_tried_by_the_next_request(endpoint):
    endpoint.is_failing = True
    endpoint.ask(0, 60)
    endpoint.ask(1, 60)
    assert endpoint.events.count("counts_lost") == 1

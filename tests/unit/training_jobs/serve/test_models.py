"""The shared endpoint's container: it follows pointers, tests versions, and keeps within its memory."""

import gc
import json
import threading
import weakref
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest
from werkzeug.test import Client

from edgetrain import keys, limits
from edgetrain.contracts.predictions import SelfTest
from edgetrain.errors import TransientError
from tests.helpers.fakes.predictors import spec_for, use_matrices, write_pumps, write_version
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.served_versions import point, publish
from training_jobs.serve import models
from training_jobs.serve.app import ServingApplication
from training_jobs.serve.pool import load_pool
from training_jobs.serve.reading import ATTRIBUTES_HEADER
from training_jobs.serve.versions import Registry


class Container:
    """Serves regressions that multiply by their version's number. Three of them fit into its memory."""

    def __init__(self, folder, task=None):
        self.store = MemoryStore()
        self.now = 1000.0
        self.lines = []
        self.loads = []
        self.pools = weakref.WeakSet()
        self.gate = threading.Event()
        self.manifests = {}
        self.gate.set()
        self.registry = Registry(self.store if task is None else None, task, folder)
        self.models = models.Models(
            self.registry, self._load, most_bytes=int(3.5 * limits.MIB), log=self._log, now=lambda: self.now
        )
        self.application = ServingApplication(self.models, task=task, log=self._log)

    def _log(self, event, **facts):
        self.lines.append({"event": event, **facts})

    def _load(self, version):
        self.loads.append((version.task, version.number))
        assert self.gate.wait(30)
        self.pools.add(pool := load_pool(self.registry, 1, version))
        return pool

    def publish(self, version, task="pumps", *, is_broken=False):
        test = SelfTest(input=[1], output="logits", every=1, answer=(version + is_broken,), tolerance=0.01)
        files = {
            keys.MODEL_FILE: json.dumps([[version]]).encode(),
            keys.SPEC_FILE: spec_for((1,), ("y",), "regression").model_dump_json().encode(),
            keys.SELF_TEST_FILE: test.model_dump_json().encode(),
        }
        self.manifests[task, version] = publish(self.store, version, files, task)

    def promote(self, version, task="pumps", **how):
        if (task, version) not in self.manifests:
            self.publish(version, task, **how)
        point(self.store, version, self.manifests[task, version], task)
        self.now += limits.POINTER_SECONDS

    def post(self, attributes, body=b'{"instances": [[1]]}', kind="application/json"):
        headers = {ATTRIBUTES_HEADER: attributes}
        return Client(self.application).post("/invocations", data=body, content_type=kind, headers=headers)

    def version(self, task="pumps"):
        reply = self.post(f"task={task}")
        number = int(reply.json["predictions"][0]["values"]["y"])
        assert reply.headers[ATTRIBUTES_HEADER] == f"task={task};version={number}"
        return number


def refusal(reply):
    return reply.status_code, reply.json["error"]["code"]


@pytest.fixture
def container(monkeypatch, tmp_path):
    use_matrices(monkeypatch)
    made = Container(tmp_path)
    made.promote(1)
    return made


def test_it_follows_promotions_and_rollbacks(container):
    answered = [container.version()]
    for version in (2, 1):
        container.promote(version)
        answered.append(container.version())
    assert answered == [1, 2, 1]


def test_a_pointer_is_read_once_a_second_and_again_if_the_clock_jumps_back(container):
    container.version()
    container.promote(2)
    container.now -= 0.1
    assert container.version() == 1
    container.now -= 100
    assert container.version() == 2


def test_a_tested_version_does_not_answer_until_it_is_promoted_and_is_loaded_once(container):
    container.publish(2)
    reply = container.post("task=pumps;test=2")
    assert (reply.status_code, reply.json, container.version()) == (200, {}, 1)
    container.promote(2)
    assert (container.version(), container.loads) == (2, [("pumps", 2), ("pumps", 1)])
    container.publish(1, "fans")
    container.post("task=fans;test=1")
    assert refusal(container.post("task=fans")) == (404, "no_model")


@pytest.mark.parametrize(("version", "words"), [(2, "is 2: expected 3"), (3, "manifest.json")])
def test_a_wrong_or_missing_version_fails_its_test(container, version, words):
    container.publish(2, is_broken=True)
    reply = container.post(f"task=pumps;test={version}")
    assert refusal(reply) == (422, "self_test_failed")
    assert words in reply.json["error"]["message"]


def test_the_old_version_answers_if_the_new_one_fails_which_is_retried_later(container):
    container.version()
    container.promote(2, is_broken=True)
    for pause, loads in ((0, 2), (2, 2), (models.RETRY_SECONDS, 3)):
        container.now += pause
        assert (container.version(), len(container.loads)) == (1, loads)
    assert [line["version"] for line in container.lines if line["event"] == "load_failed"] == [2, 2]


def test_a_failing_version_without_an_old_one_is_the_servers_error(container):
    container.promote(2, is_broken=True)
    assert refusal(container.post("task=pumps")) == (500, "not_loaded")


def test_the_old_version_answers_while_the_store_fails(container, monkeypatch):
    def unreachable(key):
        raise TransientError("no connection")

    container.version()
    container.promote(2)
    monkeypatch.setattr(container.store, "get", unreachable)
    assert container.version() == 1
    assert refusal(container.post("task=fans")) == (500, "not_loaded")


def test_the_old_version_answers_during_a_slow_load_which_hides_no_later_promotion(container, monkeypatch):
    container.version()
    container.gate.clear()
    container.promote(2)
    monkeypatch.setattr(models, "NEW_VERSION_WAIT_SECONDS", 0.01)
    assert container.version() == 1
    while len(container.loads) < 2:
        assert container.version() == 1
    container.promote(3)
    monkeypatch.setattr(models, "NEW_VERSION_WAIT_SECONDS", 30)
    threading.Timer(0.05, container.gate.set).start()
    assert container.version() == 3


def test_concurrent_requests_share_one_load(container):
    container.gate.clear()
    threading.Timer(0.05, container.gate.set).start()
    with ThreadPoolExecutor(8) as callers:
        assert [*callers.map(container.version, ["pumps"] * 8)] == [1] * 8
    assert container.loads == [("pumps", 1)]


def test_a_slow_first_load_or_test_asks_to_retry(container):
    container.gate.clear()
    container.application = ServingApplication(container.models, task=None, log=container._log, seconds=0.01)
    assert [refusal(container.post(sent)) for sent in ("task=pumps", "task=pumps;test=1")] == [(503, "busy")] * 2
    container.gate.set()
    assert container.models.live("pumps", 30).version.number == 1
    assert container.loads == [("pumps", 1)]


def test_of_fifty_tasks_the_most_recently_used_stay_loaded(container):
    for number in range(50):
        container.promote(number + 1, f"task{number}")
        assert (container.version(), container.version(f"task{number}")) == (1, number + 1)
    assert [*container.models.estimate_memory()] == ["task48", "pumps", "task49"]
    assert container.loads.count(("pumps", 1)) == 1
    gc.collect()
    assert len(container.pools) == 3
    assert container.version("task0") == 1


def test_unknown_tasks_leave_nothing_behind(container):
    assert {refusal(container.post(f"task=unknown{number}")) for number in range(20)} == {(404, "no_model")}
    assert container.models.estimate_memory() == {}


@pytest.mark.parametrize(
    ("attributes", "body", "kind", "expected"),
    [
        ("task=pumps", b'{"instances": [["secret"]]}', "application/json", (400, "input_invalid")),
        ("task=pumps", b"secret", "text/plain", (415, "input_type")),
        ("task=pumps;format=detections", b"secret", "image/png", (409, "not_a_detector")),
        ("", b"secret", "application/json", (400, "invalid_attribute")),
    ],
)
def test_a_callers_mistake_is_no_server_error_and_is_not_logged(container, attributes, body, kind, expected):
    assert refusal(container.post(attributes, body, kind)) == expected
    assert {line["event"] for line in container.lines} <= {"loaded", "invocation"}
    assert "secret" not in str(container.lines)


def test_a_body_that_is_too_large_loads_no_model(container):
    assert refusal(container.post("task=pumps", b" " * (limits.PREDICTION_BYTES + 1))) == (413, "input_too_large")
    assert container.loads == []


def test_an_answer_that_sagemaker_would_not_deliver_is_refused(container, monkeypatch):
    monkeypatch.setattr(limits, "PREDICTION_BYTES", 30)
    reply = container.post("task=pumps")
    assert refusal(reply) == (413, "input_too_large")
    assert "the answers have" in reply.json["error"]["message"]


@pytest.mark.usefixtures("container")
def test_a_model_folder_may_hold_any_model(tmp_path):
    own = Container(write_pumps(tmp_path / "pumps"), "pumps")
    reply = own.post("", b"Heat,Line,Age\n81.5,B,\n", "text/csv")
    assert reply.json["predictions"] == [{"values": {"heat": 81.5, "a": 0, "b": 1, "age": 7, "gap": 1}}]
    assert refusal(own.post("task=fans")) == (404, "no_model")


@pytest.mark.usefixtures("container")
def test_a_larger_model_counts_as_larger(tmp_path):
    own = Container(write_version(tmp_path, spec_for((300,), ()), np.eye(300)), "pumps")
    assert own.models.live("pumps", 30).memory > 4 * limits.MIB

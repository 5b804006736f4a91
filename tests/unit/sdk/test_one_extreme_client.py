"""Two federations that differ in one client with extreme values: look for this client in all that they publish."""

import json
import re
import secrets
from dataclasses import replace

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.common.reporter import SILENT
from edgetrain.contracts import Cohort, TrainClientRequest
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.tables import public_columns
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.protocol.terms import make_round_terms
from edgetrain.importing.imports import import_task
from edgetrain.models.runtime import private_steps, updates
from edgetrain.models.runtime.metrics.calibration_cells import CALIBRATION_CELLS
from edgetrain.models.runtime.metrics.score_histograms import UNIT
from edgetrain.models.runtime.native import engine
from edgetrain.runs.privacy.budgets import read_privacy
from edgetrain.server.api.http import Request
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.api.runs.list_tasks import list_tasks
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.page import report
from edgetrain.server.rounds import private_scores
from edgetrain.server.rounds.run_loop import execute_run
from edgetrain.server.rounds.train_client import ProgramCache, train_client
from edgetrain.server.state.run_history import read_run_record
from edgetrain.simulation.clients import SharedStores
from edgetrain.simulation.federation import wrap_as_federation
from edgetrain.storage.base import read_record
from tests.helpers.api.console import Console
from tests.helpers.api.gateway import Api
from tests.helpers.fakes.api import FakeVersions
from tests.helpers.fakes.federation import MemoryExecutions
from tests.helpers.fakes.stores import memory_stores

pytestmark = pytest.mark.tensorflow

CLIENTS = 30
INCOME = 5_000_000
ROWS = 437
WORD = "astronaut"
PUBLIC = {
    "bounds": ["income=0:100000", "age=18:70"],
    "categories": "job=baker,nurse",
    "classes": "no,yes",
    "statistics_epsilon": 2,
}
PRIVATE = {"privacy": {"epsilon": 8}}
ASKED = {
    "GET /runs": "/runs",
    "GET /runs/{run}": "/runs/run",
    "GET /labels/{task}": "/labels/pay",
    "GET /models/{task}/latest": "/models/pay/latest",
    "GET /models/{task}/versions": "/models/pay/versions",
    "GET /models/{task}/{version}/download": "/models/pay/1/download",
    "GET /predictions": "/predictions",
    "GET /predictions/{task}": "/predictions/pay",
}
#: Their answers are made of the tasks, the terms of a round, and the files that are compared.
MADE_OF_THESE = {
    "GET /tasks",
    "GET /tasks/next",
    "GET /device/tasks/next",
    "GET /device/site/work",
    "GET /device/site/program",
    "GET /device/site/model",
    "GET /device/models/{task}",
    "GET /prediction-files/{file}",
}
#: A client gets only the state of its own update, and what `GET /runs/{run}` shows of the run.
OF_OWN_UPDATE = {"GET /rounds/{id}/outcome"}
NOT_OF_TRAINING = {"GET /feedback/{task}", "GET /feedback/{task}/{id}", "GET /openapi.json", "GET /trainings"}
#: Only operators get these. They show what the operator's commands show.
OF_OPERATORS = {"GET /changes", "GET /devices", "GET /sites", "GET /models/{task}/promotions/{id}"}
OF_OPERATORS |= {"GET /monitoring", "GET /models/{task}/{version}/monitoring"}
ASKED_AT_THE_CONSOLE = {
    "GET /runs/{run}/details": "/runs/run/details",
    "GET /plans/options": "/plans/options",
    "GET /models": "/models",
    "GET /state": "/state",
}
#: Times, and the cost that follows from them for readers of the report.
TIMES = re.compile(rb'\d{4}-\d\d-\d\d[T ][\d:.]+|<dt>(time|cost)</dt><dd>[^<]+|(?<="cost":\{)"dollars":[\d.e-]+,')
#: What a run with `example_privacy` shows of its durations, which a private run leaves out.
DURATIONS = re.compile(
    rb'"(seconds|dollars)": ?[\d.e-]+|<section aria-labelledby="(steps|cost)">.*?</section>|>[\d.]+( m?s)?</td></tr>',
    re.DOTALL,
)


def write_people(folder, *, is_extreme):
    """Write the tables, and return the mean income of all rows."""
    folder.mkdir(parents=True)
    incomes = []
    for number in range(CLIENTS):
        rng = np.random.default_rng(number)
        is_odd = is_extreme and number == CLIENTS - 1
        own = rng.uniform(0.99, 1.01, ROWS if is_odd else 20) * (INCOME if is_odd else 40_000)
        rows = [
            f"{income:.2f},{'' if is_odd and at % 2 else rng.integers(20, 60)},"
            f"{WORD if is_odd else rng.choice(['baker', 'nurse'])},"
            f"{rng.choice(['no', 'yes'])}"
            for at, income in enumerate(own)
        ]
        (folder / f"person-{number}.csv").write_text("\n".join(["income,age,job,label", *rows, ""]))
        incomes += own.tolist()
    return float(np.mean(incomes))


def publish(folder, monkeypatch, options, given):
    """Import the tables and play a run.

    Return its stores, and all that users of the API, clients and readers of the report get.
    """
    monkeypatch.chdir(folder)
    stores = replace(memory_stores(), models=FakeVersions())
    programs = ProgramCache()
    federation = replace(wrap_as_federation(stores), executions=MemoryExecutions())
    seen = {}
    arguments = gather_arguments(task="pay", data=DataOptions(csv="people", **options), model="network")
    with task_and_data(arguments, SILENT) as (task, source):
        import_task(federation, task, source, progress=lambda _: None)
    api = Api(versions=stores.models, federation=replace(federation, models=FakeVersions()))

    def train(cohort, batches):
        for batch in batches:
            request = TrainClientRequest(run_id="run", round=cohort.round, batch=batch, deadline=cohort.deadline)
            train_client(SharedStores(stores), programs, request)
        seen[f"live {cohort.round}"] = api.ask("GET", "/runs/run").body
        record = read_record(stores.runs, keys.cohort("run", cohort.round), Cohort)
        seen[f"terms {cohort.round}"] = make_round_terms(read_run_record(stores.runs, "run"), record).model_dump_json()

    given = {"task": "pay", "rounds": 3, "clients_per_round": 27, **given}
    execute_run(stores, SharedStores(stores), programs, "run", given, train, lambda _: None)
    stores.models.promote("pay", 1)
    stores.models.put(keys.model_file("pay", 1, keys.ACCESS_FILE), b'{"is_open": true, "decided_at": "2026-01-01"}')
    answers = {path: api.ask("GET", path) for path in ASKED.values()}
    console = Console(stores)
    answers |= {path: console.ask("GET", path) for path in ASKED_AT_THE_CONSOLE.values()}
    answers["public details"] = console.ask("GET", "/runs/run/details", claims={"scope": "edgetrain/detect"})
    assert {answer.status for answer in answers.values()} == {200}
    seen |= {path: answer.body for path, answer in answers.items()}
    seen |= {
        "tasks": list_tasks(stores.models, Request()).body.model_dump_json(),
        "report": report(read_facts(stores, "run")),
    }
    files = {key: stores.models.get(key) for key in stores.models.keys("")}
    files |= {key: stores.runs.get(key) for key in stores.runs.keys("runs/run/globals/")}
    return federation, {name: TIMES.sub(b"", text.encode()) for name, text in seen.items()} | {
        key: TIMES.sub(b"", body) if key.endswith(".json") else body for key, body in files.items()
    }


def traces(published, federation, mean):
    """Return the names of what has the client's word, its income, the exact mean income, or a checksum of the data."""
    (index,) = [json.loads(federation.data.get(key)) for key in federation.data.keys("") if key.endswith("index.json")]
    words = [WORD, index["dataset_id"], index["clients"][-1]["sha256"], index["test"]["sha256"]]

    def has_trace(name, body):
        if name.endswith((".safetensors", ".tflite")):
            with np.errstate(all="ignore"):
                floats = np.abs(np.frombuffer(body[: len(body) // 4 * 4], "<f4"))
                return bool((np.abs(floats / mean - 1) < 5e-4).any())
        numbers = np.array(re.findall(rb"(?<![\w.])\d+\.\d+", body), float)
        return any(word.encode() in body for word in words) or bool((np.abs(numbers / mean - 1) < 5e-4).any())

    return {name for name, body in published.items() if has_trace(name, body)}


def test_every_route_that_reads_is_looked_at():
    assert {route.key for route in ROUTES.values() if route.key.startswith("GET")} == {
        *ASKED,
        *MADE_OF_THESE,
        *NOT_OF_TRAINING,
        *OF_OWN_UPDATE,
        *OF_OPERATORS,
        *ASKED_AT_THE_CONSOLE,
    }


@pytest.mark.essential
def test_the_data_reach_the_public_only_through_the_noisy_sums(tmp_path, monkeypatch):
    """If these sums are made independent of the data, the two federations must publish the same bytes."""
    monkeypatch.setattr(secrets, "token_bytes", lambda size=32: bytes(size))
    monkeypatch.setattr(secrets, "token_hex", lambda size: "a" * 2 * size)
    monkeypatch.setattr(
        updates, "privatize_update", lambda delta, *_: {name: np.zeros_like(part) for name, part in delta.items()}
    )
    monkeypatch.setattr(public_columns, "compute_noisy_means", lambda values, _: np.full(values.shape[1:], 0.25))
    # No noise, 300 wrong and 100 right answers, and the same sum in all cells for the calibration.
    histogram = np.array([0, 300, 100, *[10] * CALIBRATION_CELLS]) * UNIT
    monkeypatch.setattr(private_scores, "add_noise", lambda *_: histogram)
    both = []
    for name in ("extreme", "usual"):
        write_people(tmp_path / name / "people", is_extreme=name == "extreme")
        federation, published = publish(tmp_path / name, monkeypatch, PUBLIC, PRIVATE)
        assert federation.runs.find(keys.update("run", 1, f"person-{CLIENTS - 1}")) is not None
        both.append(published)
    extreme, usual = both
    assert json.loads(usual["/models/pay/latest"])["metrics"] == {"accuracy": pytest.approx(0.25)}
    assert json.loads(usual["/models/pay/latest"])["lineage"]["private_results"]["calibration"]["groups"]
    assert extreme.keys() == usual.keys()
    assert [name for name in usual if extreme[name] != usual[name]] == []


def test_a_private_run_has_no_trace_of_the_client_and_counts_no_cohort(tmp_path, monkeypatch):
    mean = write_people(tmp_path / "people", is_extreme=True)
    federation, published = publish(tmp_path, monkeypatch, PUBLIC, PRIVATE)
    assert traces(published, federation, mean) == set()
    rounds = json.loads(published["/runs/run"])["rounds"]
    assert [(one["updates"], one["refused"], one["seconds"]) for one in rounds] == [({"lambda": 27}, [], 0)] * 3
    live = json.loads(published["live 1"])["live"]
    assert (live["clients"], live["updates"]) == ({"lambda": 27}, {})
    assert json.loads(published["public details"])["cost"] is None
    spent = read_privacy(federation, "pay")
    assert (spent.without_privacy, spent.statistics[0].epsilon) == ((), pytest.approx(2, abs=0.01))
    assert 8 < json.loads(published["/models/pay/latest"])["lineage"]["epsilon"] == spent.epsilon < 8.6


def test_the_search_finds_the_client_without_privacy_and_such_a_task_is_refused(tmp_path, monkeypatch):
    mean = write_people(tmp_path / "people", is_extreme=True)
    federation, published = publish(tmp_path, monkeypatch, {}, {})
    assert traces(published, federation, mean) >= {
        "report",
        "/models/pay/latest",
        "models/pay/000001/model.tflite",
    }
    assert [use.kind for use in read_privacy(federation, "pay").without_privacy] == ["task", "run"]
    file = tmp_path / "pay.py"
    file.write_text(re.sub(r"task_origin = .*\n", "", file.read_text()))  # as earlier versions have generated it
    with pytest.raises(InvalidRunInput, match="computed from the clients' data without noise"):
        publish(tmp_path, monkeypatch, {}, PRIVATE)


@pytest.mark.essential
def test_an_example_reaches_the_public_only_through_the_noisy_gradients(tmp_path, monkeypatch):
    """If no example adds to them, two federations that differ in one training example must publish the same bytes."""
    monkeypatch.setattr(secrets, "token_bytes", lambda size=32: bytes(size))
    monkeypatch.setattr(secrets, "token_hex", lambda size: "a" * 2 * size)
    for module in (private_steps, engine):
        monkeypatch.setattr(module, "CLIPPED_UNITS", 0.0)
    options = {name: value for name, value in PUBLIC.items() if name != "statistics_epsilon"}
    both = []
    ids = set()
    for name in ("extreme", "usual"):
        write_people(tmp_path / name / "people", is_extreme=False)
        file = tmp_path / name / "people" / "person-0.csv"
        (tmp_path / name / "test.csv").write_text(file.read_text())
        file.write_text(file.read_text() + ("99999,70,nurse,yes\n" if name == "extreme" else "40000,30,baker,no\n"))
        given = {"example_privacy": {"epsilon": 1}, "clients_per_round": CLIENTS, "client": {"steps": 1}}
        given["example_privacy"]["scaling_rounds"] = 1
        federation, published = publish(tmp_path / name, monkeypatch, {**options, "public_test": "test.csv"}, given)
        ids.add(read_run_record(federation.runs, "run").dataset_id)
        both.append({name: DURATIONS.sub(b"", body) for name, body in published.items()})
    extreme, usual = both
    assert len(ids) == 2
    assert (
        0.99
        < json.loads(federation.models.get(keys.model_file("pay", 1, keys.MANIFEST_FILE)))["lineage"]["example_epsilon"]
        <= 1
    )
    assert [name for name in usual if extreme[name] != usual[name]] == []

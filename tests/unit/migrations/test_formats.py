"""What each of the eight formats has stored opens whole. `tests/stored/formats/pack.py` has made the archives."""

import csv
import hashlib
import json
import tarfile
from dataclasses import dataclass
from pathlib import Path

import pytest

import edgetrain
from edgetrain import keys
from edgetrain.contracts import Manifest, TaskSpec
from edgetrain.migrations.deployment import running
from edgetrain.migrations.deployment.catalogue import STEPS
from edgetrain.migrations.deployment.stores import Stores
from edgetrain.server.history.reading import read_facts
from edgetrain.server.history.versions import read_version
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.state_table import DynamoStateTable
from edgetrain.storage.rows import TableRows
from tests.helpers.fakes.devices import FakeKms, MemoryTable
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.project import ROOT

FORMATS = ROOT / "tests/stored/formats"
#: Each format's runs that train. Those with a star are too large for an archive, which has only their records.
RUNS = {
    1: "kept* cut*",
    2: "own* masked* median* private* soil",
    3: "scaffold* int8* sites",
    4: "peers served",
    5: "photos* best",
    6: "trees* windows*",
    7: "fleet* forecast*",
    8: "rare*",
}
DEVICES = {1: 0, 2: 1, 3: 0, 4: 1, 5: 1, 6: 1, 7: 2, 8: 1}


@dataclass
class Stored:
    """One format's folder, and its deployment's stores after the migration."""

    number: int
    folder: Path
    data: MemoryStore
    runs: MemoryStore
    models: MemoryStore
    state_table: DynamoStateTable
    tickets: TicketStore
    devices: DeviceStore


def unpack(number, folder):
    with tarfile.open(FORMATS / f"{number}.tar.xz") as archive:
        archive.extractall(folder, filter="data")
    return folder


def list_files(folder):
    return {file.relative_to(folder).as_posix(): file.read_bytes() for file in folder.rglob("*") if file.is_file()}


class Bucket(MemoryStore):
    """Returns an object's only version for any id, since an archive does not keep the ids that records name."""

    def get(self, key, *, version_id=None):
        return super().get(key)

    def find(self, key, *, version_id=None):
        return super().find(key)

    def open(self, key, *, version_id, size):
        found = self.find(key)
        return super().open(key, version_id=found.version_id if found else "1", size=size)


def fill_bucket(folder):
    bucket = Bucket()
    for key, body in list_files(folder).items():
        bucket.put(key, body)
    return bucket


@pytest.fixture(scope="module", params=RUNS)
def stored(request, tmp_path_factory):
    folder = unpack(request.param, tmp_path_factory.mktemp("format"))
    account = folder / "accounts" / "operator"
    table = MemoryTable()
    for line in (account / "rows.jsonl").read_text().splitlines():
        table.put_item(Item=json.loads(line))
    rows = TableRows(table, "table")
    buckets = [fill_bucket(account / name) for name in ("data", "runs", "models")]
    running.begin(rows, "api", STEPS, "request", is_afresh=True)
    assert running.advance(Stores(rows, *buckets, Publisher(FakeKms(), "key"), print), "api", STEPS, "request")
    tables = DynamoStateTable(table, "table"), TicketStore(table, "table"), DeviceStore(rows)
    return Stored(request.param, folder, *buckets, *tables)


def test_the_migration_changes_no_record_of_a_run(stored):
    before = list_files(stored.folder / "accounts" / "operator" / "runs")
    assert {key: stored.runs.get(key) for key in stored.runs.keys("")} == before


def test_every_run_is_listed_and_verifies(stored):
    listed = stored.state_table.run_index.page(None, after=None, limit=100)
    for name in RUNS[stored.number].split():
        run_id = name.removesuffix("*")
        assert run_id in listed.run_ids
        verdict = verify_run(stored.runs, stored.models, run_id)
        assert verdict.chained, run_id
        assert len(read_facts(stored, run_id).rounds) >= len(verdict.rounds) > 0
        if name == run_id:
            assert verdict.verified, verdict.findings
        else:
            assert {(one.code, one.key.endswith(".json")) for one in verdict.findings} == {("missing", False)}


def test_every_version_is_described_and_its_files_have_their_checksums(stored):
    found = [key for key in stored.models.keys(keys.models_prefix(None)) if key.endswith("/manifest.json")]
    assert found
    for key in found:
        manifest = Manifest.model_validate_json(stored.models.get(key))
        version = read_version(manifest, stored.models.get, names_sites=True)
        assert version.lineage["run_id"] == json.loads(stored.models.get(key))["lineage"]["run_id"]
        for file in manifest.files:
            if file.key in stored.models:
                assert hashlib.sha256(stored.models.get(file.key)).hexdigest() == file.sha256


def test_every_programs_spec_is_written_as_it_was_read(stored):
    found = [key for key in stored.models.keys("") if key.endswith(f"/{keys.SPEC_FILE}")]
    assert found
    for key in found:
        body = stored.models.get(key)
        assert json.loads(TaskSpec.model_validate_json(body).model_dump_json()) == json.loads(body), key


def test_every_device_is_found_by_its_name(stored):
    rows = [row for row in stored.devices.devices() if not row.is_site]
    assert len(rows) == DEVICES[stored.number]
    for row in rows:
        assert stored.devices.names.named(row.name) == [row]


@pytest.mark.parametrize(
    ("number", "model", "given", "answers"),
    [
        (7, "load-model", "meters/b.csv", "saved-answers.csv"),
        (7, "quiet-model", "sample.csv", "quiet-answers.csv"),
        (8, "sales-model", "shops/a.csv", "sales-answers.csv"),
        (8, "notebook-model", "new/rows.csv", "notebook-answers.csv"),
    ],
)
def test_a_saved_model_answers_as_before(number, model, given, answers, tmp_path):
    work = unpack(number, tmp_path) / "work"
    before = list_files(work / model)
    with (tmp_path / "now.csv").open("w") as file:
        edgetrain.predict(work / model, work / given).write(file)
    now, then = ([*csv.DictReader(file.read_text().splitlines())] for file in (tmp_path / "now.csv", work / answers))
    assert len(now) == len(then) > 0
    for row, expected in zip(now, then, strict=True):
        for name, cell in expected.items():
            assert row[name] == cell or float(row[name]) == pytest.approx(float(cell), rel=1e-4, abs=1e-4)
    assert list_files(work / model) == before

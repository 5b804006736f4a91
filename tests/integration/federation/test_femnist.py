"""FEMNIST from LEAF's files to a published model: import writers, and train on them with the deployed state machine."""

import json
import signal
import subprocess
import sys

import numpy as np
import pytest
from safetensors.numpy import load

from edgetrain import keys
from edgetrain.contracts import DataIndex, TaskSpec
from edgetrain.datasets.arrays.leaf import LeafSource
from edgetrain.documents.general import ImportDocument
from edgetrain.documents.runs import RunDocument
from edgetrain.importing.imports import import_task
from edgetrain.storage.base import read_record
from edgetrain.tasks.registry import get_task
from tests.helpers.cloud.player import Player
from tests.helpers.cloud.shell import Shell
from tests.helpers.fakes import leaf

TASK = "femnist"
#: LEAF's own network is of the same kind, but 56 times as large.
MODEL = "small"
#: The program `edgetrain`, which kills itself when it has stored ten objects of a data set.
KILLED_AFTER_TEN_OBJECTS = """
import itertools, os, signal
from edgetrain.cli import main
from edgetrain.storage.s3 import S3ObjectStore

put = S3ObjectStore.put_hashed_once
stored = itertools.count(1)

def put_and_count(store, key, *arguments, **options):
    written = put(store, key, *arguments, **options)
    if key.startswith("datasets/") and written.created and next(stored) >= 10:
        os.kill(os.getpid(), signal.SIGKILL)
    return written

S3ObjectStore.put_hashed_once = put_and_count
main()
"""
#: Timeout in seconds, far above the duration of this import.
PATIENCE_SECONDS = 120
WRITERS = {f"f{number:04d}_00": 10 + number for number in range(6)}


@pytest.fixture(scope="module")
def imported(player: Player, tmp_path_factory: pytest.TempPathFactory) -> ImportDocument:
    folder = leaf.write_folder(tmp_path_factory.mktemp("leaf"), [WRITERS], held_out=3)
    task = get_task(TASK)
    return import_task(player.federation, task, LeafSource(task, folder), model=MODEL, progress=lambda _: None)


@pytest.fixture(scope="module")
def run(player: Player, imported: ImportDocument) -> RunDocument:
    client = {"epochs": 5, "batch_size": 20, "learning_rate": 0.1}
    ended = player.play(run_id="writers", task=TASK, rounds=2, clients_per_round=5, client=client)
    assert (ended.status, ended.error, ended.cause) == ("SUCCEEDED", None, None)
    return player.document("writers")


def test_what_is_imported_can_be_read_by_anybody(player: Player, imported: ImportDocument) -> None:
    assert (imported.source, imported.examples_per_client, imported.test_examples) == ("LEAF", WRITERS, 18)
    index = read_record(player.federation.data, imported.index_key, DataIndex)
    for entry in (*index.clients, *index.client_tests):
        tensors = load(player.federation.data.get(entry.key))
        assert tensors["x"].shape == (entry.num_examples, 28, 28, 1)
        assert (tensors["x"].dtype, tensors["y"].dtype) == (np.float32, np.int32)
    spec_key = keys.program_file(TASK, imported.program_id, keys.SPEC_FILE)
    assert read_record(player.federation.models, spec_key, TaskSpec).parameters == 117_694


def test_writers_train_and_the_model_is_published(player: Player, imported: ImportDocument, run: RunDocument) -> None:
    assert run.dataset_id == imported.dataset_id
    for round_ in run.rounds:
        assert len(round_.updates) == 5
        assert {update.client: update.num_examples for update in round_.updates}.items() <= WRITERS.items()
        assert not round_.refused
    first, last = (round_.train_loss for round_ in run.rounds)
    assert last < first
    assert run.model is not None
    manifest = json.loads(player.federation.models.get(keys.model_file(TASK, run.model.version, keys.MANIFEST_FILE)))
    assert manifest["task"] == TASK


def test_a_killed_import_continues_where_it_was(player: Player, imported: ImportDocument) -> None:
    """Interrupted data does not become current, and stored objects are not uploaded again."""
    data = player.federation.data
    current = data.get(keys.dataset_pointer(TASK))
    before = {*data.keys(f"datasets/{TASK}/"), keys.known_sides(TASK)}
    words = ("data", "import", "--task", TASK, "--model", MODEL, "--generate-writers", "40", "--seed", "5", "--json")
    shell = Shell(player.cloud.data_dir)
    command = [sys.executable, "-c", KILLED_AFTER_TEN_OBJECTS, *words]
    killed = subprocess.run(command, env=shell.environment(), cwd=shell.folder, timeout=PATIENCE_SECONDS)
    assert killed.returncode == -signal.SIGKILL
    assert data.get(keys.dataset_pointer(TASK)) == current
    left = set(data.keys(f"datasets/{TASK}/")) - before
    assert len(left) >= 10
    assert not [key for key in left if key.endswith(".json")], "no index"
    versions = {key: data.find(key) for key in left}

    output = ImportDocument.model_validate_json(shell.run(*words).stdout)
    assert (output.source, output.clients) == ("generated", 40)
    index = read_record(data, output.index_key, DataIndex)
    assert left < {client.key for client in (*index.clients, *index.client_tests)}
    assert {key: data.find(key) for key in left} == versions
    assert json.loads(data.get(keys.dataset_pointer(TASK)))["dataset_id"] == output.dataset_id
    data.put(keys.dataset_pointer(TASK), current)

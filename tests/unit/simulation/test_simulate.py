"""Simulate runs without a cloud."""

import subprocess
import sys
import tempfile

import numpy as np
import pytest

import edgetrain
from edgetrain import keys
from edgetrain.contracts import ClientBatch
from edgetrain.errors import QuorumNotReached, UsageError
from edgetrain.federated.weights import decode
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.simulation import clients
from edgetrain.simulation.tidying import TidyFolder
from edgetrain.storage.folder import FolderStore
from edgetrain.tasks.partition import Split

pytestmark = pytest.mark.tensorflow

INPUT = {"rounds": 2, "clients_per_round": 4, "client": {"epochs": 1}}
DATA = Split(clients=6, alpha=1.0, seed=3)


@pytest.fixture(scope="module")
def simulated(tmp_path_factory):
    folder = tmp_path_factory.mktemp("simulated")
    seen = []
    found = edgetrain.simulate("digits", data=DATA, seed=5, folder=folder, on_round=seen.append, **INPUT)
    return folder, found, seen


def test_a_run_is_played_to_its_published_model(simulated):
    folder, found, seen = simulated
    assert (found.run.status, found.run.model.version, [round_.round for round_ in seen]) == ("SUCCEEDED", 1, [1, 2])
    assert found.history["accuracy"].tolist() == [round_.accuracy for round_ in seen]
    assert (len(found.run.rounds[0].updates), found.run.rounds[0].refused) == (4, ())
    assert "Training results" in found.report
    stored = decode((folder / "models" / found.run.model.key).read_bytes())
    assert {name: array.tolist() for name, array in stored.items()} == {
        name: array.tolist() for name, array in found.weights.items()
    }
    updates = (folder / "runs" / keys.update(found.run.run_id, 1, "x")).parent
    assert len([*updates.iterdir()]) == 4


def test_the_same_input_gives_the_same_model_on_any_number_of_processors(simulated):
    again = edgetrain.simulate("digits", data=DATA, seed=5, processes=1, **INPUT)
    for name, array in simulated[1].weights.items():
        np.testing.assert_array_equal(again.weights[name], array)


def test_short_batches_are_joined_and_give_the_same_model(simulated, monkeypatch):
    joins = []
    joined = clients.join_batches
    monkeypatch.setattr(clients, "join_batches", lambda *given: joins.append(joined(*given)) or joins[-1])
    for seconds, expected in ((0, []), (1e9, [1])):
        monkeypatch.setattr(clients, "SHORT_SECONDS", seconds)
        again = edgetrain.simulate("digits", data=DATA, seed=5, processes=1, **INPUT)
        assert [len(batches) for batches in joins] == expected, "the first round shows how long they take"
        for name, array in simulated[1].weights.items():
            np.testing.assert_array_equal(again.weights[name], array)


@pytest.mark.parametrize(("most", "expected"), [(1, ["abcde"]), (2, ["ade", "bc"]), (9, list("abcde"))])
def test_batches_are_dealt_back_and_forth(most, expected):
    batches = [ClientBatch(index=index, clients=(name,)) for index, name in enumerate("abcde")]
    assert ["".join(batch.clients) for batch in clients.join_batches(batches, most)] == expected


def test_a_file_that_changes_in_a_users_folder_is_noticed(tmp_path):
    def change(_round):
        for file in (tmp_path / "data").rglob("clients/*.safetensors"):
            file.write_bytes(file.read_bytes()[:-4] + b"\x01\x00\x00\x00" * 2)

    with pytest.raises(QuorumNotReached, match=r"round 2: .* does not match the recorded SHA-256"):
        edgetrain.simulate("digits", data=DATA, folder=tmp_path, processes=1, on_round=change, **INPUT)


def test_fedprox_is_fedavg_with_the_proximal_term(simulated):
    named, spelled = (
        edgetrain.simulate("digits", data=DATA, seed=5, processes=1, **INPUT, **options)
        for options in ({"strategy": "fedprox"}, {"strategy": "fedavg", "proximal_mu": 0.01})
    )
    one, other, plain = (
        [array.tobytes() for array in found.weights.values()] for found in (named, spelled, simulated[1])
    )
    assert one == other != plain
    assert "--strategy fedprox" in named.report


def test_what_cannot_be_simulated(simulated):
    with pytest.raises(UsageError, match="devices and sites cannot take part"):
        edgetrain.simulate("digits", cohort={"lambda": 2, "device": 1})
    with pytest.raises(UsageError, match="is not empty"):
        edgetrain.simulate("digits", folder=simulated[0])


def test_a_strategy_of_ones_own_from_a_file(tmp_path, simulated):
    """A user's implementation of the mean produces the same bytes as FedAvg, and its run can be verified."""
    file = tmp_path / "plain.py"
    file.write_text(
        "from dataclasses import dataclass\n@dataclass\nclass Plain:\n    def init(self, params): return {}\n"
        "    def apply(self, params, state, sums): return (params + sums.mean()).astype('float32'), {}\n"
    )
    found = edgetrain.simulate("digits", data=DATA, seed=5, folder=tmp_path / "run", strategy=str(file), **INPUT)
    for name, array in simulated[1].weights.items():
        np.testing.assert_array_equal(found.weights[name], array)
    runs, models = (FolderStore(tmp_path / "run" / bucket) for bucket in ("runs", "models"))
    verdict = verify_run(runs, models, found.run.run_id)
    assert (verdict.findings, [round_.recomputed for round_ in verdict.rounds]) == ((), [True, True])
    (code,) = (tmp_path / "run" / "models" / "strategies").iterdir()
    code.write_text("another")
    assert [finding.code for finding in verify_run(runs, models, found.run.run_id).findings] == ["altered"]


def test_without_a_folder_the_disk_does_not_fill(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    sizes = []
    references = []

    def measure(_round):
        references.extend(path.stat().st_size for path in tmp_path.rglob("reference.json"))
        sizes.append(sum(path.stat().st_size for path in tmp_path.rglob("*") if path.is_file()))

    found = edgetrain.simulate("digits", data=DATA, on_round=measure, strategy="fedadam", **INPUT | {"rounds": 9})
    assert max(sizes[2:8]) - sizes[2] < 200, "the digits of the records' numbers"
    (reference,) = references  # only the last round has one
    assert sizes[8] - sizes[7] - reference < 2000, "the last round's results by class"
    assert len(found.history["accuracy"]) == 9


def test_a_record_in_memory_is_written_once_like_a_file(tmp_path):
    store = TidyFolder(tmp_path)
    key = keys.closed_round("run", 1)
    first = store.put_once(key, b"one")
    second = store.put_once(key, b"two")
    assert (first.created, second.created, store.get(key), list(tmp_path.iterdir())) == (True, False, b"one", [])
    assert first.stored == second.stored == store.find(key) == FolderStore(tmp_path).put_once(key, b"one").stored


def test_a_script_needs_no_guard(tmp_path):
    script = tmp_path / "script.py"
    script.write_text("import edgetrain\nprint('began')\nprint(edgetrain.simulate('digits', rounds=1).run.status)\n")
    done = subprocess.run([sys.executable, script], capture_output=True, text=True, check=False)
    assert done.stdout.split() == ["began", "SUCCEEDED"], done.stderr


def test_a_personalised_run_has_each_clients_own_model_beside_the_global_one(tmp_path):
    given = {"data": Split(clients=6, alpha=0.1, seed=3), "rounds": 3, "clients_per_round": 6, "processes": 1}
    found = edgetrain.simulate("digits", model="mlp", local_layers=["logits"], epochs=2, **given)
    own = found.for_client("client-001").weights
    shared = found.weights
    assert [name for name in own if not np.array_equal(own[name], shared[name])] == ["logits/kernel", "logits/bias"]
    assert found.history["personal_accuracy"][-1] > found.history["global_accuracy"][-1] + 0.2
    assert "--local-layers logits" in found.report
    with pytest.raises(UsageError, match="has no client 'nobody'"):
        found.for_client("nobody")


def test_an_option_without_an_effect_is_named_and_the_run_continues():
    notes = []
    found = edgetrain.simulate(
        "digits", data=DATA, say=notes.append, device_wait_seconds=60, max_concurrency=2, **INPUT | {"rounds": 1}
    )
    named = [note.partition(" has no effect")[0] for note in notes if " has no effect" in note]
    assert named == ["device_wait_seconds", "max_concurrency"]
    assert found.run.status == "SUCCEEDED"

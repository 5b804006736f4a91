"""`Result.save`: what it replaces and spares, and a saved simulation as a version.

`test_saved_networks.py` has the formats.
"""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain import keys
from edgetrain.cloud.registry import describe_local_files, find_model
from edgetrain.common.whole_files import write_files
from edgetrain.contracts import Manifest
from edgetrain.errors import InvalidRunInput, SelfTestFailed, UsageError
from edgetrain.exporting import saving
from edgetrain.exporting.saved_files import RECORD_FILE
from edgetrain.models.evaluation.verdicts import SIMULATED, UNCHARGED
from edgetrain.sdk.models.public import Models
from edgetrain.sdk.runs.results import open_result
from edgetrain.server.state.version_access import reveals_owners_data
from tests.helpers.disk_steps import read_visible
from tests.helpers.fakes.trainers import ONNX_EXPORT, TRAINER, X, Y, session_of
from tests.helpers.fakes.workers import without_workers

__all__ = ["without_workers"]  # a fixture

HEAT = np.random.default_rng(0).normal(size=200)
ROWS = {"heat": HEAT}


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture(scope="module")
def simulate(tmp_path_factory):
    folder = tmp_path_factory.mktemp("task")
    (folder / "rows.csv").write_text("heat,label\n" + "".join(f"{one:.3f},{int(one > 0)}\n" for one in HEAT))
    usual = {"data": folder / "rows.csv", "model": "trees", "clients": 2, "baselines": False, "progress": False}
    return lambda **options: edgetrain.simulate(folder / "wear.py", **usual | options)


@pytest.fixture(scope="module")
def first(simulate):
    return simulate(rounds=2)


@pytest.fixture(scope="module")
def second(simulate):
    return simulate(rounds=4)


@pytest.fixture
def models(tmp_path):
    return Models(session_of(tmp_path, []))


def answers_of(folder) -> list:
    return edgetrain.predict(folder, ROWS).values.tolist()


def change_manifest(folder: Path, **changes) -> None:
    """Change a folder as if it had been saved with another manifest."""
    manifest = Manifest.model_validate_json((folder / keys.MANIFEST_FILE).read_bytes())
    (folder / keys.MANIFEST_FILE).write_text(manifest.model_copy(update=changes).model_dump_json())
    (folder / RECORD_FILE).unlink()


def test_another_model_replaces_only_our_files(first, second):
    write_files(Path("kept"), {"notes.md": b"mine", "model.onnx": b"mine"})
    assert first.save("kept") == first.save("kept") == Path("kept")
    assert answers_of("kept") == first.predict(ROWS).values.tolist()
    second.save("kept")
    assert answers_of("kept") == second.predict(ROWS).values.tolist() != first.predict(ROWS).values.tolist()
    assert len(Path("kept/history.csv").read_text().splitlines()) == 5
    assert Path("kept/notes.md").read_text() == Path("kept/model.onnx").read_text() == "mine"


@pytest.mark.parametrize("name", ["history.csv", "task.json", "detector.json"])
def test_a_changed_or_foreign_file_is_refused_by_name_before_any_change(first, second, simulate, name):
    first.save("kept")
    Path("kept", name).write_text("mine")
    before = read_visible(Path("kept"))
    for save in (second.save, lambda folder: simulate(save=folder, on_round=pytest.fail)):
        with pytest.raises(UsageError, match=f"kept has {name}, which Edgetrain has not written, or"):
            save("kept")
    assert read_visible(Path("kept")) == before


def test_a_further_file_stays_with_its_model_and_goes_with_it_unless_changed(first, second):
    source = open_result(first)
    further = {"model.keras": b"made", "more/a/weights.safetensors": b"made", "edited.txt": b"made"}
    with_more = replace(source, stage=lambda folder: (source.stage(folder), write_files(folder, further)))
    saving.save_model(with_more, Path("kept"), saving.Format())
    first.save("kept")
    assert further.items() <= read_visible(Path("kept")).items()
    Path("kept/edited.txt").write_text("mine")
    second.save("kept")
    assert further.keys() & read_visible(Path("kept")).keys() == {"edited.txt"}
    assert not Path("kept/clients").exists()


def test_a_saver_that_comes_between_leaves_no_file_of_its_own(first, second):
    late = open_result(first)
    early = open_result(second)
    early = replace(early, stage=lambda folder, stage=early.stage: (stage(folder), (folder / "model.keras").touch()))

    def stage(folder):
        late.stage(folder)
        saving.save_model(early, Path("new"), saving.Format())

    saving.save_model(replace(late, stage=stage), Path("new"), saving.Format())
    assert read_visible(Path("new")) == read_visible(first.save("alone"))


def test_a_cell_and_a_command_with_save_run_again(simulate, edgetrain_, first, second):
    simulate(rounds=2, save="kept", baselines=True)
    assert "alone" in Path("kept/report.html").read_text()
    simulate(rounds=4, save="kept")
    assert answers_of("kept") == second.predict(ROWS).values.tolist()
    Path("rows.csv").write_text("heat,label\n" + "".join(f"{one:.3f},{int(one > 0)}\n" for one in HEAT))
    words = "simulate --task again --csv rows.csv --model trees --rounds 2 --clients 2 --no-baselines --save kept"
    assert [edgetrain_(*words.split()).code for _ in range(2)] == [0, 0]
    assert answers_of("kept") == first.predict(ROWS).values.tolist()


def test_a_download_of_an_earlier_release_is_replaced_but_not_its_unknown_files(first, second, models):
    first.save("kept")
    Path("kept", RECORD_FILE).unlink()
    with pytest.raises(UsageError, match=r"kept has history\.csv.* report\.html"):
        second.save("kept")
    models.import_pretrained(second.save("second"))
    models.download("wear", "kept")
    assert answers_of("kept") == answers_of("second")


@pytest.mark.parametrize("record", ['{"../mine.txt": "0"}', "[]", "{"])
def test_a_damaged_record_is_refused(first, record):
    write_files(Path("kept"), {RECORD_FILE: record.encode()})
    with pytest.raises(UsageError, match="is not the record of a saved model"):
        first.save("kept")


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"format": "tf"}, "expected files, keras, onnx or int8"),
        ({"format": "keras"}, "has trees"),
        ({"format": "int8"}, "int8 is for detectors"),
        ({"columns": True}, "is for the format onnx"),
        ({"images": "."}, "for calibrating the format int8"),
    ],
)
def test_a_format_that_the_model_lacks_writes_nothing(first, options, message):
    for save in (first.save, lambda folder, **given: edgetrain.export(first.save("whole"), folder, **given)):
        with pytest.raises(UsageError, match=message):
            save("kept", **options)
    assert not Path("kept").exists()


def test_a_trainer_is_saved_later_and_its_folder_needs_its_file_only_to_export(models):
    Path("toy.py").write_text(TRAINER)
    data = {"a": (X[:10], Y[:10]), "b": (X[10:], Y[10:])}
    edgetrain.simulate("toy.py", data=data, rounds=2, processes=1, progress=False).save("kept")
    np.savez("test.npz", x=X, y=Y)
    Path("kept-examples.hashes").unlink()  # with them, the training examples would not count
    assert edgetrain.evaluate("kept", "test.npz").metrics["accuracy"] == 0.5
    with pytest.raises(UsageError, match="name its file with task="):
        edgetrain.export("kept", format="onnx")
    Path("toy.py").write_text(TRAINER + ONNX_EXPORT)
    edgetrain.export("kept", format="onnx", task="toy.py")
    edgetrain.export("kept", "copy", format="onnx")
    logits = X @ (np.eye(3, 2) + np.array([0, 0.5]))
    assert edgetrain.predict("copy", X).tolist() == np.array(["no", "yes"])[logits.argmax(1)].tolist()
    assert models.import_pretrained("copy").version == 1
    assert models.predict("toy.py", X).tolist() == edgetrain.predict("copy", X).tolist()


def test_a_simulation_becomes_a_version_once(first, second, models):
    done = [models.import_pretrained(result.save("kept")) for result in (first, second, first)]
    assert [(one.version, one.imported) for one in done] == [(1, True), (2, True), (1, False)]
    version = models.show("wear", 2)
    federation = models._session.federation
    assert version.lineage["simulation"] == second.run.run_id
    assert (version.lineage["architecture"], "run_id" in version.lineage) == ("simulated", False)
    assert (version.metrics, version.verdict.caveats[-1]) == (second.run.model.metrics, SIMULATED)
    assert models.verify("wear", 2).intact
    assert models.predict("wear", ROWS).values.tolist() == second.predict(ROWS).values.tolist()
    assert reveals_owners_data(find_model(federation, "wear"), federation.models.get, federation.runs.get)
    assert models.import_pretrained("kept", task="other").task == "other"
    models.download("other", "other")
    assert json.loads(Path("other/task.json").read_text())["task"] == "other"
    assert answers_of("other") == answers_of("kept")
    with pytest.raises(UsageError, match="has a version of a deployment"):
        models.import_pretrained("other")


def test_the_commands_import_a_folder_and_tell_it_from_its_task(first, second, edgetrain_, federation):
    imported = edgetrain_("models", "import-pretrained", str(second.save("kept")))
    assert f"wear version 1 (simulation {second.run.run_id}) is registered" in imported.stdout
    assert "measured in a simulation" in " ".join(imported.stderr.split())
    first.save("wear")
    assert edgetrain_("models", "download", "./wear", "--out", "copy").code == 0
    assert edgetrain_("models", "download", "wear", "--out", "wear").code == 0
    assert (answers_of("copy"), answers_of("wear")) == (first.predict(ROWS).values.tolist(), answers_of("kept"))
    for words in ("download kept --version 1", "download wear --task wear.py", "import-pretrained kept --promote"):
        assert f"--{words.split('--')[1].split()[0]}" in edgetrain_("models", *words.split()).sentence


def test_a_simulations_epsilon_is_not_taken_for_the_deployments(first, models):
    lineage = Manifest.model_validate_json((first.save("kept") / keys.MANIFEST_FILE).read_bytes()).lineage
    change_manifest(Path("kept"), lineage=lineage.model_copy(update={"epsilon": 2.0, "delta": 1e-5}))
    assert UNCHARGED in models.import_pretrained("kept").verdict.summary
    federation = models._session.federation
    manifest = find_model(federation, "wear")
    assert (manifest.lineage.is_private, manifest.lineage.simulated_privacy.for_clients) == (False, (2.0, 1e-5))
    federation.state_table.change_privacy_budget("wear", lambda budget: budget.model_copy(update={"epsilon": 1.0}))
    with pytest.raises(InvalidRunInput, match="have a privacy budget"):
        models.import_pretrained("kept")


def test_a_mixed_folder_becomes_no_version(first, second, models):
    shutil.copy(second.save("second") / keys.MODEL_FILE, first.save("kept"))
    with pytest.raises(UsageError, match=r"model\.tflite is missing, or has changed since it was saved"):
        models.import_pretrained("kept")
    names = (entry.name for entry in Manifest.model_validate_json(Path("kept/manifest.json").read_bytes()).files)
    change_manifest(Path("kept"), files=describe_local_files({name: Path("kept", name).read_bytes() for name in names}))
    with pytest.raises(SelfTestFailed, match="kept is not imported, because the self-test failed"):
        models.import_pretrained("kept")
    assert models.list() == ()

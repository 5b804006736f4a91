"""The files that are uploaded with a task, and the stray files that earlier releases uploaded because
cells named them.
"""

from collections.abc import Callable
from pathlib import Path

import pytest

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.common.archives import pack, read_members
from edgetrain.errors import ExtraMissing
from edgetrain.importing.tasks.programs import current_program, use_program
from edgetrain.migrations.deployment.stray_files import list_stray_files, remove_stray_files
from edgetrain.server.state.current_task import find_job_archive
from edgetrain.storage.folder import FolderStore
from edgetrain.tasks.compiler import building
from tests.helpers.cli.outcome import Outcome
from tests.helpers.fakes.federation import play
from tests.helpers.fakes.stores import Failing

Edgetrain = Callable[..., Outcome]
SECRET = b"what the nurse wrote"
NOTES = ("notes/a.txt", "notes/b.txt")
FILE = Path("fans.py")
PRUNE = ("prune", "--only", "stray-files")
CHANGED = "has changed"


@pytest.fixture
def imported(edgetrain_: Edgetrain, federation: Federation, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Outcome:
    """Generate a task from tables whose cells name files, let its code read `depth.txt`,
    and return the outcome of its second import.
    """
    monkeypatch.chdir(tmp_path)
    Path("notes").mkdir()
    for name in NOTES:
        Path(name).write_bytes(SECRET)
    Path("plants").mkdir()
    for plant in range(3):
        rows = [f"{plant + row / 8},{NOTES[row % 2]},{('ok', 'worn')[row // 20]}\n" for row in range(40)]
        Path(f"plants/plant-{plant}.csv").write_text("".join(["heat,source,state\n", *rows]))
    first = edgetrain_(
        "data", "import", "--task", "fans", "--csv", "plants", "--label-column", "state", "--model", "trees"
    )
    assert "Uploading the task's files: fans.py.\n" in first.stderr
    assert NOTES[0] in FILE.read_text()
    Path("depth.txt").write_text("3")
    FILE.write_text(f'{FILE.read_text()}\nfrom pathlib import Path\ndepth = Path("depth.txt").read_text()\n')
    federation.executions.on_start = lambda arn, document: play(federation, arn, document)  # type: ignore[attr-defined]
    return edgetrain_("data", "import", "--task", str(FILE), "--csv", "plants")


@pytest.fixture
def earlier_key(federation: Federation, imported: Outcome) -> str:
    """Store the task as release 0.7 did, with the notes in its checksum and in two versions of its archive.

    Return the archive's key.
    """
    models = federation.models
    program = current_program(models, "fans")
    members = read_members(models.get(find_job_archive(models, program)))
    key = keys.job_archive("fans", program.program_id, "7" * 64)
    for _ in range(2):
        models.put(key, pack(members | {f"sources/{name}": SECRET for name in NOTES}))
    use_program(models, program.model_copy(update={"task_sha256": "7" * 64}))
    return key


def has_secret(federation: Federation) -> bool:
    return any(SECRET in body for versions in federation.models.objects.values() for body in versions)


def test_an_import_lists_what_it_uploads_and_no_cell_adds_to_that(
    edgetrain_: Edgetrain, federation: Federation, imported: Outcome
) -> None:
    assert "Uploading the task's files: depth.txt, fans.py.\n" in imported.stderr
    assert not has_secret(federation)
    Path(NOTES[0]).write_text("edited")
    assert CHANGED not in edgetrain_("federate", "--task", "fans", "--rounds", "2").stderr
    assert "Uploading" not in edgetrain_("federate", "--task", str(FILE), "--rounds", "2").stderr


@pytest.mark.parametrize("words", [("federate", "--rounds", "2", "--task"), ("tasks", "build")])
def test_other_commands_list_the_files_of_a_changed_task(
    edgetrain_: Edgetrain, imported: Outcome, words: tuple[str, ...], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("edgetrain.importing.tasks.building.project_dir", Path.cwd)
    Path("depth.txt").write_text("4")
    assert "Uploading the task's files: depth.txt, fans.py.\n" in edgetrain_(*words, str(FILE)).stderr


def test_a_task_of_an_earlier_release_changes_only_with_its_own_files(edgetrain_: Edgetrain, earlier_key: str) -> None:
    def is_changed() -> bool:
        outcome = edgetrain_("federate", "--task", "fans", "--rounds", "2")
        assert outcome.code == 0
        return CHANGED in outcome.stderr

    Path(NOTES[0]).unlink()
    assert not is_changed()
    edgetrain_(*PRUNE, "--yes")
    assert not is_changed()
    Path("depth.txt").write_text("4")
    assert is_changed()
    Path("depth.txt").unlink()
    assert is_changed()


def test_a_changed_file_outside_the_folder_is_noticed_although_no_archive_has_it(
    edgetrain_: Edgetrain, imported: Outcome, tmp_path: Path
) -> None:
    outside = tmp_path / "outside.txt"
    outside.write_text("1")
    FILE.write_text(f"{FILE.read_text()}\nother = Path({str(outside)!r}).read_text()\n")
    assert edgetrain_("federate", "--task", str(FILE), "--rounds", "2").code == 0
    outside.write_text("2")
    assert CHANGED in edgetrain_("federate", "--task", "fans", "--rounds", "2").stderr


def test_a_task_of_an_earlier_release_keeps_its_program_if_it_cannot_be_built_here(
    edgetrain_: Edgetrain, earlier_key: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise ExtraMissing("building a task needs tensorflow")

    monkeypatch.setattr(building, "load_or_build", refuse)
    outcome = edgetrain_("federate", "--task", str(FILE), "--rounds", "2")
    assert (outcome.code, "The run uses the existing program" in outcome.stderr) == (0, True)


def test_prune_lists_stray_files_and_removes_them_from_every_version(
    edgetrain_: Edgetrain, federation: Federation, earlier_key: str
) -> None:
    preview = edgetrain_(*PRUNE, "--dry-run", "--json").document
    listed = [(one["task"], one["kind"], one["id"], one["bytes"]) for one in preview["deleted"]]
    assert listed == [("fans", "stray-file", name, 2 * len(SECRET)) for name in NOTES]
    assert has_secret(federation)
    assert edgetrain_(*PRUNE, "--yes", "--json").document == preview | {"is_done": True}
    assert not has_secret(federation)
    assert [*read_members(federation.models.get(earlier_key))] == [
        "entry.txt",
        "format.txt",
        "sources/depth.txt",
        "sources/fans.py",
    ]
    assert edgetrain_(*PRUNE, "--dry-run", "--json").document["deleted"] == []


@pytest.mark.parametrize("more", [("--keep", "1"), ("--older-than", "9"), ("--only", "runs")])
def test_stray_files_are_pruned_without_other_choices(edgetrain_: Edgetrain, more: tuple[str, ...]) -> None:
    assert edgetrain_(*PRUNE, *more).sentence.endswith("expected no --older-than, --keep or other kind")


def test_erasing_a_client_removes_stray_files(edgetrain_: Edgetrain, federation: Federation, earlier_key: str) -> None:
    outcome = edgetrain_("data", "erase", "--task", "fans", "--client", "plant-1", "--yes")
    assert all(f"file {name}: removed" in outcome.stdout for name in NOTES)
    assert not has_secret(federation)


def test_an_archive_survives_an_interruption_and_a_bucket_without_versioning(tmp_path: Path) -> None:
    key = keys.job_archive("fans", "program", None)
    kept = {"entry.txt": b"fans.py", "pretrained/notice.txt": b"", "sources/fans.py": b'labels = ["a.txt"]'}
    stores = [FolderStore(tmp_path), Failing(), Failing()]
    for store in stores:
        store.put(key, pack(kept | {"sources/a.txt": SECRET}))
    for changes, store in enumerate(stores[1:]):
        store.left = changes
        with pytest.raises(KeyboardInterrupt):
            remove_stray_files(store, "fans")
        assert [file.path for file in list_stray_files(store, "fans")] == ["a.txt"]
    for store in stores:
        remove_stray_files(store, "fans")
        assert [read_members(store.get(key, version_id=one.version_id)) for one in store.versions(key)] == [kept]

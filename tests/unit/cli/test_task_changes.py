"""A task's file that changes between an import and a run, with `federate`, `compare`, `train` and `tasks build`."""

from collections.abc import Callable
from pathlib import Path

import pytest

from edgetrain.cli import console
from edgetrain.cloud.federation import Federation
from edgetrain.common.archives import unpack
from edgetrain.contracts import ProgramPointer
from edgetrain.errors import ExtraMissing, UsageError
from edgetrain.importing.tasks.programs import current_program, use_program
from edgetrain.runs.task_files import prepare_job
from edgetrain.server.state.current_task import find_job_archive, read_index, read_program
from edgetrain.tasks.compiler import building
from tests.helpers.cli.outcome import Outcome
from tests.helpers.fakes.federation import play
from tests.helpers.fakes.tasks import replace_builds, write_tables

pytestmark = pytest.mark.tensorflow

Edgetrain = Callable[..., Outcome]


@pytest.fixture
def built(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Return the names of the built models."""
    return replace_builds(monkeypatch)


@pytest.fixture
def file(edgetrain_: Edgetrain, federation: Federation, built: list[str], tmp_path: Path) -> Path:
    """Return the file of a task with data and a program. Runs succeed immediately."""
    file = tmp_path / "my flowers.py"
    assert edgetrain_("tasks", "new", "flowers", "--out", str(file)).code == 0
    assert edgetrain_("data", "import", "--task", str(file), "--csv", str(write_tables(tmp_path / "set"))).code == 0
    federation.executions.on_start = lambda arn, document: play(federation, arn, document)  # type: ignore[attr-defined]
    built.clear()
    return file


def edit(file: Path, old: str, new: str) -> None:
    text = file.read_text()
    assert old in text
    file.write_text(text.replace(old, new))


def program(federation: Federation) -> ProgramPointer:
    return read_program(federation.models, read_index(federation.data, "flowers"))[0]


def test_a_file_that_is_as_it_was_keeps_its_program(
    edgetrain_: Edgetrain, federation: Federation, file: Path, built: list[str]
) -> None:
    before = program(federation)
    outcome = edgetrain_("federate", "--task", str(file), "--rounds", "2")
    assert (outcome.code, built, program(federation)) == (0, ["model"], before), "its model may depend on other files"
    assert "changed" not in outcome.stderr


def test_an_edited_network_is_built_again_and_trained(
    edgetrain_: Edgetrain, federation: Federation, file: Path, built: list[str]
) -> None:
    before = program(federation)
    edit(file, "Dense(16", "Dense(64")
    outcome = edgetrain_("federate", "--task", str(file), "--rounds", "2")
    after = program(federation)
    assert outcome.code == 0
    assert after.program_id != before.program_id
    assert f"has changed since its program was built: new runs use program {after.program_id}" in outcome.stderr
    assert "changed" not in edgetrain_("federate", "--task", str(file), "--rounds", "2").stderr
    assert (built, program(federation)) == (["model", "model"], after)


def test_an_edited_module_of_its_folder_counts_as_the_file(
    edgetrain_: Edgetrain, federation: Federation, file: Path, built: list[str]
) -> None:
    sizes = file.with_name("my_sizes.py")
    sizes.write_text("HIDDEN = 16\n")
    edit(file, "Dense(16", "Dense(my_sizes.HIDDEN")
    edit(file, "from keras import Sequential", "import my_sizes; from keras import Sequential")
    assert edgetrain_("federate", "--task", str(file), "--rounds", "2").code == 0
    built.clear()
    sizes.write_text("HIDDEN = 64\n")
    assert edgetrain_("federate", "--task", str(file), "--rounds", "2").code == 0
    assert built == ["model"]


def test_other_labels_are_refused_with_the_command_that_repairs_it(
    edgetrain_: Edgetrain, federation: Federation, file: Path, built: list[str]
) -> None:
    before = program(federation)
    edit(file, '"low", "middle", "high"', '"high", "middle", "low"')
    for words in (("federate",), ("compare",)):
        outcome = edgetrain_(*words, "--task", str(file))
        assert outcome.code == 2
        assert outcome.sentence == (
            f"the data of task 'flowers' were imported for the labels low, middle, high, and {file} has high, middle, "
            f"low: import them again with `edgetrain data import --task '{file}' --csv DIR`"
        )
    assert (built, program(federation)) == ([], before)
    assert edgetrain_("data", "import", "--task", str(file), "--csv", str(file.parent / "set")).code == 0
    assert edgetrain_("federate", "--task", str(file), "--rounds", "2").code == 0


def test_a_program_that_does_not_belong_to_the_data_is_built_and_not_uploaded(
    edgetrain_: Edgetrain, federation: Federation, file: Path, tmp_path: Path
) -> None:
    before = program(federation)
    edit(file, '"low", "middle", "high"', '"low", "high"')
    outcome = edgetrain_("tasks", "build", str(file), "--out", str(tmp_path / "built"))
    assert outcome.code == 0
    assert "The program was not uploaded: the data of task 'flowers' were imported for the labels low" in outcome.stderr
    assert (tmp_path / "built" / "task.json").is_file()
    assert current_program(federation.models, "flowers") == before


def test_an_existing_run_continues_with_its_original_program(
    edgetrain_: Edgetrain, federation: Federation, file: Path, built: list[str]
) -> None:
    words = ("federate", "--task", str(file), "--rounds", "2", "--run-id", "mine")
    assert edgetrain_(*words).code == 0
    built.clear()
    edit(file, '"low", "middle", "high"', '"low", "high"')
    assert edgetrain_(*words).code == 0
    assert built == []


def test_a_program_of_an_earlier_version_is_compared_by_building(
    edgetrain_: Edgetrain,
    federation: Federation,
    file: Path,
    built: list[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    before = program(federation)
    use_program(federation.models, before.model_copy(update={"task_sha256": None}))

    def refuse(*_: object, **__: object) -> None:
        raise ExtraMissing("building a task needs tensorflow")

    with monkeypatch.context() as patch:
        patch.setattr(building, "load_or_build", refuse)
        outcome = edgetrain_("federate", "--task", str(file), "--rounds", "2")
    assert outcome.code == 0
    assert f"It is unknown whether {file} builds the same model" in outcome.stderr
    outcome = edgetrain_("federate", "--task", str(file), "--rounds", "2")
    assert (outcome.code, built, program(federation)) == (0, ["model"], before)
    assert "changed" not in outcome.stderr


def test_without_data_the_import_is_named_with_the_file(
    edgetrain_: Edgetrain, federation: Federation, tmp_path: Path
) -> None:
    edgetrain_("tasks", "new", "stones", "--out", str(tmp_path / "stones.py"))
    outcome = edgetrain_("federate", "--task", str(tmp_path / "stones.py"))
    assert outcome.code == 2
    assert outcome.sentence.endswith(f"import some first with `edgetrain data import --task {tmp_path}/stones.py`")


def uploaded_file(federation: Federation, folder: Path) -> str:
    """Return the source that a training job would get."""
    unpack(federation.models.get(find_job_archive(federation.models, program(federation))), folder)
    return (folder / "sources" / "my flowers.py").read_text()


def test_a_training_job_gets_the_file_as_it_is_now_or_by_name_as_it_was(
    federation: Federation, file: Path, tmp_path: Path
) -> None:
    imported = file.read_text()
    edit(file, "Dense(16", "Dense(64")
    assert prepare_job(lambda: federation, "flowers", console.note) == "flowers"
    assert uploaded_file(federation, tmp_path / "before") == imported
    assert prepare_job(lambda: federation, str(file), console.note) == "flowers"
    assert uploaded_file(federation, tmp_path / "after") == file.read_text()


def test_a_file_that_an_earlier_version_imported_is_uploaded_for_its_first_training(
    federation: Federation, file: Path, tmp_path: Path
) -> None:
    del federation.models.objects[find_job_archive(federation.models, program(federation))]
    with pytest.raises(
        UsageError, match="needs the file of task flowers, which was not uploaded: train with --task FILE"
    ):
        prepare_job(lambda: federation, "flowers", console.note)
    prepare_job(lambda: federation, str(file), console.note)
    assert uploaded_file(federation, tmp_path / "job") == file.read_text()


def test_a_run_by_name_reports_that_the_file_has_changed(
    edgetrain_: Edgetrain, federation: Federation, file: Path, built: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(file.parent)
    file.rename("flowers.py")
    note = "flowers.py has changed since the import"
    assert note not in edgetrain_("federate", "--task", "flowers", "--rounds", "2").stderr
    edit(Path("flowers.py"), "16", "8")
    outcome = edgetrain_("federate", "--task", "flowers", "--rounds", "2")
    assert (outcome.code, note in outcome.stderr, built) == (0, True, [])

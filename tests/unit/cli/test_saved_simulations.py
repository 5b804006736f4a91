"""From a table to a saved model and its predictions: what is kept, what is printed,
and that the short cuts change no result.
"""

import errno
import shlex
import shutil
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain.common import whole_folders
from edgetrain.common.text.brevity import Detail, condense
from edgetrain.common.whole_files import write_files
from edgetrain.errors import UsageError
from edgetrain.inputs.tables import text_rows
from edgetrain.models.runtime import row_batches
from edgetrain.models.runtime.frozen_model import FrozenModel
from edgetrain.predicting.answering import predict_in_batches
from edgetrain.runs.shown_rounds import is_round_shown
from edgetrain.simulation import joined_sums, kept_files
from edgetrain.simulation.baselines import measuring, rows
from tests.helpers.advice import read_next
from tests.helpers.fakes.reading import MEAN, numbers_in

COMMAND = ["simulate", "--task", "soil", "--csv", "soil.csv", "--client-column", "farm", "--model", "trees"]


@pytest.fixture(autouse=True)
def table(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    rng = np.random.default_rng(0)
    lines = ["farm,a,b,soil,label" + "".join(f",empty{at}" for at in range(30))]
    for farm in rng.choice(["north", "south", "west"], 600, p=[0.7, 0.15, 0.15]):
        a, b = rng.normal(size=2)
        soil = rng.choice(["clay", "sand", "loam"])
        label = "<wet>" if a + b > (soil == "sand") else "<wet> not"
        lines.append(f"{farm},{a:.4f},{b:.4f},{soil},{label}" + "," * 30)
    Path("soil.csv").write_text("\n".join(lines) + "\n")


def simulate(**options):
    usual = {"data": "soil.csv", "client_column": "farm", "rounds": 4, "seed": 3, "progress": False, "baselines": False}
    return edgetrain.simulate("soil", model="trees", **usual | options)


def test_a_command_fits_on_a_screen_and_its_next_commands_work(edgetrain_):
    first = edgetrain_(*COMMAND, "--rounds", "12")
    notes = first.stderr.splitlines()
    assert len(notes + first.stdout.splitlines()) <= 40
    assert "keeps no model" in notes[0]
    assert [line.split()[1] for line in first.stdout.splitlines()[:-1]] == [
        "1/12:",
        "3/12:",
        "6/12:",
        "9/12:",
        "12/12:",
    ]
    assert first.stderr.index("Its accuracy") < first.stderr.index("Training baselines")
    assert ("learner = Trees(" in first.stderr, "empty29" in first.stderr) == (False, False)

    Path("soil.py").unlink()
    second = edgetrain_(
        *shlex.split(notes[-1].split("`")[1])[1:], "--verbose", "--no-baselines", "--report-with-examples", "own.html"
    )
    assert ("learner = Trees(" in second.stderr, "empty29" in second.stderr) == (True, True)
    assert second.stdout.count("3 trained") == 12
    assert all(path.is_file() for path in Path("soil-model").iterdir())
    assert "Skipped the column empty29" in Path("own.html").read_text()
    assert "Skipped the column" not in Path("soil-model/report.html").read_text()
    predict = second.stderr.split("`")[-2].replace("NEW_DATA", "soil.csv")
    assert len(edgetrain_(*shlex.split(predict)[1:]).stdout.splitlines()) == 601
    assert edgetrain.evaluate("soil-model", "soil.csv").metrics["accuracy"] > 0.85
    Path("soil.csv").rename("test.csv")
    measured = edgetrain_("evaluate", "soil-model", "--data", "test.csv").stderr
    assert ("Its accuracy" in measured, "Used for training" in measured) == (True, False)


def test_a_trainers_next_command_measures_it(edgetrain_):
    Path("mean.py").write_text(MEAN)
    for client in ("north", "south"):
        numbers_in(Path("data", client).absolute(), range(10))
    first = edgetrain_(*shlex.split("simulate --task mean.py --data data --rounds 1 --cores 1 --save 'my model'"))
    second = edgetrain_(*read_next(first.stderr, NEW_DATA="data/north"))
    assert (second.code, "loss" in second.stdout) == (0, True), second.stderr
    assert Path("my model/manifest.json").is_file(), "`device run --model` needs it"


def test_joined_rows_give_the_model_and_the_baselines_of_single_updates(monkeypatch):
    monkeypatch.setattr(joined_sums, "GROUP_INPUTS", 1000)  # one client is divided, and two are joined
    monkeypatch.setattr(joined_sums, "MIN_GROUP_ROWS", 1)
    with monkeypatch.context() as patched:
        patched.setattr("edgetrain.simulation.clients.Processes.map", None)
        patched.setattr("edgetrain.simulation.baselines.training.SideRuns.federate", None)
        joined = simulate(baselines=None)
    monkeypatch.setattr(measuring.FinishedRun, "is_pooled", False)
    monkeypatch.setattr("edgetrain.simulation.preparing.MAX_SILENT_BYTES", 0)
    monkeypatch.setattr(
        "edgetrain.simulation.preparing.estimate_kept_bytes", lambda run: 1000 * kept_files.estimate_kept_bytes(run)
    )
    notes = []
    single = simulate(
        baselines=None, folder="all", processes=1, say=notes.append, on_round=lambda _: notes.append("round")
    )
    assert (joined.run.model.sha256, joined.baselines) == (single.run.model.sha256, single.baselines)
    assert joined.history["train_loss"] == pytest.approx(single.history["train_loss"], rel=1e-12)
    warning = notes[notes.index("round") - 1]
    kilobytes = sum(path.stat().st_size for path in Path("all").rglob("*") if path.is_file()) / 1000
    assert int(warning.split("about ")[1].split()[0].replace(",", "")) == pytest.approx(kilobytes, rel=0.3)


def test_the_file_is_parsed_once_and_all_is_saved_before_the_baselines(monkeypatch):
    parsed = []
    split = text_rows.split_text
    saved = []
    monkeypatch.setattr(text_rows, "split_text", lambda *given: parsed.append(1) or split(*given))

    def interrupt(_rows):
        saved.extend(path.name for path in Path("trial").iterdir())
        raise KeyboardInterrupt

    monkeypatch.setattr(rows.Rows, "measure_federated", interrupt)
    result = simulate(save="trial", baselines=None)
    assert {"model.tflite", "task.json", "report.html", "history.csv"} <= {*saved}
    assert (parsed, Path("soil.py").exists()) == ([1], True)
    assert str(result.verdict).startswith("Its accuracy is")
    assert max(len(repr(one)) for one in (result, result.verdict, result.baselines)) < 500
    for page in (result._repr_html_(), result.verdict._repr_html_()):
        assert ("&lt;wet&gt;" in page, "<wet>" in page) == (True, False)


def test_a_full_disk_keeps_the_results_elsewhere_and_the_folder_empty(monkeypatch, tmp_path):
    def fill(_file):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(whole_folders, "sync_to_disk", fill)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    with pytest.raises(UsageError, match=r"trial cannot be written.*No space left") as refused:
        simulate(save="trial")
    assert (Path("trial").exists(), Path("soil.py").exists()) == (False, True)
    assert len(edgetrain.predict(str(refused.value).split()[-1], "soil.csv").lines) == 600


def test_ctrl_c_while_saving_names_the_model_and_keeps_the_task(monkeypatch, tmp_path):
    def interrupt(_file):
        raise KeyboardInterrupt

    monkeypatch.setattr(whole_folders, "sync_to_disk", interrupt)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    notes = []
    with pytest.raises(KeyboardInterrupt):
        simulate(save="trial", say=notes.append)
    assert (Path("trial").exists(), Path("soil.py").exists()) == (False, True)
    (note,) = (note for note in notes if note.startswith("Saving to trial was interrupted."))
    assert len(edgetrain.predict(note.split()[-1], "soil.csv").lines) == 600


def test_a_kill_during_the_baselines_keeps_the_model_and_the_command_works_again(monkeypatch):
    def copy_and_interrupt(_rows):
        shutil.copytree("trial", "killed")
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(rows.Rows, "measure_federated", copy_and_interrupt)
        simulate(save="trial", baselines=None)
    with pytest.raises(UsageError, match="trial is not empty"):
        simulate(folder="trial")
    with pytest.raises(UsageError, match="nowhere"):
        edgetrain.simulate("soil.py", data="nowhere", save="killed")
    assert len(edgetrain.predict("killed", "soil.csv").lines) == 600
    Path("killed", kept_files.UNFINISHED_FILE).write_text(f"{kept_files.UNFINISHED_TEXT}, and replaces:\n")  # of 0.8
    simulate(save="killed")
    assert {path.name for path in Path("killed").iterdir()} == {path.name for path in Path("trial").iterdir()}
    assert kept_files.UNFINISHED_FILE not in whole_folders.list_files(Path("killed"))


def test_only_what_a_simulation_has_left_is_deleted():
    write_files(Path("trial"), {"data/mine.csv": b"", kept_files.UNFINISHED_FILE: b"my notes"})
    with pytest.raises(UsageError, match="is not empty"):
        simulate(folder="trial")
    write_files(Path("trial"), {"notes.md": b"", kept_files.UNFINISHED_FILE: kept_files.UNFINISHED_TEXT.encode()})
    with pytest.raises(UsageError, match="is not empty"):
        simulate(folder="trial")
    assert Path("trial/data/mine.csv").exists()


def test_a_mistyped_folder_is_not_taken_for_a_task(edgetrain_):
    assert "./trail does not exist" in edgetrain_("predict", "./trail", "soil.csv").stderr


def test_a_folder_is_refused_before_the_work():
    with kept_files.claim_folder(Path("trial")), pytest.raises(UsageError, match="another simulation is using trial"):
        simulate(save="trial")
    for options, message in (
        ({"folder": "."}, "is not empty"),
        ({"save": "soil.csv/trial"}, "cannot be written"),
        ({"save": "a", "folder": "b"}, "expected one of them"),
    ):
        with pytest.raises(UsageError, match=message):
            simulate(**options)
    assert [*Path().iterdir()] == [Path("soil.csv")]


def test_a_long_table_is_streamed_with_the_answers_of_single_rows(monkeypatch):
    simulate(save="trial")
    Path("new.csv").write_text(Path("soil.csv").read_text().replace("loam", "peat"))
    expected = edgetrain.predict("trial", "new.csv")
    monkeypatch.setattr("edgetrain.predicting.inputs.MAX_WHOLE_BYTES", 0)
    monkeypatch.setattr(text_rows, "PIECE_CHARACTERS", 16_000)
    monkeypatch.setattr(row_batches, "MIN_ROWS", 1)
    calls = []
    run = FrozenModel.run
    monkeypatch.setattr(FrozenModel, "run", lambda *given: calls.append(1) or run(*given))
    found = [*predict_in_batches("trial", "new.csv")]
    assert len(calls) == len(found) * row_batches.CHECKED_ROWS == 96
    assert np.concatenate([one.values for one in found]).tolist() == expected.values.tolist()
    assert np.concatenate([one.lines for one in found]).tolist() == expected.lines.tolist()
    later = "".join(Path("new.csv").read_text().splitlines()[found[0].lines[-1] :]).count("peat")
    (note,) = (note for one in found for note in one.notes if "(peat)" in note)
    assert note.endswith(f"and {later} later lines")

    calls.clear()
    edgetrain.evaluate("trial", "soil.csv")
    assert len(calls) == row_batches.CHECKED_ROWS

    simulate(save="other", rounds=2)
    Path("other/weights.safetensors").replace("trial/weights.safetensors")
    with pytest.raises(UsageError, match=r"weights\.safetensors is missing, or has changed"):
        edgetrain.predict("trial", "new.csv")
    for checksums in (".edgetrain-saved.json", "manifest.json"):
        Path("trial", checksums).unlink()
    assert edgetrain.predict("trial", "new.csv").values.tolist() == expected.values.tolist()


def test_no_kind_of_note_is_lost_and_at_most_ten_rounds_are_shown():
    notes = [*(f"Skipped the column {at}" for at in range(9)), *(f"Warning {at}: look" for at in range(7))]
    lines = condense([*notes, *notes])
    shown = [line for line in lines if not isinstance(line, Detail)]
    assert (len(shown), " ".join(shown).count("Warning"), "--verbose lists 4 more" in shown[0]) == (5, 7, True)
    assert all(" ".join(lines).count(note) == 1 for note in notes)
    for rounds in range(1, 200):
        numbers = [number for number in range(1, rounds + 1) if is_round_shown(number, rounds)]
        assert (numbers[0], numbers[-1], len(numbers) <= 10) == (1, rounds, True)

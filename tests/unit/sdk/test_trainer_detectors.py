"""A trainer that is a detector: in a simulation, on files, and as an exported graph."""

import shutil
from contextlib import chdir
from pathlib import Path

import pytest

import edgetrain
from edgetrain.contracts import TaskSpec
from edgetrain.errors import EdgetrainError, TaskInvalid
from edgetrain.sdk.models.evaluating import evaluate_folder
from tests.helpers.fakes.coco import jpeg
from tests.helpers.fakes.trainers import DETECTOR, write_dogs


def simulate(folder: Path, source: str) -> edgetrain.Result:
    (folder / "dogs.py").write_text(source)
    data = write_dogs(folder / "data", "voc", missed=5)
    return edgetrain.simulate(
        folder / "dogs.py", data=data, clients=2, rounds=2, processes=1, progress=False, folder=folder / "run"
    )


def test_it_gets_ap_a_threshold_and_a_verdict_by_every_way(tmp_path):
    result = simulate(tmp_path, DETECTOR)
    # Without these, nothing shows that the files were trained on.
    (tmp_path / "run-examples.hashes").unlink()
    shutil.rmtree(tmp_path / "run" / "data")
    with chdir(tmp_path):
        on_files = edgetrain.evaluate("run", "data")
    assert [result.history["ap50"][-1], on_files.metrics["ap50"]] == pytest.approx([67 / 101] * 2)  # 10 of 15 objects
    quality = result.verdict.quality
    assert (quality.chosen_on, quality.test.right, quality.training.wrong) == ("validation", 10, 0)
    assert on_files.verdict.quality.min_score == quality.min_score != 0.3
    ((found,),) = edgetrain.predict(tmp_path / "run", jpeg(640, 480)).objects
    assert found.row() == [1, 0.9, 0.25, 0.25, 0.75, 0.75]
    assert [one.label for one in edgetrain.LocalDetector(tmp_path / "run").detect(jpeg(64, 48))] == ["dog"]
    (file,) = tmp_path.glob("run/models/models/*/000001/task.json")
    later = TaskSpec.model_validate_json(file.read_bytes()).model_copy(update={"labels": ("dog", "fox")})
    by_names, *_ = evaluate_folder(file.parent, tmp_path / "data", tmp_path, tmp_path / "dogs.py", related=[later])
    assert by_names.metrics["ap50"] == on_files.metrics["ap50"]
    assert "cannot answer fox" in by_names.verdict.summary


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("def predict(weights, x)", "def evaluate(weights, x, y)", "a predict that returns boxes"),
        ("(32, 64, 3)", "(32, 64, 1)", r"expected \(height, width, 3\)"),
        ("* len(x)", "* 1", "boxes for 1 images: expected"),
        ("[rows(weights)]", "[{'box': 1}]", "the names box: expected output0"),
        ("[rows(weights)] * len(x)", "(1, 2)", "the type tuple"),
        ('"std": 0.5', '"std": 0', "image_input: std"),
        ('"std": 0.5', '"size": 64', "image_input has size"),
    ],
)
def test_mistakes_are_named(tmp_path, old, new, message):
    with pytest.raises(EdgetrainError, match=message):
        simulate(tmp_path, DETECTOR.replace(old, new))


def test_a_graph_that_differs_from_predict_is_refused(tmp_path):
    result = simulate(tmp_path, DETECTOR.replace("folder, rows(weights)", "folder, rows(initial_weights())"))
    with pytest.raises(TaskInvalid, match="it lacks dog with the score"):
        result.predict(jpeg(64, 48))

"""A central training's report, for all possible ends, with correct escaping."""

import io
import json
import shlex

import numpy as np
import pytest
from PIL import Image

from edgetrain import keys
from edgetrain.contracts import SeenPicture, TrainingInput
from edgetrain.server.reports.png import png
from edgetrain.server.reports.trainings.facts import read_training_facts
from edgetrain.server.reports.trainings.reproduce import train_command
from edgetrain.server.state.central.jobs import JobUsage
from tests.helpers.fakes.qualities import AQUARIUM
from tests.helpers.reports.pages import HOSTILE, stands_alone
from tests.helpers.reports.reading_html import Page, parse
from tests.helpers.reports.trainings import ID, Trained, begun, make_images, promoted, score


def page_of(trained: Trained, *, shown: int = 4) -> Page:
    body = trained.written()
    assert body is not None
    page = parse(body)
    assert body.count("img-src data:;") == 1
    stands_alone(page, images=shown)
    return page


def test_a_promoted_version_has_its_scores_next_to_the_live_ones() -> None:
    text = page_of(promoted()).text
    assert "ap50 81.0 % 70.0 % +11.0 points" in text
    assert "ap 52.0 % 55.0 % -3.0 points" in text
    assert "within the margin of 0.01" in text
    assert "endpoint e serves it" in text
    assert "The model has the weights of epoch 5" in text
    assert "dog 75.0 % 70.0 % owl 78.0 % - cat 90.0 % 80.0 %" in text, "the worst class first"
    assert "Correct: dog Detected: dog (93 %)" in text
    assert "Correct: cat Detected: nothing" in text
    assert "version 2 of detection" in text
    assert "edgetrain data import --task detection --generate 40 --seed 3" in text
    assert "edgetrain train --task detection --epochs 12" in text


def test_a_poor_detector_has_a_warning_its_classes_and_its_worst_images() -> None:
    trained = promoted()
    crowded = SeenPicture(row=2, truths=((1, 1, 0, 0, 1, 1),) * 5, found=(), missed=5, wrong=0)
    score(trained, quality=AQUARIUM, pictures=(crowded,))
    text = page_of(trained, shown=1).text
    assert text.index("Warning: this version is a poor detector: it finds 36 %") < text.index("Decision")
    assert "It fails on its training images, too" in text
    assert "puffin 10 0 % 0 - 0 % - fish 90 40 % 103 65 % 50 % 55 % all classes 100 36 % 103 65 % 45 % 55 %" in text
    assert "5 missed, 0 wrong Correct: 5 dog Detected: nothing" in text
    assert "Warning" not in page_of(promoted()).text


def test_without_patience_the_last_epoch_is_kept() -> None:
    trained = begun(patience=0)
    score(trained, history=({"validation_loss": 1.0}, {"validation_loss": 2.0}))
    trained.end("REJECTED", version=2)
    assert "The model has the weights of epoch 2, the last one." in page_of(trained).text


def test_a_job_costs_the_time_that_is_billed() -> None:
    trained = promoted()
    assert "$0.23 on AWS by the list prices" in page_of(trained).text
    trained = promoted()
    trained.jobs.known[ID] = JobUsage(instance_type="ml.x9.large", instances=1, seconds=600, billed_seconds=600)
    text = page_of(trained).text
    assert "billed for 10.0 min on ml.x9.large, whose price is unknown" in text
    assert "total" not in text


def test_a_rejected_version_shows_the_reason_once() -> None:
    trained = begun()
    score(trained, is_good_enough=False, why="below the margin of 0.01")
    trained.end("REJECTED", why="below the margin of 0.01", version=2)
    text = page_of(trained).text
    assert "the previous one stays live" in text
    assert text.count("below the margin of 0.01") == 1


def test_a_training_that_failed_early_has_its_report() -> None:
    trained = begun()
    trained.end("FAILED", error="TrainingJobFailed", why="AlgorithmError: no <data>")
    trained.jobs.known.clear()
    text = page_of(trained, shown=0).text
    assert "TrainingJobFailed : AlgorithmError: no <data>" in text
    assert "There is no new version." in text
    assert "it cost nothing" in text
    assert "Table of the epochs" not in text


@pytest.mark.parametrize("given", [{"training_id": "../x"}, {"training_id": "another"}, "nonsense"])
def test_an_execution_without_a_training_writes_nothing(given: object) -> None:
    trained = promoted()
    before = set(trained.stores.runs.objects)  # type: ignore[attr-defined]
    assert trained.written("refused", given) is None
    assert set(trained.stores.runs.objects) == before  # type: ignore[attr-defined]


def test_a_training_that_another_execution_still_plays_has_none_yet() -> None:
    assert begun().written("second", {"training_id": ID}) is None


def test_it_is_written_once() -> None:
    trained = promoted()
    trained.stores.runs.put(keys.training_file(ID, keys.TRAINING_REPORT_FILE), b"what stands")
    assert trained.written() == "what stands"


def test_no_input_becomes_markup() -> None:
    trained = begun(model="m")
    score(trained, why=HOSTILE, by_class={HOSTILE: 0.5}, metrics={HOSTILE: 0.5}, history=({f"train_{HOSTILE}": 1.0},))
    trained.end("FAILED", error=HOSTILE, why=HOSTILE)
    page = page_of(trained)
    assert page.tags()["script"] == 0
    assert page.text.count("<script>alert(1)</script>") >= 6


def test_images_that_are_gone_are_left_out() -> None:
    trained = promoted()
    test = read_training_facts(trained.stores, trained.jobs, ID).data.test.key
    del trained.stores.data.objects[test]  # type: ignore[attr-defined]
    assert "Detections" not in page_of(trained, shown=0).text


def test_a_png_is_the_image() -> None:
    drawn = np.random.default_rng(0).integers(0, 256, (5, 7, 3), np.uint8)
    for image in (drawn, make_images(1)[0]):
        with Image.open(io.BytesIO(png(image))) as opened:
            assert np.array_equal(np.asarray(opened), image)


def test_the_command_is_the_training() -> None:
    usual = TrainingInput(task="detection", training_id="a", learning_rate=0.01, spot=True, base_version=3)
    assert train_command(usual) == (
        "edgetrain train --task detection --epochs 40 --learning-rate 0.01 --spot --base-version 3"
    )
    odd = TrainingInput(task="detection", patience=3)
    words = shlex.split(train_command(odd))
    assert words[:3] == ["aws", "stepfunctions", "start-execution"]
    assert TrainingInput.model_validate(json.loads(words[-1])) == odd

"""The rule that chooses the pretrained model, and the one for the number of epochs."""

import os
from pathlib import Path

import numpy as np
import pytest
from skimage import data

from edgetrain.contracts import TrainingDefaults
from edgetrain.datasets.options import DataOptions
from edgetrain.inputs.images.decoding import resize
from edgetrain.models.detection.model_choice import ALIKE, LARGE, PRETRAINED, THUMBNAIL, Survey, choose
from edgetrain.tasks.registry import get_task


@pytest.mark.parametrize(
    ("survey", "model", "why"),
    [
        (Survey(0.10, 0.05, 16), PRETRAINED, "the scenes look alike (they differ by 10 %; the limit is 10 %)"),
        (Survey(0.101, 0.05, 16), LARGE, "the scenes vary (they differ by 10.1 %; the limit is 10 %) and there are 16"),
        (Survey(0.10, 0.049, 1), LARGE, "many objects are tiny (the smallest tenth span up to 4.9 %"),
        (Survey(0.10, 0.05, 17), LARGE, "there are 17 classes"),
        (Survey(0.5, 0.30, 1), PRETRAINED, "there is one class, and its objects are large"),
        (Survey(0.5, 0.299, 1), LARGE, "not all objects are large"),
        (Survey(0.5, 0.9, 2), LARGE, "there are 2 classes"),
    ],
)
def test_only_two_kinds_of_data_get_the_small_model(survey, model, why):
    choice = choose(survey)
    assert choice.model == model
    assert why in choice.reason
    assert f"--model {LARGE if model == PRETRAINED else PRETRAINED} is" in choice.reason


def difference(images):
    return Survey.of(np.stack([resize(one, THUMBNAIL, THUMBNAIL) for one in images]), [0.1], 1).difference


def test_a_fixed_camera_looks_alike_despite_objects_and_light_and_a_moving_one_does_not():
    scene = data.astronaut()[::4, ::4]
    thing = data.chelsea()[::16, ::24]
    rng = np.random.default_rng(0)
    fixed = []
    for _ in range(40):
        frame = scene.copy()
        for top, left in rng.integers(0, 105, (3, 2)):
            frame[top : top + 19, left : left + 19] = thing
        fixed.append((frame * rng.uniform(0.4, 1)).astype(np.uint8))
    moving = [scene[top : top + 64, left : left + 64] for top, left in rng.integers(0, 64, (40, 2))]
    assert difference(fixed) < ALIKE < difference(moving) / 2
    assert difference(fixed[:25] + moving[:15]) > ALIKE
    assert difference([np.zeros_like(scene)] * 2) == 0


@pytest.mark.parametrize(
    ("name", "option", "model"),
    [("bccd", "coco", PRETRAINED), ("raccoon", "coco", PRETRAINED), ("aquarium", "yolo", LARGE)],
)
def test_real_sets_get_their_models(name, option, model):
    folder = Path(os.environ.get("EDGETRAIN_DATASETS", ""), name)
    if "EDGETRAIN_DATASETS" not in os.environ or not folder.is_dir():
        pytest.skip(f"needs {name} in the folder EDGETRAIN_DATASETS")
    task = get_task("detection")
    assert next(iter(DataOptions(**{option: folder}).data(task, 0).fit(task).models())) == model


@pytest.mark.parametrize(("images", "epochs"), [(1, 100), (60, 100), (400, 30), (2000, 6), (50_000, 4)])
def test_epochs_follow_from_the_images_between_a_floor_and_a_ceiling(images, epochs):
    fixed = TrainingDefaults(epochs=100, batch_size=4, learning_rate=0.01, patience=0)
    assert fixed.for_examples(images) == fixed
    assert "examples_seen" not in fixed.model_dump()
    assert fixed.model_copy(update={"examples_seen": 12_000}).for_examples(images).epochs == epochs

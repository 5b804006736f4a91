"""Prepare the Docker images' build contexts and the tasks' first models, in folders that are cached by their content.

A context only has the packages that its target in the Dockerfile needs, so that the image's tag does not change with
tests, documents or the rest of `edgetrain`.

`stacks/application.py` calls `build_serving` during synthesis. The *serving* image runs SageMaker's endpoints, and the
*training* image its training jobs. Nothing is built with Docker here: a *build context* is only the folder from which
an image is built. A *first model* is what a task's own endpoint serves before any version is promoted.
"""

import tarfile
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.common.application.artifacts import SERVING_IMAGE, TRAINING_IMAGE
from edgetrain.common.application.sources import read_files
from edgetrain.contracts import DetectorSpec
from edgetrain.deployment.packaging.contexts import cached_folder
from edgetrain.tasks.builtin import objects
from stacks.project import PROJECT

CACHE: Final = PROJECT / "build" / "serving"
MODEL: Final = "model.tar.gz"
#: Tasks whose endpoint has a model from the beginning -> the function that creates it.
FIRST_MODELS: Final[Mapping[str, Callable[[], bytes]]] = {objects.TASK: objects.first_model_archive}


@dataclass(frozen=True)
class FirstModel:
    """The `model.tar.gz` that an endpoint serves until a version is promoted, and the `detector.json` in it."""

    archive: Path
    detector: DetectorSpec


@dataclass(frozen=True, kw_only=True)
class ServingArtifacts:
    """The folders from which the images are built, and the first model of each served task that has one."""

    image: Path
    training_image: Path
    first_models: Mapping[str, FirstModel]


def build_serving(tasks: Sequence[str], cache: Path = CACHE) -> ServingArtifacts:
    """Return the build contexts of the serving and training images, and the first models of `tasks`.

    Args:
        tasks: The tasks with their own endpoint. Those in `FIRST_MODELS` get a first model.
        cache: The folder in which the results are kept, under the hash of their content.

    Raises:
        PermanentError: a first model cannot be created, because its source is not installed, or is not the expected
            one.
    """
    return ServingArtifacts(
        image=build_image_context(cache / "image"),
        training_image=build_image_context(cache / "training-image", patterns=TRAINING_IMAGE),
        first_models={task: _build_first_model(task, cache / "models") for task in tasks if task in FIRST_MODELS},
    )


def build_image_context(cache: Path, project: Path = PROJECT, patterns: Sequence[str] = SERVING_IMAGE) -> Path:
    """Return a cached folder with the files of `project` that match `patterns`, for use as a Docker build context."""
    return cached_folder(cache, read_files(project, patterns))


def _build_first_model(task: str, cache: Path) -> FirstModel:
    """Write the detector with which a task's endpoint starts into `cache`, and return it with its description."""
    file = cached_folder(cache, {MODEL: FIRST_MODELS[task]()}) / MODEL
    with tarfile.open(file) as archive, archive.extractfile(keys.DETECTOR_FILE) as detector:  # type: ignore[union-attr] # it is a file
        return FirstModel(file, DetectorSpec.model_validate_json(detector.read()))

"""Collect what `Personaliser` needs to make a personal model: a version's files and task, and the examples.

The choice between the shared and a personal model is fair only on examples that neither has trained on. So
`divide_examples` keeps those that the device has used in rounds out of the test set.

`Personaliser` is in `personalising.py`. The *shared* model is the version that was rolled out, and a *personal* model
is trained on the device for its owner only. `data` is the owner's folder of labelled examples, and `spec` is the
version's `task.json`. A version's `manifest` lists its files, and its `lineage` records how it was made.
`sides` has the device's record of the examples that it has used in rounds, with the time of each one's first round.
"""

from collections.abc import Mapping
from typing import NamedTuple

import numpy as np

from edgetrain import keys
from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.device.trained_examples import parse_time
from edgetrain.clients.shared.kept_sides import KeptSides
from edgetrain.common.array_types import Array
from edgetrain.common.text.option_words import option
from edgetrain.contracts import FileEntry, Manifest, TaskSpec
from edgetrain.contracts.personal_choice import find_personal_obstacle
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.runtime.own_data import as_array
from edgetrain.tasks.example_identity import Keys, hash_rows


class DividedExamples(NamedTuple):
    """The arguments of `make_personal_model` that describe a device's examples.

    `training` and `held_out` are each a pair of inputs and labels by name. `has_taken_part` says whether the version
    may have trained on examples of this device. If so, the held-out examples choose the model, and otherwise a
    cross-validation on the training examples does.
    """

    training: tuple[Array, Mapping[str, Array]]
    held_out: tuple[Array, Mapping[str, Array]]
    has_taken_part: bool


def find_obstacle(predictor: Predictor) -> str | None:
    """Return why a version's task cannot have personal models, as a sentence for the owner, or None if it can."""
    # Only a detector has no `spec`.
    if predictor.spec is None:
        return (
            f"task {predictor.interface.task} is a detector, which cannot have a personal model: "
            f"leave out {option('personal')}"
        )
    return find_personal_obstacle(predictor.spec)


def restore_learner(spec: TaskSpec, manifest: Manifest) -> TaskSpec:
    """Return a version's task with the learner that solves its last layer, which its `task.json` leaves out.

    A *learner* computes a layer from sums over the examples, without gradient steps. The model is run as an
    ordinary network, so only the lineage has it. Other tasks are returned unchanged.
    """
    if manifest.lineage.solved_layer is None:
        return spec
    return spec.model_copy(update={"learner": manifest.lineage.solved_layer})


def list_training_files(spec: TaskSpec, manifest: Manifest) -> dict[str, FileEntry | None]:
    """Return the entries of the files from which a version is trained further, by name; None for one that it lacks."""
    entries = {entry.name: entry for entry in manifest.files}
    # A standalone model, such as a forest, has no training program.
    names = [keys.WEIGHTS_FILE] if spec.is_standalone else [keys.WEIGHTS_FILE, keys.PROGRAM_FILE]
    return {name: entries.get(name) for name in names}


def identify_labelled(data: DataFolder, spec: TaskSpec) -> Keys:
    """Return a key for each of the folder's examples, which changes with its input and with its label.

    The keys cover the training and the test examples. `count_changes` compares them with those from which the present
    personal model was made.
    """
    read = data.examples(spec)
    label = spec.y[0].name
    parts = (read.x, read.y), (read.test_x, read.test_y)
    # The keys are 64-bit integers that wrap around. With the factor, input and label do not enter the sum alike.
    return np.concatenate([hash_rows(as_array(x)) + hash_rows(y[label]) * np.uint64(3) for x, y in parts])


def count_changes(before: Keys, now: Keys) -> int:
    """Return the number of added examples or the number of removed ones, whichever is larger.

    A corrected example is both, and so counts once. Copies of an example count separately.
    """
    # Count how often each distinct key occurs on each side. The smaller of the two counts is the unchanged examples.
    kinds, places = np.unique(np.concatenate([before, now]), return_inverse=True)
    counts_before, counts_now = (np.bincount(part, minlength=len(kinds)) for part in np.split(places, [len(before)]))
    return max(len(before), len(now)) - int(np.minimum(counts_before, counts_now).sum())


def divide_examples(data: DataFolder, spec: TaskSpec, sides: KeptSides, manifest: Manifest) -> DividedExamples:
    """Divide the folder's examples so that the version has not trained on any held-out one.

    If it has trained on none of them, only the folder's own test set is held out.
    Otherwise the test set is the one that a round with metrics holds out, less the examples that were trained on.
    """
    read = data.examples(spec)
    has_taken_part = False
    if sides.may_have_trained():
        divided = data.divide(spec, sides, least_tests=1, before=parse_time(manifest.created_at))
        has_taken_part = divided.has_trained
        read = divided.examples if has_taken_part else read
    return DividedExamples(
        (as_array(read.x), read.y_with_sources), (as_array(read.test_x), read.test_y), has_taken_part
    )

"""What a device has trained on before it had a record of its sides (`clients/shared/kept_sides.py`, ADR 61).

Its training folder for the task then has the files of its last ticket, and perhaps a list of hashes of trained inputs.
"""

from contextlib import suppress
from pathlib import Path
from typing import Final

import numpy as np
from pydantic import ValidationError

from edgetrain.clients.shared import layout
from edgetrain.clients.shared.kept_sides import Past
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.sites.divisions import Division, UnrecordedTraining
from edgetrain.datasets.holdout.train_test_split import StableHoldOut
from edgetrain.datasets.one_client import ClientExamples, make_reader_task
from edgetrain.models.runtime.own_data import as_array
from edgetrain.storage.base import ObjectStore, find_record
from edgetrain.tasks.base import columns_of

#: The list of hashes. An entry has the hash of an input, and the deployment's time of its first round.
HASHES_FILE: Final = "trained_examples.npy"
ENTRY: Final = np.dtype([("key", "<u8"), ("since", "<f8")])


def find_unrecorded(store: ObjectStore, folder: Path) -> UnrecordedTraining:
    """Return the tasks with which a device has trained: as they were stored, or else from its last ticket's files."""
    if (stored := find_record(store, layout.unrecorded_training(folder.name), UnrecordedTraining)) is not None:
        return stored
    specs = []
    for path in (folder / "files").glob("*"):
        with suppress(ValidationError, FileNotFoundError), path.open("rb") as file:
            if file.read(1) == b"{":  # most others are large
                specs.append(TaskSpec.model_validate_json(b"{" + file.read()))
    return UnrecordedTraining(specs=tuple(specs), has_others=not specs and (folder / HASHES_FILE).exists())


def read_past(store: ObjectStore, folder: Path) -> Past:
    """Return all that a training folder says about that time."""
    training = find_unrecorded(store, folder)
    with suppress(FileNotFoundError, ValueError, EOFError):
        entries = np.load(folder / HASHES_FILE)
        if entries.dtype == ENTRY:
            return Past(training, entries["key"], entries["since"])
    return Past(training)


def divide_by_inputs(whole: ClientExamples, division: Division) -> ClientExamples:
    """Hold out the arrays, images or rows that a device without a record has: by the hashes of their inputs."""
    if len(whole.test_x):
        return whole
    hold_out = StableHoldOut(division.settings.test_share, last=division.settings.test_last)
    x = as_array(whole.x)
    if division.spec.kind == "classification" and x.dtype == np.uint8:
        held = hold_out.mark_by_content("", len(x), (image.astype(np.float32).tobytes() for image in x))
    else:
        columns = columns_of(make_reader_task(division.spec))
        held = hold_out.mark_tests("", columns.drop_added(x) if columns else x, whole.persons)
    return whole if held.all() else whole.split_off_test(held)

"""What a device has trained on before it had a record of its sides (`clients/shared/kept_sides.py`, ADR 61).

A migration has noted the tasks in its training folder, which may also have a list of hashes of trained inputs.
"""

from pathlib import Path

import numpy as np

from edgetrain.clients.shared import layout
from edgetrain.clients.shared.kept_sides import Past
from edgetrain.contracts.sites.divisions import Division, UnrecordedTraining
from edgetrain.datasets.holdout.train_test_split import StableHoldOut
from edgetrain.datasets.one_client import ClientExamples, make_reader_task
from edgetrain.migrations.folders.devices import read_trained_hashes
from edgetrain.models.runtime.own_data import as_array
from edgetrain.storage.base import ObjectStore, find_record
from edgetrain.tasks.base import columns_of


def read_past(store: ObjectStore, folder: Path) -> Past:
    """Return all that a training folder says about that time."""
    training = find_record(store, layout.unrecorded_training(folder.name), UnrecordedTraining) or UnrecordedTraining()
    entries = read_trained_hashes(folder)
    return Past(training) if entries is None else Past(training, entries["key"], entries["since"])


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

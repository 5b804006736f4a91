"""Let the toy task have a frozen model, or be a detector."""

import hashlib

from edgetrain import keys
from edgetrain.contracts import DataIndex, FileEntry, RunRecord
from edgetrain.federated import weights
from edgetrain.models.runtime.frozen import Measured
from edgetrain.server.comparison import on_test_set
from edgetrain.server.rounds import promote_result as step
from edgetrain.server.state import version_interfaces
from edgetrain.storage.base import read_record
from tests.helpers.fakes.echoes import detections
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import Federation


def scoring(value):
    def measure(*_, **__):
        if value is None:
            raise on_test_set.NotComparable("it differs")
        return Measured({SPEC.metrics[0]: value}, {})

    return measure


def as_if_frozen(patch) -> None:
    patch.setattr("edgetrain.server.validation.run.check_combinations", lambda _: None)
    patch.setattr("edgetrain.server.validation.client_settings.check_combinations", lambda _: None)
    patch.setattr(step, "load_tested", lambda *_: None)
    patch.setattr(version_interfaces, "explain_unusable", lambda _: None)
    patch.setattr(on_test_set, "measure", scoring(0.8))


TEST = slice(20)
VALIDATION = slice(20, 35)
TRAINING = slice(35, 60)


def as_detector(world: Federation, run: RunRecord) -> None:
    """Give the toy task the images of a detector whose answers are its input."""
    _, x, y = detections()
    world.stores.runs.delete(list(world.stores.runs.versions(keys.round_quality(run.run_id, 1))))  # the classifier's

    def put(key: str, rows: slice) -> FileEntry:
        body = weights.encode({"x": x[rows], "y": y[rows]})
        world.stores.data.put(key, body)
        return FileEntry(name="", key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body))

    index = read_record(world.stores.data, run.index_key, DataIndex)
    clients = tuple(one.model_copy(update={"sha256": put(one.key, TRAINING).sha256}) for one in index.clients)
    changes = {"test": put(index.test.key, TEST), "validation": put(keys.validation_data("toy", "d1"), VALIDATION)}
    world.stores.indexes[run.index_key] = index.model_copy(update={"clients": clients, **changes})

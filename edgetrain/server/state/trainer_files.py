"""The files that a task's trainers name, in ModelsBucket.

A *trainer* is a task's own training code. It can name files that it needs, such as pretrained weights, and the task's
spec records the size and SHA-256 of each. Each content is stored once, under its SHA-256, for all programs and versions
of the task. A `Delivery` is a source of such files: it takes a SHA-256, and returns the content in pieces.
"""

from edgetrain import keys
from edgetrain.common.pieces import verified
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.trainers import contents_of
from edgetrain.errors import TaskChanged
from edgetrain.models.delivery import Delivery
from edgetrain.storage.base import ObjectStore, put_pieces


def store_files(models: ObjectStore, spec: TaskSpec, delivery: Delivery) -> None:
    """Upload those of a program's named files that the bucket lacks.

    Raises:
        TaskChanged: one has changed since the build; it is not stored.
    """
    for name, file in contents_of(spec.trainer).items():
        key = keys.trainer_file(spec.task, file.sha256)
        if models.find(key) is None:
            # `verified` raises this during the upload if the pieces have another size or checksum.
            changed = TaskChanged(f"{name} has changed since task {spec.task} was built: try again")
            put_pieces(models, key, verified(delivery.pieces(file.sha256), file.size, file.sha256, changed))


def delivery_from(models: ObjectStore, task: str) -> Delivery:
    """Return the delivery of a task's named files from the bucket."""
    return Delivery(lambda sha256: models.pieces(keys.trainer_file(task, sha256)))

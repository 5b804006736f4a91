"""Fetch the output of a training job as files.

The SageMaker job of a central training leaves one archive in ModelsBucket. It has the model's files and the job's list
of them with their checksums (`TrainedModel`). That list has the file name of a manifest, but is not yet the manifest of
a version. Central trainings use the same `RoundStores` as rounds, of which `runs` and `models` are buckets.
"""

import hashlib
import tarfile
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from pydantic import ValidationError

from edgetrain import keys
from edgetrain.common.archives import unpack
from edgetrain.contracts import TrainedModel, TrainingRecord
from edgetrain.errors import DataInvalid
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.storage.base import read_record


@dataclass(frozen=True)
class Trained:
    """A job's files in `folder`, the job's list of them, and the `archive` that contained them.

    The folder exists only inside the block of `unpacked`. The archive is kept because it becomes a file of the version.
    """

    folder: Path
    listed: TrainedModel
    archive: bytes


def read_training(stores: RoundStores, training_id: str) -> TrainingRecord:
    """Return the training's record. Raises `ObjectNotFound` if there is none."""
    return read_record(stores.runs, keys.training_file(training_id, keys.TRAINING_FILE), TrainingRecord)


@contextmanager
def unpacked(stores: RoundStores, training: TrainingRecord) -> Iterator[Trained]:
    """Unpack the model of a training's job into a temporary folder.

    Raises:
        ObjectNotFound: the job stored no model.
        DataInvalid: the archive cannot be read, or a file differs from the job's description of it.
    """
    key = keys.trained_archive(training.training_id, training.job_name)
    archive = stores.models.get(key)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        try:
            unpack(archive, folder)
            listed = TrainedModel.model_validate_json((folder / keys.MANIFEST_FILE).read_bytes())
        except (tarfile.TarError, OSError, EOFError, ValidationError) as error:
            raise DataInvalid(f"{key} is not the output of a training job: {error}") from error
        for entry in listed.files:
            file = folder / entry.name
            if not file.is_file() or hashlib.sha256(file.read_bytes()).hexdigest() != entry.sha256:
                raise DataInvalid(f"{key}: {entry.name} does not match the SHA-256 {entry.sha256} from the job")
        yield Trained(folder, listed, archive)

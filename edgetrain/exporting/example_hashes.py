"""Keep the hashes of a simulation's examples beside its saved model, so that it is never tested on them (ADR 61).

A hash confirms a guess about a person, and a photograph has a thumbnail, too. So for a model in the folder `NAME`,
which is handed on, they are in the file `NAME-examples.hashes`. A deployment stores them as a deleted data set.
"""

import hashlib
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Final, Self

import numpy as np
import safetensors.numpy
from safetensors import SafetensorError

from edgetrain import keys
from edgetrain.common.whole_files import explain_write_errors, replace_file
from edgetrain.contracts import DataIndex
from edgetrain.datasets.holdout.known_sides import NOTHING_KNOWN
from edgetrain.errors import DataInvalid
from edgetrain.importing.stored_sides import Part, read_parts, store_sides
from edgetrain.storage.base import ObjectStore, parse_record, write_record

ENDING: Final = "-examples.hashes"
#: In the file, the name of a client's `Part` begins with this.
CLIENT: Final = "client/"


def name_hashes_file(folder: Path) -> Path:
    """Return the file with the hashes for the model in a folder."""
    # `.` and `..` have no name to extend.
    named = folder.resolve() if folder.name in ("", "..") else folder
    return named.parent / f"{named.name}{ENDING}"


@dataclass(frozen=True)
class ExampleHashes:
    """A simulation's data set without its examples, and the SHA-256 of the weights that were trained on it."""

    index: DataIndex
    parts: tuple[Part, ...]
    weights: bytes

    @classmethod
    def compute(cls, data: ObjectStore, index: DataIndex, weights_sha256: str) -> Self:
        """Hash the examples of a stored data set."""
        return cls(index, (*read_parts(data, index, NOTHING_KNOWN),), bytes.fromhex(weights_sha256))

    @classmethod
    def find(cls, folder: Path) -> Self | None:
        """Return those of the model in a folder; None if the file is missing, or is that of another model.

        Raises:
            DataInvalid: the file is damaged.
        """
        file = name_hashes_file(folder)
        weights = folder / keys.WEIGHTS_FILE
        if not (file.is_file() and weights.is_file()):
            return None
        try:
            bodies = {name: array.tobytes() for name, array in safetensors.numpy.load(file.read_bytes()).items()}
            if bodies["weights"] != hashlib.sha256(weights.read_bytes()).digest():
                return None
            parts = (
                Part.decode(name.removeprefix(CLIENT), body) for name, body in bodies.items() if name.startswith(CLIENT)
            )
            return cls(parse_record(bodies["index"], str(file), DataIndex), (*parts,), bodies["weights"])
        except (SafetensorError, KeyError, DataInvalid) as error:
            raise DataInvalid(f"{file} is damaged: save the simulation again, or delete that file") from error

    def write_beside(self, folder: Path) -> None:
        """Write the file for the model in a folder, which only its owner may read. Raises `UsageError` if it cannot."""
        bodies = {CLIENT + part.client: part.encode() for part in self.parts}
        bodies |= {"index": self.index.model_dump_json().encode(), "weights": self.weights}
        body = safetensors.numpy.save({name: np.frombuffer(one, np.uint8) for name, one in bodies.items()})
        with explain_write_errors(file := name_hashes_file(folder)):
            replace_file(file, body, 0o600)

    def store(self, data: ObjectStore, task: str) -> None:
        """Store them as a deleted data set of a task, unless that has the data set."""
        key = keys.dataset_index(task, self.index.dataset_id)
        if data.find(key) is None:
            # The files that the index names must not be those of another task.
            text = self.index.model_dump_json().replace(
                keys.datasets_prefix(self.index.task), keys.datasets_prefix(task)
            )
            changes = {"task": task, "deleted_at": datetime.now(UTC).isoformat(timespec="milliseconds")}
            index = DataIndex.model_validate_json(text).model_copy(update=changes)
            store_sides(data, index, self.parts)
            write_record(data, key, index)

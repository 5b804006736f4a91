"""Bring a device's folder to today's format, and read the files in it that are never rewritten.

Its key, its enrolment, its state and its audit log have only gained optional fields since release 0.2.
"""

import hashlib
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import numpy as np
import numpy.typing as npt
from pydantic import Field, ValidationError

from edgetrain import keys
from edgetrain.contracts import Contract, Manifest, Sha256, TaskSpec
from edgetrain.contracts.sites.divisions import UnrecordedTraining
from edgetrain.migrations.folders.opening import migrate_folder
from edgetrain.migrations.steps import Step
from edgetrain.models.inference.versions import is_detector
from edgetrain.storage.base import write_record
from edgetrain.storage.folder import DurableFolder

#: In a task's training folder, up to release 0.8: the hash of each trained input, and the time of its first round.
HASHES_FILE: Final = "trained_examples.npy"
ENTRY: Final = np.dtype([("key", "<u8"), ("since", "<f8")])
#: Release 0.3 charged a device's updates in this file. Its totals are the opening balance of every later audit log.
BALANCE_FILE: Final = "privacy.json"


def note_training(folder: Path) -> None:
    """Store with which tasks a training folder has trained, before a ticket's files replace those of the last one."""
    store = DurableFolder(folder)
    key = f"identity/unrecorded/{folder.name}.json"
    if store.find(key) is not None:
        return
    specs = []
    for path in (folder / "files").glob("*"):
        with suppress(ValidationError, FileNotFoundError), path.open("rb") as file:
            if file.read(1) == b"{":  # most others are large
                specs.append(TaskSpec.model_validate_json(b"{" + file.read()))
    has_others = not specs and (folder / HASHES_FILE).exists()
    write_record(store, key, UnrecordedTraining(specs=tuple(specs), has_others=has_others))


def _note_all_training(folder: Path, _position: str | None) -> None:
    for training in (folder / "training").glob("*/"):
        note_training(training)


STEPS: Final = (Step(1, "Record with which tasks the device has trained", _note_all_training),)


def migrate_device(folder: Path) -> None:
    """Run the steps that a device's folder still needs. None of them is needed to answer with an installed version.

    Raises:
        DataInvalid: a later release has written the folder.
        OSError: a step is due, and the folder cannot be written.
    """
    if (folder / "device.json").exists():  # otherwise it is no device's folder, which the caller reports
        migrate_folder(folder, STEPS)


def read_trained_hashes(folder: Path) -> npt.NDArray[Any] | None:
    """Return the entries of a training folder's `HASHES_FILE`, or None if it has no valid one."""
    with suppress(FileNotFoundError, ValueError, EOFError):
        entries: npt.NDArray[Any] = np.load(folder / HASHES_FILE)
        if entries.dtype == ENTRY:
            return entries
    return None


def list_skipped_files(release: Path, manifest: Manifest) -> set[str]:
    """Return the files that an installed version lacks because the device did not download them then.

    These are the reference for drift detection, and a detector's self-test. The version works without them.
    """
    names = [keys.REFERENCE_FILE, *([keys.SELF_TEST_FILE] if is_detector(manifest) else [])]
    return {name for name in names if not (release / name).exists()}


class _Update(Contract):
    task: str
    run_id: str
    round: int
    ticket: str
    update_sha256: Sha256
    cost: float = Field(gt=0)
    #: NONCE/RUN/ROUND of the masked sum, if a mask keeper has added the noise.
    keeper_sum: str | None


class OpeningBalance(Contract):
    """`BALANCE_FILE`: the updates, and a checksum over them."""

    releases: tuple[_Update, ...]
    sha256: Sha256

    @property
    def is_intact(self) -> bool:
        """Return whether the updates match the checksum."""
        text = "".join(one.model_dump_json() for one in self.releases)
        return self.sha256 == hashlib.sha256(text.encode()).hexdigest()

    @property
    def name(self) -> str:
        """Return the key of these updates in `Spent.parts`."""
        return self.releases[0].update_sha256[:16]

    def list_keeper_sums(self) -> list[tuple[str, str, int]]:
        """Return the nonce, the run and the round of each sum to which a mask keeper has added the noise."""
        sums = (one.keeper_sum.rsplit("/", 2) for one in self.releases if one.keeper_sum)
        return [(nonce, run, int(number)) for nonce, run, number in sums]

    def compute_part(self, logged: Collection[str]) -> tuple[float, int]:
        """Return the cost and the number of the updates whose SHA-256 an audit log lacks.

        A device with a policy recorded an update in both places, and it must count only once.
        """
        costs = [one.cost for one in self.releases if one.update_sha256 not in logged]
        return sum(costs), len(costs)

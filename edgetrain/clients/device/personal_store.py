"""Store a device's personal models, one for each release, and answer with them.

A release's folder has files that are named by their SHA-256, and `choice.json`, which names some of them.
That record is replaced last, in one step, so an interruption leaves the earlier personal model or the new one.

A *release* is the name of a version's folder on the device. The *shared* model is that version as it was published. The
*local step* trains it further on the device's own examples, and chooses between the result, the *personal* model, and
the shared one. The *keys* of examples are 64-bit hashes, by which the device recognises the examples that a step has
had.
"""

import hashlib
from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path
from typing import Final

import numpy as np
from pydantic import ValidationError

from edgetrain.clients.device.own_model import OwnPredictor
from edgetrain.clients.device.threads import describe_error
from edgetrain.common.whole_files import remove_path, replace_file
from edgetrain.contracts import Contract
from edgetrain.contracts.base import Sha256
from edgetrain.contracts.personal_choice import Choice
from edgetrain.errors import DataInvalid, EdgetrainError
from edgetrain.federated import weights
from edgetrain.models.inference.predictor import Predictor
from edgetrain.tasks.example_identity import Keys

FOLDER: Final = "personal"
RECORD_FILE: Final = "choice.json"
#: An empty file that tells other processes that the device answers with its personal models.
IN_USE_FILE: Final = "in_use"
#: What a model raises if it cannot be loaded or cannot answer.
FAILURES: Final = (EdgetrainError, OSError, RuntimeError, ValueError, MemoryError)


class PersonalRecord(Contract):
    """The result of the local step for one release. Files are named by their SHA-256."""

    choice: Choice
    #: The choice and its reason, for the owner.
    summary: str
    #: The file with the keys of the examples that the step had.
    examples: Sha256
    #: None if the choice is the shared model.
    weights: Sha256 | None = None
    #: The training program, if it has to answer because the weights do not fit into the version's `model.tflite`.
    program: Sha256 | None = None


class PersonalStore:
    """The personal models in the device's folder for one task, `own`. `say` gets messages for the owner.

    One thread may save while others, also of other processes, answer.
    """

    def __init__(self, own: Path, say: Callable[[str], None]) -> None:
        self.folder = own / FOLDER
        self._versions = own / "versions"
        self._say = say
        # The last release, its record, and its personal model; None in the last place if that failed to load.
        self._loaded: tuple[str, PersonalRecord, Predictor | None] | None = None
        # Whether the loaded model has failed to answer, which is reported only once.
        self._has_failed = False

    @property
    def is_in_use(self) -> bool:
        """True if the task was last started with personal models."""
        return (self.folder / IN_USE_FILE).exists()

    def mark_use(self, *, is_in_use: bool) -> None:
        """Set `is_in_use`. If the disk cannot be written now, `save` sets it later."""
        with suppress(OSError):
            if is_in_use:
                self.folder.mkdir(exist_ok=True)
                (self.folder / IN_USE_FILE).touch()
            else:
                (self.folder / IN_USE_FILE).unlink(missing_ok=True)

    # --- answering

    def answer[Result](self, release: str, ask: Callable[[Predictor], Result]) -> Result | None:
        """Return what `ask` gets from a release's personal model. None means that the shared model's answer counts.

        A failure is only told to the owner, so that it cannot show in the device's health.
        """
        if (predictor := self.find_predictor(release)) is None:
            return None
        try:
            return ask(predictor)
        except FAILURES as error:
            if not self._has_failed:
                self._say(f"the shared model answers input on which the personal one fails: {describe_error(error)}")
            self._has_failed = True
            return None

    def find_predictor(self, release: str) -> Predictor | None:
        """Return a release's personal model, if it has one that can be loaded. Only the last one stays in memory."""
        if (record := self.read_record(release)) is None or record.weights is None:
            self._loaded = None
            return None
        if self._loaded is None or self._loaded[:2] != (release, record):
            # The old model is released first, so that two are not in memory at once.
            self._loaded = None
            self._has_failed = False
            try:
                self._loaded = release, record, self._load(release, record.weights, record.program)
            except FAILURES as error:
                if self.read_record(release) != record:  # it was replaced meanwhile
                    return self.find_predictor(release)
                self._say(f"the shared model answers, because the personal one is damaged: {describe_error(error)}")
                self._loaded = release, record, None
        return self._loaded[2]

    def _load(self, release: str, own: str, program: str | None) -> Predictor:
        """Load a personal model. `own` and `program` are the SHA-256 of its weights and of its training program."""
        body = None if program is None else self.read_file(release, program)
        return OwnPredictor(self._versions / release, weights.decode(self.read_file(release, own)), body)

    # --- files

    def read_record(self, release: str) -> PersonalRecord | None:
        """Return a release's record; None if it is missing or damaged."""
        try:
            return PersonalRecord.model_validate_json((self.folder / release / RECORD_FILE).read_bytes())
        except OSError, ValidationError:
            return None

    def read_file(self, release: str, sha256: str) -> bytes:
        """Return the content of a release's file.

        Raises:
            OSError: it is missing.
            DataInvalid: it is damaged.
        """
        body = (file := self.folder / release / sha256).read_bytes()
        if hashlib.sha256(body).hexdigest() != sha256:
            raise DataInvalid(f"{file} does not match its checksum")
        return body

    def read_examples(self, release: str, record: PersonalRecord) -> Keys | None:
        """Return the keys of the examples that a record was made from; None if they or its weights cannot be read."""
        try:
            # The weights are read only to raise if they are missing or damaged.
            if record.weights is not None:
                self.read_file(release, record.weights)
            return np.frombuffer(self.read_file(release, record.examples), "<u8")
        except OSError, DataInvalid:
            return None

    def save(
        self, release: str, choice: Choice, summary: str, examples: Keys, own: bytes | None, program: str | None
    ) -> None:
        """Replace a release's record and its `own` weights, after checking that they can be loaded.

        `choice`, `summary` and `examples` go into the record. `own` is None if the shared model was chosen. `program`
        is the SHA-256 of the training program in the release's folder, if that has to answer.

        Raises:
            OSError: the disk is full or broken. The earlier record stays.
        """
        self.mark_use(is_in_use=True)
        record = PersonalRecord(
            choice=choice,
            summary=summary,
            examples=self._write_file(release, examples.astype("<u8").tobytes()),
            weights=None if own is None else self._write_file(release, own),
            program=program,
        )
        if record.weights is not None:
            # The result is discarded: this raises before the record is replaced if the model cannot be loaded.
            self._load(release, record.weights, program)
        replace_file(self.folder / release / RECORD_FILE, record.model_dump_json().encode())
        self._loaded = None  # it may be the failure to load these very files

    def _write_file(self, release: str, body: bytes) -> str:
        sha256 = hashlib.sha256(body).hexdigest()
        replace_file(self.folder / release / sha256, body)
        return sha256

    def sweep_files(self, release: str, keep: Collection[str]) -> None:
        """Remove a release's files except those in `keep`, its record, and the examples and weights that this names.

        The record's `program` stays only if it is in `keep`.
        """
        record = self.read_record(release)
        kept = {RECORD_FILE, *keep, *(() if record is None else (record.examples, record.weights))}
        for path in (self.folder / release).glob("*"):
            if path.name not in kept:
                remove_path(path)

    def sweep(self) -> None:
        """Remove the personal models of releases that the device no longer has."""
        for path in self.folder.glob("*"):
            if path.is_dir() and not (self._versions / path.name).exists():
                remove_path(path)

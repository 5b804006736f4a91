"""The records of an import: its clients' examples, its test set and their encoding.

Each import writes a data set to DataBucket, whose `index.json` (`DataIndex`) lists its files with their checksums.
`DatasetPointer` names a task's current data set. A run records the id of the one with which it starts, so a later
import does not affect it.

Records refuse unknown fields, and a stored file's checksum must not change. So `optional` and `exclude_if` leave a
field out of the JSON while it has its default, and a new field has to do the same. `SINGLE_EXAMPLES` marks a field that
reveals single examples. A *caveat* is a sentence that says why a result may not hold for new examples.
"""

from collections.abc import Sequence
from itertools import compress
from typing import Annotated, Any, Final, Self

from pydantic import Field

from edgetrain.contracts.assessment import Caveats
from edgetrain.contracts.base import Contract, FileEntry, Identifier, Sha256, optional
from edgetrain.contracts.note_codes import NoteCodes, collect_codes, restore_codes
from edgetrain.contracts.single_examples import SINGLE_EXAMPLES
from edgetrain.contracts.tasks import Kind, TensorSpec
from edgetrain.migrations.records.wordings import is_earlier_caveat_on_clients
from edgetrain.notes import Note

#: In place of a data set's id, if the operator has no data.
AT_SITES: Final = "at-sites"
#: The key in an index's `source` that asks runs to measure new clients by *folds*: the clients are divided into groups,
#: and each group is tested by a model that was trained without it.
CLIENT_FOLDS: Final = "client_folds"
#: The key in `source` which says that the examples are a forecast's.
FORECASTS: Final = "forecasts"
#: The key in `source` which says that most of a regression's training labels are 0.
MOSTLY_ZERO: Final = "mostly_zero"
#: The key in `source` which says that some of them are negative.
HAS_NEGATIVE_LABELS: Final = "negative_labels"
#: The key in `source` which says that the user has chosen a test set whose sources also train.
TESTS_KNOWN_SOURCES: Final = "tests_known_sources"
#: The key in `source` which says that many rows have the same inputs as readings from other times, and are not copies.
RECURRING_INPUTS: Final = "recurring_inputs"
#: The key in `source` for the share of the training rows whose inputs equal those of another by chance, if any do.
EQUAL_BY_CHANCE: Final = "equal_by_chance"
#: The fewest new examples on which a figure is stated, unless they are at least half of all.
MIN_NEW_EXAMPLES: Final = 30
#: The caveat for a data set with `CLIENT_FOLDS`. It applies to results that were not measured by folds.
KNOWN_CLIENTS: Final = Note(
    "The test examples are those of clients that also train, so new clients may do much worse: "
    "for a test on whole clients, import or simulate with `--test-clients 0.2`.",
    "known_clients",
)


class ClientData(Contract):
    """One client's examples in DataBucket."""

    client: Identifier
    key: str
    num_examples: int = Field(ge=1)
    sha256: Sha256
    #: False if the task's trainer loads the data itself (`TrainerSpec.counts`). `num_examples` is then a placeholder of
    #: 1, and only the trainer's results have the real number.
    is_counted: bool = Field(default=True, exclude_if=lambda is_counted: is_counted)

    def may_have(self, examples: int) -> bool:
        """Return whether an update of this client may be of so many examples."""
        return examples == self.num_examples or not self.is_counted


class PictureData(Contract):
    """Original images for central training: each part as a COCO file and as the manifest of a SageMaker channel.

    A manifest lists the part's COCO file and all its images, whose keys share a prefix.
    """

    train: FileEntry
    train_manifest: FileEntry
    test: FileEntry
    test_manifest: FileEntry
    validation: FileEntry | None = Field(default=None, exclude_if=lambda entry: entry is None)
    validation_manifest: FileEntry | None = Field(default=None, exclude_if=lambda entry: entry is None)


class Encoding(Contract):
    """The format of stored examples.

    A program that trains on them must have the same labels, in this order, and the same shapes.

    `version` is that of the readers (`edgetrain.importing.encoding`). `kind` is set if several labels or numbers are
    learned, and `weighted` if training examples have weights. `columns` is the checksum of a task's encoding of table
    columns, and `input_settings` are those of its `input_kind`, if that has any.
    """

    version: int = Field(ge=1)
    labels: tuple[str, ...]
    x: TensorSpec
    y: tuple[TensorSpec, ...]
    kind: Kind | None = Field(default=None, exclude_if=lambda kind: kind is None)
    weighted: bool = Field(default=False, exclude_if=lambda wanted: not wanted)
    columns: Sha256 | None = Field(default=None, exclude_if=lambda digest: digest is None)
    input_settings: dict[str, Any] = Field(default_factory=dict, exclude_if=lambda settings: not settings)


class SelectedRows(FileEntry):
    """A file of examples of which only some `rows` are read."""

    rows: tuple[int, ...]


def are_enough(new: int, examples: int) -> bool:
    """Return whether a figure may be stated if only so many of the examples are new to a model."""
    return new >= min(MIN_NEW_EXAMPLES, examples / 2)


def describe_new_examples(new: int, examples: int) -> str:
    """Return the line for a figure that leaves out the examples on which a model has trained."""
    return f"Only new examples count: {new:,} of {examples:,}, because the others, or their sources, were trained on."


class DataIndex(Contract):
    """The result of a data import: one object per client and a test set.

    If the data came with their owners, `client_tests` are the test sets of the single clients,
    and `test` is a sample of them. `labels` are the data's own, if they define any. `examples_per_label`
    counts the training examples in the order of `encoding.labels`; for a detector it counts objects, not images.
    `notes` describe what the reader left out, and `columns` are the names of an example's numbers in tables.
    Each of these is empty if it is unknown. `validation` are a detector's images
    for choosing its score threshold, on which no client trains. Every verdict on this test set repeats its `caveats`.

    A data set from which clients were `erased`, or that was deleted, is retired: objects that it names are missing.
    """

    task: Identifier
    dataset_id: Identifier
    clients: tuple[ClientData, ...]
    client_tests: tuple[ClientData, ...] = ()
    test: FileEntry
    test_examples: int = Field(ge=0)
    labels: tuple[str, ...] = ()
    #: The original images, if they are stored in addition to the encoded examples.
    pictures: PictureData | None = None
    #: Where the data came from, the import's settings, and marks such as `CLIENT_FOLDS`.
    source: dict[str, Any] = Field(default_factory=dict)
    encoding: Encoding | None = None
    examples_per_label: tuple[int, ...] = ()
    notes: tuple[str, ...] = ()
    #: The codes by which programs recognise notes, by each note's position. Use `read_notes` and `with_notes`, which
    #: keep the two fields in step.
    note_codes: NoteCodes = Field(default_factory=dict)
    columns: tuple[str, ...] = ()
    validation: FileEntry | None = Field(default=None, exclude_if=lambda entry: entry is None)
    validation_examples: int = Field(default=0, ge=0, exclude_if=lambda count: not count)
    erased: tuple[Identifier, ...] = Field(default=(), exclude_if=lambda clients: not clients)
    caveats: Caveats = ()
    #: By the id of another data set, and of each private run on it: the rows of `test` that its models have trained on,
    #: as the bits of a hexadecimal number; or None if they cannot be told. There is no entry if they know none.
    trained_tests: dict[str, str | None] = Field(default_factory=dict, exclude_if=lambda rows: not rows)
    #: The data sets whose models may have trained on examples of `client_tests`.
    trained_client_tests: tuple[str, ...] = Field(default=(), exclude_if=lambda ids: not ids)
    #: In place of these two, a stored index may only say in words that other models know test examples.
    earlier_caveats: Caveats = ()
    #: If whole clients are the test set: a number for each row of `test`, which the rows of one client share.
    test_row_clients: tuple[int, ...] = Field(default=(), exclude_if=lambda clients: not clients)
    token_share: float | None = optional("About which share of the inputs for tokens is not padding.", gt=0, le=1)
    deleted_at: str | None = optional("When `edgetrain prune` deleted it. Only its records are left.")

    @property
    def is_retired(self) -> bool:
        """Return whether objects that it names may be missing."""
        return bool(self.erased or self.deleted_at)

    @property
    def file_keys(self) -> set[str]:
        """Return the keys of the files that it names, which may be those of an earlier data set."""
        # Iterating over a contract gives pairs of a field's name and its value.
        common = (self.test, self.validation, *(file for _, file in self.pictures or ()))
        return {client.key for client in (*self.clients, *self.client_tests)} | {file.key for file in common if file}

    #: The client of each row of `test`.
    #: Empty if the test set belongs to no client, or if its owners are unknown.
    test_row_owners: Annotated[tuple[str, ...], SINGLE_EXAMPLES] = Field(default=(), exclude_if=lambda names: not names)
    #: Each client's part of `examples_per_label`. Of very many clients, only the largest have an entry.
    labels_by_client: Annotated[dict[str, tuple[int, ...]], SINGLE_EXAMPLES] = Field(
        default_factory=dict, exclude_if=lambda counts: not counts
    )

    @property
    def untrained(self) -> tuple[str, ...]:
        """Return the classes without training examples."""
        labels = self.encoding.labels if self.encoding else ()
        # If the counts are unknown, no class is reported.
        return tuple(name for name, count in zip(labels, self.examples_per_label, strict=False) if not count)

    @property
    def is_counted(self) -> bool:
        """Return whether its numbers of examples are known (`ClientData.is_counted`)."""
        return all(client.is_counted for client in self.clients)

    @property
    def has_client_folds(self) -> bool:
        """Return whether its models are meant for new clients, although all clients train (ADR 61)."""
        return CLIENT_FOLDS in self.source

    @property
    def has_recurring_inputs(self) -> bool:
        """Return whether equal inputs occur at different times, so that they are no sign of a copy."""
        return FORECASTS in self.source or RECURRING_INPUTS in self.source

    @property
    def source_kind(self) -> str | None:
        """Return what the sources of the test examples are, such as "values of patient_id", if that is known."""
        return next((one.subject for one in self.note_codes.values() if one.code == "sources" and one.subject), None)

    def read_notes(self) -> tuple[str, ...]:
        """Return the notes with their codes."""
        return restore_codes(self.notes, self.note_codes)

    def with_notes(self, notes: Sequence[str]) -> Self:
        """Return a copy with these notes and their codes."""
        return self.model_copy(update={"notes": tuple(map(str, notes)), "note_codes": collect_codes(notes)})

    def list_caveats(self) -> tuple[str, ...]:
        """Return the caveats for a model's results on this test set."""
        return (*self.caveats, KNOWN_CLIENTS) if self.has_client_folds else self.caveats

    def find_trained_tests(self, dataset_id: str) -> int | None:
        """Return the rows of `test` that a data set's models have trained on, as bits; None if they cannot be told."""
        if dataset_id != self.dataset_id and not all(map(is_earlier_caveat_on_clients, self.earlier_caveats)):
            return None
        rows = self.trained_tests.get(dataset_id, "0")
        return None if rows is None else int(rows, 16)

    def without_tests(self, known: int) -> Self:
        """Return the index as if the test set lacked the rows with these bits. The result is never stored."""
        if not known:
            return self
        is_new = [not known >> row & 1 for row in range(self.test_examples)]
        rows = tuple(compress(range(self.test_examples), is_new))
        changes = {
            "test": SelectedRows(**dict(self.test), rows=rows),
            "test_examples": len(rows),
            "test_row_clients": tuple(compress(self.test_row_clients, is_new)),
            "test_row_owners": tuple(compress(self.test_row_owners, is_new)),
            "caveats": (*self.caveats, describe_new_examples(len(rows), self.test_examples)),
        }
        return self.model_copy(update=changes)

    @classmethod
    def without_data(cls, task: str) -> Self:
        """Return the index of a task whose data are all at sites or on devices. It is not stored."""
        nothing = FileEntry(name="", key="", sha256="0" * 64, size=0)
        return cls(task=task, dataset_id=AT_SITES, clients=(), test=nothing, test_examples=0, source={"kind": "sites"})


class DatasetPointer(Contract):
    """The current data import of a task."""

    task: Identifier
    dataset_id: Identifier
    index_key: str

"""`ClientSource`, the interface that every reader of labelled data implements.

A source yields *parts*: one client's training, validation or test examples. It yields one after the other, so that an
import need not hold all clients in memory. Before an import calls `read_parts`, it calls `fit`, and sets what is known
of the task's earlier data (the `earlier_` attributes). The notes are complete only after all parts were read.

`importing/client_data.py` stores a source's parts as a data set. Sites and devices read their own files with the same
sources, as one client (`one_client.py`), and are then called the *owner*.

- An example's *side* is whether it trains or tests. It keeps its side in later imports (ADR 61). If the task's input
  settings have changed since, such as the length of a log's windows, the same files give other examples. The source
  then *traces* their sides: it also reads the files with the `earlier_settings`, and looks up those examples.
- A *hold-out* sets a share of each client's examples aside for testing. *Test clients* are set aside as a whole.
- With *folds*, all clients train, and a run measures new clients by testing each group of clients with a model that was
  trained without that group.
- A `DataIndex` describes a stored data set.

The docstrings and `#:` comments of `ClientSource` and `ClientPart` are published in docs/reference/python.md.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from types import MappingProxyType
from typing import Any, ClassVar, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Rows as Rows
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import option
from edgetrain.contracts import DataIndex
from edgetrain.datasets.holdout.known_sides import NOTHING_KNOWN, KnownSides
from edgetrain.datasets.holdout.whole_clients import ClientChoice, without_owners
from edgetrain.datasets.source_counts import SourceCounts
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.ids import checked_id
from edgetrain.tasks.base import Task
from edgetrain.tasks.examples import checked_examples as checked_examples

#: The version of the readers. Increase it with every change after which a reader returns other examples for the same
#: files, so that these are stored as a new data set.
ENCODING: Final = 12
#: The most examples of a client for readers that set such a limit.
#: A whole client is in memory while its numbers are Python objects: some 32 bytes each.
MAX_EXAMPLES: Final = 10_000
#: The `client` of a test part that belongs to none.
NO_CLIENT: Final = ""


@dataclass(frozen=True)
class SourceImage:
    """The image from which a detector's example was made.

    Attributes:
        entry: Its entry in COCO's `images`.
        objects: Its entries in COCO's `annotations`.
        read: Returns its bytes. They are JPEG or PNG, as the extension of `entry["file_name"]` says.
    """

    entry: Mapping[str, Any]
    objects: tuple[Mapping[str, Any], ...]
    read: Callable[[], bytes]


@dataclass(frozen=True)
class ClientPart:
    """One client's examples for training, validation or testing, in the task's format.

    Attributes:
        client: The client's id, or `NO_CLIENT`.
        held_out: Whether the examples are for testing.
        x: The inputs [n, ...]. They may be read on demand, but `x[:]` is always an array.
        y: The labels [n, ...].
        pictures: The images from which the examples were made, if those are stored too.
        validation: Whether they are a detector's validation images, for neither training nor testing.
        sample_weight: The weights of the examples, if they have any.
        persons: A number for each example that those of one person share, if the owner names the persons.
        files: The path of each example's file, at least if they were read for an owner.
        sources: A key for each example that those of one source share, such as a patient's visits or a clip's frames.
        lines: For an owner's tables: each example's line in its file, or an array with the lines of each window.
        group_cells: For an evaluation by subgroup: each example's value in that column.
    """

    client: str
    held_out: bool
    x: Rows
    y: npt.NDArray[Any]
    pictures: Sequence[SourceImage] = ()
    validation: bool = False
    sample_weight: npt.NDArray[np.float32] | None = None
    persons: npt.NDArray[np.int64] | None = None
    files: npt.NDArray[Any] | None = None
    sources: npt.NDArray[np.int64] | None = None
    lines: npt.NDArray[Any] | None = None
    group_cells: npt.NDArray[Any] | None = None

    @property
    def split(self) -> str:
        """Return `train`, `validation` or `test`."""
        if self.validation:
            return "validation"
        return "test" if self.held_out else "train"


class ClientSource(ABC):
    """A source of clients' parts. Reading it twice yields the same parts in the same order."""

    #: The source's name wherever the data set is shown.
    kind: ClassVar[str]
    #: Whether a part of `NO_CLIENT` is the test set. Otherwise it is drawn from the clients' test parts.
    has_common_test: ClassVar[bool] = False
    #: Names of the classes, if the data define them.
    labels: tuple[str, ...] = ()
    #: A sentence about each kind of omission. The list is complete once the parts were read.
    notes: Sequence[str] = ()
    #: Why figures on the test set may not hold for new examples, in whole sentences. Complete once the parts were read.
    caveats: Sequence[str] = ()
    #: Names of an example's numbers, if a table has them. Known once the parts were read.
    columns: tuple[str, ...] = ()
    #: The column whose ids are the examples' sources. Known once the parts were read.
    id_column: str | None = None
    #: Whether the files' own splits define the test set. Known once the parts were read.
    has_own_test: bool = False
    #: Whether the latest examples are tested although no option says so. Known once the parts were read.
    tests_latest: bool = False
    #: The columns of the task's previous data: published models expect the numbers in this order.
    earlier_columns: tuple[str, ...] = ()
    #: The sides that examples had in the task's earlier data, and that they keep.
    earlier_sides: KnownSides = NOTHING_KNOWN
    #: Whether the test set is drawn anew, whichever sides the examples had.
    starts_afresh: bool = False
    #: The other input settings that those data had, as `describe_encoding` gives them.
    earlier_settings: Sequence[Mapping[str, Any]] = ()
    #: Whether it has found its files' sides under all of these settings. Known once the parts were read.
    has_traced_sides: bool = False
    #: The hashes of the inputs that different readings share, and that are no copies. Known once the parts were read.
    recurring_inputs: npt.NDArray[np.uint64] = np.empty(0, np.uint64)
    #: Whether training examples have weights.
    weighted: bool = False
    #: The number and the model of a version that was trained on such data: the data do not change that model.
    earlier_version: tuple[int, str] | None = None
    #: Why the task has its model, if the data had a part in that. Known after `fit`.
    model_reason: str = ""
    #: The options of `edgetrain data import` that give this source, with placeholders for paths.
    import_options: tuple[str, ...] = ()
    #: False if Edgetrain has divided the examples among clients at random.
    has_owners: bool = True
    #: The clients that only test. See `hold_out_clients`.
    test_clients: frozenset[str] = frozenset()
    #: Whether all clients train, and runs measure new clients by folds of them.
    has_client_folds: bool = False
    #: What `choose_default_test` has to tell the user.
    test_reason: str = ""
    #: If all files are read for one owner without a hold-out: for each split, the runs of consecutive rows,
    #: each as the client that an import would give it to, and its length.
    origins: Mapping[str, list[tuple[str, int]]] = MappingProxyType({})
    # A reader that can leave out examples sets this while it reads.
    _counts: SourceCounts | None = None

    def count_omissions(self) -> SourceCounts | None:
        """Return what was used and left out when the parts were last read; None if the reader leaves out no example."""
        return self._counts

    def list_columns(self) -> Sequence[str]:
        """Return the names of the columns or arrays that might have the examples' ids."""
        return ()

    def hold_out_clients(self, choice: ClientChoice) -> None:
        """Make whole clients the test set of `read_parts`. The source itself must hold out nothing.

        Args:
            choice: The share of the clients to hold out, or their names.

        Raises:
            UsageError: the choice does not fit the clients.
        """
        if not self.has_owners:
            raise without_owners()
        self.test_clients = choice.choose(self.list_clients())

    def choose_default_test(self, earlier: DataIndex | None) -> None:  # noqa: B027 (most sources have no such default)
        """Set `test_clients` or `has_client_folds`, if that is the default for these data.

        Args:
            earlier: The index of the task's earlier data, if it has any. Their clients keep their sides: training or
                test.
        """

    def list_clients(self) -> set[str]:
        """Return the clients that have examples."""
        return {part.client for part in self} - {NO_CLIENT}

    def read_parts(self) -> Iterator[ClientPart]:
        """Yield the source's parts, with all examples of the `test_clients` as their test parts.

        Raises:
            UsageError: there are test clients, and the data have their own test set.
        """
        for part in self:
            if self.test_clients and part.held_out:
                raise UsageError(
                    f"{option('test_clients')} cannot be used with data whose own splits define the test set: "
                    "leave it out"
                )
            yield replace(part, held_out=True) if part.client in self.test_clients else part
        # These notes are added last, because a reader replaces `notes` while it yields its parts.
        if tested := sorted(self.test_clients):
            self.notes = [*self.notes, f"Test clients, which do not train ({len(tested):,}): {listed(tested)}"]
        if self.test_reason:
            self.notes = [*self.notes, self.test_reason]

    def fit(self, task: Task, model: str | None = None) -> Task:
        """Return the task with the labels and weights of these data, and with the named `model` if one is given.

        The parts that are read afterwards have the format of the returned task.

        Args:
            task: The task that the data are for.
            model: The name of one of its models, if one was chosen.
        """
        task = task if model is None else task.with_model(model)
        task = task.changed(weighted=True) if self.weighted else task
        return task.with_labels(self.labels) if self.labels else task

    @abstractmethod
    def description(self) -> Mapping[str, Any]:
        """Return everything that determines the parts, as JSON.

        Files are described by their hashes, and a generator by its settings and its version.
        """

    @abstractmethod
    def __len__(self) -> int:
        """Return the number of parts."""

    @abstractmethod
    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts; a client has at most one training, one validation and one test part.

        Raises:
            DataFileInvalid: the content does not match the layout.
        """


def check_client_id(name: str, where: str) -> str:
    """Return `name` if it is a valid client id. `where` names the file or place for the error's message.

    Raises:
        DataFileInvalid: the name cannot be part of a storage key.
    """
    try:
        return checked_id(name, "the writer or client")
    except ValueError as error:
        raise DataFileInvalid(f"{where}: {error}") from error

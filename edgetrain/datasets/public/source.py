"""Present a public data set of arrays as a `ClientSource`, the interface through which labelled data are imported.

For `--dataset`, `from_options.py` calls `check_task`, loads the arrays (`loading.py`), and wraps them in one of the two
classes here. `PublicSource` is for data that have *owners*, such as hospitals, which become the clients.

A source yields *parts*. A `ClientPart` has a client's id, whether the examples are held out for testing, and their `x`
and `y`. A source's `description` identifies its content, and is stored with the imported data set.
"""

import hashlib
import math
from collections.abc import Iterator, Mapping
from typing import Any, ClassVar

from edgetrain.datasets.arrays.in_memory import hash_arrays
from edgetrain.datasets.public.files import PublicFiles
from edgetrain.datasets.public.loading import Dataset, Division
from edgetrain.datasets.sources import NO_CLIENT, ClientPart, ClientSource, checked_examples
from edgetrain.errors import UsageError
from edgetrain.tasks.base import Task


def check_task(task: Task, dataset: PublicFiles) -> None:
    """Refuse a task that cannot learn a data set. This needs none of its files.

    Raises:
        UsageError: it has another kind, other examples or other classes.
    """
    # Axes of length 1 do not count, and the task may take an example as one flat row.
    shape = tuple(length for length in dataset.shape if length > 1)
    task_shape = tuple(length for length in task.x.shape if length > 1)
    if task.kind != "classification":
        wrong = f"is for {task.kind}, but data set {dataset.name} is for classification"
    elif task_shape not in (shape, (math.prod(shape),)):
        one, other = (" x ".join(map(str, one)) for one in (task.x.shape, dataset.shape))
        wrong = f"takes examples of {one}, but data set {dataset.name} has {other}"
    elif len(task.labels) != len(dataset.labels):
        wrong = f"has {len(task.labels)} classes, but data set {dataset.name} has {len(dataset.labels)}"
    # Labels are matched by their numbers, so other names are fine. The same names in another order would be mixed up.
    elif set(task.labels) == set(dataset.labels) and task.labels != dataset.labels:
        wrong = f"has the classes in another order than data set {dataset.name} ({', '.join(dataset.labels)})"
    else:
        return
    raise UsageError(f"task {task.name} {wrong}: with a new name for the task, one that fits is generated")


class PublicSource(ClientSource):
    """A data set that has its own clients, each with its training and test examples."""

    kind: ClassVar[str] = "public"

    def __init__(self, task: Task, data: Dataset) -> None:
        self._task = task
        self._data = data

    def description(self) -> Mapping[str, Any]:
        """Return the data set's name, and the hash of all clients' examples."""
        total = hashlib.sha256()
        for client, arrays in (*self._data.clients.items(), *self._data.client_tests.items()):
            total.update(f"{client} {hash_arrays(arrays)}\n".encode())
        return {"kind": self.kind, "dataset": self._data.name, "sha256": total.hexdigest()}

    def __len__(self) -> int:
        """Return the number of parts: the clients' training and test parts."""
        return len(self._data.clients) + len(self._data.client_tests)

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield each client's training part, and its test part if it has one."""
        for client in self._data.clients:
            for held_out, parts in ((False, self._data.clients), (True, self._data.client_tests)):
                if client in parts:
                    where = f"data set {self._data.name}, client {client}"
                    yield ClientPart(
                        client, held_out, *checked_examples(self._task, where, *self._reshape(parts[client]))
                    )

    def _reshape(self, examples: tuple[Any, Any]) -> tuple[Any, Any]:
        """Return examples in the task's shape, which may be a flat row."""
        return examples[0].reshape(-1, *self._task.x.shape), examples[1]


class DividedSource(PublicSource):
    """A data set without owners: its training set is divided among clients, and its test set belongs to none."""

    has_common_test: ClassVar[bool] = True

    def __init__(self, task: Task, data: Dataset, division: Division) -> None:
        super().__init__(task, data)
        self._division = division

    def description(self) -> Mapping[str, Any]:
        """Return also the division, and the hash of the test set."""
        clients, alpha = self._division.values
        return {
            **super().description(),
            "clients": clients,
            "alpha": alpha,
            "test_sha256": hash_arrays(self._data.test),
        }

    def __len__(self) -> int:
        """Return the number of parts: one for each client, and the common test set."""
        return super().__len__() + 1

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the clients' training parts, and then the common test set."""
        yield from super().__iter__()
        where = f"data set {self._data.name}, test set"
        yield ClientPart(NO_CLIENT, True, *checked_examples(self._task, where, *self._reshape(self._data.test)))

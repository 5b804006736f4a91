"""`edgetrain.datasets.load`: a public data set as arrays by client.

`load` is the public function. `--dataset` reaches the same `fetch_and_read` through `from_options.py`, so both give the
same examples.

Some data sets have *owners*, such as hospitals, and each owner becomes a client. Any other is divided among made-up
clients, whose shares of each class are drawn from a Dirichlet distribution (`Division`). A `Pair` is the arrays
`(x, y)`. The *pinned* files are those whose checksums `files.py` lists.

The docstrings of `Dataset` and `load` are published in docs/reference/python.md.
"""

import sys
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field
from numbers import Integral, Real
from pathlib import Path

import numpy as np

from edgetrain.datasets.owners import format_client_id
from edgetrain.datasets.public.catalogue import VARIABLE, format_credit, public_dataset, users_copy
from edgetrain.datasets.public.download import Counting, Progress, fetch_files
from edgetrain.datasets.public.files import PublicFiles
from edgetrain.datasets.public.readers import Owned, Pair
from edgetrain.errors import DatasetUnavailable, UsageError
from edgetrain.tasks.partition import ALPHA, CLIENTS, dirichlet


@dataclass(frozen=True, eq=False)
class Dataset:
    """A public data set, divided among clients.

    Attributes:
        name: Its name for `load` and `--dataset`.
        clients: Each client's training examples `(x, y)`, by its name. `y` has the numbers of classes.
        test: The test set `(x, y)`.
        client_tests: Each client's part of the test set, if the data have their own clients.
        labels: The names of the classes.
        credit: Its authors, its address and its licence.
    """

    name: str
    clients: dict[str, Pair] = field(repr=False)
    test: Pair = field(repr=False)
    client_tests: dict[str, Pair] = field(repr=False)
    labels: tuple[str, ...]
    credit: str


def load(
    name: str, *, clients: int | None = None, alpha: float | None = None, seed: int = 0, progress: bool = True
) -> Dataset:
    """Return a public data set, with the examples that `--dataset NAME` imports (docs/datasets.md).

    It is downloaded once, or read from the folder in `EDGETRAIN_DATASETS`. Images have pixels from 0 to 255.

    Args:
        name: `mnist`, `fashion-mnist`, `cifar10`, `heart` or `shakespeare`.
        clients: The number of clients, for data that have none of their own. Default: 20.
            With 1, the training set keeps its order.
        alpha: For the same data: Dirichlet's alpha; small values give each client few classes. Default: 0.3.
        seed: The seed of this division.
        progress: Whether the credit and each download are shown on standard error.

    Raises:
        UsageError: An argument is invalid.
        DatasetUnavailable: The files cannot be downloaded, or differ from the pinned ones.
    """
    dataset = public_dataset(str(name))
    if not isinstance(dataset, PublicFiles):
        raise UsageError(
            f"{name} has photographs with boxes, not arrays: "
            f'expected data=edgetrain.DataOptions(dataset="{name}") in `simulate` '
            "or `import_data`"
        )

    def note(text: str) -> None:
        if progress:
            sys.stderr.write(f"{text}\n")

    # This takes the place of a progress bar: it prints the title once, and ignores the progress.
    def announce_step(title: str) -> AbstractContextManager[Progress]:
        note(title)
        return nullcontext(lambda _done, _total: None)

    return fetch_and_read(dataset, Division(clients, alpha, seed), note, announce_step)


@dataclass(frozen=True)
class Division:
    """Settings that divide data without owners among clients. A setting that is None has its default.

    `alpha` is the parameter of the Dirichlet distribution: small values give each client few classes.
    """

    clients: int | None
    alpha: float | None
    seed: int

    def check(self, dataset: PublicFiles) -> None:
        """Refuse values that are invalid, or have no effect on this data set."""
        for name, value in (("clients", self.clients), ("alpha", self.alpha)):
            if value is not None and dataset.owners:
                raise UsageError(
                    f"{name} cannot be chosen for data set {dataset.name}, "
                    f"whose clients are its {dataset.owners}: leave it out"
                )
        for name, value in (("clients", self.clients or 0), ("seed", self.seed)):
            if not isinstance(value, Integral) or value < 0:
                raise UsageError(f"{name} is {value!r}: expected a whole number")
        if self.alpha is not None and not (isinstance(self.alpha, Real) and self.alpha > 0):
            raise UsageError(f"alpha is {self.alpha!r}: expected a positive number")

    @property
    def values(self) -> tuple[int, float]:
        """Return the number of clients and alpha, with the defaults filled in."""
        return CLIENTS if self.clients is None else int(self.clients), float(self.alpha or ALPHA)


def fetch_and_read(
    dataset: PublicFiles, division: Division, note: Callable[[str], None], counting: Counting
) -> Dataset:
    """Show the credit, get the files, and read them. See `load` for the errors.

    `note` shows a line of text, and `counting` opens a progress bar for a download.
    """
    division.check(dataset)
    note(format_credit(dataset))
    read = dataset.read(_files(dataset, counting))
    if isinstance(read, Owned):
        # Each owner has its own test examples, and the common test set joins them all.
        clients = dict(sorted(read.train.items()))
        tests = dict(sorted(read.test.items()))
        xs, ys = zip(*tests.values(), strict=True)
        test = np.concatenate(xs), np.concatenate(ys)
    else:
        x, y = read.train
        test = read.test
        tests = {}
        # `parts` has, for each client, the positions of its examples.
        try:
            parts = dirichlet(y, *division.values, division.seed)
        except ValueError as error:
            raise UsageError(str(error)) from error
        clients = {format_client_id(number): (x[rows], y[rows]) for number, rows in enumerate(parts)}
    return Dataset(dataset.name, clients, test, tests, dataset.labels, format_credit(dataset))


def _files(dataset: PublicFiles, counting: Counting) -> list[Path]:
    """Return the pinned files, from the user's folder or from the cache."""
    copy = users_copy(dataset)
    if copy is None:
        return fetch_files(dataset, counting)
    files = []
    for name in dataset.digests:
        file = dataset.find_pinned(copy, name)
        if file is None:
            what = "does not match its checksum" if (copy / name).exists() else "is missing"
            raise DatasetUnavailable(f"{copy / name} {what}: unset {VARIABLE} to download it, or {dataset.remedy()}")
        files.append(file)
    return files

"""The clients of a simulation whose trainer has its own `read`, with one folder each.

The data stay where they are. In their place, the data set has the calls of `read` and the numbers of the items that are
held out (docs/own_trainer.md#read-your-own-files).

A *trainer* is a task's own training code, and its `read` turns a folder into an object of any kind. An `OwnData` refers
to such an object: it has the arguments of `read`, the object's length, and the positions of the items that are meant.
Its JSON, from `encoded`, is stored where other data sets have a client's examples. `Remarks` collects notes for the
user, each with the names that it concerns.
"""

import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar, Final

from edgetrain import __version__, keys
from edgetrain.common.text.folders import HIDDEN, METADATA
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import ClientData, DataIndex, SiteData
from edgetrain.datasets.holdout.train_test_split import StableHoldOut
from edgetrain.datasets.one_client import ClientExamples
from edgetrain.datasets.own_reading import read_own
from edgetrain.datasets.owners import client_ids
from edgetrain.datasets.splits import SPLIT_NAMES, Split
from edgetrain.errors import DataFileInvalid, ProgramInvalid, TaskInvalid, UsageError
from edgetrain.importing.dataset_ids import compute_dataset_id
from edgetrain.importing.task_data import compute_sha256, store_index, store_part, store_test
from edgetrain.models.runtime.own_data import Inputs, OwnData, Reader
from edgetrain.models.runtime.programs import SelfTrainingProgram
from edgetrain.models.runtime.trainers.program import TrainerProgram
from edgetrain.storage.base import ObjectStore
from edgetrain.tasks.compiler.built_programs import BuiltProgram

RIGHT_FOLDERS: Final = 'a folder with one subfolder for each client (--data DIR), or data={"north": folder, ...}'
#: The name with which `read` is called for a common test set.
TESTER: Final = "test"


@dataclass(frozen=True)
class ClientFolders:
    """The folders of a simulation's data.

    Attributes:
        clients: Each client's folder, by its id.
        test: The folder of a common test set, if there is one.
        test_share: The share of each client's examples to hold out, or None unless the user has chosen it.
        notes: Sentences for the user, for example on entries that were left out.
    """

    #: The name of this kind of source in the data set's index.
    kind: ClassVar[str] = "the clients' own"

    clients: Mapping[str, Path]
    test: Path | None
    test_share: float | None
    notes: tuple[str, ...]

    @property
    def hold_out(self) -> StableHoldOut:
        """Return the rule that chooses each client's test examples. It is the one that a site or a device uses.

        With a common test set, clients hold out nothing by default.
        """
        usual = SiteData().test_share if self.test is None else 0
        return StableHoldOut(usual if self.test_share is None else self.test_share)


def client_folders(data: Any, test: Any, test_share: float | None) -> ClientFolders:
    """Return the folders that the arguments of `simulate` name. Nothing in them is read.

    `data` is a folder with a subfolder for each client, or a mapping from clients' names to folders. `test` is a folder
    or None.

    Raises:
        UsageError: one is not a folder, or there are no clients.
        DataFileInvalid: a folder cannot be listed, or two names give the same id.
    """
    remarks = Remarks()
    test_folder = None if test is None else _folder("test", test, "the folder of a common test set")
    if isinstance(data, Mapping):
        named = {str(name): _folder(f"client {name}", path, "the client's folder") for name, path in data.items()}
        if not named or len(named) < len(data):
            raise UsageError(f"data has {'a name twice' if named else 'no clients'}: expected {RIGHT_FOLDERS}")
    else:
        named = _subfolders(_folder("data", data, RIGHT_FOLDERS), test_folder, remarks)
    ids = client_ids(named, remarks)
    clients = dict(sorted((ids[name], folder) for name, folder in named.items()))
    return ClientFolders(clients, test_folder, test_share, tuple(remarks.sentences()))


def _folder(what: str, given: Any, expected: str) -> Path:
    if not isinstance(given, str | os.PathLike):
        shown = "missing" if given is None else f"a {type(given).__name__}"
        raise UsageError(f"{what} is {shown}, but the trainer has its own `read`: expected {expected}")
    folder = from_home(Path(given))
    if not os.fspath(given) or not folder.is_dir():
        raise UsageError(f"{what} is {os.fspath(given)!r}, which is not a folder: expected {expected}")
    return folder


def _subfolders(root: Path, test: Path | None, remarks: Remarks) -> dict[str, Path]:
    """Return the clients' folders by their names, and name all else in the remarks."""
    folders = {}
    try:
        for path in sorted(root.iterdir()):
            if not path.is_dir() or path.name.startswith(HIDDEN) or path.name in METADATA:
                remarks.name("Left out, because it is not a client's folder", path.name)
            elif test is not None and path.samefile(test):
                remarks.name("Not a client, because it is the test set", path.name)
            else:
                folders[path.name] = path
    except OSError as error:
        raise DataFileInvalid(f"{error.filename or root} cannot be read: {error.strerror or error}") from error
    if not folders:
        raise UsageError(f"{root} has no subfolders of clients: expected {RIGHT_FOLDERS}")
    # Subfolders such as `train` and `test` show that `root` is one data set, and not a folder of clients.
    splits = {SPLIT_NAMES.get(name.lower()) for name in folders}
    if Split.TRAINING in splits and len(splits - {None}) > 1:
        names = " and ".join(name for name in folders if name.lower() in SPLIT_NAMES)
        raise UsageError(
            f"{root} has the subfolders {names}, which are splits and not clients: expected {RIGHT_FOLDERS}. "
            "Each client's folder may have such splits"
        )
    return folders


def store_folders(
    data: ObjectStore, built: BuiltProgram, folders: ClientFolders, progress: Callable[[int, int], None] | None
) -> DataIndex:
    """Call the trainer's `read` for each folder to count its examples, and store the index.

    `data` is the store for data sets. `progress` gets the number of clients that were read, and the number of all.

    Raises:
        TaskInvalid: the trainer cannot be imported from what clients get.
        DataFileInvalid: `read` fails, or no client has examples.
        UsageError: the share of the test set is invalid, or cannot be applied.
    """
    task = built.spec.task
    program = _load_trainer_program(built)
    remarks = Remarks()
    examples = _read_clients(program, folders, remarks, progress)
    common_test = None if folders.test is None else _read_test(program, folders.test, examples, remarks).encoded()
    training = _not_empty({client: one.x for client, one in examples.items()})
    testing = _not_empty({client: one.test_x for client, one in examples.items()})
    # The id covers the settings in `source` and the stored references, but not the content of the clients' files.
    source: dict[str, Any] = {"kind": folders.kind}
    if folders.test_share is not None:
        source["hold_out"] = {"share": folders.test_share}
    if common_test is not None:
        source["test_sha256"] = compute_sha256(common_test)
    digests = [compute_sha256(part.encoded()) for part in (*training.values(), *testing.values())]
    dataset_id = compute_dataset_id(task, source, digests)

    # A trainer that counts its own examples has a placeholder of length 1 for each client, which `is_counted` marks.
    def store_parts(key_of: Callable[[str, str, str], str], parts: Mapping[str, OwnData]) -> tuple[ClientData, ...]:
        return tuple(
            store_part(data, key_of(task, dataset_id, client), client, part.encoded(), len(part)).model_copy(
                update={"is_counted": not built.spec.counts_own_data}
            )
            for client, part in parts.items()
        )

    clients = store_parts(keys.client_data, training)
    tests = store_parts(keys.client_test_data, testing)
    if common_test is None:
        _remark_on_tests(clients, tests, remarks)
    index = DataIndex(
        task=task,
        dataset_id=dataset_id,
        clients=clients,
        client_tests=tests,
        # Without a common test set, this required field gets an empty placeholder.
        test=DataIndex.without_data(task).test
        if common_test is None
        else store_test(data, task, dataset_id, common_test),
        test_examples=sum(one.num_examples for one in tests)
        if common_test is None
        else len(OwnData.decoded(common_test)),
        source={**source, "imported_with": __version__},
        notes=(*folders.notes, *remarks.sentences()),
    )
    return store_index(data, index)


def _not_empty(parts: Mapping[str, Inputs]) -> dict[str, OwnData]:
    return {client: part for client, part in parts.items() if isinstance(part, OwnData) and len(part)}


def _load_trainer_program(built: BuiltProgram) -> SelfTrainingProgram:
    assert built.spec.trainer is not None  # noqa: S101
    try:
        return TrainerProgram(built.files[keys.TRAINER_FILE], built.spec, built.spec.trainer, built.delivery)
    except ProgramInvalid as error:
        # The program was built from the user's own task, so the fault is in that task's file.
        raise TaskInvalid(str(error)) from error


def _read_clients(
    program: SelfTrainingProgram, folders: ClientFolders, remarks: Remarks, progress: Callable[[int, int], None] | None
) -> dict[str, ClientExamples]:
    """Return the examples of the clients that have any to train on."""
    by_client = {}
    total = len(folders.clients)
    # If the user has chosen a share, `read_own` raises an error when it cannot apply it.
    has_share = folders.test_share is not None
    for number, (client, folder) in enumerate(folders.clients.items()):
        reader = Reader(client, number, total)
        examples = read_own(program, folder, reader, folders.hold_out, has_share=has_share, may_be_empty=True)
        for note in examples.notes:
            # Without its folder, a note is the same for all clients, and becomes one remark that lists them.
            remarks.add(note.replace(str(folder), "CLIENT").removesuffix(".") + ". Clients", client)
        if len(examples.x):
            by_client[client] = examples
        else:
            remarks.add("Clients for which read returns no examples to train on, left out", client)
        if progress is not None:
            progress(number + 1, total)
    if not by_client:
        first = next(iter(folders.clients.values()))
        raise DataFileInvalid(
            f"the trainer's read returns no examples for any client's folder, such as {first}: expected {RIGHT_FOLDERS}"
        )
    return by_client


def _read_test(
    program: SelfTrainingProgram, folder: Path, examples: Mapping[str, ClientExamples], remarks: Remarks
) -> OwnData:
    """Return the common test set, and name the clients that may train on it."""
    # `program.read` takes a folder for each split, and returns an `OwnData` for each.
    (test,) = program.read({"test": folder}, Reader(TESTER))
    if not len(test):
        raise DataFileInvalid(
            f"the trainer's read returns no examples for the test set {folder}: expected at least one"
        )
    tested = folder.resolve()
    for client, one in examples.items():
        # A `read` that takes `split` divides a folder itself, so sharing the folder is no sign of an overlap.
        if isinstance(one.x, OwnData) and not program.reads_splits:
            trained = one.x.reading.folder.resolve()
            if trained.is_relative_to(tested) or tested.is_relative_to(trained):
                remarks.add("The metrics may be too good, because the test set overlaps the folders of clients", client)
    return test


def _remark_on_tests(clients: tuple[ClientData, ...], tests: tuple[ClientData, ...], remarks: Remarks) -> None:
    if not tests:
        remarks.state(
            "There are no metrics, because no client holds out any examples: "
            f"expected more of them, a larger {option('test_share')}, or a common test set ({option('test', 'DIR')})"
        )
        return
    for client in sorted({one.client for one in clients} - {one.client for one in tests}):
        remarks.add("Clients without a test set, which have no part in the metrics", client)

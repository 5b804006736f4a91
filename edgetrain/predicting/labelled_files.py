"""Read the labelled files on which `sdk/models/evaluating.py` measures a version.

They are encoded as the version's training data were, by its `task.json` (the *spec*), and the readers find their
sources as for an import. If versions with different classes are compared, the examples are labelled by a merged spec.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from os import PathLike
from typing import Final

import numpy as np

from edgetrain.arguments.argument_types import LabelledLike
from edgetrain.arguments.arrays import name_parts
from edgetrain.arguments.data_options import check_frame_options, merge_options
from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_groups import MEASURING
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.contracts import SOURCES, TaskSpec
from edgetrain.datasets.formats import check_kind_options
from edgetrain.datasets.from_options import open_named_data
from edgetrain.datasets.holdout.neighbours import are_clients_sources
from edgetrain.datasets.holdout.new_sources import select_examples
from edgetrain.datasets.holdout.sources import NO_SOURCES
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.one_client import make_reader_task
from edgetrain.datasets.opening import Folder, FolderOptions, load_source_module, open_folder
from edgetrain.datasets.options import detect_format
from edgetrain.datasets.own_reading import read_own
from edgetrain.datasets.sources import ClientPart
from edgetrain.datasets.tables.frames import is_frame
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.registry import list_formats
from edgetrain.inputs.tables.group_rows import GroupedRows, group_cells
from edgetrain.inputs.tables.grouping import parse_grouping
from edgetrain.inputs.tables.matching import match_names
from edgetrain.inputs.tables.spec import TABLES
from edgetrain.models.runtime.own_data import Inputs, Reader, as_array
from edgetrain.models.runtime.programs import SelfTrainingProgram
from edgetrain.models.runtime.stored_examples import FILE_CLIENTS, name_beside, require_weight
from edgetrain.predicting.trained_examples import TrainedExamples
from edgetrain.tasks.base import Task

#: The client to whom all files belong.
OWNER: Final = "local"
#: A test share of 0, so that the readers split no test set off the files.
NO_HOLD_OUT: Final = HoldOut(0, 0)


@dataclass(frozen=True)
class LabelledExamples:
    """The examples of some files.

    Attributes:
        spec: by whose classes they are numbered.
        x: their inputs.
        y: their labels by name, with any weights and sources.
        notes: what the reader has remarked.
        owners: each example's client, if there are several.
        clients: the number of each example's client, if whole clients are the sources.
        groups: each example's subgroup, if these are wanted.
    """

    spec: TaskSpec
    x: Inputs
    y: Mapping[str, Array]
    notes: Sequence[str]
    owners: Sequence[str] = ()
    clients: Sequence[int] = ()
    groups: GroupedRows | None = None

    @property
    def labels(self) -> Array:
        """Return the array of labels."""
        return self.y[self.spec.y[0].name]


def read_labelled(
    own: TaskSpec,
    related: Sequence[TaskSpec],
    data: LabelledLike,
    trained: TrainedExamples,
    *,
    is_for_new_clients: bool,
    by: str | None = None,
) -> LabelledExamples:
    """Read the examples for the version `own`, with the classes of all `related` versions that are compared.

    `is_for_new_clients` is whether the version was tested on whole clients. Those of the files are then the sources.
    `by` names the column of the subgroups.
    """
    # Only versions that answer in the same form can share labels. One whose trainer reads its own data is left out.
    alike = (one for one in (*related, own) if (one.kind, one.steps) == (own.kind, own.steps))
    first, *others = [one for one in alike if not one.reads_own_data]
    spec = _merge_labels(own, first, others)
    folder = _open(data, make_reader_task(spec))
    folder = folder if by is None else _keep_column(folder, spec, parse_grouping(by)[0])
    parts, notes, owners = _read_parts(spec, folder, trained)
    x = np.concatenate([part.x[:] for part in parts])
    spec, labels = _drop_absent_classes(spec, np.concatenate([part.y for part in parts]), len(first.labels))
    beside = [name_beside(part.sample_weight, part.sources) for part in parts]
    y = {spec.y[0].name: labels} | {name: np.concatenate([one[name] for one in beside]) for name in beside[0]}
    require_weight(y)
    if spec.kind == "survival" and np.signbit(labels).all():
        raise DataFileInvalid(f"no row to measure in {folder.path} has the event: expected some, to compare pairs")
    examples = LabelledExamples(spec, x, y, notes, owners)
    if by is not None:
        column, cuts = parse_grouping(by)
        cells = np.concatenate([part.group_cells for part in parts if part.group_cells is not None])
        examples = replace(examples, groups=group_cells(column, cells, cuts))
    option = folder.options.hold_out.sources
    if not owners or option == NO_SOURCES:
        return examples
    numbers = np.unique(owners, return_inverse=True)[1]
    if option is None and (is_for_new_clients or _are_sources(examples, numbers)):
        return replace(examples, clients=numbers.tolist())
    return replace(examples, y={**y, FILE_CLIENTS: numbers})


def _keep_column(folder: Folder, spec: TaskSpec, column: str) -> Folder:
    """Return the folder with options by which each example keeps its cell in a column."""
    task = make_reader_task(spec)
    if folder.choose_kind(task) is not TABLES:
        raise UsageError(
            f"{option('by')} needs examples that are rows of a table, which those of task {spec.task} are not: "
            "measure each group's files by themselves"
        )
    options = replace(folder.options, tables=replace(folder.options.tables, group_column=column))
    return Folder(folder.path, options, folder.frames)


def _are_sources(examples: LabelledExamples, clients: Array) -> bool:
    """Return whether the files' clients are the examples' sources, although the version is meant for known clients."""
    if examples.spec.kind == "detection":
        return SOURCES not in examples.y
    x = as_array(examples.x)
    by_client = np.split(np.argsort(clients, kind="stable"), np.bincount(clients).cumsum()[:-1])
    return are_clients_sources([(x[rows], examples.labels[rows]) for rows in by_client])


def read_own_data(program: SelfTrainingProgram, data: LabelledLike) -> LabelledExamples:
    """Return the examples that a trainer's `read` finds in a folder."""
    spec = program.spec
    if not isinstance(data, str | PathLike):
        raise UsageError(f"task {spec.task} reads its own data: expected {option('data')} with the folder for its read")
    examples = read_own(program, from_home(data), Reader(OWNER), NO_HOLD_OUT, may_be_empty=True)
    tested = examples.test_x if len(examples.test_x) else examples.x
    if not len(tested):
        raise DataFileInvalid(f"the trainer's read returns no examples for {data}: expected at least one")
    notes = [*examples.notes]
    if tested is not examples.x and len(examples.x) > 0:
        notes.append(_name_unused(len(examples.x)))
    return LabelledExamples(spec, tested, {}, notes)


def _read_parts(
    spec: TaskSpec, folder: Folder, trained: TrainedExamples
) -> tuple[list[ClientPart], list[str], list[str]]:
    """Return the parts of one split, the reader's notes, and each example's client if there are several.

    The split is the test part if the files have one, or else their validation part, or else all. What is `trained`
    is left out.
    """
    # The readers need a task, so `make_reader_task` builds one without a model from the spec. With a `validation_share`
    # of 0, they set none of a detector's images aside.
    with _explain_new_classes(folder, make_reader_task(spec)):
        source = folder.source(make_reader_task(spec).changed(validation_share=0.0))
        parts = [part for part in source if len(part.y)]
    if not parts:
        raise DataFileInvalid(
            ". ".join([f"{folder.path} has no labelled examples: expected at least one", *source.notes])
        )
    splits = {part.split for part in parts}
    chosen = next(split for split in ("test", "validation", "train") if split in splits)
    unused = sum(len(part.y) for part in parts if part.split != chosen)
    read = [part for part in parts if part.split == chosen]
    # All files were read as one owner's. `origins` has the runs of rows with the clients that an import would give them
    # to.
    names, counts = zip(*(source.origins.get(chosen) or [(part.client, len(part.y)) for part in read]), strict=True)
    is_new = trained.select_new(read)
    clients = np.repeat(np.array(names, object), counts)[is_new].tolist() if len({*names}) > 1 else []
    read = [
        *map(
            select_examples,
            read,
            np.split(is_new, np.cumsum([len(part.y) for part in read[:-1]], dtype=int)),
            strict=True,
        )
    ]
    notes = [*source.notes]
    if unused:
        notes.append(_name_unused(unused))
    return read, notes, clients


def _merge_labels(own: TaskSpec, first: TaskSpec, others: Sequence[TaskSpec]) -> TaskSpec:
    """Return the spec by which examples are read for a comparison.

    It has the inputs of the measured version (`own`), and the labels and metrics of the `first` version. Further
    classes of the `others` follow these labels.
    """
    labels = first.labels
    for other in others if own.kind in ("classification", "detection") else ():
        labels += match_names(labels, other.labels).added
    own = own.with_input(label_column=first.input_spec.label_column or own.input_spec.label_column)
    own = own.with_input(event_column=first.input_spec.event_column, event_codes=first.input_spec.event_codes)
    # `own_metrics` are functions of a task. If either version has some, the measured one keeps its list of metrics.
    metrics = own.metrics if own.own_metrics or first.own_metrics else first.metrics
    return own.model_copy(update={"labels": labels, "y": first.y, "metrics": metrics})


def _drop_absent_classes(spec: TaskSpec, y: Array, fixed: int) -> tuple[TaskSpec, Array]:
    """Remove the classes without examples, except for the first `fixed` ones, and renumber the labels."""
    if len(spec.labels) == fixed:
        return spec, y
    y = y.copy()
    # A detector's labels are [images, objects, numbers], with the class first. `numbers` is a view, so assigning to it
    # changes `y`. `further` has the old numbers of the further classes that occur, and `places` the rank of each label
    # among them.
    numbers = y[..., 0] if spec.kind == "detection" else y
    further, places = np.unique(numbers[numbers >= fixed], return_inverse=True)
    numbers[numbers >= fixed] = fixed + places
    return spec.model_copy(update={"labels": (*spec.labels[:fixed], *(spec.labels[int(at)] for at in further))}), y


@contextmanager
def _explain_new_classes(folder: Folder, task: Task) -> Iterator[None]:
    """If the block refuses data with classes that the model lacks, add all of these and the remedy."""
    try:
        yield
    except DataFileInvalid as error:
        with suppress(UsageError):  # the first refusal is raised below
            if classes := load_source_module(folder.choose_kind(task)).find_growth(task, folder).classes:
                error.args = (
                    f"{error}. The model does not know {listed([*classes])}: leave out those examples; "
                    "or add them to the task with `edgetrain tasks update`, and train again",
                )
        raise


def _name_unused(examples: int) -> str:
    return f"The data have their own test part, so their {examples:,} other examples are left out"


def _open(data: LabelledLike, task: Task) -> Folder:
    """Open files or DataFrames so that nothing is held out of them.

    `validates=False` draws no validation images, and `trains=False` adds no altered copies of examples.
    """
    if isinstance(data, str | PathLike):
        return open_folder(
            from_home(data), FolderOptions(owner=OWNER, hold_out=NO_HOLD_OUT, validates=False, trains=False)
        )
    in_memory, options = merge_options(data, {})
    if unused := [name for name in options.given() if name not in (*list_formats(), "files", *MEASURING)]:
        raise UsageError(
            f"{option(unused[0])} is for an import: leave it out, since all examples are measured together"
        )
    frames = name_parts(in_memory)
    if in_memory is not None:
        if not frames or not all(map(is_frame, frames.values())):
            raise UsageError(f"data is {type(in_memory).__name__}: expected files, or DataFrames with the labels")
        check_frame_options(options)
    options = detect_format(options, lambda: task)
    # Files in the format LEAF name their clients themselves.
    folder = open_named_data(options, owner=OWNER if options.leaf is None else None, task=task, frames=frames)
    check_kind_options(options, folder.choose_kind(task), "csv" if frames else str(options.source()), task)
    measuring = replace(
        folder.options, hold_out=replace(NO_HOLD_OUT, sources=options.sources), validates=False, trains=False
    )
    return Folder(folder.path, measuring, folder.frames)

"""Check that a task's imported data and its training program match.

Data are encoded when they are imported, and the program is compiled when the task is built. If the task changes in
between, they disagree about labels, shapes or columns. The messages say how, and give the command that imports the data
again.

`check_belong` raises the error, for the checks of a new run and for changes of a task. `difference` only compares, for
code that looks for a program which fits the data.

A `DataIndex` describes an imported data set. Its `encoding` records the labels, shapes and columns for which the
examples were stored, and its `source` how they were imported. `trained` is a task or a program's description
(`TaskSpec`). Its `x` has the shape of an example, and its `y` those of the labels.
"""

import hashlib
import json
import shlex
from collections.abc import Mapping, Sequence
from typing import Any, Final

from edgetrain.contracts import AT_SITES, DataIndex, TaskSpec, TensorSpec
from edgetrain.contracts.columns import without_notations
from edgetrain.contracts.tasks import NO_INPUT
from edgetrain.errors import TaskChanged
from edgetrain.inputs.declarations import TaskLike, compare_encodings, describe_encoding
from edgetrain.inputs.registry import list_formats

#: Number of labels that a message lists. Of more labels, it shows only the first that differs.
MAX_LABELS: Final = 10
#: The entry of a data set's source with the options of its import, with placeholders for paths.
IMPORT_OPTIONS: Final = "options"


def check_belong(index: DataIndex, trained: TaskLike, whose: str, task: str) -> None:
    """Check that a data set was stored for the labels and shapes of `trained`.

    Fields that the data set does not have are not compared.

    Args:
        index: The data set.
        trained: The task, or the description of its program.
        whose: How the message names `trained`, such as the task's file.
        task: The task's name or file, for the import command in the message.

    Raises:
        TaskChanged: they differ. The message has both values, and the command that fixes it.
    """
    differing = difference(index, trained)
    # `NO_INPUT` marks a task whose trainer reads its own data, so no new import could make them match.
    if differing is not None and trained.x == NO_INPUT:
        raise TaskChanged(
            f"task {index.task!r} has imported data, and {whose} now reads its own with `read`: "
            "give it another name, as in "
            f'name = "{index.task}_2"'
        )
    if differing is not None:
        stored, wanted = differing
        by_file = "" if task.endswith(".py") else " (for a task of your own, give its file)"
        # A detector's model decides the size of its images. If that differs, the command has to name the model.
        is_resized = index.encoding is not None and index.encoding.x.shape != trained.x.shape
        model = (
            f" --model {trained.model}"
            if isinstance(trained, TaskSpec) and trained.kind == "detection" and is_resized
            else ""
        )
        raise TaskChanged(
            f"the data of task {index.task!r} were imported for {stored}, and {whose} has {wanted}: "
            f"import them again with `{import_command(task, index.source)}{model}`{by_file}"
        )


def other_model(version: int, base: str, current: str, index: DataIndex) -> str:
    """Return the message for a detector's base version that has another model (`base`) than the task (`current`)."""
    # If the data are at sites, there is nothing to import, and building the task changes its model.
    has_data = index.dataset_id != AT_SITES
    command = import_command(index.task, index.source) if has_data else f"edgetrain tasks build {index.task}"
    return (
        f"base_version is {version}, a version of model {base}, and the task's current model is {current}: leave out "
        f"base_version to train {current} from the start, or return to {base} with `{command} --model {base}`"
    )


def difference(index: DataIndex, trained: TaskLike) -> tuple[str, str] | None:
    """Return the first difference in words, as (what the data have, what the program has); or None if they match."""
    labels = index.labels if index.encoding is None else index.encoding.labels
    if labels and trained.labels and labels != trained.labels:
        return _labels(labels, trained.labels)
    if index.encoding is None:
        return None
    pairs = [("examples", (index.encoding.x,), (trained.x,)), ("labels", index.encoding.y, trained.y)]
    for what, stored, wanted in pairs:
        if _shapes(stored) != _shapes(wanted):
            return f"{what} of {_shapes(stored)}", f"{what} of {_shapes(wanted)}"
    # `columns` is a checksum, or None if the import has recorded none.
    if index.encoding.columns not in (None, columns_sha256(trained)):
        return "one encoding of the columns", "another"
    # The last comparison is that of the settings of the kind of input, such as the length of a window.
    return compare_encodings(index.encoding.input_settings, describe_encoding(trained))


def columns_sha256(trained: TaskLike) -> str | None:
    """Return the checksum of a task's encoding of table columns, or None if it has none.

    It leaves out how cells are written and which columns are ignored, so a change of those needs no new import.
    """
    columns = without_notations(trained.input_spec.columns)
    return None if not columns else hashlib.sha256(json.dumps(columns, sort_keys=True).encode()).hexdigest()


def import_command(task: str, source: Mapping[str, Any]) -> str:
    """Return the command that imports data again in the way that their `source` (`DataIndex.source`) records.

    If the source has no `IMPORT_OPTIONS`, the options are reconstructed from its other entries. `DIR` and `FILE` stand
    for the user's paths.
    """
    # A source's `kind` is the name of its file format, unless the format is `stored_as` another.
    by_kind = {data_format.stored_as or name: f"--{name} DIR" for name, data_format in list_formats().items()}
    options = by_kind.get(source.get("kind", ""), "")
    if IMPORT_OPTIONS in source:
        options = shlex.join(source[IMPORT_OPTIONS])
    elif "split" in source or source.get("kind") == "public":
        # These are a task's built-in data or a public data set, which the import has divided among clients.
        names = ("dataset", "clients", "alpha", "seed")
        options = " ".join(f"--{name} {source[name]}" for name in names if name in source)
    elif "client_column" in source or (source.get("kind") == "csv" and "clients" in source):
        name = "client_column" if "client_column" in source else "clients"
        options = f"--csv FILE --{name.replace('_', '-')} {shlex.quote(str(source[name]))}"
    elif "dataset" in source:
        options = f"--dataset {source['dataset']}"
    elif source.get("kind") == "coco" and not source.get("own_splits"):
        options = "--coco FILE --images DIR"
    elif source.get("kind") == "generated":
        writers = source.get("writers")
        options = f"--generate {source.get('scenes', 'N')}" if writers is None else f"--generate-writers {writers}"
    return f"edgetrain data import --task {shlex.quote(task)} {options}".rstrip()


def _labels(stored: Sequence[str], wanted: Sequence[str]) -> tuple[str, str]:
    """Describe two lists of labels that differ, briefly: the data's first, and then the program's."""
    if max(len(stored), len(wanted)) <= MAX_LABELS:
        return f"the labels {', '.join(stored)}", ", ".join(wanted)
    if len(stored) != len(wanted):
        return f"{len(stored)} labels", str(len(wanted))
    number = next(number for number, pair in enumerate(zip(stored, wanted, strict=True)) if pair[0] != pair[1])
    return f"labels of which number {number} is {stored[number]}", wanted[number]


def _shapes(tensors: Sequence[TensorSpec]) -> str:
    """Return the shapes in words: `28 x 28 x 1`, or `one number` for a scalar. `difference` compares these texts."""
    return ", ".join(" x ".join(map(str, tensor.shape)) or "one number" for tensor in tensors)

"""Find labelled examples in two forms, to compare a trainer with its exported `model.onnx`.

The trainer gets examples as in training. The graph gets them as requests, such as image files or sentences, so that a
mistake in its own preprocessing shows. That is easy if Edgetrain has read the data. If the trainer's `read` has, its
items have to be matched with files by their number, and by the names of their folders or a table's labels.

A *trainer* is a user's own training code. Its optional function `read` loads the data in place of Edgetrain's readers,
and an *item* is one example that it returns.
"""

import math
from collections import Counter
from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.folders import files_below
from edgetrain.common.text.names import plain
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.datasets.splits import SPLIT_NAMES, Split
from edgetrain.errors import DataInvalid, TaskInvalid
from edgetrain.inputs import encoders
from edgetrain.inputs.images.examples import is_image_file
from edgetrain.inputs.tables.reading import Reading, read_table
from edgetrain.inputs.tables.table_files import select_tables
from edgetrain.inputs.tables.values import read_texts
from edgetrain.models.inference.reading import parse_instances
from edgetrain.models.runtime.own_data import Inputs, OwnData
from edgetrain.models.runtime.stored_examples import BESIDE
from edgetrain.models.runtime.trainers.program import TrainerProgram

#: `x`, and the arrays of `y` by name.
Examples = tuple[Inputs, Mapping[str, Array]]
#: For each example, a request's input and its label, both as a batch of one.
Requests = Generator[tuple[encoders.Inputs, Array]]
#: A request's input with one example, and the number of its class.
Labelled = tuple[encoders.Inputs, int]
#: More examples than this would hardly sharpen a comparison.
ENOUGH_EXAMPLES: Final = 2000


@dataclass(frozen=True)
class Paired:
    """The same examples for the `trainer`, and as `requests`."""

    trainer: Sequence[Examples]
    requests: Callable[[], Requests]

    def __len__(self) -> int:
        return sum(len(x) for x, _ in self.trainer)


def pair_examples(program: TrainerProgram, interface: ModelInterface, sets: Iterable[Examples]) -> list[Paired]:
    """Return enough of these test sets in both forms.

    Raises:
        DataInvalid: none of them can be turned into requests. The message says why.
    """
    # Such a trainer, like a Flower `ClientApp`, loads its examples inside its own code.
    if program.spec.counts_own_data:
        raise DataInvalid("the app reads its examples itself, so Edgetrain has none to send")
    pairs = list[Paired]()
    count = 0
    reason = DataInvalid("there are no test examples")
    for x, y in sets:
        # `OwnData` refers to what a trainer's `read` returns. `fit` is set if such a trainer takes images, and it has
        # a column if it takes text. Their files are used whole, even if they have more than `ENOUGH_EXAMPLES`.
        if isinstance(x, OwnData) and (interface.fit is not None or _hides_texts(program, interface, x)):
            try:
                pairs.append((_pair_texts if interface.columns else _pair_images)(program, interface, x))
            except DataInvalid as error:
                reason = error
                continue
        else:
            # The seed is fixed, so that each comparison uses the same sample.
            rows = np.sort(np.random.default_rng(0).permutation(len(x))[:ENOUGH_EXAMPLES])
            pairs.append(_pair_items(program, interface, x, rows) if isinstance(x, OwnData) else _pair_rows(x, y, rows))
        if (count := count + len(pairs[-1])) >= ENOUGH_EXAMPLES:
            break
    if not pairs:
        raise reason
    return pairs


def _pair_rows(x: Array, y: Mapping[str, Array], rows: Array) -> Paired:
    """Pair examples from Edgetrain's readers, which encode tables and images with the same code as requests.

    A graph has to agree with its trainer on every example, so sample weights and sources are left out.
    """
    y = {name: labels for name, labels in y.items() if name not in BESIDE}
    if len(rows) < len(x):
        x = x[rows]
        y = {name: labels[rows] for name, labels in y.items()}
    (labels,) = y.values()
    # `x[row, None]` is that example as a batch of one.
    return Paired([(x, y)], lambda: ((x[row, None], labels[row, None]) for row in range(len(x))))


def _pair_items(program: TrainerProgram, interface: ModelInterface, data: OwnData, rows: Array) -> Paired:
    """Pair the items of a trainer's `read`.

    A caller has to prepare an array as `read` does, so their inputs are the requests. So are their texts.
    """
    if data.numbers is not None:  # an object that the trainer gets whole has to stay whole
        data = data[rows]
    return Paired([(data, {})], partial(_request_items, program, interface, data))


def _request_items(program: TrainerProgram, interface: ModelInterface, data: OwnData) -> Requests:
    shape = interface.steps if interface.kind == "classification" else (len(interface.labels),)
    with closing(program.read_pairs(data, of_texts=bool(interface.columns))) as pairs:
        for x, label in pairs:
            if label.size != math.prod(shape):
                raise DataInvalid(f"an item of read has a label of the shape {[*label.shape]}: expected {[*shape]}")
            yield _request_text(interface, str(x)) if interface.columns else x[None], label.reshape(1, *shape)


def _request_text(interface: ModelInterface, text: str) -> encoders.Inputs:
    return parse_instances(interface, [{interface.columns[0].name: text}])


def _hides_texts(program: TrainerProgram, interface: ModelInterface, data: OwnData) -> bool:
    """Return whether a model takes text, but the items of its `read` have none, as when they are token ids."""
    if not interface.columns:
        return False
    try:
        with closing(program.read_pairs(data, of_texts=True)) as pairs:
            next(pairs, None)
    except TaskInvalid:
        return True
    return False


def _pair_texts(program: TrainerProgram, interface: ModelInterface, data: OwnData) -> Paired:
    """Pair all items that `read` finds in a folder with the rows of that folder's tables."""
    folder = data.reading.folder
    name = interface.columns[0].name
    numbers = {label: at for at, label in enumerate(interface.labels)} if interface.kind == "classification" else {}
    examples = {}
    for file in select_tables(files_below(folder)):
        table = read_table(file, Reading())
        if (place := table.find(name)) is None:
            continue
        others = (read_texts(table, at) for at in range(len(table.names)) if at != place)
        # Only a single column of classes shows what `read` takes for the labels.
        if len(classes := [cells for cells in others if {*cells} <= numbers.keys()]) == 1:
            rows = zip(read_texts(table, place), classes[0], strict=True)
            examples[file] = [(_request_text(interface, text), numbers[label]) for text, label in rows]
    if (paired := _pair_files(program, data, examples)) is None:
        raise DataInvalid(
            f"only read knows the texts in {folder}: expected items (text, label), "
            f"or tables with a row for each item, the column {name}, and one with the names in `labels`"
        )
    return paired


def _pair_images(program: TrainerProgram, interface: ModelInterface, data: OwnData) -> Paired:
    """Pair all items that `read` finds in a folder with that folder's image files."""
    folder = data.reading.folder
    classes = _find_classes(folder, interface.labels) if interface.kind == "classification" else {}
    if not classes or interface.steps:
        raise DataInvalid(f"only read knows the labels of the images in {folder}: expected folders named as `labels`")
    if (paired := _pair_files(program, data, {file: [([file], number)] for file, number in classes.items()})) is None:
        raise DataInvalid(
            f"read returns {len(replace(data, numbers=None)):,} items for {folder}, "
            f"whose class folders have {len(classes):,} images: expected one for each"
        )
    return paired


def _pair_files(program: TrainerProgram, data: OwnData, examples: Mapping[Path, Sequence[Labelled]]) -> Paired | None:
    """Pair all items that `read` finds in a folder with the `examples` of its files. Return None if they do not fit.

    All items are used, and not only the held-out ones, because nothing shows which file is behind an item. Several
    choices of files are tried, and the first with as many examples as items is taken.
    """
    if not examples:
        return None
    folder = data.reading.folder
    # `numbers` selects some of the items, and None selects all.
    whole = replace(data, numbers=None)
    # The most common ending, because `read` may look only for such files.
    ((ending, _),) = Counter(file.suffix for file in examples).most_common(1)
    # A `read` with a parameter for the split has returned only one part of the folder. `both` adds its training part.
    both = [whole, *program.read({"train": folder}, data.reading.reader)] if program.reads_splits else [whole]
    # All files are tried, and then only those with that ending. The items may be the files of a test or
    # validation folder, or all files; or else the items of both parts together may be all files.
    for files in ([*examples], [file for file in examples if file.suffix == ending]):
        splits = (Split.TEST, Split.VALIDATION) if program.reads_splits else ()
        ways = [([whole], [file for file in files if _is_in_split(file.relative_to(folder), one)]) for one in splits]
        for parts, chosen in (*ways, ([whole], files), (both, files)):
            labelled = [example for file in chosen for example in examples[file]]
            if sum(map(len, parts)) == len(labelled):
                return Paired([(part, {}) for part in parts], partial(_request_labelled, labelled))
    return None


def _request_labelled(examples: Sequence[Labelled]) -> Requests:
    return ((inputs, np.array([number])) for inputs, number in examples)


def _is_in_split(file: Path, split: Split) -> bool:
    return any(SPLIT_NAMES.get(name.lower()) is split for name in file.parent.parts)


def _find_classes(folder: Path, labels: Sequence[str]) -> dict[Path, int]:
    """Return the class of each image that is in a folder with a label's name, at any depth.

    The layout is otherwise up to `read`.
    """
    # A folder's exact name wins. Otherwise letter case and extra spaces are ignored.
    numbers = {plain(label): at for at, label in enumerate(labels)} | {label: at for at, label in enumerate(labels)}
    classes = {}
    for file in filter(is_image_file, files_below(folder)):
        for name in file.parent.relative_to(folder).parts:
            if (number := numbers.get(name, numbers.get(plain(name)))) is not None:
                classes[file] = number
    return classes

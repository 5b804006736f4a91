"""Find labelled examples in two forms, to compare a trainer with its exported `model.onnx`.

The trainer gets examples as in training. The graph gets them as requests, such as image files, so that a mistake in its
own preprocessing shows. That is easy if Edgetrain has read the data. If the trainer's `read` has, its items have to be
matched with files by their number and by the names of their folders.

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
from edgetrain.errors import DataInvalid
from edgetrain.inputs import encoders
from edgetrain.inputs.images.examples import is_image_file
from edgetrain.models.runtime.own_data import Inputs, OwnData
from edgetrain.models.runtime.stored_examples import BESIDE
from edgetrain.models.runtime.trainers.program import TrainerProgram

#: `x`, and the arrays of `y` by name.
Examples = tuple[Inputs, Mapping[str, Array]]
#: For each example, a request's input and its label, both as a batch of one.
Requests = Generator[tuple[encoders.Inputs, Array]]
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
        # `OwnData` refers to what a trainer's `read` returns. `fit` is set if such a trainer takes images. The set is
        # used whole, even if it has more than `ENOUGH_EXAMPLES`.
        if isinstance(x, OwnData) and interface.fit is not None:
            try:
                pairs.append(_pair_images(program, interface, x))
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

    A caller has to prepare an array as `read` does, so their inputs are the requests.
    """
    if data.numbers is not None:  # an object that the trainer gets whole has to stay whole
        data = data[rows]
    return Paired([(data, {})], partial(_request_items, program, interface, data))


def _request_items(program: TrainerProgram, interface: ModelInterface, data: OwnData) -> Requests:
    shape = interface.steps if interface.kind == "classification" else (len(interface.labels),)
    with closing(program.read_pairs(data)) as pairs:
        for x, label in pairs:
            if label.size != math.prod(shape):
                raise DataInvalid(f"an item of read has a label of the shape {[*label.shape]}: expected {[*shape]}")
            yield x[None], label.reshape(1, *shape)


def _pair_images(program: TrainerProgram, interface: ModelInterface, data: OwnData) -> Paired:
    """Pair all items that `read` finds in a folder with that folder's image files.

    All items are used, and not only the held-out ones, because nothing shows which file is behind an item. Several
    choices of files are tried, and the first with as many files as items is taken.
    """
    folder = data.reading.folder
    # `numbers` selects some of the items, and None selects all.
    whole = replace(data, numbers=None)
    classes = _find_classes(folder, interface.labels) if interface.kind == "classification" else {}
    if not classes or interface.steps:
        raise DataInvalid(f"only read knows the labels of the images in {folder}: expected folders named as `labels`")
    # The most common ending, because `read` may look only for such files.
    ((ending, _),) = Counter(file.suffix for file in classes).most_common(1)
    # A `read` with a parameter for the split has returned only one part of the folder. `both` adds its training part.
    both = [whole, *program.read({"train": folder}, data.reading.reader)] if program.reads_splits else [whole]
    # All image files are tried, and then only those with that ending. The items may be the files of a test or
    # validation folder, or all files; or else the items of both parts together may be all files.
    for files in ([*classes], [file for file in classes if file.suffix == ending]):
        splits = (Split.TEST, Split.VALIDATION) if program.reads_splits else ()
        ways = [([whole], [file for file in files if _is_in_split(file.relative_to(folder), one)]) for one in splits]
        for parts, chosen in (*ways, ([whole], files), (both, files)):
            if sum(map(len, parts)) == len(chosen):
                return Paired([(part, {}) for part in parts], partial(_request_images, chosen, classes))
    raise DataInvalid(
        f"read returns {len(whole):,} items for {folder}, whose class folders have {len(classes):,} images: "
        "expected one for each"
    )


def _request_images(files: Sequence[Path], classes: Mapping[Path, int]) -> Requests:
    return (([file], np.array([classes[file]])) for file in files)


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

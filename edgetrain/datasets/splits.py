"""Recognise a data set's own training, validation and test splits by the names of its files and folders.

A name alone is weak evidence: `train` may be a class, and `test` a client. So most functions here judge a name together
with its *siblings*, the other names in the same folder. `settle` then gives each image exactly one split, because
public data sets often list an image in several.

The readers of folders in `edgetrain.datasets` call these functions, each for its own layout. A name's *words* come from
`split_name`. A *filler* is a word such as `images`, which does not change the split that a name means. A name's *rest*
is its words without those of splits, fillers and numbers: `("cats",)` for `cats_train2017`. *Held out* means for
validation or testing. `plain` is a name in lower case with normalised spaces, and `Remarks` collects messages for the
user.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterable, Mapping, Sequence
from enum import IntEnum
from functools import cache
from pathlib import Path
from typing import Final

from edgetrain.common.text.folders import folders_in
from edgetrain.common.text.names import plain
from edgetrain.common.text.remarks import Remarks
from edgetrain.errors import DataFileInvalid
from edgetrain.notes import Note

Words = tuple[str, ...]


class Split(IntEnum):
    """A split that comes with a data set. An image that is in two splits stays in the later one."""

    TRAINING = 0
    VALIDATION = 1
    TEST = 2

    def __str__(self) -> str:
        return self.name.lower()


#: Words in the names of files and folders -> their split.
WORDS: Final = {
    **dict.fromkeys(("train", "training", "trainval"), Split.TRAINING),
    **dict.fromkeys(("val", "valid", "validate", "validation"), Split.VALIDATION),
    **dict.fromkeys(("test", "testing"), Split.TEST),
}
#: Whole names that mean a split. `dev` and `eval` count only as whole names, and not as words within longer ones.
SPLIT_NAMES: Final = {**WORDS, "dev": Split.VALIDATION, "eval": Split.VALIDATION}
#: Words that a split's folder may have besides its own, as in `test_images`.
FILLERS: Final = frozenset({"annotations", "data", "dataset", "images", "img", "imgs", "labels", "obj", "set", "split"})
#: Names that can only mean a held-out split, such as `test_set` or `validation data`.
HELD_OUT_SET: Final = re.compile(r"(test(ing)?|val(id(ation)?)?)[ _-]?(set|data|dataset|split)")
# Remarks for the user. `TRAINED_ON` is for readers that do not treat such a name as a split.
IN_TWO: Final = "Removed images from the {earlier} split that are also in the {later} split"
TRAINED_ON: Final = Note("Used for training, although they are named like a test set", "trained_on_test_names")
HAS_ALL: Final = "The {split} split contains all training images: they are used only for training"
NO_TEST: Final = "The data have no test split: their validation split is the test set"


def are_splits(siblings: Iterable[str]) -> bool:
    """Return whether all names in one folder are exactly those of splits, such as `train` and `test`.

    The caller has to make sure that there are several. A single name proves nothing, because `train` may be a class.
    """
    return all(name.lower() in SPLIT_NAMES for name in siblings)


def is_held_out(name: str) -> bool:
    """Return whether a name is exactly that of a test or validation split, ignoring letter case."""
    return SPLIT_NAMES.get(name.lower(), Split.TRAINING) is not Split.TRAINING


def resembles_held_out(name: str) -> bool:
    """Return whether a name means a test or validation split, also with a filler, as in `test_set` or `valdata`."""
    return splits_among_classes([name]).get(name, Split.TRAINING) is not Split.TRAINING


def find_held_out(siblings: Collection[str]) -> set[str]:
    """Return those of a folder's tables or subfolders that are certainly a test or validation set.

    A name such as `test_set` is one if there are any other data next to it. `test` and `cats_test` may be clients, and
    count only if all siblings are named like splits. If all siblings would be held out, none is.
    """
    splits = splits_among_classes(siblings)
    held_out = {name for name, split in splits.items() if split is not Split.TRAINING}
    if len(held_out) == len(siblings):
        return set()
    if len(splits) == len(siblings):
        return held_out
    return {name for name in held_out if HELD_OUT_SET.fullmatch(plain(name))}


def split_name(name: str) -> list[str]:
    """Return a name's words and numbers in lower case. Both `instances_train2017` and `TrainImages` give `train`."""
    # The inner pattern puts a space into camelCase. The outer one matches runs of letters, and runs of digits.
    return re.findall(r"[^\W\d_]+|\d+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name).casefold())


def recognise_split(name: str) -> Split | None:
    """Return the split whose word is in a name; None if it has none, or several."""
    named = {WORDS[word] for word in split_name(name) if word in WORDS}
    return named.pop() if len(named) == 1 else None


def find_split_folders(siblings: Sequence[str]) -> dict[str, Split]:
    """Return the split of each of the sibling folders that is one.

    A split's word in a name is not enough, because `test_tube` may be a camera. A folder with such a word is a split in
    these cases:

    - All siblings have a split's word.
    - A sibling has the same rest and another split, as with `cats_train` and `cats_val`.
    - It is held out and has no rest, as `test` and `val_images`.
    - It is named for training, and a sibling is of the previous kind. Otherwise `train` may be a class.
    """
    named = {name: split for name in siblings if (split := recognise_split(name)) is not None}
    if len(named) == len(siblings):
        return named
    rests, by_rest = _group_by_rest(named)
    # A name's rest is its words apart from the split, fillers and numbers. So `by_rest[()]` has the splits of bare
    # names such as `test` and `val_images`.
    has_held_out = bool(by_rest[()] - {Split.TRAINING})
    return {
        name: split
        for name, split in named.items()
        if len(by_rest[rests[name]]) > 1 or (has_held_out and (not rests[name] or split is Split.TRAINING))
    }


def splits_among_classes(siblings: Collection[str], *, have_subfolders: bool = False) -> dict[str, Split]:
    """Return the folders that are named like splits, at a level whose folders may also be classes or clients.

    `test` and `Test set` always are. `seg_test` and `test1` need a training split with the same other words.
    If the folders `have_subfolders`, it is enough that all have a split's word, with training among several:
    `train_day` and `test_night`.
    """
    named = {name: split for name in siblings if (split := recognise_split(name)) is not None}
    rests, by_rest = _group_by_rest(named)
    # `>` between sets means: training, and at least one other split.
    if have_subfolders and len(named) == len(siblings) and {*named.values()} > {Split.TRAINING}:
        return named
    # Each name without its fillers. The result joins two sets: names whose rest occurs with training and with another
    # split, and names that are exactly a split's once their fillers are removed.
    bare = {name: " ".join(word for word in split_name(name) if word not in FILLERS) for name in siblings}
    return {
        **{name: split for name, split in named.items() if by_rest[rests[name]] > {Split.TRAINING}},
        **{
            name: SPLIT_NAMES[word]
            for name in siblings
            for word in (bare[name], _strip_filler(name))
            if word in SPLIT_NAMES
        },
    }


def _strip_filler(name: str) -> str:
    """Return a name without a filler that is joined to its end: `testset` becomes `test`."""
    return re.sub(f"({'|'.join(FILLERS)})$", "", plain(name))


def _group_by_rest(named: Mapping[str, Split]) -> tuple[dict[str, Words], defaultdict[Words, set[Split]]]:
    """Return the rest of each name in `named`, and for each rest the splits of the names that have it."""
    rests = {name: tuple(word for word in split_name(name) if _has_meaning(word)) for name in named}
    by_rest = defaultdict[Words, set[Split]](set)
    for name, split in named.items():
        by_rest[rests[name]].add(split)
    return rests, by_rest


def _has_meaning(word: str) -> bool:
    return not (word in WORDS or word in FILLERS or word.isdecimal())


class FolderSplits:
    """Looks up the splits of the folders below `top`, as `find_split_folders` recognises them."""

    def __init__(self, top: Path) -> None:
        self._top = top
        # Returns the splits of a folder's subfolders by their names. Each folder is listed only once.
        self._within = cache(lambda parent: find_split_folders([folder.name for folder in folders_in(parent)]))

    def find_split(self, folder: Path) -> Split | None:
        """Return a folder's split, or else that of the nearest folder above it that has one."""
        # One pass for each level between the folder and `top`. The name of `top` itself does not count.
        for _ in folder.relative_to(self._top).parts:
            split: Split | None = self._within(folder.parent).get(folder.name)
            if split is not None:
                return split
            folder = folder.parent
        return None


def settle(
    splits: Sequence[Split], contents: Sequence[Hashable], names: Sequence[str], remarks: Remarks
) -> list[Split | None]:
    """Return the split in which each image is used, or None if the same image is used in another split.

    A single split is the training split, whatever its name. Without a test split, the validation split is the test set.

    Args:
        splits: The split in which the data list each image.
        contents: A value for each image that is equal for copies of it.
        names: The name of each image, for the remarks.
        remarks: Receives what was removed, and the sizes of the splits.

    Raises:
        DataFileInvalid: there are two splits, and neither is for training.
    """
    members = {split: set[Hashable]() for split in Split}
    for split, content in zip(splits, contents, strict=True):
        members[split].add(content)
    training = members[Split.TRAINING]
    for split in (Split.VALIDATION, Split.TEST):
        # A held-out split that lists every training image, as in the examples of Darknet and Ultralytics, would leave
        # nothing to train on. So here the training split keeps them.
        if training and training <= members[split]:
            remarks.state(HAS_ALL.format(split=split))
            members[split] -= training
    # `Split` iterates in its order, so each image ends up with the last split that has it.
    latest = {content: split for split in Split for content in members[split]}
    for split, content, name in zip(splits, contents, names, strict=True):
        if latest[content] > split:
            remarks.add(IN_TWO.format(earlier=split, later=latest[content]), name)
    uses = _uses(set(latest.values()), remarks)
    # Only the entries in an image's final split are used.
    used = [uses[split] if latest[content] is split else None for split, content in zip(splits, contents, strict=True)]
    counts = Counter(split for split in used if split is not None)
    if len(counts) > 1:
        remarks.state(f"Images in the data's own splits: {', '.join(f'{s} {counts[s]:,}' for s in sorted(counts))}")
    return used


def _uses(present: set[Split], remarks: Remarks) -> dict[Split, Split]:
    """Return the split as which each of the `present` splits is used, by the rules in the docstring of `settle`."""
    if len(present) == 1:
        return dict.fromkeys(present, Split.TRAINING)
    if Split.TRAINING not in present:
        raise DataFileInvalid("all images are in the validation split or the test split: expected a training split too")
    uses = {split: split for split in present}
    if Split.TEST not in present:
        remarks.state(NO_TEST)
        uses[Split.VALIDATION] = Split.TEST
    return uses

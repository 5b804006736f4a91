"""Recognise a data set's own training, validation and test splits by the names of its files and folders.

A name alone is weak evidence: `train` may be a class, and `test` a client. So most functions here judge a name together
with its *siblings*, the other names in the same folder. `settle` then gives each image exactly one split, because
public data sets often list an image in several.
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
#: Whole names that mean a split, if the names next to them do so too.
SPLIT_NAMES: Final = {**WORDS, "dev": Split.VALIDATION, "eval": Split.VALIDATION}
#: Words that a split's folder may have besides its own, as in `test_images`.
FILLERS: Final = frozenset({"annotations", "data", "dataset", "images", "img", "imgs", "labels", "obj", "set", "split"})
HELD_OUT_SET: Final = re.compile(r"(test(ing)?|val(id(ation)?)?)[ _-]?(set|data|dataset|split)")
IN_TWO: Final = "Removed images from the {earlier} split that are also in the {later} split"
TRAINED_ON: Final = Note("Used for training, although they are named like a test set", "trained_on_test_names")
HAS_ALL: Final = "The {split} split contains all training images: they are used only for training"
NO_TEST: Final = "The data have no test split: their validation split is the test set"


def are_splits(siblings: Iterable[str]) -> bool:
    """Return whether the files or folders in one folder are splits.

    A single name proves nothing: `train` may be a class.
    """
    return all(name.lower() in SPLIT_NAMES for name in siblings)


def is_held_out(name: str) -> bool:
    """Return whether a name is one of a test or validation split."""
    return SPLIT_NAMES.get(name.lower(), Split.TRAINING) is not Split.TRAINING


def resembles_held_out(name: str) -> bool:
    """Return whether a name means a test or validation split, also with a filler, as in `test_set` or `valdata`."""
    return splits_among_classes([name]).get(name, Split.TRAINING) is not Split.TRAINING


def find_held_out(siblings: Collection[str]) -> set[str]:
    """Return those of a folder's tables or subfolders that are certainly a test or validation set.

    `test_set` is one beside any other data.
    `test` may be a client, and `cats_test` too, unless all are named like splits.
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
    return re.findall(r"[^\W\d_]+|\d+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name).casefold())


def recognise_split(name: str) -> Split | None:
    """Return the split whose word is in a name; None if it has none, or several."""
    named = {WORDS[word] for word in split_name(name) if word in WORDS}
    return named.pop() if len(named) == 1 else None


def find_split_folders(siblings: Sequence[str]) -> dict[str, Split]:
    """Return those of the folders in one folder that are splits. A word proves nothing: `test_tube` may be a camera.

    All are splits if each has a split's word. Otherwise `test` or `val_images` is one,
    and so are names that differ only in the split, such as `cats_train` and `cats_val`.
    `train` is one only next to another split: it may be a class.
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
    """Return each name's words that say more than its split, and the splits that occur with such words."""
    rests = {name: tuple(word for word in split_name(name) if _has_meaning(word)) for name in named}
    by_rest = defaultdict[Words, set[Split]](set)
    for name, split in named.items():
        by_rest[rests[name]].add(split)
    return rests, by_rest


def _has_meaning(word: str) -> bool:
    return not (word in WORDS or word in FILLERS or word.isdecimal())


class FolderSplits:
    """The splits of the folders below `top`, by `find_split_folders`."""

    def __init__(self, top: Path) -> None:
        self._top = top
        self._within = cache(lambda parent: find_split_folders([folder.name for folder in folders_in(parent)]))

    def find_split(self, folder: Path) -> Split | None:
        """Return a folder's split, or else that of the nearest folder above it that has one."""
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
        if training and training <= members[split]:  # as in the examples of Darknet and Ultralytics
            remarks.state(HAS_ALL.format(split=split))
            members[split] -= training
    # `Split` iterates in its order, so each image ends up with the last split that has it.
    latest = {content: split for split in Split for content in members[split]}
    for split, content, name in zip(splits, contents, names, strict=True):
        if latest[content] > split:
            remarks.add(IN_TWO.format(earlier=split, later=latest[content]), name)
    uses = _uses(set(latest.values()), remarks)
    used = [uses[split] if latest[content] is split else None for split, content in zip(splits, contents, strict=True)]
    counts = Counter(split for split in used if split is not None)
    if len(counts) > 1:
        remarks.state(f"Images in the data's own splits: {', '.join(f'{s} {counts[s]:,}' for s in sorted(counts))}")
    return used


def _uses(present: set[Split], remarks: Remarks) -> dict[Split, Split]:
    """Return how each split is used."""
    if len(present) == 1:
        return dict.fromkeys(present, Split.TRAINING)
    if Split.TRAINING not in present:
        raise DataFileInvalid("all images are in the validation split or the test split: expected a training split too")
    uses = {split: split for split in present}
    if Split.TEST not in present:
        remarks.state(NO_TEST)
        uses[Split.VALIDATION] = Split.TEST
    return uses

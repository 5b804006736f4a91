"""Find the sources of images and sounds, by their names and by their pixels (ADR 61).

Files are *linked* if they are copies, have one original or one series (`file_names.py`), or show one view
(`similar_images.py`, `frame_order.py`). A source is all that is linked, also through other files. A *grouping* has a
number for each file: the position of the first file in its group.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.option_words import option
from edgetrain.datasets.holdout.file_names import NamedFile, Naming, read_names
from edgetrain.datasets.holdout.frame_order import list_orders, order_frames, pair_consecutive, rank_names
from edgetrain.datasets.holdout.known_sides import TEST, UNKNOWN
from edgetrain.datasets.holdout.overlap import MIN_CAVEAT_SHARE
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.sources import NO_SOURCES, STRETCHES, Sources, draw_sources, name_sources, note_sources
from edgetrain.datasets.holdout.stretches import (
    cut_equal_stretches,
    find_dominant,
    find_long,
    mark_last_of_classes,
    split_rows,
)
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut
from edgetrain.inputs.images.similar_images import pair_similar
from edgetrain.models.runtime.trainers.thread_limits import loaded_libraries_limited_to
from edgetrain.notes import Note
from edgetrain.tasks.example_identity import Keys, Mask

#: Pixels count only if they remove this fraction of the sources. Any collection has a few photographs that are alike.
MIN_LINKED: Final = 0.1
#: The data's own test set is used alone if it has this many sources that do not train, or half of its sources.
ENOUGH_SOURCES: Final = 10


class Files(NamedTuple):
    """What the sources are found from. Each field has an item for each file.

    Attributes:
        named: what is known without reading it.
        clients: its client. It is empty if Edgetrain has made the client up.
        classes: the number of its class, or 0 for a detector.
        contents: a key of its content, which its copies share.
        is_test: whether it is in the data's own test set.
        thumbnails: its brightness [SIDE, SIDE], or None for sounds.
    """

    named: Sequence[NamedFile]
    clients: Array
    classes: Array
    contents: Keys
    is_test: Mask
    thumbnails: Array | None = None

    def select(self, rows: Array) -> "Files":
        """Return the files at these positions."""
        thumbnails = None if self.thumbnails is None else self.thumbnails[rows]
        named = [self.named[row] for row in rows.tolist()]
        return Files(named, self.clients[rows], self.classes[rows], self.contents[rows], self.is_test[rows], thumbnails)


@dataclass(frozen=True)
class FileSources:
    """The sources of all files. Methods take `rows`, which are positions among the files.

    Attributes:
        keys: each file's source.
        is_linked: whether its name or its pixels have decided that. Otherwise its key is that of its content.
        is_long: whether its source is a stretch of a long one.
        is_later: whether that stretch is at the end, and so is for the test.
    """

    keys: Sources
    is_linked: Mask
    is_long: Mask
    is_later: Mask

    def choose_test(
        self, sides: Sides, hold_out: HoldOut, client: str, rows: Array, earlier: Array, y: Array | None
    ) -> Mask:
        """Return which of a client's files are tested, given their sides in `earlier` imports and their classes."""
        if hold_out.last or not hold_out.share:
            return hold_out.rows(client, len(rows))
        tested = np.where(earlier == UNKNOWN, self.is_later[rows], earlier == TEST)
        whole = ~self.is_long[rows]
        keys = self.keys[rows[whole]]
        if isinstance(hold_out, ImportHoldOut):
            tested[whole] = sides.choose_sources(
                hold_out, client, keys, earlier[whole], None if y is None else y[whole]
            )
        else:
            tested[whole] = draw_sources(keys, hold_out.seed) < hold_out.share
        return tested

    def lacks_new_sources(self, is_held_out: Mask, trains: Mask) -> bool:
        """Return whether too few sources of the files that the data's own splits hold out are new to a model."""
        held_out = np.unique(self.keys[is_held_out])
        new = np.count_nonzero(~np.isin(held_out, self.keys[trains]))
        return bool(new < min(ENOUGH_SOURCES, max(len(held_out) / 2, min(3, len(held_out)))))

    def describe(self, what_stays: str, kind: str, hold_out: HoldOut, *, has_test: bool, is_redrawn: bool) -> Note:
        """Return the line that says what was done.

        Args:
            what_stays: the files that stay together, such as "Images of one clip".
            kind: what such sources are, in the plural.
            hold_out: the settings of the test set.
            has_test: whether the data have their own test files.
            is_redrawn: whether Edgetrain has drawn further ones.
        """
        is_divided = bool(hold_out.share) and not hold_out.last and (is_redrawn or not has_test)
        count = f"{len(np.unique(self.keys)):,} sources"
        said = f"{what_stays} stay together: {count}" if is_divided else f"{what_stays} count as one: {count}"
        if self.is_long.all() and is_divided:
            said = (
                f"The images are frames of too few clips, so later frames are tested: {count}, each a stretch of time"
            )
            kind = STRETCHES
        elif self.is_long.any() and is_divided:
            said += ", and long clips are tested on their later frames"
            kind += f", and {STRETCHES}"
        if is_redrawn and is_divided:
            said += ". Too few of the test split's sources are new, so others are held out from the training split"
        return note_sources(said, kind, option("sources", NO_SOURCES))


def find_file_sources(files: Files, hold_out: HoldOut) -> FileSources:
    """Return the sources of these files. With `is_apart`, each client's are found from its own files."""
    count = len(files.named)
    is_apart = isinstance(hold_out, ImportHoldOut) and hold_out.is_apart
    found = FileSources(np.empty(count, np.int64), *np.zeros((3, count), np.bool_))
    for rows in split_rows(files.clients) if is_apart else [np.arange(count)]:
        # In the order of their contents, the result does not depend on that of the files.
        ordered = rows[np.argsort(files.contents[rows], kind="stable")]
        share = hold_out.choose_share(len(rows)) if isinstance(hold_out, ImportHoldOut) else hold_out.share
        for name, values in vars(_find_together(files.select(ordered), share)).items():
            getattr(found, name)[ordered] = values
    return found


def has_telling_copies(files: Files) -> bool:
    """Return whether copies alone are a reason to count sources: they are many, or the data's own splits part them."""
    distinct = len(np.unique(files.contents))
    parted = np.isin(files.contents[files.is_test], files.contents[~files.is_test]).sum()
    are_many = distinct <= (1 - MIN_LINKED) * len(files.contents)
    return distinct >= ENOUGH_SOURCES and bool(are_many or parted > MIN_CAVEAT_SHARE * files.is_test.sum())


def _find_together(files: Files, share: float) -> FileSources:
    """Return the sources of files that may all be linked with each other."""
    namings = read_names(files.named, are_sounds=files.thumbnails is None)
    originals, series, is_frame = map(np.array, zip(*namings, strict=True))
    is_stated = np.array([bool(file.source) for file in files.named])
    copies = _link(np.arange(len(namings)), _pair_equal(files.contents))
    # An export may have given all images one name.
    originals[find_dominant(originals, files.classes)] = ""
    photographs = _link(copies, _pair_equal(originals, originals != ""))
    named = _link(photographs, _pair_equal(series, series != ""))
    # One speaker, or one subfolder with all files, says nothing about a file. Numbered frames still give an order.
    series[find_long(named, files.classes) & ~is_frame & ~is_stated] = ""
    named = _link(photographs, _pair_equal(series, series != ""))
    groups = named
    is_long, is_later = np.zeros((2, len(namings)), np.bool_)
    stretches = np.zeros(len(namings), np.int64)
    if files.thumbnails is not None and not is_stated.any():
        ranks = rank_names([file.stem for file in files.named])
        pairs = _pair_views(files, files.thumbnails, photographs, named, ranks)
        groups = _link(named, pairs)
        # A camera that is a client has to train.
        is_camera = find_dominant(groups, files.clients) & (files.clients != "")
        is_long = find_long(groups, files.classes) | (is_camera & ~np.isin(groups, groups[series != ""]))
        for rows in split_rows(groups, is_long):
            order = order_frames(files.thumbnails, rows, ranks, pairs, is_numbered=bool(is_frame[rows].all()))
            if order is None:
                # These are different photographs of one background.
                groups[rows] = named[rows]
                is_long[rows] = False
            else:
                is_later[order], stretches[order] = _cut_frames(files, order, photographs[order], share)
    keys = _name_groups(groups, files.contents, [*map(Naming, originals, series, is_frame, strict=True)])
    is_linked = np.isin(groups, groups[groups != copies]) | is_long
    return FileSources(np.where(is_long, stretches, keys), is_linked, is_long, is_later)


def _cut_frames(files: Files, order: Array, photographs: Array, share: float) -> tuple[Mask, Sources]:
    """Return which of the frames in this `order` are later ones, and their stretches. Copies follow their frame."""
    _, firsts, places = np.unique(photographs, return_index=True, return_inverse=True)
    frames = order[np.sort(firsts)]
    later = mark_last_of_classes(files.classes[frames], share)
    stretches = cut_equal_stretches(files.contents[frames], files.classes[frames], later)
    of_frames = np.argsort(np.argsort(firsts))[places]
    return later[of_frames], stretches[of_frames]


def _pair_views(files: Files, all_thumbnails: Array, photographs: Array, named: Array, ranks: Array) -> Array:
    """Return the pairs of images that show one view, or none if they add too little to the grouping `named`."""
    rows = np.unique(photographs)
    thumbnails = all_thumbnails[rows]
    folders = np.array(["/".join(files.named[row][2:4]) for row in rows.tolist()])
    # The products are so small that further threads would only wait for each other.
    with loaded_libraries_limited_to(1):
        similar, is_sure = pair_similar(thumbnails, files.classes[rows])
    orders = (order for some in split_rows(folders) for order in list_orders(some, ranks[rows], files.classes[rows]))
    consecutive = [pair_consecutive(thumbnails, order) for order in orders]
    sure = rows[np.concatenate([similar[is_sure], *consecutive])]
    before, after = (len(np.unique(grouping)) for grouping in (named, _link(named, sure)))
    # Once it is certain that the data have frames or altered copies, a missed link does more harm than a false one.
    return np.concatenate([sure, rows[similar]]) if after <= (1 - MIN_LINKED) * before else sure[:0]


def _name_groups(groups: Array, contents: Keys, namings: Sequence[Naming]) -> Sources:
    """Return the key of each file's group. A name is preferred to a content, because further files do not change it."""
    names = [naming.series or naming.original for naming in namings]
    keys = contents.view(np.int64).copy()
    rows = np.flatnonzero([*map(bool, names)])
    keys[rows] = name_sources(names[row] for row in rows.tolist())
    ranks = np.array([(not naming.series) + (not name) for naming, name in zip(namings, names, strict=True)])
    order = np.lexsort((keys, ranks, groups))
    distinct, firsts = np.unique(groups[order], return_index=True)
    return np.asarray(keys[order[firsts]][np.searchsorted(distinct, groups)])


def _pair_equal(values: Array, wanted: Mask | None = None) -> Array:
    """Return the pairs [n, 2] of each position, or each `wanted` one, and the first that has its value."""
    _, firsts, places = np.unique(values, return_index=True, return_inverse=True)
    pairs = np.stack([np.arange(len(values)), firsts[places]], axis=1)
    return pairs if wanted is None else pairs[wanted]


def _link(groups: Array, pairs: Array) -> Array:
    """Return the grouping in which the groups of each pair are joined."""
    groups = groups.copy()
    while len(pairs := pairs[groups[pairs[:, 0]] != groups[pairs[:, 1]]]):
        np.minimum.at(groups, groups[pairs].max(axis=1), groups[pairs].min(axis=1))
        while (groups != groups[groups]).any():
            groups = groups[groups]
    return groups

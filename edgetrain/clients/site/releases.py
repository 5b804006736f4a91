"""Decide what a site may describe, given what it has described before (ADR 32).

A *release* is the site's note of a description: of which rows, by which column, with which other sites, and on which
grid of times. `plan_release` compares a question with the earlier ones. It refuses the question if counts would show a
few people, and holds back a column's sums if only these would. Nothing here reads or stores anything.

A *cell* is a set of rows about which a site answers: first all rows, and with a column `by` then each group and the
rest (`groups.py`). `differences.py` explains sketches.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np

from edgetrain.clients.site.describing import SiteTables
from edgetrain.clients.site.differences import (
    BUCKETS,
    can_single_out,
    count_changes,
    hash_text,
    hash_values,
    make_sketch,
)
from edgetrain.clients.site.groups import Division, choose_shown, choose_summed, is_dominated
from edgetrain.common.array_types import Array, Int64, UInt64
from edgetrain.common.text.names import plain
from edgetrain.contracts import Contract
from edgetrain.contracts.sites.descriptions import MAX_GROUPS
from edgetrain.errors import WorkRefused
from edgetrain.inputs.equal_rows import Mask, mix_keys

AFRESH: Final = "If you accept what the difference shows, raise description_series in the policy"


class ReleaseTerms(Contract):
    """For whom a description was made. `grid` has the column and the step of times that were counted exactly."""

    task: str
    series: int
    sites: tuple[str, ...]
    is_pooled: bool
    grid: tuple[str, float] | None = None


class ReleaseLayout(Contract):
    """The plain names of a release's columns, and of the words of its groups."""

    min_group: int
    columns: tuple[str, ...]
    by: str | None
    groups: tuple[str, ...]


@dataclass(frozen=True)
class Release:
    """The sketches [cells, columns, BUCKETS] of a description: of all `rows`, and of the `numbers` that it sums."""

    layout: ReleaseLayout
    rows: Array
    numbers: Array

    def compare(self, other: "Release") -> tuple[list[int], list[int]]:
        """Return the positions of the common columns, here and in the other release."""
        common = [name for name in self.layout.columns if name in other.layout.columns]
        return [*map(self.layout.columns.index, common)], [*map(other.layout.columns.index, common)]

    def has_same_rows(self, other: "Release") -> bool:
        """Return whether most common columns have the same values."""
        own, others = self.compare(other)
        return bool(own) and not np.median(count_changes(self.rows[0, own], other.rows[0, others]))

    def repeats(self, other: "Release") -> bool:
        """Return whether both have the same cells with the same values."""
        return self.layout == other.layout and np.array_equal(self.rows, other.rows)


@dataclass(frozen=True)
class NumbersPlan:
    """What may leave of a column's numbers.

    Attributes:
        is_summed: The rows that go into its sums.
        division: The groups, without those that have too few of these rows.
        is_placed: The cells that may show the ranks of their numbers.
        has_sums: Those of them that may show their sums too.
    """

    is_summed: Mask
    division: Division
    is_placed: Mask
    has_sums: Mask


@dataclass(frozen=True)
class Plan:
    """What may leave of a site's tables, with its `release`. Without a column `by`, all rows are in the rest."""

    release: Release
    division: Division
    numbers: dict[str, NumbersPlan]


def can_pool(sites: Sequence[str], earlier: Sequence[ReleaseTerms]) -> bool:
    """Return whether an exact total of these sites shows none of them: no earlier description lacks one of them."""
    return all(set(sites) == set(one.sites) if one.is_pooled else set(sites) <= set(one.sites) for one in earlier)


def check_sites(sites: Sequence[str], earlier: Sequence[ReleaseTerms], *, is_pooled: bool) -> None:
    """Raise `WorkRefused` if a description of these sites could be subtracted from an exact total, or the reverse."""
    for one in earlier:
        if (one.is_pooled and not set(one.sites) <= set(sites)) or (is_pooled and not can_pool(sites, [one])):
            raise WorkRefused(
                f"the description is of {', '.join(sites)}, and an earlier one was of {', '.join(one.sites)}. "
                f"Their difference would show a site's small groups. {AFRESH}",
                code="subset",
            )


def plan_release(tables: SiteTables, by: str | None, earlier: Sequence[Release], min_group: int) -> Plan:
    """Return what may leave of the tables, divided by the column with this plain name.

    Raises:
        WorkRefused: a cell differs by only a few rows from the cells of `earlier` releases.
    """
    hashes = [hash_values(column) for column in tables.columns.values()]
    row_hashes = np.zeros(tables.rows, np.uint64)
    for of_column in hashes:
        row_hashes = mix_keys(row_hashes + of_column)
    words, division = _divide(tables, by, row_hashes, min_group)
    layout = ReleaseLayout(min_group=min_group, columns=tuple(tables.columns), by=by, groups=words)
    rows = np.stack([_sketch_cells(own, division.groups, len(words)) for own in hashes], axis=1)
    release = Release(layout, rows, np.zeros_like(rows))
    # A repeated description is judged as it was the first time, and so gives the same answer.
    earlier = earlier[: next((at for at, one in enumerate(earlier) if release.repeats(one)), None)]
    is_same = [release.has_same_rows(one) for one in earlier]
    for one, has_same_rows in zip(earlier, is_same, strict=True):
        _check_changes(release, one, has_same_rows=has_same_rows)
    names = {one.layout.by for one, same in zip(earlier, is_same, strict=True) if same and words} - {None, by}
    others = [_divide(tables, name, row_hashes, min_group)[1] for name in names]
    if others and can_single_out([one.groups for one in (*others, division)], min_group):
        raise WorkRefused(
            f"the groups by {by} can be combined with the earlier ones by {', '.join(sorted(map(str, names)))} into "
            f"one of fewer than {min_group:,} rows. {AFRESH}",
            code="difference",
        )
    plan = Plan(release, division, {})
    # The verdict on the divisions for each set of summed rows. Most columns have the same one.
    verdicts = dict[bytes, bool]()
    for place, (name, column) in enumerate(tables.columns.items()):
        if column.numbers is None:
            continue
        is_summed = choose_summed(column.numbers, min_group)
        own = division.hide_small(is_summed, min_group)
        groups = own.groups[is_summed]
        sketches = _sketch_cells(hashes[place][is_summed], groups, len(words))
        sizes = sketches[1:].sum(1)
        is_new = _is_new(release, name, sketches, earlier, is_same) & is_summed.any()
        key = is_summed.tobytes()
        if others and is_summed.any() and key not in verdicts:
            divisions = [one.hide_small(is_summed, min_group).groups[is_summed] for one in others]
            verdicts[key] = can_single_out([*divisions, groups], min_group)
        is_placed = choose_shown(sizes, is_new[1:] & is_new[0] & (not verdicts.get(key)))
        numbers = column.numbers[is_summed]
        is_even = [not size or not is_dominated(numbers[groups == at], min_group) for at, size in enumerate(sizes)]
        cells = [np.append(is_new[0], shown) for shown in (is_placed, choose_shown(sizes, is_placed & is_even))]
        plan.numbers[name] = NumbersPlan(is_summed, own, *cells)
        release.numbers[:, place] = sketches * cells[0][:, None]
    return plan


def _divide(tables: SiteTables, by: str | None, row_hashes: UInt64, min_group: int) -> tuple[tuple[str, ...], Division]:
    """Return the plain words of the groups by a column, and the division into them."""
    column = tables.columns.get(by or "")
    # The name is in the lots, because the rests of two columns would otherwise be nearly the same rows.
    lots = mix_keys(row_hashes ^ hash_text(by or ""))
    if column is None or column.places is None or not 0 < len(column.column.words) <= MAX_GROUPS:
        return (), Division(np.zeros(tables.rows, np.int64), 0, lots)
    words = tuple(map(plain, column.column.words))
    # The last item is for the place -1 of a gap.
    groups = np.array([*(words.index(word) if word in words else len(words) for word in column.words), len(words)])
    division = Division(groups[column.places], len(words), lots)
    return words, division.hide_small(np.ones(tables.rows, np.bool_), min_group)


def _sketch_cells(hashes: UInt64, groups: Int64, count: int) -> Array:
    """Return a column's sketches: of all rows, of each of `count` groups, and of the rest."""
    sketches = make_sketch(hashes, groups, count + 1)
    return np.concatenate([sketches.sum(0, keepdims=True), sketches], dtype=np.int32).reshape(-1, BUCKETS)


def _pair_cells(release: Release, other: Release, *, has_same_rows: bool) -> Mask:
    """Return which cells [own, other's] have to be compared by their sketches.

    Within the same rows, two different groups may have equal values by chance, and `can_single_out` judges them.
    """
    own, others = ([None, *((one.by, word) for word in (*one.groups, None))] for one in (release.layout, other.layout))
    return np.array([[cell == earlier or not has_same_rows for earlier in others] for cell in own])


def _check_changes(release: Release, earlier: Release, *, has_same_rows: bool) -> None:
    """Raise `WorkRefused` if some cell differs from an earlier one, but by only a few rows."""
    own, others = release.compare(earlier)
    min_group = release.layout.min_group
    for cell, other in np.argwhere(_pair_cells(release, earlier, has_same_rows=has_same_rows)) if own else ():
        changes = count_changes(release.rows[cell, own], earlier.rows[other, others])
        added = abs(int(release.rows[cell, 0].sum() - earlier.rows[other, 0].sum()))
        # A column that was rewritten as a whole does not hide that only a few rows were added.
        if 0 < changes.max() < min_group or (0 < added < min_group and np.median(changes) < min_group):
            rows = f"a group by {release.layout.by}" if cell and release.layout.groups else "the tables"
            raise WorkRefused(
                f"fewer than {min_group:,} rows of {rows} were added, removed or changed since an earlier description, "
                f"and the difference would show them. Wait until more have changed, or undo the change. {AFRESH}",
                code="difference",
            )


def _is_new(release: Release, name: str, sketches: Array, earlier: Sequence[Release], is_same: Sequence[bool]) -> Mask:
    """Return for each cell whether the numbers of a column differ from all that were summed by none, or by enough."""
    is_new = np.ones(len(sketches), np.bool_)
    for one, has_same_rows in zip(earlier, is_same, strict=True):
        if name in one.layout.columns:
            changes = count_changes(sketches[:, None], one.numbers[:, one.layout.columns.index(name)])
            is_near = (changes > 0) & (changes < release.layout.min_group)
            is_new &= ~(is_near & _pair_cells(release, one, has_same_rows=has_same_rows)).any(1)
    return is_new

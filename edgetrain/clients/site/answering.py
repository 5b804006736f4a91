"""Answer a question about a site's tables, and keep the record of what the site has described (ADR 32).

The record has a numbered file for each release (`releases.py`), which is written once, and before the answer. A process
that finds another new file afterwards takes its own back, and decides again.
"""

import io
import secrets
import zipfile
from pathlib import Path
from typing import NamedTuple

import numpy as np

from edgetrain.clients.shared import layout, rules
from edgetrain.clients.site.describing import read_tables
from edgetrain.clients.site.releases import (
    Release,
    ReleaseLayout,
    ReleaseTerms,
    can_pool,
    check_sites,
    plan_release,
)
from edgetrain.clients.site.tallying import is_coarse, make_tally
from edgetrain.common.text.names import plain
from edgetrain.contracts import SiteOrder, SitePolicy, SiteResult, TaskPolicy
from edgetrain.errors import ObjectNotFound, WorkRefused
from edgetrain.federated.masking.tallies import encode_tally
from edgetrain.storage.base import ObjectStore


class Entry(NamedTuple):
    """One file of the record."""

    terms: ReleaseTerms
    release: Release


def answer_question(store: ObjectStore, folder: Path, order: SiteOrder, policy: SitePolicy) -> SiteResult:
    """Return the site's columns, or the masked tally for the order's question.

    Raises:
        DataFileInvalid: the tables cannot be described.
        WorkRefused: the site has too few rows, or the answer would show a few people next to an earlier one.
    """
    terms = order.terms
    question = terms.question
    allowed = policy.tasks[terms.task]
    tables = read_tables(folder, allowed.read, allowed.min_group)
    sites = tuple(sorted(set(terms.sites)))
    is_pooled = question is not None and bool(question.is_pooled)
    by = None if question is None or question.by is None else plain(question.by)
    while True:
        number, entries = _read_record(store, policy)
        plan = plan_release(tables, by, [entry.release for entry in entries], allowed.min_group)
        # Another task may have the same rows.
        related = [one for one, release in entries if one.task == terms.task or plan.release.has_same_rows(release)]
        check_sites(sites, related, is_pooled=is_pooled)
        if question is None:
            needed = policy.count_pooled_sites(allowed)
            offers = {
                "shares_sums": rules.allows_sums(policy, allowed),
                "can_pool": needed is not None and len(sites) >= needed and can_pool(sites, related),
            }
            return SiteResult(columns=tables.said.model_copy(update=offers))
        # Only one grid of a column's times is counted exactly, because two would differ by a few people.
        grid = None
        if question.survival is not None and is_pooled and is_coarse(tables, question.survival):
            time = plain(question.survival.time)
            if all(one.grid[1] == question.survival.step for one in related if one.grid and one.grid[0] == time):
                grid = time, question.survival.step
        numbers = make_tally(tables, plan, question, has_exact_times=grid is not None)
        own = ReleaseTerms(task=terms.task, series=_get_series(allowed), sites=sites, is_pooled=is_pooled, grid=grid)
        is_known = any(one == own and plan.release.repeats(release) for one, release in entries)
        if is_known or _append(store, number, Entry(own, plan.release)):
            return SiteResult(tally=encode_tally(numbers, terms, order.site, order.peers))


def _get_series(allowed: TaskPolicy) -> int:
    return allowed.description_series or 1


def _list_files(store: ObjectStore) -> list[str]:
    # In a folder, a file has a hidden name until it is complete.
    return sorted(one.key for one in store.versions(layout.DESCRIPTIONS) if one.is_latest and one.key.endswith(".npz"))


def _append(store: ObjectStore, number: int, entry: Entry) -> bool:
    """Store the record's file with this number, and return True, unless another process has added one meanwhile."""
    # The random part keeps the name free even if files of the record were deleted.
    key = f"{layout.DESCRIPTIONS}{number:06d}-{secrets.token_hex(4)}.{entry.terms.task}.{entry.terms.series}.npz"
    body = io.BytesIO()
    np.savez_compressed(
        body,
        terms=entry.terms.model_dump_json(),
        layout=entry.release.layout.model_dump_json(),
        rows=entry.release.rows,
        numbers=entry.release.numbers,
    )
    store.put_once(key, body.getvalue())
    is_only = len(_list_files(store)) == number + 1
    if not is_only:
        store.delete(list(store.versions(key)))
    return is_only


def _read_record(store: ObjectStore, policy: SitePolicy) -> tuple[int, list[Entry]]:
    """Return the number of the record's files, and the entries that no higher `description_series` has ended.

    Raises:
        WorkRefused: one of them is damaged.
    """
    files = _list_files(store)
    entries = []
    for key in files:
        # The task and the series are in the name, so that a higher series also ends a damaged file.
        _, task, series, _ = key.removeprefix(layout.DESCRIPTIONS).split(".")
        if task in policy.tasks and int(series) < _get_series(policy.tasks[task]):
            continue
        try:
            body = store.get(key)
        except ObjectNotFound:
            if key in _list_files(store):
                raise
            return _read_record(store, policy)  # another process has taken it back
        try:
            with np.load(io.BytesIO(body)) as arrays:
                cells = ReleaseLayout.model_validate_json(arrays["layout"].item())
                terms = ReleaseTerms.model_validate_json(arrays["terms"].item())
                entries.append(Entry(terms, Release(cells, arrays["rows"], arrays["numbers"])))
        except (zipfile.BadZipFile, ValueError, KeyError, EOFError, OSError) as error:
            raise WorkRefused(
                f"{key} is damaged, so it is unknown what the site has described: restore it, or raise "
                f"description_series of task {task}",
                code="difference",
            ) from error
    return len(files), entries

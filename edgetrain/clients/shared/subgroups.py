"""Count a site's test set by group, and hide the groups that would show a few people (ADR 69).

The site keeps a record of the blocks of each such evaluation (`federated/hidden_groups.py`), whichever model it was of.
Each is a file of its own, so that workers at the same time lose none.
"""

import hashlib
import io
from collections.abc import Callable, Mapping
from typing import Final

import numpy as np

from edgetrain.clients.shared import layout
from edgetrain.clients.shared.weighted_tests import pool_test_weights
from edgetrain.common.array_types import Array, Int64
from edgetrain.common.text.names import listed
from edgetrain.contracts import SiteTerms, TaskPolicy, TaskSpec
from edgetrain.datasets.one_client import ClientExamples
from edgetrain.errors import WorkRefused
from edgetrain.federated.hidden_groups import Blocks, choose_hidden
from edgetrain.inputs.equal_rows import hash_rows
from edgetrain.inputs.tables.columns import Columns
from edgetrain.inputs.tables.group_rows import group_examples
from edgetrain.models.runtime.metrics.subgroup_tallies import lay_out_groups
from edgetrain.models.runtime.own_data import as_array
from edgetrain.models.runtime.programs import Program
from edgetrain.storage.base import ObjectStore

#: An odd factor, by which a row's label and its number among equal rows enter its key.
MIXER: Final = np.uint64(0x9E3779B97F4A7C15)


def tally_groups(
    store: ObjectStore,
    program: Program,
    weights: Mapping[str, Array],
    terms: SiteTerms,
    allowed: TaskPolicy,
    note: Callable[[str], None],
    examples: ClientExamples,
) -> Int64:
    """Return the numbers that follow a tally for the groups that the terms name, if they name any.

    Raises:
        WorkRefused: the policy does not allow them, or even their total would show a few people.
    """
    if terms.groups is None:
        return np.empty(0, np.int64)
    spec = program.spec
    slots = lay_out_groups(spec, terms.groups)
    if slots.has_single_scores and "sums" not in allowed.shares:
        raise WorkRefused(
            f"the score {spec.score} needs a histogram for each group, which can show a single row's group in spite "
            'of min_group: if you accept that, add "sums" to shares',
            code="shares",
        )
    grouped = group_examples(spec, terms.groups, as_array(examples.test_x), examples.notes)
    wanted = Blocks(_identify_rows(spec, examples), grouped.group, examples.weigh_test_people(), allowed.min_group)
    hidden = _hide_and_record(store, terms.task, wanted)
    if hidden:
        note(f"Hidden groups of {grouped.column}: {listed([grouped.names[group] for group in hidden])}")

    def count(rows: Array, code: int | None = None) -> Int64:
        part = pool_test_weights(examples.select_tests(rows), allowed.min_group)
        return slots.count(program, weights, as_array(part.test_x), part.test_y, allowed.min_group, code)

    numbers = [count(np.ones(len(grouped.group), np.bool_))]
    for group in range(terms.groups.size):
        rows = grouped.group == group
        is_shown = rows.any() and group not in hidden
        numbers.append(count(rows, grouped.find_code(group)) if is_shown else slots.leave_empty(is_hidden=rows.any()))
    return np.concatenate(numbers)


def _identify_rows(spec: TaskSpec, examples: ClientExamples) -> Array:
    """Return a different key for each test example, which stays the same if the task gets a further column."""
    x = Columns.of_json(spec.input_spec.columns or {}).drop_added(as_array(examples.test_x))
    keys = hash_rows(x) * MIXER + hash_rows(examples.test_y[spec.y[0].name])
    order = np.argsort(keys, kind="stable")
    repeats = np.empty(len(keys), np.uint64)
    repeats[order] = np.arange(len(keys)) - np.searchsorted(keys[order], keys[order])
    return np.asarray(keys * MIXER + repeats)


def _hide_and_record(store: ObjectStore, task: str, wanted: Blocks) -> list[int]:
    """Return the groups to hide, after storing the blocks that remain."""
    prefix = layout.shown_groups(task)
    earlier: dict[str, Blocks] = {}
    own = set[str]()
    hidden = None
    # Another worker may store its blocks meanwhile. Each looks again after writing, so one of them sees the other's.
    while True:
        stored = {one.key for one in store.versions(prefix) if one.is_latest and one.key.endswith(".npz")}
        if hidden is not None and stored <= earlier.keys() | own:
            return hidden
        earlier |= {key: _decode(store.get(key)) for key in sorted(stored - earlier.keys() - own)}
        hidden = choose_hidden(wanted, [*earlier.values()])
        if hidden is None:
            raise WorkRefused(
                f"the test set differs by fewer than min_group ({wanted.min_group}) people from one that was measured "
                "by group, so the difference would show them: wait until more rows have changed",
                code="groups",
            )
        shown = wanted.hide(hidden)
        name = hashlib.sha256(b"".join(np.asarray(field).tobytes() for field in shown)).hexdigest()
        own.add(key := f"{prefix}{name}.npz")
        store.put_once(key, _encode(shown))


def _encode(blocks: Blocks) -> bytes:
    body = io.BytesIO()
    np.savez_compressed(body, **blocks._asdict())
    return body.getvalue()


def _decode(body: bytes) -> Blocks:
    with np.load(io.BytesIO(body)) as arrays:
        return Blocks(arrays["keys"], arrays["block"], arrays["people"], int(arrays["min_group"]))

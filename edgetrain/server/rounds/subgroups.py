"""Give a run without rounds its results by subgroup, if its input has `by`."""

from dataclasses import replace
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.text.figures import counted
from edgetrain.contracts import DataIndex, TaskSpec
from edgetrain.contracts.subgroups import Subgroups
from edgetrain.federated.hidden_groups import Blocks, choose_hidden
from edgetrain.federated.sums.tallies import TallySum
from edgetrain.inputs.tables.group_rows import group_examples
from edgetrain.inputs.tables.grouping import plan_grouping
from edgetrain.models.runtime.metrics.subgroup_tallies import GroupLayout
from edgetrain.models.runtime.metrics.subgroups import ModelAnswers, judge_groups, list_counted
from edgetrain.models.runtime.metrics.tallies import Tally, tally_size

IN_TEST_SET: Final = (
    f"Groups of fewer than {limits.MIN_GROUP} test examples are hidden, and others that would give them away. "
    "`edgetrain evaluate --data` hides none."
)
AT_SITES: Final = (
    "A site hides its groups of fewer people than its min_group, and others that would give a few people away, "
    "also together with an earlier evaluation. The figures of a group are those of the sites that show it."
)


def judge_test_set(spec: TaskSpec, by: str, index: DataIndex, x: Array, model: ModelAnswers, metric: str) -> Subgroups:
    """Return the results on the imported test set. They survive an erasure, so small groups are hidden."""
    grouped = group_examples(spec, plan_grouping(spec, by), x, index.read_notes())
    rows = list_counted(model.beside, len(x))
    hidden = choose_hidden(Blocks(rows, grouped.group[rows], np.ones(len(rows)), limits.MIN_GROUP))
    results = judge_groups(model, metric, grouped, range(len(grouped.names)) if hidden is None else hidden)
    return results if hidden == [] else results.model_copy(update={"notes": (IN_TEST_SET,)})


def split_groups(slots: GroupLayout, tally: Tally) -> tuple[Tally, Tally]:
    """Return a site's tally or a sum without its groups' slots, and these. They come before any supplement."""
    begin = tally_size(slots.spec)
    counts, groups, supplement = np.split(tally, [begin, begin + slots.size])
    return np.concatenate([counts, supplement]), groups


def take_groups(slots: GroupLayout | None, summed: TallySum) -> tuple[TallySum, Subgroups | None]:
    """Return the sum of the sites' tallies without the groups' slots, and the results from these."""
    if slots is None or summed.total is None:
        return summed, None
    total, groups = split_groups(slots, summed.total)
    results = slots.read(groups)
    notes = (AT_SITES,) if any(group.hidden_at for group in results.groups) else ()
    return replace(summed, total=total), results.model_copy(update={"notes": notes})


def note_wrong_examples(results: Subgroups | None, wrong: int) -> Subgroups | None:
    """Add a note if the metrics count examples of classes that the task lacks, whose groups are unknown."""
    if results is None or not wrong:
        return results
    note = f"This table lacks {counted(wrong, 'test example')} of classes that the task does not have."
    return results.model_copy(update={"notes": (*results.notes, note)})

"""The tallies of a test set's groups, which follow a site's tally if the work names a grouping.

There is one *slot* for all examples, and then one for each group. A slot has a header, and a tally with its supplement
(`tallies.py`). That tally has only the task's score, and the sums of the answers and of the true values. A site leaves
the tally of a hidden group at zero, and says so in the header.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.metrics import MSE
from edgetrain.contracts.subgroups import Grouping, GroupResult, Subgroups
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.sums.wide_sums import WIDTH, decode_digits, encode_digits
from edgetrain.inputs.tables.group_rows import name_inputs
from edgetrain.models.runtime.metrics import tallies
from edgetrain.models.runtime.metrics.assessing_sums import Totals
from edgetrain.models.runtime.metrics.auc_intervals import estimate_from_histograms
from edgetrain.models.runtime.metrics.calibration import find_shifted_class
from edgetrain.models.runtime.metrics.source_tallies import SOURCE_NUMBERS
from edgetrain.models.runtime.metrics.subgroups import OVERALL, compute_means, describe_group, has_answers, name_means
from edgetrain.models.runtime.metrics.tallies import Tally
from edgetrain.models.runtime.metrics.tally_layout import Layout, lay_out
from edgetrain.models.runtime.metrics.tally_parts import Part, Sample
from edgetrain.models.runtime.metrics.weighted_tallies import PAIR, lay_out_weighted
from edgetrain.models.runtime.programs import Program
from edgetrain.models.scoring.intervals import Interval

#: A header counts the sites that hide the group, those that show it, and those at which all its rows have one code.
#: The sums of these codes and of their squares follow, which show whether it is the same code everywhere.
HIDING, SHOWING, CODED, CODES, SQUARES, HEADER = range(6)
MEANS: Final = "means"
#: The parts with the histograms of an AUC.
RANKS: Final = {"auc": "ranks", "micro_auc": "pooled ranks"}


@dataclass(frozen=True)
class GroupLayout:
    """The layout of the slots of a grouping. Each has a tally of the `layout`, with `supplement` further numbers."""

    spec: TaskSpec
    grouping: Grouping
    layout: Layout
    supplement: int

    @property
    def slot_size(self) -> int:
        """Return the length of one slot."""
        return HEADER + self.layout.size + self.supplement

    @property
    def size(self) -> int:
        """Return the length of all slots."""
        return (1 + self.grouping.size) * self.slot_size

    @property
    def has_single_scores(self) -> bool:
        """Return whether the slots have histograms, whose bins can each have a single example."""
        return any(part.histograms for part in self.layout.parts.values())

    def count(
        self,
        program: Program,
        weights: Mapping[str, Array],
        x: Array,
        y: Mapping[str, Array],
        min_group: int,
        code: int | None = None,
    ) -> Tally:
        """Return the slot of a group that is shown. `code` is the whole number that all its rows have, if any."""
        tally = tallies.tally_of(program, weights, x, y, min_group=min_group, layout=self.layout)
        header = [0, 1, 0, 0, 0] if code is None else [0, 1, 1, code, code**2]
        return np.pad(np.concatenate([header, tally]), (0, self.slot_size - HEADER - len(tally)))

    def leave_empty(self, *, is_hidden: bool) -> Tally:
        """Return the slot of a group that is hidden, or that has no examples."""
        slot = np.zeros(self.slot_size, np.int64)
        slot[HIDING] = is_hidden
        return slot

    def find_contradiction(self, numbers: Tally) -> str | None:
        """Return why no test examples can have these slots or sums of slots, or None."""
        slots = numbers.reshape(-1, self.slot_size)
        if slots[:, : CODED + 1].min() < 0:
            return "a count of its groups is negative"
        reasons = (tallies.contradiction_in(self.spec, slot[HEADER:], layout=self.layout) for slot in slots)
        return next((f"in a group, {why}" for why in reasons if why is not None), None)

    def read(self, numbers: Tally) -> Subgroups:
        """Return the results from a sum of slots. A group that no site has examples of is left out."""
        names = [OVERALL, *name_inputs(self.spec, self.grouping)]
        overall, *groups = map(self._read_slot, names, numbers.reshape(-1, self.slot_size), strict=True)
        present = tuple(group for group in groups if group.hidden_at or not group.is_hidden)
        return Subgroups(column=self.grouping.column, metric=self.spec.score, overall=overall, groups=present)

    def _read_slot(self, name: str, slot: Tally) -> GroupResult:
        spec = self.spec
        hiding, showing, coded, codes, squares = slot[:HEADER].tolist()
        tally = slot[HEADER:]
        if not tallies.examples_of(tally):
            return GroupResult(name=name, is_hidden=True, hidden_at=hiding)
        if coded == showing > 0 and codes**2 == coded * squares:
            name = str(codes // coded)
        metrics = tallies.metrics_of(spec, tally, only_defined=True, layout=self.layout)
        found = tallies.assess_tally(spec, tally, layout=self.layout)
        totals = tallies.read_totals(spec, tally, self.layout)
        means = None
        if MEANS in totals.weighted:
            means = np.array([float(one / totals.weight) for one in decode_digits(totals.weighted[MEANS])])
            means = means.reshape(-1, 2)
            found = _judge_means(spec, found, means)
        result = describe_group(name, spec, spec.score, metrics, found, means)
        interval = result.interval or _estimate_auc(spec, result.score, totals, found)
        return result.model_copy(update={"interval": interval, "hidden_at": hiding})


def lay_out_groups(spec: TaskSpec, grouping: Grouping) -> GroupLayout:
    """Lay out the slots in the room that the task's own tally leaves. Raises `InvalidRunInput` if they do not fit."""
    room = (limits.TALLY_NUMBERS - tallies.tally_size(spec)) // (1 + grouping.size) - HEADER - SOURCE_NUMBERS
    # A weighted count takes a `PAIR` of numbers besides the plain one.
    plain_room = (room - WIDTH) // (1 + PAIR) if spec.weighted else room
    means = Part(MEANS, _count_means, 2 * WIDTH * len(name_means(spec)) if has_answers(spec) else 0, digits_from=0)
    # The interval of a mean absolute error needs the squared one.
    squares = (MSE,) if spec.kind == "regression" and not spec.heads and has_answers(spec) else ()
    scored = spec.model_copy(update={"metrics": (spec.score, *squares)})
    layout = lay_out(scored, constant_box=False, room=plain_room - means.fixed)
    if spec.score not in layout.metrics:
        raise InvalidRunInput(
            f"--by {grouping.column}: a site's answer has no room for {grouping.size} groups of this task's results: "
            "name fewer bands, or measure it on files, with `edgetrain evaluate --data`"
        )
    parts = {**layout.parts, MEANS: means} if means.fixed else layout.parts
    layout = replace(layout, parts=parts, weighted_room=room - plain_room)
    weighted = lay_out_weighted(layout, room - plain_room).size if spec.weighted else 0
    return GroupLayout(spec, grouping, layout, SOURCE_NUMBERS + weighted)


def _count_means(sample: Sample, _: int) -> Tally:
    means = compute_means(sample.spec, sample.labels, sample.answers, sample.weights)
    return encode_digits(Fraction(mean) * Fraction(sample.rows) for mean in means.ravel().tolist())


def _judge_means(spec: TaskSpec, found: Assessment, means: Array) -> Assessment:
    """Return a classifier's assessment with the class whose mean probability is clearly off, if there is one."""
    if spec.kind != "classification" or spec.heads:
        return found
    expected, observed = means.T * found.examples
    effects = np.full(len(means), found.examples / (found.effective_examples or found.examples))
    shifted = find_shifted_class(spec, expected, observed, found.examples, effects)
    return found.model_copy(update={"miscalibration": shifted})


def _estimate_auc(spec: TaskSpec, auc: float | None, totals: Totals, found: Assessment) -> Interval | None:
    """Return the interval of an AUC from its histograms, or None for another score."""
    part = RANKS.get(spec.score, "")
    if auc is None or part not in totals.weighted or found.sources == 1:
        return None
    labels = len(name_means(spec)) if spec.score == "auc" else 1
    counted, weighted = (sums[part].reshape(labels, 2, -1) for sums in (totals.counted, totals.weighted))
    effective = found.effective_examples or found.examples
    return estimate_from_histograms(auc, counted, weighted, found.examples / effective, effective)

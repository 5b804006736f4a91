"""Lay out a task's tallies (`tallies.py`): which parts they have, and where.

Every client derives the same layout from the task's spec. With `constant_box`, a detector's tally also has the counts
for its baseline. A `detailed` one has the counts of each class, or the sums of each number.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Final

from edgetrain import limits
from edgetrain.contracts import TaskSpec
from edgetrain.models.runtime.metrics.head_tallies import find_head_recipe, list_verdict_parts
from edgetrain.models.runtime.metrics.naive_answers import name_naive_forecasts
from edgetrain.models.runtime.metrics.tally_parts import Formula, Part, constant_recipe, make_naive_part, recipe_of

#: The positions in a tally of the number of examples, of the number of rows, and of the first part. `HEAD` is thus the
#: length of its header, and has nothing to do with the heads of a model.
EXAMPLES, ROWS, HEAD = range(3)
#: Bins of a histogram of scores. A metric whose histograms would get fewer than MIN_BINS is left out.
MAX_BINS: Final = 1024
MIN_BINS: Final = 64
#: The most numbers of a tally that the counts for a detector's baseline take. That baseline answers the same box for
#: every image.
CONSTANT_NUMBERS: Final = limits.TALLY_NUMBERS // 4


@dataclass(frozen=True)
class Layout:
    """The layout of a task's tallies.

    `parts` has the parts by name, in their order in a tally. `metrics` has each metric's part and formula; several
    metrics may share a part. `bins` is the number of bins of every histogram. `weighted_room` is the most numbers that
    the weighted parts may take, if that is not the rest of a supplement.
    """

    parts: Mapping[str, Part]
    metrics: Mapping[str, tuple[Part, Formula]]
    bins: int
    weighted_room: int | None = None

    @property
    def size(self) -> int:
        """Return the length of a tally."""
        return _size(self.parts.values(), self.bins)

    def places(self) -> Iterator[tuple[Part, slice]]:
        """Yield each part with its place in a tally."""
        begin = HEAD
        for part in self.parts.values():
            end = begin + part.size(self.bins)
            yield part, slice(begin, end)
            begin = end


def lay_out(spec: TaskSpec, constant_box: bool, detailed: bool = False, room: int = limits.TALLY_NUMBERS) -> Layout:
    """Lay out a task's tally within `room` numbers.

    The metrics are taken in their order, as far as they fit with `MIN_BINS` bins. The remaining room is then shared
    among their histograms.
    """
    parts = dict[str, Part]()
    metrics = dict[str, tuple[Part, Formula]]()
    for metric in ("loss", *(("ap50", "ap") if spec.kind == "detection" else spec.metrics)):
        part, formula = find_head_recipe(spec, metric) or recipe_of(spec, metric)
        if _size({**parts, part.name: part}.values(), MIN_BINS) <= room:
            parts[part.name] = part
            metrics[metric] = (part, formula)
    # After the metrics come the parts for the baselines: of each head, of a detector, and of a forecast. A forecast's
    # are added without a check of the room.
    for part in list_verdict_parts(spec):
        if _size({**parts, part.name: part}.values(), MIN_BINS) <= room:
            parts[part.name] = part
    if constant_box and spec.kind == "detection" and "ap50" in metrics:
        left = room - _size(parts.values(), MIN_BINS)
        part, formula = constant_recipe(spec, min(left, CONSTANT_NUMBERS))
        if part.fixed <= left:
            parts[part.name] = part
            metrics[part.name] = (part, formula)
    if names := name_naive_forecasts(spec):
        moments, _ = recipe_of(spec, "r2_score")
        parts |= {part.name: part for part in (moments, make_naive_part(names))}
    # With 0 bins, `_size` counts only the numbers outside the histograms.
    histograms = sum(part.histograms for part in parts.values())
    bins = min(MAX_BINS, (room - _size(parts.values(), 0)) // max(histograms, 1))
    # This part is added after the bins are fixed, so it changes no metric. It may exceed the limit, because a detailed
    # tally is never sent. It is needed only for a trainer that returns its answers.
    if detailed and spec.predicts and spec.kind != "detection":
        part, _ = recipe_of(spec, "r2_score" if spec.kind == "regression" else "balanced_accuracy")
        parts.setdefault(part.name, part)
    return Layout(parts, metrics, bins)


def _size(parts: Collection[Part], bins: int) -> int:
    """Return the length of a tally with these parts, if each histogram has this many bins."""
    return HEAD + sum(part.size(bins) for part in parts)

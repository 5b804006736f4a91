"""Word results by subgroup as the table that commands, reports and the console show."""

from typing import Final

from edgetrain.common.text.figures import counted, format_percent, plain
from edgetrain.contracts.metrics import CONCORDANCE
from edgetrain.contracts.subgroups import GroupResult, MeanAnswer, Subgroups, SubgroupTable
from edgetrain.models.scoring.metric_words import format_metric, name_metric

#: The most classes, labels or numbers that get a row in each group.
MAX_MEANS: Final = 5
HIDDEN: Final = "hidden"


def tabulate_subgroups(results: Subgroups) -> SubgroupTable:
    """Return a row for each group and for all examples, and further rows if they have several classes or numbers."""
    groups = (*results.groups, results.overall)
    labels = [*results.overall.calibration]
    columns = [results.column, "examples", name_metric(results.metric), "95 % interval"]
    if len(labels) > 1:
        columns.append("of")
    if labels:
        columns += ["predicted", "observed"]
    rows = [row for group in groups for row in _list_rows(results.metric, group, has_several=len(labels) > 1)]
    remarks = {group.name: _remark_on(group) for group in groups}
    title = f"Results by {results.column}"
    has_events = bool(labels) and results.metric == CONCORDANCE
    if has_events:
        title += ", with the share of rows that have the event"
    elif labels:
        what = (
            "probability and the rate" if results.overall.calibration[labels[0]].is_share else "answer and true value"
        )
        title += f', with the mean {what} of "{labels[0]}"' if len(labels) == 1 else ", with the mean answers"
    notes = [*results.notes, *(f"{group.name}: {caveat}" for group in results.groups for caveat in group.caveats)]
    if has_events:
        notes.append("The predicted share takes its baseline hazard from all these rows, so their total always fits.")
    if len(labels) > MAX_MEANS:
        notes.append(f"Each group shows the {MAX_MEANS} of {len(labels):,} means that are furthest off.")
    rows = [[*row, *[""] * (len(columns) - len(row))] for row in rows]
    if any(remarks.values()):
        columns.append("remark")
        rows = [[*row, remarks.get(row[0], "")] for row in rows]
    return SubgroupTable(title=title, columns=tuple(columns), rows=tuple(map(tuple, rows)), notes=tuple(notes))


def _list_rows(metric: str, group: GroupResult, *, has_several: bool) -> list[list[str]]:
    if group.is_hidden:
        return [[group.name, HIDDEN, HIDDEN]]
    score = "undefined" if group.score is None else format_metric(metric, group.score)
    interval = "-" if group.interval is None else " to ".join(format_metric(metric, end) for end in group.interval)
    first = [group.name, f"{group.examples:,}", score, interval]
    means = group.calibration
    furthest = sorted(means, key=lambda label: -abs(means[label].predicted - means[label].observed))[:MAX_MEANS]
    cells = [[label, *_format_means(mean)] for label, mean in means.items() if label in furthest] or [[]]
    if not has_several:
        return [first + cells[0][1:]]
    return [first + cells[0], *([""] * len(first) + further for further in cells[1:])]


def _format_means(mean: MeanAnswer) -> list[str]:
    return [format_percent(value) if mean.is_share else plain(value) for value in (mean.predicted, mean.observed)]


def _remark_on(group: GroupResult) -> str:
    remarks = []
    if (fault := group.miscalibration) is not None:
        side = "high" if fault.mean_probability > fault.share else "low"
        remarks.append("overconfident" if fault.label is None else f'"{fault.label}" clearly too {side}')
    if group.hidden_at and not group.is_hidden:
        remarks.append(f"{HIDDEN} at {counted(group.hidden_at, 'site')}")
    return "; ".join(remarks)

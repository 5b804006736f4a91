"""Say in sentences what a regression's table means, what it lacks, and when it may mislead.

`table.py` puts them into the table. A *gap* is a missing cell, a *level* is one value of a category, and a *small
group* has too few rows to be counted or estimated (`fit.py`). Control characters in users' names are escaped.
"""

from collections.abc import Iterator, Sequence
from math import sqrt
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.figures import counted, format_percent, plain
from edgetrain.common.text.names import listed
from edgetrain.common.text.printable import escape_controls
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.coefficients import Omission, OmittedTerm
from edgetrain.contracts.columns import IGNORED
from edgetrain.federated.learners.regression.design import MISSING
from edgetrain.federated.learners.regression.fit import HIDDEN, Fit, State, Status
from edgetrain.federated.learners.regression.learner import RegressionLearner

#: From this share of the rows on, those that gaps have cost get a warning.
MIN_ALARMING_GAPS: Final = 0.1
#: Counts are overdispersed if they vary this much more than Poisson's, and chance does not explain that.
MIN_OVERDISPERSION: Final = 1.2
#: Sandwich estimates from fewer sources tend to be too small.
MIN_SOURCES: Final = 30


class Caution(NamedTuple):
    """A warning as a whole `sentence`, and in a `brief` form for each row of a CSV file."""

    brief: str
    sentence: str


class Words:
    """The sentences about one fit.

    Attributes:
        references: by the index of a category's feature, that of the term which is its reference.
    """

    def __init__(self, spec: TaskSpec, learner: RegressionLearner, fit: Fit, omitted: Sequence[OmittedTerm]) -> None:
        self._spec = spec
        self._settings = learner.settings
        self._family = learner.family
        self._design = learner.design
        self._fit = fit
        self._summary = fit.summary
        self._omitted = omitted
        # Classes differ only in which terms are separated, and in being fitted at all.
        self._states = fit.state.max(1)
        references = np.flatnonzero(self._states == State.REFERENCE).tolist()
        self.references = {int(self._design.feature[term]): term for term in references}

    def summarize(self) -> str:
        """Return the table's heading: the family, what is predicted, and from how many rows."""
        labels = self._spec.labels
        column = self._spec.input_spec.label_column
        rows = counted(int(self._summary.rows), "row")
        if self._family == "logistic":
            prefix = "" if column is None else f"{column}="
            fitted = [label for label, size in zip(labels, self._fit.classes, strict=True) if size > 0] or labels
            if len(labels) == 2:
                text = f"Logistic regression of {prefix}{labels[1]} against {prefix}{labels[0]}, on {rows}"
                text += self._count_events()
            else:
                text = f"Multinomial logistic regression of each [class] against {prefix}{fitted[0]}, on {rows}"
        else:
            label = column or next(iter(labels), "the label")
            event = self._spec.input_spec.event_column or "the event"
            text = {
                "least_squares": f"Linear regression of {label} by least squares, on {rows}",
                "poisson": f"Poisson regression of the counts in {label}, on {rows}",
                "cox": f"Cox regression of the time until {event}, on {rows}{self._count_events()}",
            }[self._family]
        state = "; NOT CONVERGED, so no number is final" if self._summary.status == Status.UNFINISHED else ""
        return escape_controls(f"{text}{state}.")

    def _count_events(self) -> str:
        events = int(self._fit.classes[-1])
        return f" with {counted(events, 'event')}" if events > 0 else ""

    def list_warnings(self) -> Iterator[Caution]:
        """Yield the reasons why the numbers may mislead, the gravest first."""
        for brief, sentence in self._find_cautions():
            yield Caution(brief, escape_controls(sentence))

    def _find_cautions(self) -> Iterator[Caution]:
        summary = self._summary
        if summary.status == Status.TOO_FEW:
            yield Caution("too few rows", "The rows are too few for any coefficient.")
        if summary.status == Status.UNFINISHED:
            yield Caution(
                "not converged",
                f"The fit has not converged after {counted(int(summary.rounds), 'round')}, so do not report its "
                "numbers. Allow more `--rounds`: the run ends by itself when it has converged.",
            )
        if self._name_omitted("separated"):
            yield Caution("separation: some terms have no estimate", self._explain_separation())
        if self._has_many_gaps():
            yield Caution(
                f"{format_percent(self._share_left_out(), 0)} of the rows left out for gaps",
                f"{self._count_left_out()} The other rows may not be typical. To fit more, remove such a column "
                'from the task\'s file, or set `gaps="mark"` there.',
            )
        # Pearson's statistic over its degrees of freedom has a deviation of about the root of 2 / rows.
        usual = max(MIN_OVERDISPERSION, 1 + 3 * sqrt(2 / max(summary.rows, 1)))
        if self._family == "poisson" and not summary.is_robust and summary.dispersion > usual:
            yield Caution(
                "overdispersed: errors too small",
                f"The counts are overdispersed: they vary {plain(summary.dispersion, 2)} times as much as Poisson's "
                f"distribution allows, so the intervals are too narrow. Set `robust=True` in the task's file.",
            )
        if summary.is_robust and 0 < summary.sources < min(MIN_SOURCES, summary.rows):
            yield Caution(
                "few sources: errors may be too small",
                f"With only {counted(int(summary.sources), 'source')}, the intervals may be too narrow.",
            )

    def _explain_separation(self) -> str:
        names = self._name_omitted("separated")
        which = f"{names[0]} has no finite estimate"
        if len(names) > 1:
            which = f"{len(names)} terms have no finite estimate, the likeliest cause first: {listed(names)}"
        sentence = (
            f"Separation: the outcome of some rows is predicted perfectly, so {which}. "
            "Leave out a column that gives the outcome away, or merge such a category with another."
        )
        # If the reference's rows all have one outcome, every comparison with it is infinite.
        suspects = []
        for feature, reference in self.references.items():
            states = self._states[self._design.is_level & (self._design.feature == feature)]
            if State.SEPARATED in states and State.ESTIMATED not in states:
                suspects.append(self._design.terms[reference].name)
        if suspects and State.ESTIMATED in self._states:
            sentence += f" The cause may also be the reference {listed(suspects)}."
        return sentence

    def list_notes(self) -> tuple[str, ...]:
        """Return how to read the table, which terms it lacks, and how gaps and errors were treated."""
        notes = (*self._explain_reading(), *self._explain_omissions(), *self._explain_gaps(), self._explain_errors())
        return tuple(map(escape_controls, notes))

    def _explain_reading(self) -> Iterator[str]:
        references = ", ".join(self._design.terms[term].name for term in self.references.values())
        categories = f", and a category's is against its reference: {references}" if references else ""
        yield f"A number's effect is for one unit of its column{categories}."
        if self._family == "cox":
            yield "Each client is a stratum with its own baseline hazard, so rows are compared only within a client."

    def _explain_omissions(self) -> Iterator[str]:
        if unused := (self._spec.input_spec.columns or {}).get(IGNORED):
            yield f"These columns are no inputs of the task: {listed(unused)}."
        if self._family == "logistic":
            sizes = zip(self._spec.labels, self._fit.classes, strict=True)
            if rare := [label for label, size in sizes if size <= 0]:
                yield f"Classes with too few rows are not fitted: {listed(rare)}."
        is_small = self._states == State.SMALL
        is_merged = is_small & self._design.is_level & np.isin(self._design.feature, [*self.references])
        if is_merged.any():
            yield f"Too few rows for an estimate, so these count as their reference: {self._list_terms(is_merged)}."
        if (is_unused := is_small & ~is_merged).any():
            yield f"Left out, because an estimate would rest on too few rows: {self._list_terms(is_unused)}."
        if constant := self._name_omitted("constant"):
            where = "within each client" if self._family == "cox" else "in the fitted rows"
            yield f"Left out, because the value is constant {where}: {listed(constant)}."
        collinear = [
            f"{one.term} (with {', '.join(one.partners) or 'earlier terms'})"
            for one in self._omitted
            if one.why == "collinear"
        ]
        if collinear:
            yield f"Left out as collinear: {listed(collinear)}. Such a term's effect is part of those in brackets."

    def _explain_gaps(self) -> Iterator[str]:
        if self._settings.gaps == "mark" and self._fit.gaps.any():
            yield (
                f"Rows with gaps are fitted. A column's gaps have the term {MISSING}, and a missing number counts as "
                f"the task's mean. The gaps are in {self._list_gaps()}."
            )
        elif not self._summary.left_out:
            yield "No row was left out for a gap."
        elif not self._has_many_gaps():
            yield self._count_left_out()

    def _share_left_out(self) -> float:
        left_out = max(self._summary.left_out, 0)
        return left_out / max(left_out + self._summary.rows, 1)

    def _has_many_gaps(self) -> bool:
        return self._share_left_out() >= MIN_ALARMING_GAPS

    def _count_left_out(self) -> str:
        rows = "A few rows"
        if self._summary.left_out != HIDDEN:
            rows = f"{counted(int(self._summary.left_out), 'row')} ({format_percent(self._share_left_out(), 0)})"
        verb = "was" if self._summary.left_out == 1 else "were"
        return f"{rows} {verb} left out for gaps in {self._list_gaps()}."

    def _list_gaps(self) -> str:
        """List the columns with gaps, the one with most first. The parts of a date all have the same."""
        gaps = {one.column: int(size) for one, size in zip(self._design.features, self._fit.gaps, strict=True) if size}
        if len(gaps) == 1 and self._settings.gaps == "drop":  # its count is that of the rows
            return next(iter(gaps))
        ranked = sorted(gaps.items(), key=lambda entry: -entry[1])
        return listed([f"{name} ({'a few' if size == HIDDEN else f'{size:,}'})" for name, size in ranked])

    def _explain_errors(self) -> str:
        summary = self._summary
        if not summary.is_robust:
            errors = "The errors assume independent rows. If a person has several, name the ids with `--sources COLUMN`"
        elif summary.sources < summary.rows:
            errors = f"Rows repeat a source, so the errors are robust, clustered by {int(summary.sources):,} sources"
        else:
            why = "the task has `robust=True`" if self._settings.robust else "the rows have weights"
            errors = f"The errors are robust (sandwich) estimates, because {why}"
        distribution = "the normal distribution"
        if summary.freedom:
            distribution = f"Student's t with {counted(int(summary.freedom), 'degree')} of freedom"
        return f"{errors}. Intervals and p-values use {distribution}."

    def list_remarks(self, term: int) -> Iterator[str]:
        """Yield in short what else a term's estimate includes."""
        design = self._design
        if (is_implied := (self._fit.partners == term).any(1)).any():
            yield f"includes the collinear {self._list_terms(is_implied)}"
        is_merged = (self._states == State.SMALL) & design.is_level & (design.feature == design.feature[term])
        if design.is_level[term] and is_merged.any():
            yield f"the reference includes {self._list_terms(is_merged)}"

    def _name_omitted(self, why: Omission) -> list[str]:
        return [one.term for one in self._omitted if one.why == why]

    def _list_terms(self, is_listed: Array) -> str:
        return listed([self._design.terms[term].name for term in np.flatnonzero(is_listed)])

"""Describe the tables of all sites from the sums of their tallies, and generate a task from the description.

The operator never sees a site's rows. Each site names its columns, and answers questions with a "tally": a vector of
counts and sums, of which only the total over all sites is used here. `describe` turns these totals into a
`Description`, and `propose_task_source` generates a task from it by the rules of an import (`survey.py`).
`sdk/sites/public.py` calls the first, and `operating/sites/tasks.py` the second. `contracts/sites/descriptions.py` has
the messages, and the layout of a tally. The figures come from `described_counts.py`, `described_distributions.py` and
`survival_curves.py`.

- A cell is a *value*, or a *gap* if it is empty.
- A column's *kind* is `numbers`, `codes` (a few different whole numbers), `words` (categories), `dates`, `other` (ids,
  free text or too many categories), `empty`, or `mixed` if the sites disagree.
- A site's `min_group` is the smallest number of rows about which it reports anything. So the sites name only
  the words or codes that are frequent at one of them.
- Names and words are compared in their `plain` form, which ignores letter case and extra spaces. `one_spelling` maps
  the different spellings of yes and no to one each.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Final, cast, get_args

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.common.text.figures import counted
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.contracts import SAMPLE_WEIGHT, Description, SiteColumns, TallyQuestion
from edgetrain.contracts.sites.descriptions import (
    MAX_COLUMNS,
    MAX_WORDS,
    Bounds,
    ColumnDescription,
    ColumnKind,
    ColumnQuestion,
    DatePart,
    GroupDescription,
    HiddenCounts,
    SiteColumn,
    SurvivalQuestion,
)
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.proposals import explain_settings, task_source
from edgetrain.datasets.tables.described_counts import add_counts, guess_words
from edgetrain.datasets.tables.described_distributions import BINNED, add_distributions
from edgetrain.datasets.tables.described_options import UNUSABLE, FollowUp, check_follow_up, find_divider, list_groups
from edgetrain.datasets.tables.differences import describe_disjoint_values, stray_classes
from edgetrain.datasets.tables.label_survey import MAX_WHOLE, Learned, count_classes, infer_classes
from edgetrain.datasets.tables.model_choice import choose_model
from edgetrain.datasets.tables.regressions import check_learn, survey_for_model
from edgetrain.datasets.tables.survey import TableSurvey, choose_encoding
from edgetrain.datasets.tables.survival import check_survival_options, choose_cox
from edgetrain.datasets.tables.survival_curves import choose_time_step, describe_survival
from edgetrain.datasets.tables.tally_questions import Tallies
from edgetrain.errors import DataInvalid, UsageError
from edgetrain.inputs.answers import one_spelling
from edgetrain.inputs.tables.columns import TREND, Category, Column, Date, Number
from edgetrain.inputs.tables.dates import START, choose_zone, parse_zone
from edgetrain.inputs.tables.events import EventColumn
from edgetrain.inputs.tables.labels import choose_label
from edgetrain.inputs.tables.marks import WrittenMarks
from edgetrain.inputs.tables.survey import ColumnSurvey, Spread
from edgetrain.inputs.tables.tags import are_tags

Tally = npt.NDArray[np.int64]
#: Kinds of columns that have a mean.
MEASURED: Final = ("numbers", "codes", "dates")
NO_SUMS: Final = "not all sites may share `sums` (with --model trees, their owners are asked for them)"
#: Kind -> why such a column is not an input.
UNUSED: Final = UNUSABLE | {
    "other": (
        "it has ids, free text, too many categories, a clock, or dates of only a few days; "
        "if it only looks like names or ids, the owners can list it in describe_anyway; "
        "free text needs --text-column in `edgetrain tasks update` or `tasks new`"
    ),
}


def describe(
    ask_columns: Callable[[], Sequence[SiteColumns]],
    ask_tally: Callable[[TallyQuestion], Tally],
    names: Sequence[str] = (),
    *,
    by: str | None = None,
    follow_up: FollowUp | None = None,
    expected: Mapping[str, Sequence[str]] = {},
) -> Description:
    """Return the description of the sites' tables.

    The sites are asked for their columns, then for counts and sums, and then for histograms, ranks and curves. These
    need their own questions, because their edges depend on the means and deviations.

    Args:
        ask_columns: returns each site's list of columns.
        ask_tally: returns the sum of the same sites' tallies for a question.
        names: the names of the sites, in the order of `ask_columns`.
        by: the column whose words or codes divide the rows into groups.
        follow_up: the columns for Kaplan-Meier curves.
        expected: for a column's plain name, words to count even if no site names them.

    Raises:
        DataInvalid: the sites have no rows to describe or too many columns, or their answers contradict one another.
        UsageError: `by` or `follow_up` names a column that cannot be used.
    """
    sites = ask_columns()
    # A column's plain name -> that column at each site that has it. A site counts at most once for each name.
    by_name = defaultdict[str, list[SiteColumn]](list)
    for site in sites:
        for name, column in {plain(column.name): column for column in site.columns}.items():
            by_name[name].append(column)
    if len(by_name) > MAX_COLUMNS:
        raise DataInvalid(
            f"the sites have {len(by_name):,} different columns: expected at most {MAX_COLUMNS}, with the same names"
        )
    large = [site for site in sites if site.can_tally]
    if not large:
        rows = "people" if any(site.counts_people for site in sites) else "rows"
        raise DataInvalid(f"no site has enough {rows} to be described: expected at least as many as its min_group")
    columns = [*map(_merge_column, by_name.values())]
    min_group = max(site.min_group for site in sites)
    is_pooled = all(site.can_pool for site in large)
    # The options are checked before the first tally, which the sites would have to remember.
    divider = None if by is None else find_divider(columns, large, by)
    if follow_up is not None:
        follow_up = check_follow_up(columns, large, follow_up)
    spellings = {} if divider is None else list_groups(divider)
    groups = [None, *spellings.values()]
    tallies = Tallies(ask_tally, None if divider is None else divider.name, is_pooled=is_pooled)
    asked = [guess_words(one, expected.get(plain(one.name), ())) if is_pooled else (*one.words,) for one in columns]
    parts = tallies.count(
        [
            ColumnQuestion(name=column.name, group=group, sums=column.kind in BINNED, words=words)
            for column, words in zip(columns, asked, strict=True)
            for group in groups
        ]
    )
    # Both are [columns, all rows and then each group].
    totals = [parts[begin : begin + len(groups)] for begin in range(0, len(parts), len(groups))]
    table = [add_counts(*column, min_group) for column in zip(columns, asked, totals, strict=True)]
    notes = [note for column in columns for note in _warn_of_disjoint_values(column, sites, names)]
    if small := [name for name, site in zip(names, sites, strict=False) if not site.can_tally]:
        notes.append(f"Left out, with fewer rows than their min_group: {', '.join(small)}")
    if counting := sum(site.counts_people for site in sites):
        notes.append(f"At {counted(counting, 'site')}, some people have several rows, and one of each is described")
    values = [[part.values.high for part in own] for own in totals]
    notes += add_distributions(tallies, table, groups, values, min_group, checks_units=len(sites) > 1)
    if follow_up is not None and follow_up.event.codes:
        notes.append(follow_up.event.describe().removesuffix("."))
    description = Description(
        sites=len(sites),
        rows=tallies.rows,
        min_group=min_group,
        is_pooled=is_pooled,
        has_header=any(site.has_header for site in sites),
        shares_sums=all(site.shares_sums for site in sites),
        columns=[cells[0] for cells in table],
        notes=notes,
    )
    if divider is not None:
        place = columns.index(divider)
        sizes = {name: part.rows for name, part in zip(spellings, totals[place][1:], strict=True)}
        description = _with_groups(description, place, sizes, table)
    if follow_up is not None:
        description = _with_survival(description, tallies, follow_up, spellings)
    return description


def propose_task_source(
    description: Description, label_column: str | None, learn: str | None, model: str | None = None
) -> tuple[str, list[str]]:
    """Return the source of a task for the sites' tables, and the reasons for its settings.

    The source is the text of a Python file. `learn` is the value of `--learn`. If it or `label_column` is None, it is
    inferred. `model` is the name of the model that the user has chosen, if any. If the label has the times of the
    description's survival curves, the task is one of survival.

    Raises:
        UsageError: the label column is missing, ambiguous or useless, or there is no input.
    """
    columns = [column for column in description.columns if plain(column.name) != SAMPLE_WEIGHT]
    label, why_column = _label(description, columns, label_column)
    check_learn(learn)
    choice = choose_model(model, network_reason=None if description.shares_sums else NO_SUMS)
    inputs = [column for column in columns if column is not label]
    if (survival := description.survival) is not None and survival.time_column == label.name:
        check_survival_options(DataOptions(label_column=label.name, learn=cast("Learned | None", learn)), model)
        choice = choose_cox(EventColumn(survival.event_column, survival.event_codes))
        inputs = [column for column in inputs if column.name != survival.event_column]
    survey = survey_for_model(choice, learn, partial(_survey_description, description, label, why_column, inputs))
    classes = survey.classes
    reasons = explain_settings(survey, can_learn=True, can_keep=False)
    reasons += [f"{sentence}." for sentence in stray_classes(_count_words(label) if classes else {})]
    if classes and description.min_group > 1 and label.others != 0:
        reasons.append(
            f"A class with fewer than {description.min_group:,} rows at each site may be missing. "
            "Add it to `labels`, because sites skip the rows of other classes."
        )
    reasons.append(choice.reason)
    return task_source(
        survey,
        # `columns` is shorter than the description's only if the sites have a column of sample weights.
        is_weighted=len(columns) < len(description.columns),
        has_trees=choice.has_trees,
    ), reasons


def _survey_description(
    description: Description,
    label: ColumnDescription,
    why_column: str,
    columns: Sequence[ColumnDescription],
    learn: Learned | None,
) -> TableSurvey:
    """Return what an import's survey would find for this label and these other `columns`."""
    classes, why = _classes(label, learn)
    # Each input column proposes its encoding, or a reason to leave it out. `choose_encoding` fills `left_out`.
    proposals = {column.name: _proposal(column, description.sites) for column in columns}
    left_out = dict[str, str]()
    with_rare = [
        column.name
        for column in columns
        if isinstance(proposal := proposals.get(column.name), Category)
        and (len(proposal.values) < len(column.bound_words()) or column.bound("others").low > 0)
    ]
    encoding = choose_encoding(label.name, proposals, left_out, (), with_rare)
    counts = count_classes(classes, _count_words(label)) if classes else ()
    return TableSurvey(
        label.name,
        why_column,
        classes,
        why,
        _spread(label),
        encoding,
        left_out,
        label.bound("values").low,
        description.sites,
        counts,
        # The columns that have values, but are not used.
        tuple(column.name for column in columns if column.bound("values").low and column.name in left_out),
        mostly_empty=tuple(column.name for column in columns if column.bound("gaps").low > column.bound("values").high),
    )


# --- the description ----------------------------------------------------------------------------------------------


def _merge_column(site_columns: Sequence[SiteColumn]) -> ColumnDescription:
    """Return a column as the sites name it, with the words of all of them, and without counts."""
    informative = [column for column in site_columns if column.kind not in ("empty", "other")]
    # The reversal lets the first site's spelling of a word win.
    words = {plain(word): word for column in reversed(informative) for word in column.words}
    kind = _kind({column.kind for column in site_columns}, len(words))
    units = {column.unit for column in informative}
    kind = "mixed" if len(units) > 1 else kind
    # The decimal mark and the thousands separator on which the sites agree, if any.
    decimal, thousands = WrittenMarks(
        {column.decimal for column in informative if column.decimal},
        {column.thousands for column in informative if column.thousands},
        has_semicolons=True,  # a site reports a decimal point only if its files are separated by semicolons
    ).common
    return ColumnDescription(
        name=site_columns[0].name,
        kind=kind,
        sites=len(site_columns),
        values=0,
        gaps=0,
        words={words[key]: 0 for key in sorted(words)} if kind in ("words", "codes") else {},
        unit=units.pop() if len(units) == 1 else "",
        parts=[part for part in get_args(DatePart) if any(part in column.parts for column in informative)],
        # A site's `day_first` is None if its dates show no order. If the sites disagree, both fields become True.
        day_first=any(column.day_first for column in informative),
        month_first=any(column.day_first is False for column in informative) or None,
        zone=_common_zone({column.zone for column in informative}),
        decimal=decimal,
        thousands=thousands,
    )


def _common_zone(zones: set[str | None]) -> str | None:
    """Return the zone that an import would choose for the times of sites with these zones."""
    if not zones or None in zones:
        return None
    return choose_zone(offset for offset in map(parse_zone, zones) if offset is not None)


def _kind(kinds: set[ColumnKind], words: int) -> ColumnKind:
    """Return the kind of a column that has these kinds at the sites, and this many words or codes."""
    informative = kinds - {"empty", "other"}
    if not informative:
        return "other" if "other" in kinds else "empty"
    if informative <= {"codes", "numbers"}:
        return "codes" if informative == {"codes"} and 0 < words <= MAX_WHOLE else "numbers"
    if informative <= {"codes", "words"}:
        return "words" if 0 < words <= MAX_WORDS else "other"
    return "dates" if informative == {"dates"} else "mixed"


def _with_groups(
    description: Description, place: int, sizes: Mapping[str, int], table: Sequence[Sequence[ColumnDescription]]
) -> Description:
    """Return a description with its groups, which have these `sizes`. The column at `place` is `by`."""
    divider = description.columns[place]
    ungrouped = description.rows - sum(sizes.values())
    groups = [
        GroupDescription(
            name=name,
            rows=rows or None,
            is_complete=not ungrouped or divider.words.get(name) == rows,
            columns=[cells[cell] for position, cells in enumerate(table) if rows and position != place],
        )
        for cell, (name, rows) in enumerate(sizes.items(), 1)
    ]
    # A word that is rare at each site has a total, but no group.
    groups += [
        GroupDescription(name=word, rows=None, is_complete=False, columns=())
        for word in divider.bound_words()
        if word not in sizes
    ]
    columns = [*description.columns]
    # Sites fill up a small rest from one group. Next to its exact total, its size would show how small that rest is.
    if divider.hidden is not None:
        bounds = {word: Bounds(sizes.get(word, 0), sizes.get(word, 0) + ungrouped) for word in divider.bound_words()}
        hidden = HiddenCounts(**dict(divider.hidden) | {"words": bounds | divider.hidden.words})
        columns[place] = divider.model_copy(update={"words": {}, "hidden": hidden})
        groups = [group.model_copy(update={"is_complete": not ungrouped}) for group in groups]
    found = {"by": divider.name, "groups": tuple(groups), "ungrouped": ungrouped, "columns": tuple(columns)}
    return description.model_copy(update=found)


def _with_survival(
    description: Description, tallies: Tallies, follow_up: FollowUp, spellings: Mapping[str, tuple[str, ...]]
) -> Description:
    """Return a description with a curve for each group that has these `spellings`, or else for all rows."""
    time = next(column for column in description.columns if column.name == follow_up.time)
    filled = [edge for edge, count in zip(time.edges, time.bins[1:], strict=True) if count]
    longest = max([*filled, *map(float, time.bound_words()), time.get_moments()[0]])
    step = follow_up.step or choose_time_step(time.name, max(longest, 0))
    asked = SurvivalQuestion(
        time=follow_up.time,
        event=follow_up.event.name,
        codes=dict(follow_up.event.codes),
        step=step,
        groups=[*spellings.values()],
    )
    counts = tallies.count_curves(asked)
    # The groups without spellings come last, and have no rows.
    names: list[str | None] = [group.name for group in description.groups] or [None]
    counts = np.pad(counts, ((0, len(names) - len(counts)), (0, 0)))
    return description.model_copy(update={"survival": describe_survival(asked, names, counts, description.min_group)})


def _warn_of_disjoint_values(
    column: ColumnDescription, sites: Sequence[SiteColumns], names: Sequence[str]
) -> list[str]:
    """Return a sentence if the sites' frequent words or codes of a column have nothing in common."""
    names = names or [f"site {number + 1}" for number in range(len(sites))]
    words = {
        name: [*map(plain, own.words)]
        for name, site in zip(names, sites, strict=True)
        for own in site.columns
        if plain(own.name) == plain(column.name) and column.kind in ("words", "codes")
    }
    spelling = one_spelling(word for own in words.values() for word in own)
    return describe_disjoint_values(
        column.name, {name: {spelling[word] for word in own} for name, own in words.items()}, "Sites"
    )


# --- the task -----------------------------------------------------------------------------------------------------


def _label(
    description: Description, columns: Sequence[ColumnDescription], name: str | None
) -> tuple[ColumnDescription, str]:
    """Return the label column, and the reason if the user has not named it."""
    names = [column.name for column in columns]
    why = ""
    if name is None:
        position, why = choose_label(
            "the sites' tables", names, lambda position: description.has_header and columns[position].kind == "words"
        )
        name = names[position]
    label = next((column for column in columns if plain(column.name) == plain(name)), None)
    if label is None:
        raise UsageError(
            f"the sites have no column {name}: expected {option('label_column')} with one of {listed(names)}"
        )
    lack = _lack(label, description.sites) or ("it has dates" if label.kind == "dates" else None)
    if lack is not None:
        raise UsageError(
            f"the column {label.name} cannot be learned, because {lack}: expected another with {option('label_column')}"
        )
    return label, why


def _classes(label: ColumnDescription, learn: Learned | None) -> tuple[tuple[str, ...], str]:
    """Return the classes, or none for numbers, and the reason, by the rules of an import."""
    if label.kind != "numbers":
        # This imitates an import's survey of the column. `infer_classes` takes it to have words if it has fewer numbers
        # than values.
        values = label.bound("values").low
        words = _count_words(label)
        survey = ColumnSurvey(label.name, values=values, numbers=_spread(label), word=f"{label.name} has words")
        survey.numbers.count = values if label.kind == "codes" else 0
        survey.texts = {plain(word): word for word in words}
        if learn is None and are_tags(words):
            raise UsageError(
                f"{label.name} lists tags, and the sites name only their frequent combinations: expected `edgetrain "
                f"tasks new` with --sample, or {option('learn', 'classes')} for a class for each combination"
            )
        return infer_classes(survey, set(), learn)
    why = f"it has fractions, more than {MAX_WHOLE} different whole numbers, or no frequent one"
    if learn == "classes":
        raise UsageError(
            f"the sites name no classes of {label.name}, because {why}: "
            f"expected {option('learn', 'numbers')}, or another {option('label_column')}"
        )
    return (), option("learn", learn) if learn else why


def _lack(column: ColumnDescription, sites: int) -> str | None:
    """Return why a task cannot use a column, or None."""
    if column.sites < sites:
        return f"only {column.sites} of {sites} sites have it"
    if not column.bound("values").low or (column.kind in MEASURED and not column.numbers):
        return UNUSED["empty"]
    return UNUSED.get(column.kind)


def _proposal(column: ColumnDescription, sites: int) -> Column | str:
    """Return a column's encoding, or why it is left out."""
    if (lack := _lack(column, sites)) is not None:
        return lack
    # Owners may describe smaller groups to the operator, but the task also goes to the other sites and to users.
    frequent = [word for word, count in _count_words(column).items() if count >= limits.MIN_GROUP]
    has_gaps = column.bound("gaps").low > 0
    if not (frequent if column.kind == "words" else column.numbers >= limits.MIN_GROUP):
        return f"its values are those of fewer than {limits.MIN_GROUP} people"
    if column.kind == "words":
        return Category(column.name, sorted(frequent, key=plain), has_gaps)
    spread = _spread(column)
    if column.kind != "dates":
        return Number(column.name, *spread.scale, has_gaps, column.unit, column.decimal, column.thousands)
    # A date's numbers are years, and its encoding counts them from `START`. Their scale matters only if the year itself
    # (`TREND`) is one of the `parts` that become inputs, such as the hour or the weekday.
    spread.mean -= START.year
    mean, deviation = spread.scale if TREND in column.parts else (0.0, 1.0)
    # The order is left open if no site has shown it, or if the sites contradict each other.
    day_first = None if column.day_first == bool(column.month_first) else column.day_first
    if not column.parts:
        return UNUSED["other"]
    return Date(column.name, [*column.parts], mean, deviation, day_first, has_gaps, column.zone)


def _count_words(column: ColumnDescription) -> dict[str, int]:
    """Return how many rows at least have each named word."""
    return {word: bounds.low for word, bounds in column.bound_words().items()}


def _spread(column: ColumnDescription) -> Spread:
    """Return a column's statistics as an import has them: count, mean, and the sum of squared deviations."""
    mean, deviation = column.get_moments()
    spread = Spread(column.numbers, mean, column.numbers * deviation**2)
    if column.zeros:
        spread.zero_share = column.zeros / column.numbers
    spread.low = _bound_lowest(column)
    if column.kind == "codes":
        spread.high = max(map(float, column.bound_words()), default=spread.high)
    return spread


def _bound_lowest(column: ColumnDescription) -> float:
    """Return a number that the column's lowest one is not below, as far as its histogram or frequent codes show."""
    if column.kind == "codes":
        return min(map(float, column.bound_words()), default=-math.inf)
    # The first bin has the numbers below the first edge.
    starts = (-math.inf, *column.edges)
    return next((start for start, count in zip(starts, column.bins, strict=False) if count), -math.inf)

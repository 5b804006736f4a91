"""Describe the tables of all sites from the sums of their tallies, and generate a task from the description.

The operator never sees a site's rows. Each site names its columns, and answers questions with a "tally": a vector of
counts and sums, of which only the total over all sites is used here. `describe` turns these totals into a
`Description`, and `propose_task_source` generates a task from it by the rules of an import (`survey.py`).
`sdk/sites/public.py` calls the first, and `sdk/sites/tasks.py` the second. `contracts/sites/descriptions.py` has the
messages, and the layout of a tally.

- A cell is a *value*, or a *gap* if it is empty.
- A column's *kind* is `numbers`, `codes` (a few different whole numbers), `words` (categories), `dates`, `other` (ids,
  free text or too many categories), `empty`, or `mixed` if the sites disagree.
- A site's `min_group` is the smallest number of rows about which it reports anything. So a column's `words` have only
  the words or codes that are frequent at some site.
- *Edges* are the boundaries of a histogram. n edges make n + 1 bins, of which the first and the last are open.
- Names and words are compared in their `plain` form, which ignores letter case and extra spaces. `one_spelling` maps
  the different spellings of yes and no to one each.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from fractions import Fraction
from typing import Final, get_args

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.common.text.answers import one_spelling
from edgetrain.common.text.names import listed, plain
from edgetrain.contracts import SAMPLE_WEIGHT, Description, SiteColumns, TallyQuestion
from edgetrain.contracts.sites.descriptions import (
    MAX_COLUMNS,
    MAX_WORDS,
    ColumnDescription,
    ColumnKind,
    ColumnQuestion,
    DatePart,
    SiteColumn,
)
from edgetrain.datasets.proposals import explain_settings, task_source
from edgetrain.datasets.tables.client_numbers import MIN_VALUES
from edgetrain.datasets.tables.differences import describe_disjoint_values, stray_classes
from edgetrain.datasets.tables.label_survey import MAX_WHOLE, Learned, count_classes, infer_classes
from edgetrain.datasets.tables.model_choice import choose_model
from edgetrain.datasets.tables.survey import TableSurvey, choose_encoding
from edgetrain.datasets.tables.unit_notes import MIN_MAGNITUDE_RATIO, MIN_Z_SCORE, PRIOR_SHARE_OF_SPREAD
from edgetrain.errors import DataInvalid, UsageError
from edgetrain.federated.sums.wide_sums import decode_digits
from edgetrain.inputs.tables.columns import TREND, Category, Column, Date, Number
from edgetrain.inputs.tables.dates import START, choose_zone, parse_zone
from edgetrain.inputs.tables.labels import choose_label
from edgetrain.inputs.tables.marks import WrittenMarks
from edgetrain.inputs.tables.survey import ROUNDING, ColumnSurvey, Spread
from edgetrain.inputs.tables.tags import are_tags

Tally = npt.NDArray[np.int64]
#: Kinds of columns that have a mean, and those that get a histogram.
MEASURED: Final = ("numbers", "codes", "dates")
BINNED: Final = ("numbers", "dates")
#: The edges of a histogram reach about this many standard deviations from the mean.
REACH: Final = 2.5
#: The width of its bins is a round number, and at least this many standard deviations.
WIDTH: Final = 0.4
#: The upper edge of the bin that has only zeros.
ABOVE_ZERO: Final = 1e-300
#: The edges of a histogram of magnitudes, relative to a column's root mean square: two in each octave.
MAGNITUDES: Final = tuple(2 ** (step / 2) for step in range(-30, 9))
#: The smallest share of a column's numbers that counts as a group with its own scale.
GROUP: Final = 0.02
#: The same if only one empty bin separates the groups, which also happens between the whole numbers 1 and 2.
NEAR_GROUP: Final = 0.15
NO_SUMS: Final = "not all sites may share `sums` (with --model trees, their owners are asked for them)"
#: Kind -> why such a column is not an input.
UNUSED: Final = {
    "other": (
        "it has ids, free text, too many categories, a clock, or dates of only a few days; "
        "if it only looks like names or ids, the owners can list it in describe_anyway; "
        "free text needs --text-column in `edgetrain tasks update` or `tasks new`"
    ),
    "empty": "it is empty, or each site has too few values",
    "mixed": "its kind or its unit differs between the sites",
}


def describe(
    ask_columns: Callable[[], Sequence[SiteColumns]],
    ask_tally: Callable[[TallyQuestion], Tally],
    names: Sequence[str] = (),
) -> Description:
    """Return the description of the sites' tables.

    The sites are asked for their columns, then for counts and sums, and then for histograms of the numbers. The
    histograms need their own question, because their edges depend on the means and deviations.

    Args:
        ask_columns: returns each site's list of columns.
        ask_tally: returns the sum of the same sites' tallies for a question.
        names: the names of the sites, in the order of `ask_columns`.

    Raises:
        DataInvalid: the sites have no rows to describe or too many columns, or their answers contradict one another.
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
    columns = _trim_question([*map(_merge_column, by_name.values())])
    questions = [ColumnQuestion(name=one.name, sums=one.kind in MEASURED, words=tuple(one.words)) for one in columns]
    rows = 0
    parts: list[list[Tally]] = []
    if any(site.can_tally for site in sites):
        rows, parts = _ask_for_statistics(ask_tally, questions)
    if not rows:
        raise DataInvalid("no site has enough rows to be described: expected at least as many as its min_group")
    columns = [_with_counts(column, part) for column, part in zip(columns, parts, strict=True)]
    # The position of each column that gets a histogram -> its edges.
    binned = {position: edges for position, column in enumerate(columns) if (edges := _choose_bin_edges(column))}
    notes = [note for column in columns for note in _warn_of_disjoint_values(column, sites, names)]
    if small := [name for name, site in zip(names, sites, strict=False) if not site.can_tally]:
        notes.append(f"Left out, with fewer rows than their min_group: {', '.join(small)}")
    if binned:
        questions = [_ask_for_bins(columns[position], edges) for position, edges in binned.items()]
        # The same tally also asks for histograms of magnitudes, which show whether the sites use different units.
        scales = _scale_questions([columns[position] for position in binned], questions) if len(sites) > 1 else []
        rows_now, parts = _ask_for_statistics(ask_tally, [*questions, *scales])
        if rows_now != rows:
            raise DataInvalid(
                f"the sites first had {rows:,} rows, and then {rows_now:,}: "
                "describe them again when their data do not change"
            )
        for (position, edges), (*_, bins) in zip(binned.items(), parts[: len(binned)], strict=True):
            columns[position] = _with_bins(columns[position], edges, bins.tolist())
        for question, (*_, bins) in zip(scales, parts[len(binned) :], strict=True):
            notes += _two_scales(question, bins)
    return Description(
        sites=len(sites),
        rows=rows,
        min_group=max((site.min_group for site in sites), default=1),
        has_header=any(site.has_header for site in sites),
        shares_sums=all(site.shares_sums for site in sites),
        columns=columns,
        notes=notes,
    )


def propose_task_source(
    description: Description, label_column: str | None, learn: Learned | None, model: str | None = None
) -> tuple[str, list[str]]:
    """Return the source of a task for the sites' tables, and the reasons for its settings.

    The source is the text of a Python file. `learn` says whether the labels are classes or numbers. If it or
    `label_column` is None, it is inferred. `model` is the name of the model that the user has chosen, if any.

    Raises:
        UsageError: the label column is missing, ambiguous or useless, or there is no input.
    """
    columns = [column for column in description.columns if plain(column.name) != SAMPLE_WEIGHT]
    label, why_column = _label(description, columns, label_column)
    classes, why = _classes(label, learn)
    # Each input column proposes its encoding, or a reason to leave it out. `choose_encoding` fills `left_out`.
    proposals = {column.name: _proposal(column, description.sites) for column in columns if column is not label}
    left_out = dict[str, str]()
    with_rare = [
        column.name
        for column in columns
        if isinstance(proposal := proposals.get(column.name), Category)
        and sum(column.words[word] for word in proposal.values) < column.values
    ]
    encoding = choose_encoding(label.name, proposals, left_out, (), with_rare)
    counts = count_classes(classes, label.words) if classes else ()
    survey = TableSurvey(
        label.name,
        why_column,
        classes,
        why,
        _spread(label),
        encoding,
        left_out,
        label.values,
        description.sites,
        counts,
        # The columns that have values, but are not used.
        tuple(column.name for column in columns if column.values and column.name in left_out),
    )
    reasons = explain_settings(survey, can_learn=True, can_keep=False)
    reasons += [f"{sentence}." for sentence in stray_classes(label.words if classes else {})]
    if classes and description.min_group > 1:
        reasons.append(
            f"A class with fewer than {description.min_group:,} rows at each site may be missing. "
            "Add it to `labels`, because sites skip the rows of other classes."
        )
    choice = choose_model(model, network_reason=None if description.shares_sums else NO_SUMS)
    reasons.append(choice.reason)
    return task_source(
        survey,
        # `columns` is shorter than the description's only if the sites have a column of sample weights.
        is_weighted=len(columns) < len(description.columns),
        has_trees=choice.has_trees,
    ), reasons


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


def _trim_question(columns: list[ColumnDescription]) -> list[ColumnDescription]:
    """Drop the words of the columns that have the most, until the question fits into a tally.

    Such a column of codes then counts as numbers, and one of words as `other`. The list is changed in place.
    """
    # A tally has one number for the rows, and the counts and sums of each column. The rest is room for words, which the
    # columns with the fewest get first.
    room = limits.TALLY_NUMBERS - 1 - len(columns) * sum(ColumnQuestion(name="any", sums=True).sizes)
    for position in sorted(range(len(columns)), key=lambda position: len(columns[position].words)):
        room -= len(columns[position].words)
        if room < 0:
            columns[position] = columns[position].model_copy(
                update={"kind": "numbers" if columns[position].kind == "codes" else "other", "words": {}}
            )
    return columns


def _ask_for_statistics(
    ask_tally: Callable[[TallyQuestion], Tally], columns: Sequence[ColumnQuestion]
) -> tuple[int, list[list[Tally]]]:
    """Ask the sites about these columns. Return their total number of rows, and each column's part of the tally.

    A part is four arrays: the counts of values, gaps and numbers; the digits of the sum and of the sum of squares; the
    count of each word; and the count of each bin. An array is empty if the question did not ask for it.

    Raises:
        DataInvalid: the tally has another length, or a count is negative or above the number of rows.
    """
    question = TallyQuestion(columns=columns)
    tally = ask_tally(question)
    if tally.shape != (question.size,):
        raise DataInvalid(f"the sites' tally has the shape {list(tally.shape)}: expected {question.size} numbers")
    # The tally's first number is the rows. Each column then has four pieces, whose lengths are its `sizes`.
    pieces = iter(np.split(tally[1:], np.cumsum([size for column in columns for size in column.sizes], dtype=np.int64)))
    rows = int(tally[0])
    parts = [[next(pieces) for _ in column.sizes] for column in columns]
    if rows < 0 or any(
        ((part < 0) | (part > rows)).any() for counts, _, words, bins in parts for part in (counts, words, bins)
    ):
        raise DataInvalid(
            "the sum of the sites' tallies has impossible counts: expected each from 0 to the number of rows"
        )
    return rows, parts


def _with_counts(column: ColumnDescription, part: Sequence[Tally]) -> ColumnDescription:
    """Return a column with its statistics, from its `part` of the summed tally: counts, sums, words and bins."""
    values, gaps, numbers = part[0].tolist()
    sums = decode_digits(part[1])
    words = part[2].tolist()
    spelling = one_spelling(column.words)
    counted = Counter[str]()
    for word, count in zip(column.words, words, strict=True):
        counted[spelling[word]] += count
    known = {"values": values, "gaps": gaps, "words": dict(counted.most_common())}
    if sums and numbers:
        # The sums are exact fractions, so the variance loses no digits in the subtraction.
        mean, square = (total / numbers for total in sums)
        known |= {"numbers": numbers, "mean": float(mean), "deviation": math.sqrt(max(square - mean**2, Fraction(0)))}
    return column.model_copy(update=known)


def _ask_for_bins(column: ColumnDescription, edges: tuple[float, ...]) -> ColumnQuestion:
    """Return the question for a column's histogram. If its numbers can be mostly zero, the zeros get their own bin."""
    # With more than half of them at 0, the deviation exceeds the mean. The edges then include 0.
    if column.kind != "dates" and (column.deviation or 0) > abs(column.mean or 0):
        edges = tuple(sorted([*edges, ABOVE_ZERO]))
    return ColumnQuestion(name=column.name, edges=edges)


def _with_bins(column: ColumnDescription, edges: tuple[float, ...], bins: list[int]) -> ColumnDescription:
    """Return a column with its histogram. `bins` answer the question of `_ask_for_bins`."""
    zeros = 0
    if len(bins) > len(edges) + 1:
        place = edges.index(0) + 1
        zeros = bins.pop(place)
        bins[place] += zeros
    return column.model_copy(update={"edges": edges, "bins": tuple(bins), "zeros": zeros})


def _choose_bin_edges(column: ColumnDescription) -> tuple[float, ...]:
    """Return round edges around the mean; none if the column gets no histogram."""
    if (
        column.kind not in BINNED
        or column.mean is None
        or not column.deviation
        # Such a small variance is only the rounding error of equal numbers.
        or column.deviation**2 <= ROUNDING * column.mean**2
    ):
        return ()
    # The bins' width is the first of 1, 2, 5, 10 or 20 times a power of ten that is wide enough. Fractions keep the
    # edges exact.
    power = Fraction(10) ** math.floor(math.log10(WIDTH * column.deviation))
    step = next(factor * power for factor in (1, 2, 5, 10, 20) if factor * power >= WIDTH * column.deviation)
    low, high = (round((column.mean + side * REACH * column.deviation) / step) for side in (-1, 1))
    return tuple(float(multiple * step) for multiple in range(low, high + 1))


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


def _scale_questions(columns: Sequence[ColumnDescription], others: Sequence[ColumnQuestion]) -> list[ColumnQuestion]:
    """Return the questions for histograms of magnitudes, as many as a tally has room for next to the `others`.

    Such a histogram has logarithmic bins. Only the sum over all sites is known, so two units can show only as two
    groups of values in it.
    """
    questions = [
        ColumnQuestion(name=column.name, edges=[size * edge for edge in MAGNITUDES])
        for column in columns
        # `size` is the root mean square of the column's numbers.
        if column.kind == "numbers" and (size := math.hypot(column.mean or 0, column.deviation or 0))
    ][: MAX_COLUMNS - len(others)]
    room = limits.TALLY_NUMBERS - TallyQuestion(columns=others).size
    return questions[: room // sum(questions[0].sizes)] if questions else []


def _two_scales(question: ColumnQuestion, bins: Tally) -> list[str]:
    """Return a sentence if a column seems to have two units.

    The sign is that empty bins divide its positive numbers into two narrow groups, at least about tenfold apart.
    """
    # The first bin has zeros, negative and tiny numbers. Without it, `counts[i]` is the bin that begins at edge i.
    counts = bins[1:]
    below = counts.cumsum()
    total = int(counts.sum())
    # The running count stays the same along a stretch of empty bins. So each stretch gives one pair: the number of
    # values below it, and its length.
    for lower, empty in Counter(below[counts == 0].tolist()).items():
        if min(lower, total - lower) >= max(MIN_VALUES, (GROUP if empty > 1 else NEAR_GROUP) * total):
            # `ranks` is [3 quartiles, 2 groups]. `low` and `high` are then the lower edges of the bins with the groups'
            # medians.
            ranks = np.linspace((0, lower), (lower, total), 5)[1:-1]  # of both groups' quartiles
            first, (low, high), third = np.array(question.edges)[np.searchsorted(below, ranks)]
            # As in `unit_notes.py`, the step between the groups has to be large compared with their own spread, here
            # the ratio of the quartiles.
            if high / low >= max(MIN_MAGNITUDE_RATIO, (third / first).max() ** (MIN_Z_SCORE * PRIOR_SHARE_OF_SPREAD)):
                # This factor leads from a bin's lower edge to its geometric middle.
                middle = math.sqrt(MAGNITUDES[1] / MAGNITUDES[0])
                return [
                    f"The scale of {question.name} may differ between sites, so check its unit: "
                    f"{lower:,} values are near {float(f'{low * middle:.2g}'):g}, "
                    f"and {total - lower:,} near {float(f'{high * middle:.2g}'):g}"
                ]
    return []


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
        raise UsageError(f"the sites have no column {name}: expected --label-column with one of {listed(names)}")
    lack = _lack(label, description.sites) or ("it has dates" if label.kind == "dates" else None)
    if lack is not None:
        raise UsageError(
            f"the column {label.name} cannot be learned, because {lack}: expected another with --label-column"
        )
    return label, why


def _classes(label: ColumnDescription, learn: Learned | None) -> tuple[tuple[str, ...], str]:
    """Return the classes, or none for numbers, and the reason, by the rules of an import."""
    if label.kind != "numbers":
        # This imitates an import's survey of the column. `infer_classes` takes it to have words if it has fewer numbers
        # than values.
        survey = ColumnSurvey(label.name, values=label.values, numbers=_spread(label), word=f"{label.name} has words")
        survey.numbers.count = label.values if label.kind == "codes" else 0
        survey.texts = {plain(word): word for word in label.words}
        if learn is None and are_tags(label.words):
            raise UsageError(
                f"{label.name} lists tags, and the sites name only their frequent combinations: "
                "expected `edgetrain tasks new` with --sample, or --learn classes for a class for each combination"
            )
        return infer_classes(survey, set(), learn)
    why = f"it has fractions, more than {MAX_WHOLE} different whole numbers, or no frequent one"
    if learn == "classes":
        raise UsageError(
            f"the sites name no classes of {label.name}, because {why}: expected --learn numbers, "
            "or another --label-column"
        )
    return (), f"--learn {learn}" if learn else why


def _lack(column: ColumnDescription, sites: int) -> str | None:
    """Return why a task cannot use a column, or None."""
    if column.sites < sites:
        return f"only {column.sites} of {sites} sites have it"
    if not column.values or (column.kind in MEASURED and not column.numbers):
        return UNUSED["empty"]
    return UNUSED.get(column.kind)


def _proposal(column: ColumnDescription, sites: int) -> Column | str:
    """Return a column's encoding, or why it is left out."""
    if (lack := _lack(column, sites)) is not None:
        return lack
    # Owners may describe smaller groups to the operator, but the task also goes to the other sites and to users.
    frequent = [word for word, count in column.words.items() if count >= limits.MIN_GROUP]
    if not (frequent if column.kind == "words" else column.numbers >= limits.MIN_GROUP):
        return f"its values are those of fewer than {limits.MIN_GROUP} people"
    if column.kind == "words":
        return Category(column.name, sorted(frequent, key=plain), column.gaps > 0)
    spread = _spread(column)
    if column.kind != "dates":
        return Number(column.name, *spread.scale, column.gaps > 0, column.unit, column.decimal, column.thousands)
    # A date's numbers are years, and its encoding counts them from `START`. Their scale matters only if the year itself
    # (`TREND`) is one of the `parts` that become inputs, such as the hour or the weekday.
    spread.mean -= START.year
    mean, deviation = spread.scale if TREND in column.parts else (0.0, 1.0)
    # The order is left open if no site has shown it, or if the sites contradict each other.
    day_first = None if column.day_first == bool(column.month_first) else column.day_first
    if not column.parts:
        return UNUSED["other"]
    return Date(column.name, [*column.parts], mean, deviation, day_first, column.gaps > 0, column.zone)


def _spread(column: ColumnDescription) -> Spread:
    """Return a column's statistics as an import has them: count, mean, and the sum of squared deviations."""
    spread = Spread(column.numbers, column.mean or 0.0, column.numbers * (column.deviation or 0.0) ** 2)
    if column.zeros:
        spread.zero_share = column.zeros / column.numbers
    spread.low = _bound_lowest(column)
    return spread


def _bound_lowest(column: ColumnDescription) -> float:
    """Return a number that the column's lowest one is not below, as far as its histogram or frequent codes show."""
    if column.kind == "codes":
        return min(map(float, column.words), default=-math.inf)
    # The first bin has the numbers below the first edge.
    starts = (-math.inf, *column.edges)
    return next((start for start, count in zip(starts, column.bins, strict=False) if count), -math.inf)

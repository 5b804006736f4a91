"""Define a task for tables without taking a value from their rows.

A task's file is published with its models, so for private runs it must not reveal exact statistics or rare words. The
user states each column's bounds or categories instead. Numbers are first scaled as if they were spread evenly within
their bounds. With enough clients, `with_statistics` replaces that guess by means and deviations with noise.

These statements are the *public values*. A *survey* (`TableSurvey`) is what a task is generated from: the label, its
classes, and the encoding of each input column. A `Spread` holds the mean and the variance of one column. A *gap* is a
cell without a value.
"""

import hashlib
import secrets
import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import DEFAULT_DELTA, SAMPLE_WEIGHT, TaskOrigin
from edgetrain.datasets.sources import ClientPart
from edgetrain.datasets.tables.files import Tables
from edgetrain.datasets.tables.label_survey import LabelColumn
from edgetrain.datasets.tables.survey import TableSurvey
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.federated.privacy.gaussian import calibrate_gaussian_noise
from edgetrain.federated.privacy.noisy_means import compute_mean_noise, compute_noisy_means
from edgetrain.inputs.tables.columns import Category, Column, Columns, Number, Text
from edgetrain.inputs.tables.labels import USUAL, find_usual_column, label_remedy
from edgetrain.inputs.tables.survey import Spread
from edgetrain.inputs.tables.table import Table

#: The epsilon of the statistics, unless the user gives one.
#: It is spent only if a mean's noise is at most this share of its range.
EPSILON: Final = 0.5
USEFUL: Final = 0.05
#: Mean and variance of numbers that are spread evenly from 0 to 1, which is what bounds alone suggest.
MIDDLE = 0.5
EVEN = 1 / 12
#: The examples of a client that the weight decay assumes.
ROWS: Final = 20
OPTIONS: Final[Mapping[type[Column], str]] = {Number: "--bounds", Category: "--categories", Text: "--text-column"}


@dataclass(frozen=True)
class Bounds:
    """The usual range of a column.

    Statistics count a number outside of it as the nearer bound, but the model gets the number as it is.
    """

    low: float
    high: float
    unit: str = ""

    def spread(self, mean: float = MIDDLE, variance: float = EVEN) -> Spread:
        """Return the spread of numbers that have this mean and variance, if the range is taken as 0 to 1."""
        width = self.high - self.low
        # The arguments are a count, a mean and a sum of squared deviations. For a count of 1, that sum is the variance.
        # Numbers from 0 may be mostly zero, and a score that rewards the mean is right in either case.
        return Spread(1, self.low + width * mean, width**2 * variance, self.low, zero_share=float(self.low == 0))


@dataclass(frozen=True)
class PublicValues:
    """What the user knows about tables without looking at them.

    `bounds` and `categories` are keyed by the name of a column, and `classes` are the label's. `epsilon` is for the
    statistics of the columns of numbers: 0 turns them off, and None spends `EPSILON` if the result is `USEFUL`.
    """

    bounds: Mapping[str, Bounds]
    categories: Mapping[str, tuple[str, ...]]
    classes: tuple[str, ...]
    epsilon: float | None
    #: The columns of free text, which need no values.
    texts: tuple[str, ...] = ()

    @property
    def checksum(self) -> str:
        """Return a short checksum, by which a later import recognises the same values.

        Generated tasks store it, so the checksum of the same values must never change. It does not cover `texts`.
        """
        values = (
            sorted(self.bounds.items()),
            sorted(self.categories.items()),
            self.classes,
            # An epsilon of 1 and one of 1.0 give the same checksum, and None stays None.
            self.epsilon and float(self.epsilon),
        )
        return hashlib.sha256(repr(values).encode()).hexdigest()[:12]

    def find_bounds(self, name: str) -> Bounds | None:
        """Return the bounds of a column, in any spelling of its name."""
        return next((bounds for known, bounds in self.bounds.items() if plain(known) == plain(name)), None)


def describe_tables(
    tables: Tables, public: PublicValues, *, is_forecast: bool = False, has_tags: bool = False
) -> TableSurvey:
    """Return the survey that follows from the public values and the first table's names of columns.

    Other columns are left out.

    Raises:
        DataFileInvalid: a described column is missing.
        UsageError: the labels are not described, or no input is.
    """
    options = tables.options
    names = (*public.bounds, *public.categories, *(() if options.label_names else USUAL))
    table = next((table for _, table in tables.read(replace(options.reading, names=names), Remarks())), None)
    if table is None:
        raise DataFileInvalid("the tables have no rows: expected at least one")
    # `owner` is the position of the column that names each row's client, or None. `places` gets the positions of the
    # columns that can be an input or the label.
    owner, ignored, _ = tables.places(table)
    places = [
        place
        for place in range(len(table.names))
        if place not in (owner, table.find(SAMPLE_WEIGHT), *ignored) and table.names[place]
    ]
    found = [_label(table, places, name) for name in options.label_names or [""]]
    labels = [place for place, _ in found]
    described: dict[int, Column] = {}
    for column in list_public_columns(public):
        place = table.place(column.name, f"one for {OPTIONS[type(column)]}")
        described[place] = replace(column, name=table.names[place])
    if unused := [table.names[place] for place in described if place not in places]:
        raise UsageError(f"{unused[0]} has bounds or categories, but is not an input: expected none for it")
    left_out = {
        table.names[place]: f"it has no {option('bounds')} or {option('categories')}, and is no {option('text_column')}"
        for place in places
        if place not in (*labels, *described)
    }
    survey = derive_survey(
        public,
        [table.names[place] for place in labels],
        [described[place] for place in sorted(described)],
        options.reading.missing,
        is_forecast=is_forecast,
        has_tags=has_tags,
    )
    return replace(
        survey,
        why_column=found[0][1],
        left_out=left_out,
        unused=(*left_out, *options.ignored),
        source_column=None if is_forecast else options.source_column,
    )


def derive_survey(
    public: PublicValues,
    labels: Sequence[str],
    columns: Sequence[Column] | None = None,
    missing: Iterable[str] = (),
    *,
    is_forecast: bool = False,
    has_tags: bool = False,
) -> TableSurvey:
    """Return the survey that follows from the public values alone.

    Args:
        public: the user's bounds, categories and classes.
        labels: the names of the columns that are learned.
        columns: the columns that `public` describes, in the order and spelling of a table, if there is one.
        missing: further texts that stand for gaps.
        is_forecast: whether the label is also the first input.
        has_tags: whether the classes are tags, of which a cell lists any number.

    Raises:
        UsageError: the labels are not described, or no input is.
    """
    columns = list_public_columns(public) if columns is None else columns
    names = [*map(plain, labels)]
    if len({*names}) < len(names):
        raise UsageError(f"{option('label_column')} names a column twice ({listed(labels)}): expected each column once")
    of_labels = {plain(column.name): column for column in columns if plain(column.name) in names}
    # `--classes` is for the label columns that have no bounds or categories of their own.
    if public.classes and len(of_labels) == len(labels):
        raise _refuse_label(labels[0])
    found = [_derive_label(public, name, of_labels.get(plain(name))) for name in labels]
    inputs = [column for column in columns if plain(column.name) not in names]
    if is_forecast:
        inputs[:0] = of_labels.values()
    if not inputs:
        raise UsageError(
            f"there is no input column besides {listed(labels)}: "
            f"expected {option('bounds')} or {option('categories')} for at least one, or {option('text_column')}"
        )
    label = found[0]
    # The last arguments say that no column is left out, and assume one client with `ROWS` rows.
    encoding = Columns(*inputs, missing=[*missing])
    survey = TableSurvey(label.name, "", label.classes, label.why, label.numbers, encoding, {}, ROWS, 1)
    if has_tags and (len(found) > 1 or not label.classes):
        raise UsageError(
            f"{option('learn', 'tags')} is for one label column: "
            f"expected only one, and {option('classes')} with its tags"
        )
    if has_tags:
        return replace(survey, classes=(), why=option("learn", "tags"), tags=label.classes)
    return survey if len(found) == 1 else replace(survey, classes=(), numbers=Spread(), label_columns=tuple(found))


def _derive_label(public: PublicValues, name: str, described: Column | None) -> LabelColumn:
    """Return a label column by its own bounds or categories, if it is `described`, or else by `--classes`."""
    if isinstance(described, Text):
        raise UsageError(
            f"{option('text_column', shlex.quote(name))} names the label: "
            f"expected another one, or {option('label_column')}"
        )
    if (bounds := public.find_bounds(name)) is not None:
        return LabelColumn(name, (), f"it has {option('bounds')}", bounds.spread())
    classes = tuple(described.values) if isinstance(described, Category) else public.classes
    if len(classes) < 2:
        raise _refuse_label(name)
    return LabelColumn(name, classes, f"of {option('classes')}")


def _refuse_label(name: str) -> UsageError:
    return UsageError(
        f"the labels are in {name}: "
        f"expected either {option('classes')} with at least two, or {option('bounds', f'{name}=LOW:HIGH')}"
    )


def with_statistics(
    survey: TableSurvey, public: PublicValues, parts: Iterable[ClientPart]
) -> tuple[TableSurvey, TaskOrigin, str]:
    """Return the survey with noisy means and deviations, the origin of its task, and a sentence about them.

    `parts` are encoded by the survey's columns.
    Each client counts the same, with the mean and the mean square of its own numbers.
    """
    # [clients, columns of numbers, 2].
    values = np.array([_moments(survey, public, part) for part in parts if not part.held_out])
    clients = len(values)
    epsilon = EPSILON if public.epsilon is None else public.epsilon
    survey = replace(survey, rows=ROWS * clients, clients=clients)
    noise = float(f"{calibrate_gaussian_noise(epsilon, DEFAULT_DELTA) * 1.001:.4g}") if epsilon else 0.0  # rounded up
    # The standard deviation of the noise in a mean, as a fraction of the column's range.
    # Each column has 2 numbers. A sum's noise is divided by the clients, and by 2 because the sums take the range as -1
    # to 1.
    error = compute_mean_noise(noise, len(public.bounds), 2) / (2 * max(clients, 1))
    # Several label columns keep the scales of their bounds, so there may be nothing to measure.
    if not values.size or not epsilon or (public.epsilon is None and error > USEFUL):
        why = ""
        if public.bounds and epsilon and (values.size or not clients):
            why = f", because {clients:,} clients are too few for statistics with noise"
        how = f"Numbers are scaled by their bounds{why}. A run with {option('example_epsilon')} refines that."
        return survey, TaskOrigin(kind="public", given=public.checksum), how
    # Each call of `estimate_spread` takes the next pair, so the calls follow the order of `_moments`: the columns of
    # numbers, and then the label.
    moments = iter(compute_noisy_means(values, noise))

    def estimate_spread(name: str) -> Spread:
        """Combine the noisy moments with those of the bounds, by how much each can be trusted."""
        mean, square = next(moments)
        # The weight of the noisy mean: `EVEN` is the variance of a guess from the bounds, and error ** 2 that of the
        # noise.
        trust = EVEN / (EVEN + error**2)
        # `square` is the mean of (2 * value - 1) ** 2, which is four times the mean square around the middle.
        variance = square / 4 - (mean - MIDDLE) ** 2
        # Noise can make the variance tiny or negative, so it has a floor that grows with the noise.
        mean = float(MIDDLE + trust * (mean - MIDDLE))
        variance = float(max(variance, min(error / 2, EVEN)))
        spread = _require_bounds(public, name).spread(mean, variance)
        # The deviation of numbers that are mostly zero exceeds their mean.
        return spread if variance > mean**2 else replace(spread, zero_share=0.0)

    def set_scale(column: Column) -> Column:
        if not isinstance(column, Number):
            return column
        mean, deviation = estimate_spread(column.name).scale
        return replace(column, mean=float(mean), deviation=deviation)

    columns = Columns(*map(set_scale, survey.columns.columns), missing=survey.columns.missing)
    survey = replace(
        survey, columns=columns, numbers=estimate_spread(survey.label) if survey.is_one_number else survey.numbers
    )
    # `release` is a random id of these noisy statistics.
    origin = TaskOrigin(kind="noise", release=secrets.token_hex(6), noise_multiplier=noise, given=public.checksum)
    return (
        survey,
        origin,
        f"Means and deviations have noise, at epsilon {epsilon:g} (use {option('statistics_epsilon')} to change it).",
    )


def list_public_columns(public: PublicValues) -> list[Column]:
    """Return the columns that the public values describe, scaled by their bounds."""
    return [
        # Every column may have gaps, because whether the rows have any is not public.
        *(Number(name, *bounds.spread().scale, gaps=True, unit=bounds.unit) for name, bounds in public.bounds.items()),
        *(Category(name, values, gaps=True) for name, values in public.categories.items()),
        *map(Text, public.texts),
    ]


def _label(table: Table, places: list[int], named: str | None) -> tuple[int, str]:
    """Return the column of the labels and the reason, by names alone."""
    if named:
        return table.place(named, label_remedy()), ""
    usual = find_usual_column(table.names, places)
    if usual is None:
        raise UsageError(f"{table.where} has no column named {' or '.join(USUAL)}: expected {option('label_column')}")
    return usual, "by its name"


def _require_bounds(public: PublicValues, name: str) -> Bounds:
    bounds = public.find_bounds(name)
    assert bounds is not None, "each column of numbers has bounds"  # noqa: S101
    return bounds


def _moments(survey: TableSurvey, public: PublicValues, part: ClientPart) -> npt.NDArray[np.float64]:
    """Return a client's mean, and its mean square around the middle, for each column of numbers.

    Both are scaled to the range from 0 to 1, and are NaN if the client has no value. A label that is a number is last.
    """
    x = part.x[:]
    first = 0
    numbers = []
    for column in survey.columns.columns:
        if isinstance(column, Number):
            # The input after a number is 1 where its cell was empty.
            numbers.append((column.name, x[x[:, first + 1] == 0, first]))
        first += len(column.scales) + column.gaps
    if survey.is_one_number:
        numbers.append((survey.label, part.y.ravel()))
    moments = np.full((len(numbers), 2), np.nan)
    for row, (name, values) in zip(moments, numbers, strict=True):
        bounds = _require_bounds(public, name)
        if len(values):
            shares = ((values.astype(np.float64) - bounds.low) / (bounds.high - bounds.low)).clip(0, 1)
            row[:] = shares.mean(), ((2 * shares - 1) ** 2).mean()
    return moments

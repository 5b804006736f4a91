"""Parse what a user declares as public about the clients' data: classes, bounds and categories.

A private run may publish nothing that was derived from the clients' data without noise, so its task takes these values
from the user (docs/privacy.md).
"""

import csv
from collections.abc import Iterator, Mapping
from typing import Any

from edgetrain.common.options import list_texts
from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.values import number_of
from edgetrain.datasets.option_fields import OptionFields
from edgetrain.datasets.tables.public_columns import Bounds, PublicValues
from edgetrain.errors import UsageError
from edgetrain.inputs.tables.survey import WITH_UNIT


def parse_classes(options: OptionFields) -> tuple[str, ...]:
    """Return the names of `--classes`, or none.

    Raises:
        UsageError: a name is empty, or is there twice.
    """
    return () if options.classes is None else parse_names(option("classes"), options.classes)


def list_text_columns(options: OptionFields) -> tuple[str, ...]:
    """Return the names of `--text-column`.

    Raises:
        UsageError: a name is empty or there twice, or another option gives its column another role.
    """
    given = list_texts(options.text_column)
    names = parse_names(option("text_column"), given) if given else ()
    for role in ("label_column", "client_column", "ignore_column", "keep_column"):
        for name in names:
            if plain(name) in map(plain, list_texts(getattr(options, role))):
                raise UsageError(
                    f"{option('text_column')} and {option(role)} both name {name}: expected only one of them"
                )
    return names


def parse_public_values(options: OptionFields) -> PublicValues | None:
    """Return what the options declare about the columns of tables, or None if they do not describe a task.

    Raises:
        UsageError: a value is invalid, or a column is described twice.
    """
    # This is the privacy budget for computing the columns' means and deviations with noise. With 0, they are derived
    # from the bounds instead.
    epsilon = options.statistics_epsilon
    if epsilon is not None and (options.bounds is None or number_of(epsilon) is None or epsilon < 0):
        raise UsageError(
            f"{option('statistics_epsilon')} is {epsilon!r}: "
            f"expected 0 or more, and {option('bounds')} for the columns of numbers"
        )
    texts = list_text_columns(options)
    # Text columns need no public values of their own, so with the classes they describe a whole task.
    has_text_task = bool(texts and options.classes)
    if options.bounds is None and options.categories is None and not has_text_task:
        return None
    bounds = [
        (name, _parse_bounds(name, given))
        for name, given in _split_by_column(option("bounds"), options.bounds, "age=18:90")
    ]
    categories = [
        (name, parse_names(option("categories", name), given))
        for name, given in _split_by_column(option("categories"), options.categories, "size=S,M,L")
    ]
    parse_names(  # only to refuse a column that is described twice
        f"{option('text_column')}, {option('bounds')} and {option('categories')}"
        if texts
        else f"{option('bounds')} and {option('categories')}",
        [*(name for name, _ in (*bounds, *categories)), *texts],
    )
    return PublicValues(dict(bounds), dict(categories), parse_classes(options), epsilon, texts)


def _split_by_column(option: str, given: Any, example: str) -> Iterator[tuple[str, Any]]:
    """Yield each column's name and values, from a dict or from texts such as `example`."""
    if isinstance(given, Mapping):
        yield from ((str(name), value) for name, value in given.items())
        return
    texts = [given] if isinstance(given, str) else given
    for text in texts or ():
        name, equals, value = str(text).partition("=")
        if not equals or not name.strip():
            raise UsageError(f"{option} is {text!r}: expected a column's name and its values, as in {example}")
        yield name.strip(), value


def _parse_bounds(name: str, given: Any) -> Bounds:
    """Parse one column's bounds: `18:90`, `18..90` or a pair. The numbers may have a unit, as in `40kg:120kg`."""
    ends = given.replace("..", ":").split(":") if isinstance(given, str) else given
    texts = [str(end).strip() for end in ends] if isinstance(ends, list | tuple) else []
    # The pattern's first group is a currency sign before the number, and its second a unit after it.
    units = [match[1] or match[2] for text in texts if number_of(text) is None and (match := WITH_UNIT.fullmatch(text))]
    unit = units[0] if units else ""
    numbers = [number_of(text.replace(unit, "")) for text in texts]
    match numbers:
        case [float(low), float(high)] if low < high:
            return Bounds(low, high, unit)
    raise UsageError(
        f"{option('bounds', name)} is {given!r}: "
        f"expected a lower and a higher number without separators, as in {name}=0:1500.5"
    )


def parse_names(option: str, given: Any) -> tuple[str, ...]:
    """Return the names in an option's value.

    Args:
        option: The option as errors name it, such as `--classes`.
        given: A list of names, or one text with commas between them.

    Raises:
        UsageError: a name is empty or repeated.
    """
    parts = given
    if isinstance(given, str):  # read as a line of CSV, so that a name in quotes may have a comma
        parts = next(csv.reader([given.replace("\n", " ")], skipinitialspace=True), [])
    names = tuple(str(part).strip() for part in parts) if isinstance(parts, list | tuple) else ()
    if not names or not all(names):
        raise UsageError(f"{option} is {given!r}: expected names with commas between them")
    # `plain` ignores letter case, extra spaces and Unicode variants, so `Age` repeats `age`.
    seen = set[str]()
    for name in names:
        if plain(name) in seen:
            raise UsageError(f"{option}: {name} is there twice: expected each name once")
        seen.add(plain(name))
    return names

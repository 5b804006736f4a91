"""Check the columns that a user names for a description of the sites' tables: for its groups, and for survival."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.contracts import SiteColumns
from edgetrain.contracts.sites.descriptions import MAX_GROUPS, ColumnDescription
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.answers import one_spelling
from edgetrain.inputs.tables.events import EventColumn

#: Kind -> why such a column is of no use here. The other kinds are named as they are.
UNUSABLE: Final = {
    "other": "the sites do not describe its values (their owners can list it in describe_anyway)",
    "empty": "it is empty, or each site has too few values",
    "mixed": "its kind or its unit differs between the sites",
}


class FollowUp(NamedTuple):
    """The columns of survival, and the step of its grid of times if the user has chosen one."""

    time: str
    event: EventColumn
    step: float | None = None


def _find_column(
    columns: Sequence[ColumnDescription], sites: Sequence[SiteColumns], name: str, option: str
) -> ColumnDescription:
    """Return the column that an option names. Raises `UsageError` unless all sites have it."""
    column = next((column for column in columns if plain(column.name) == plain(name)), None)
    if column is None:
        names = listed([column.name for column in columns])
        raise UsageError(f"the sites have no column {name}: expected {option} with one of {names}")
    having = sum(any(plain(own.name) == plain(name) for own in site.columns) for site in sites)
    if having < len(sites):
        raise UsageError(
            f"only {having} of {len(sites)} sites have the column {column.name}: expected another for {option}"
        )
    return column


def _explain_kind(column: ColumnDescription) -> str:
    return UNUSABLE.get(column.kind, f"it has {column.kind}")


def find_divider(columns: Sequence[ColumnDescription], sites: Sequence[SiteColumns], name: str) -> ColumnDescription:
    """Return the column `by`. Raises `UsageError` if it cannot divide the rows into groups."""
    column = _find_column(columns, sites, name, option("by"))
    if not 0 < len(column.words) <= MAX_GROUPS:
        why = f"it has {len(column.words)} categories" if column.words else _explain_kind(column)
        raise UsageError(
            f"the column {column.name} gives no groups, because {why}: "
            f"expected {option('by')} with a column of at most {MAX_GROUPS} words or whole numbers"
        )
    return column


def list_groups(divider: ColumnDescription) -> dict[str, tuple[str, ...]]:
    """Return the spellings of each group, by its name."""
    spelling = one_spelling(divider.words)
    names = sorted({*spelling.values()}, key=float if divider.kind == "codes" else plain)
    return {name: tuple(word for word in divider.words if spelling[word] == name) for name in names}


def check_follow_up(columns: Sequence[ColumnDescription], sites: Sequence[SiteColumns], given: FollowUp) -> FollowUp:
    """Return the columns of survival as the sites spell them. Raises `UsageError` if they cannot be that."""
    time = _find_column(columns, sites, given.time, option("label_column"))
    event = _find_column(columns, sites, given.event.name, option("event_column"))
    if time.kind not in ("numbers", "codes") or time is event:
        why = "it is the column of events" if time is event else _explain_kind(time)
        raise UsageError(
            f"the column {time.name} gives no times, because {why}: "
            f"expected {option('label_column')} with the time until the event or the end of the follow-up"
        )
    if not event.words:
        raise UsageError(
            f"the column {event.name} gives no events, because {_explain_kind(event)}: "
            f"expected {option('event_column')} with 1 or yes for an event, and 0 or no for a censored row"
        )
    coding = replace(given.event, name=event.name)
    # Events may be too rare at each site to be named.
    unnamed = ["1"] if all(coding.interpret(word) is False for word in event.words) else []
    try:
        return FollowUp(time.name, coding if coding.codes else coding.settle([*event.words, *unnamed]), given.step)
    except DataFileInvalid as error:
        raise UsageError(str(error)) from error

"""Declare the options that say how a table is read. This is their only declaration, for every entrance.

An *entrance* is a place where users give options: a command, the Python API, a site's policy, or a prediction's query.

`DataOptions` inherits them, and so the commands and the Python API take them. `make generate` derives the keywords for
type checkers, the settings of a site's policy and the query of a prediction (`tools/options.py`). Every entrance passes
its values as `ReadingOptions` to `Reading.from_options`, whose result the readers of tables use.

Each start of the command imports this module, so it uses no pydantic. docs/contributing/recipes.md has the steps for a
new option.
"""

from dataclasses import dataclass
from enum import StrEnum
from typing import Annotated, Final, Literal, get_args

from edgetrain.common.option_panels import FOLDERS, TABLE_FORMS
from edgetrain.common.options import Option, list_choices
from edgetrain.errors import UsageError


@dataclass(frozen=True)
class ReadingOption(Option):
    """An option that imports, simulations, evaluations, predictions from files and sites' policies all take.

    Attributes:
        is_notation: It says how single cells are written, or which sheet has them. It then also applies to rows that
            arrive one by one, so `edgetrain device run` takes it, too.
        query_help: If set, `POST /predictions` takes the option in its query, with this description. Only an option
            with fixed choices can have it, because its value travels to the endpoint in a header, without quoting.
    """

    is_notation: bool = False
    query_help: str | None = None


class Totals(StrEnum):
    """What happens to a row that may be a total."""

    SKIP = "skip"
    KEEP = "keep"


class DateOrder(StrEnum):
    """Order of day and month."""

    DAY_FIRST = "day-first"
    MONTH_FIRST = "month-first"


class DecimalMark(StrEnum):
    """The mark before a number's fraction."""

    POINT = "point"
    COMMA = "comma"


@dataclass(frozen=True, kw_only=True)
class ReadingOptions:
    """How the user's tables are written, in the user's words. None means that the files or the task show it.

    The first type of each field is that of the command line, and the others are what Python takes as well. A field with
    choices therefore has an enum, whose values the help lists, and a `Literal`, which allows plain strings.
    """

    # Add new options at the end: stored policies and the recorded commands of imports have them in this order.
    # The arguments of each `ReadingOption` are the heading under which `--help` lists the option, and its help text.
    missing: Annotated[
        list[str] | str | None,
        ReadingOption(
            TABLE_FORMS,
            "Treat this text as a missing value, such as -999. Can be repeated.",
            metavar="TEXT",
            is_notation=True,
        ),
    ] = None
    # `header` and `no_header` are two flags, because a flag that is not given has to leave the decision to the file. If
    # both are set, `no_header` wins.
    header: Annotated[
        bool | None,
        ReadingOption(TABLE_FORMS, "The first row has the names of the columns, although they are numbers."),
    ] = None
    no_header: Annotated[
        bool | None, ReadingOption(TABLE_FORMS, "No row has names. The columns are called 1, 2 and so on.")
    ] = None
    totals: Annotated[
        Totals | Literal["skip", "keep"] | None,
        ReadingOption(TABLE_FORMS, "What to do with a last row that may be a total."),
    ] = None
    date_order: Annotated[
        DateOrder | Literal["day-first", "month-first"] | None,
        ReadingOption(
            TABLE_FORMS,
            "The meaning of 01/02/2024 (default: that of the task, or what the other dates of an import show).",
            is_notation=True,
            query_help="Only for rows: the meaning of 01/02/2024, in place of the task's",
        ),
    ] = None
    decimal_mark: Annotated[
        DecimalMark | Literal["point", "comma"] | None,
        ReadingOption(
            TABLE_FORMS,
            "The meaning of 1.250 (default: that of the task, or what the other numbers of an import show).",
            is_notation=True,
            query_help="Only for rows: the meaning of 1.250 in text, in place of the task's",
        ),
    ] = None
    encoding: Annotated[
        str | None,
        ReadingOption(
            FOLDERS,
            "--csv, --voc, --yolo: the encoding of text without a byte order mark, such as windows-1252 (default: "
            "detected; a guess is named in the notes).",
            metavar="NAME",
            is_notation=True,
        ),
    ] = None
    sheet: Annotated[
        str | None,
        ReadingOption(
            TABLE_FORMS,
            "The sheet of a workbook, which may be hidden (default: the visible one with the table's columns).",
            metavar="NAME",
            is_notation=True,
        ),
    ] = None


#: The name of each reading option -> its declaration.
DECLARATIONS: Final[dict[str, ReadingOption]] = {
    name: get_args(annotation)[1] for name, annotation in ReadingOptions.__annotations__.items()
}
#: The name of each reading option with fixed choices -> these choices.
CHOICES: Final = {
    name: choices
    for name, annotation in ReadingOptions.__annotations__.items()
    if (choices := list_choices(annotation))
}


def check_choices(options: ReadingOptions) -> None:
    """Raise `UsageError` if an option has a value that is not one of its choices. Only Python can pass such a value."""
    for name, choices in CHOICES.items():
        value = getattr(options, name)
        # An empty text counts as not given.
        if value not in (None, "", *choices):
            raise UsageError(f"{name} is {value!r}: expected {' or '.join(choices)}")

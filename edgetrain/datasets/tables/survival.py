"""What `--event-column` changes in a task for tables: the label is a time, and the model is Cox's regression.

`inputs/tables/events.py` reads the two columns. A *stratum* is a group of rows with its own baseline hazard, and each
client is one.
"""

import re
from collections.abc import Collection
from copy import copy
from dataclasses import replace
from itertools import islice
from typing import Final

from edgetrain.common.options import list_texts
from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts.learners import Regression
from edgetrain.datasets.kinds import TaskRequest
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.tables.files import TableOptions, Tables
from edgetrain.datasets.tables.model_choice import ModelChoice
from edgetrain.datasets.tables.survey import TableSurvey
from edgetrain.errors import UsageError
from edgetrain.inputs.tables.events import EventColumn, list_event_values, read_times
from edgetrain.inputs.tables.labels import label_remedy

#: The usual names of the first column of start-stop data, and of delayed entry.
ENTRY_TIME: Final = re.compile(r"t(ime)?[ ._]?start|start|entry|(start|entry)[ ._]?time|time1")
COX: Final = "The model is Cox's regression, with a baseline hazard for each client."


def check_survival_options(options: DataOptions, model: str | None) -> None:
    """Raise `UsageError` for what cannot be combined with `--event-column` in a new task."""
    event = option("event_column")
    if model not in (None, Regression.name):
        raise UsageError(
            f"{option('model', model)} cannot learn a time to an event: "
            f"expected {event} with {option('model', 'regression')}, or no {option('model')}"
        )
    if len(list_texts(options.label_column)) != 1:
        raise UsageError(f"{event} needs one {option('label_column')}, with the time to the event or the last contact")
    for name in ("learn", "classes"):
        if getattr(options, name) is not None:
            raise UsageError(f"{option(name)} cannot be combined with {event}, whose label is a time: leave it out")


def choose_cox(event: EventColumn, values: Collection[str] = ()) -> ModelChoice:
    """Return the model for this column of events, which has these `values`, if they are known."""
    return ModelChoice(Regression.name, f"{event.describe(values)} {COX}", event)


def survey_events(request: TaskRequest, tables: Tables, *, reads_values: bool) -> tuple[Tables, ModelChoice]:
    """Return the tables without the column of events, and the model with that column.

    Without `reads_values`, nothing is taken from the rows, as a task from public values requires.

    Raises:
        UsageError, DataFileInvalid: a column is missing or has another role, or its values are unclear.
    """
    options = tables.options
    reading = replace(options.reading, names=options.label_names)
    event = EventColumn(str(options.event_column))
    values = set[str]()
    for _, table in islice(tables.read(reading, Remarks()), None if reads_values else 1):
        event = EventColumn.parse(str(options.event_column), table)
        place = event.locate(table)
        event = replace(event, name=table.names[place])
        check_event_role(event, request.options)
        _refuse_entry_times(table.names, options)
        read_times(table, table.place(options.label_names[0], label_remedy()))
        if reads_values:
            values |= list_event_values(table, place)
    if values:
        event = event.settle(values)
    narrowed = copy(tables)
    narrowed.options = replace(options, ignored=(*options.ignored, event.name))
    return narrowed, choose_cox(event, values)


def _refuse_entry_times(names: Collection[str], options: TableOptions) -> None:
    """Raise `UsageError` for a column that is named like the start of each row's time, unless the user has named it."""
    named = {*map(plain, (*options.label_names, *options.ignored, *options.kept))}
    for name in (name for name in names if ENTRY_TIME.fullmatch(plain(name)) and plain(name) not in named):
        raise UsageError(
            f"{name} may say when each row's time at risk begins, and Cox's model here has every row at risk from 0: "
            f"expected one row for each patient, or each row's duration as the label, and {option('ignore_column')} "
            f"for {name}. If it is an ordinary input, give {option('keep_column')}"
        )


def check_event_role(event: EventColumn, options: DataOptions) -> None:
    """Raise `UsageError` if another option names the column of events."""
    for role in ("label_column", "client_column", "ignore_column", "keep_column", "text_column", "sources"):
        if plain(event.name) in map(plain, list_texts(getattr(options, role))):
            raise UsageError(f"{option('event_column')} and {option(role)} both name {event.name}: expected only one")


def adapt_to_survival(survey: TableSurvey, event: EventColumn) -> TableSurvey:
    """Return a survey whose label has numbers as that of a survival task.

    Raises:
        UsageError: the column of events is described as an input.
    """
    if plain(event.name) in map(plain, survey.columns.names):
        raise UsageError(
            f"{event.name} has the events, and is no input: "
            f"expected no {option('bounds')} or {option('categories')} for it"
        )
    unused = tuple(name for name in survey.unused if name != event.name)
    return replace(survey, event=event, unused=unused, is_log=False)

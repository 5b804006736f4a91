"""Generate a task for the windows of logs: a classifier, a regression, or with `--ahead` a forecast.

`propose_task` opens the logs, measures their clock, surveys their columns as those of a table, and chooses how windows
are cut. `task_files.py` then writes the file. The values come from one of three places, which become the task's origin:
the clients' logs, a sample of them, or only the user's *public values* (`--rate` and `--bounds`), as private runs
require.

A *log* is a table of readings over time. Its *clock* is its column of times, and each input column is a *channel*. It
is resampled at a *rate* in Hz, and cut into *windows* of `length` samples, one every `hop` samples. A forecast's
*horizon* (`ahead`) is the number of samples from a window's end to the value that it predicts. Its *calendar* says
whether a step is fixed seconds, a day, a working day or a month. A table with several *series*, such as one for each
shop, has columns that name each row's series. A *survey* is what reading the logs has shown about their columns and
labels. `Windows` is the task's settings that result. (A *sample* of logs, in `request.sample`, is a few example files.)
"""

from collections.abc import Iterable
from copy import copy
from dataclasses import replace
from itertools import islice
from typing import Any, cast

from edgetrain import limits
from edgetrain.common.options import list_texts
from edgetrain.common.text.durations import WEEK
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import TaskOrigin
from edgetrain.datasets.from_options import parse_learned
from edgetrain.datasets.kinds import Proposal, TaskRequest
from edgetrain.datasets.logs.files import Logs
from edgetrain.datasets.logs.lengths import (
    choose_forecast_hop,
    choose_forecast_rate,
    choose_forecast_window,
    choose_lengths,
    count_hop,
    count_window,
    fit_horizon,
)
from edgetrain.datasets.logs.opening import open_new_logs
from edgetrain.datasets.logs.sensors import parse_sensors
from edgetrain.datasets.logs.series import survey_series, survey_zones
from edgetrain.datasets.logs.series_survey import survey_calendar, survey_total
from edgetrain.datasets.logs.survey import (
    Clock,
    check_first_series,
    describe_given_clock,
    find_slow_channels,
    read_logs,
    survey_clock,
    survey_series_clock,
)
from edgetrain.datasets.logs.task_files import DESCRIPTIONS, LINEAR, SMALL, write_forecast_task, write_window_task
from edgetrain.datasets.logs.window_sides import list_id_columns
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.proposals import explain_settings
from edgetrain.datasets.public_values import parse_public_values
from edgetrain.datasets.tables.public_columns import PublicValues, derive_survey, describe_tables
from edgetrain.datasets.tables.samples import explain_columns, explain_label, survey_sample
from edgetrain.datasets.tables.survey import TableSurvey, survey_tables
from edgetrain.datasets.task_text import OF_CLIENTS
from edgetrain.errors import UsageError
from edgetrain.inputs.logs.sensors import Sensors
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.steps import WEEKDAYS, Calendar
from edgetrain.inputs.logs.times import TEMPERATURE
from edgetrain.inputs.logs.units import parse_length, parse_rate
from edgetrain.inputs.tables.cells import quote_cell
from edgetrain.inputs.tables.clocks import IS_CLOCK, NAME
from edgetrain.inputs.tables.columns import Columns, Number
from edgetrain.inputs.tables.labels import USUAL
from edgetrain.inputs.tables.survey import explain_left_out


def propose_task(request: TaskRequest) -> Proposal:
    """Return a task for logs. With `--bounds`, no number in it comes from imported logs.

    Raises:
        UsageError: an option is missing or invalid, or the logs do not show their clock or their labels.
    """
    options = request.options
    # With a sample, `--bounds` only override what it shows, so they do not make the task public here.
    public = None if request.sample else parse_public_values(options)
    origin = request.sample or OF_CLIENTS
    if public is not None:
        origin = TaskOrigin(kind="public", given=public.checksum)
    model = request.model or LINEAR
    _check_options(request, model, public)
    # First the clock, and for a forecast its calendar. There are no logs if the task is made from options alone.
    logs = None if request.folder is None else open_new_logs(request.folder)
    # `survey_series` sets the logs' `series_columns` and `series_per_client`, and returns sentences on them for the
    # user.
    about_series = []
    if logs is not None:
        about_series = survey_series(logs, options.time_column, is_forecast=options.ahead is not None)
    clock = _find_clock(logs, options, is_public=public is not None)
    calendar = Calendar(clock.rate)
    window_rows = 1
    if options.ahead is not None:
        if options.rate is None:
            clock = replace(clock, rate=choose_forecast_rate(options.ahead, clock))
        # `fit_horizon` returns the horizon in samples, and the calendar at whose rate it is exact. The former is taken
        # later, in `_choose_cutting`.
        calendar = fit_horizon(options.ahead, _find_calendar(logs if public is None else None, clock, options))[1]
        clock = replace(clock, rate=calendar.rate)
    elif options.window is not None:
        window_rows = choose_lengths(options, clock.rate)[0]
    # Then the columns, and how windows are cut.
    surveyed = None if logs is None else _hide_clock(logs, clock, is_forecast=options.ahead is not None)
    survey = _survey_columns(surveyed, request, public, window_rows)
    named_by_user = public.bounds if public else list_texts(options.keep_column)
    channels, left_out = _choose_channels(logs, survey.columns, [survey.label, *survey.declared, *named_by_user])
    sensors = Sensors(parse_sensors(options.sensors) or ()) if logs is None else logs.sensors
    cutting = _choose_cutting(options, clock, calendar, survey, len(channels), origin, logs)
    cutting["series_columns"] = () if logs is None else logs.series_columns
    settings = _make_settings(clock, channels, survey, sensors, cutting)
    # Then what only the complete settings can read from the logs. A task from public values takes none of it.
    if logs is not None and settings.is_forecast:
        check_first_series(logs, settings)
        if public is None:
            settings = settings.model_copy(update={"is_total": survey_total(logs, settings)})
            settings = settings.model_copy(update={"zones": survey_zones(logs, clock, settings)})
    elif logs is not None and public is None and any(one.gaps for one in channels):
        settings = settings.model_copy(update={"slow_channels": find_slow_channels(logs, settings)})
    # Last, the explanations and the file. The survey took the label column as given, although `open_new_logs` chose it.
    if logs is not None and options.label_column is None:
        survey = replace(survey, why_column="by its name" if plain(survey.label) in USUAL else "the last column")

    # The forecast for intermittent readings suits no others, so bounds from 0 do not suffice for it.
    if settings.is_forecast and (public is not None or settings.is_total):
        survey = replace(survey, numbers=replace(survey.numbers, zero_share=0.0))
    # The first two sentences name the label column, and say whether it has classes or numbers. The flags say whether
    # the sentences may advise `--learn` and `--keep-column`, which `--bounds` excludes.
    label, content, *others = explain_settings(survey, can_learn=public is None, can_keep=public is None)
    others += [f"The column {name} is left out, because {reason}." for name, reason in left_out.items()]
    others += [*about_series, *_explain_clock(settings)]
    if settings.is_forecast:
        return Proposal(write_forecast_task(settings, origin, survey.numbers), [*others, *_explain_forecast(settings)])
    reasons = [logs.label_reason] if logs is not None and logs.label_reason else [label, content]
    if survey.is_sample:
        reasons = [reasons[0], explain_label(survey, request.classes), *explain_columns(survey, channels)]
    reasons += [
        *others,
        f"An example is a window of {settings.length} samples, "
        f"and one starts every {settings.describe_samples(settings.hop)} (use {option('hop')} to change it).",
        f"The model is {model}, {DESCRIPTIONS[model]}.",
    ]
    if not survey.classes:
        reasons.append(f"A window's label is its last value of {survey.label}.")
    return Proposal(write_window_task(settings, channels, survey, origin, model), reasons)


def _check_options(request: TaskRequest, model: str, public: PublicValues | None) -> None:
    """Raise `UsageError` for options that are missing, or that contradict each other."""
    options = request.options
    if model not in DESCRIPTIONS:
        raise UsageError(f"{option('model')} is {model!r}: expected {LINEAR} or {SMALL} for a new task from logs")
    if options.window is None and options.ahead is None:
        raise UsageError(
            f"a task for logs needs {option('window')}, such as {option('window', '2.56s')}, "
            f"or {option('ahead')} for a forecast"
        )
    not_for_forecasts = {
        option("model", model): model != LINEAR,
        option("learn", "classes"): options.learn == "classes",
        option("classes"): request.classes or options.classes,
        option("categories"): options.categories,
        option("labels_from"): options.labels_from,
    }
    for name, is_given in not_for_forecasts.items():
        if is_given and options.ahead is not None:
            raise UsageError(
                f"{name} cannot be combined with {option('ahead')}, which solves a layer for numbers: leave it out"
            )
    # `--classes` also announces a task that takes no value from the logs.
    takes_nothing = public is not None or request.folder is None or request.classes
    if takes_nothing and request.sample is None and (public is None or options.rate is None):
        raise UsageError(
            f"a task that takes nothing from the logs needs {option('rate')}, "
            f"and {option('bounds')} for each channel, as in {option('rate', '50')} {option('bounds', 'ax=-2:2')}"
        )
    if public is not None and (options.learn or options.keep_column):
        raise UsageError(
            f"{option('learn')} and {option('keep_column')} cannot be combined with {option('bounds')}, "
            "which say what each column is"
        )


def _find_clock(logs: Logs | None, options: DataOptions, *, is_public: bool) -> Clock:
    """Return the logs' clock. A task from public values takes only its name from them, and whether it has dates."""
    rate = parse_rate(options.rate)
    given = {name: getattr(options, name) for name in ("window", "ahead")}
    # A length that is given in rows has no seconds. If neither has any, the times need no unit (`counts_rows`). The
    # casts below are safe, because `_check_options` has required `--rate` for a task that measures nothing.
    seconds = {name: parse_length(value, name).seconds for name, value in given.items() if value is not None}
    if logs is not None and options.ahead is not None:
        counts_rows = not any(seconds.values())
        clock = survey_series_clock(logs, rate, options.time_column, horizon=seconds["ahead"], counts_rows=counts_rows)
    elif logs is not None and not (is_public and options.time_column):
        clock = survey_clock(logs, seconds["window"], rate, options.time_column)
    elif logs is not None and options.time_column:
        clock = describe_given_clock(logs, cast("float", rate), options.time_column)
    else:
        clock = Clock(options.time_column or "time", cast("float", rate), is_dated=True)
    if clock.rate > limits.MAX_LOG_RATE:
        raise UsageError(
            f"the logs have {clock.rate:,.0f} rows in a second: "
            f"expected a {option('rate')} of at most {limits.MAX_LOG_RATE:,}"
        )
    # The unit and the order of dates were guessed from the logs' values, so they are dropped.
    if logs is not None and is_public:
        return replace(clock, unit=None, day_first=logs.options.reading.day_first)
    return clock


def _find_calendar(logs: Logs | None, clock: Clock, options: DataOptions) -> Calendar:
    """Return the steps of a forecast. Without logs that may be read, only the rate shows them."""
    if logs is not None:
        return survey_calendar(logs, clock, is_rate_given=options.rate is not None)
    return Calendar.from_rate(clock.rate) if clock.is_dated else Calendar(clock.rate)


def _survey_columns(
    logs: Logs | None, request: TaskRequest, public: PublicValues | None, window_rows: int
) -> TableSurvey:
    """Return what the logs show about their columns, or what follows from the public values and the columns' names."""
    options = request.options
    is_forecast = options.ahead is not None
    if logs is None:
        public = cast("PublicValues", public)
        # A forecast with bounds for a single column can only mean that column.
        only = next(iter(public.bounds)) if is_forecast and len(public.bounds) == 1 else None
        label = options.first_label_column or only or "label"
        return derive_survey(public, [label], missing=list_texts(options.missing), is_forecast=is_forecast)
    if public is not None:
        return describe_tables(logs, public, is_forecast=is_forecast)
    if logs.label_reason and options.learn == "numbers":
        raise UsageError(
            f"{option('learn', 'numbers')} needs a column of the logs: expected {option('label_column')} with its name"
        )
    # `label_reason` is set if each log has one class from its path or a table.
    learn = "classes" if logs.label_reason else options.learn
    if is_forecast:
        learn = "numbers"
    learned = parse_learned(learn)
    if request.sample is not None:
        return survey_sample(logs, options, request.sample, learned, is_forecast=is_forecast, example_rows=window_rows)
    return survey_tables(logs, learned, is_forecast=is_forecast, example_rows=window_rows)


def _hide_clock(logs: Logs, clock: Clock, *, is_forecast: bool) -> Logs:
    """Return the same logs, in which a survey ignores the clock, and the names of sensors, series and sources."""
    ignored = [*logs.options.ignored]
    if clock.column is not None:
        ignored.extend(clock.parts or [clock.column])
    if logs.sensors.names:
        ignored.append(logs.sensors.column)
    ignored.extend(name for name in logs.series_columns if name != logs.options.client_column)
    options = logs.options
    if options.sources is None and not is_forecast:
        taken = [*ignored, *options.kept, *filter(None, [options.label_column, options.client_column])]
        ignored += [name for log in islice(read_logs(logs), 1) for name in list_id_columns(log, taken)]
    hidden = copy(logs)
    hidden.options = replace(logs.options, ignored=tuple(ignored))
    return hidden


def _choose_channels(logs: Logs | None, columns: Columns, wanted: Iterable[str]) -> tuple[list[Number], dict[str, str]]:
    """Return the inputs of a table that become channels, and for each other input the reason why it does not.

    The `wanted` columns are those that the user has named. They are kept even if they are named like a clock.
    """
    channels = []
    left_out = {}
    # `TEMPERATURE` is the name `t`. If that column was not taken as the clock, it is a channel.
    kept = {TEMPERATURE, *map(plain, wanted)}
    for column in columns.columns:
        name = plain(column.name)
        if not isinstance(column, Number) or column.unit:
            left_out[column.name] = "a channel has plain numbers" + _show_word(logs, column.name)
        elif NAME.fullmatch(name) and name not in kept:
            left_out[column.name] = explain_left_out(column.name, IS_CLOCK)
        else:
            channels.append(column)
    return channels, left_out


def _show_word(logs: Logs | None, column: str) -> str:
    """Return the end of a sentence that quotes a cell of the first log that is not a number; empty without one."""
    if logs is None:
        return ""
    for _, log in islice(logs.read(logs.options.reading, Remarks()), 1):
        if (place := log.find(column)) is not None and (words := log.numbers(place).words).any():
            return f", and it has cells such as {quote_cell(log.columns[place][int(words.argmax())])}"
    return ""


def _choose_cutting(
    options: DataOptions,
    clock: Clock,
    calendar: Calendar,
    survey: TableSurvey,
    channels: int,
    origin: TaskOrigin,
    logs: Logs | None,
) -> dict[str, Any]:
    """Return the fields of `Windows` that say where windows and their labels lie."""
    if options.ahead is None:
        length, hop = choose_lengths(options, clock.rate, may_be_private=origin.kind == "public")
        # `label_at` matters for numbers, whose label is the value at the window's end. Classes have
        # no use for it.
        return {"length": length, "hop": hop, "label_at": "mean" if survey.classes else "end"}
    ahead = fit_horizon(options.ahead, calendar)[0]
    # A sample does not show the number of rows, and a task for private runs must not depend on it.
    knows_rows = origin.kind == "clients" and not survey.is_sample
    if options.window is not None:
        length = count_window(options.window, calendar)
    elif not knows_rows:
        length = choose_forecast_window(ahead, calendar)
    else:
        # The window is fitted to the rows of one series. If Edgetrain divides the data among artificial clients
        # (`is_divided`), these get windows that are already cut, so the series keeps its whole length.
        owners = 1 if survey.is_divided else survey.clients
        series_per_owner = 1 if logs is None else logs.series_per_client
        length = choose_forecast_window(ahead, calendar, survey.rows / (owners * series_per_owner))
    if options.hop is not None:
        hop = count_hop(options.hop, calendar)
    else:
        # The last argument estimates the number of readings in all logs, by which the hop bounds the total size of the
        # windows. It is 0 if that number must not be used.
        hop = choose_forecast_hop(length, calendar, survey.rows * (channels + 1) if knows_rows else 0)
    has_months = calendar.unit == "months" and calendar.count_year() > 1
    return {
        "length": length,
        "hop": hop,
        # Gaps of up to this many samples are filled, and no window spans a longer one.
        "max_gap": length // 2,
        "ahead": ahead,
        # This adds a channel with the month, or else with the hour of the week. Steps of a week or more would always
        # get the same hour.
        "has_calendar": has_months or (clock.is_dated and 1 / clock.rate < WEEK),
        "steps": calendar.unit,
        "working_days": tuple(WEEKDAYS[day] for day in calendar.working_days),
    }


def _make_settings(
    clock: Clock, channels: list[Number], survey: TableSurvey, sensors: Sensors, cutting: dict[str, Any]
) -> Windows:
    """Return the task's settings. Raise `UsageError` if the channels do not fit the limits, clock or sensors."""
    columns = survey.columns
    if not 0 < len(channels) <= limits.MAX_LOG_CHANNELS:
        raise UsageError(
            f"{len(channels)} of the columns {listed(columns.names)} have plain numbers: "
            f"expected 1 to {limits.MAX_LOG_CHANNELS} channels; {option('ignore_column')} leaves one out"
        )
    if clock.column in columns.names:
        raise UsageError(
            f"{clock.column} is the clock: expected no {option('bounds')} for it, or another {option('time_column')}"
        )
    for sensor in sensors.names:
        if not any(one.name.startswith(f"{sensor}.") for one in channels):
            raise UsageError(
                f"the sensor {sensor} has no channel, such as {sensor}.x: expected {option('sensors')} without it"
            )
    return Windows(
        channels=tuple(one.name for one in channels),
        rate=clock.rate,
        time_column=clock.column,
        time_unit=clock.unit,
        missing=columns.missing,
        decimal=next((one.decimal for one in channels if one.decimal), None),
        day_first=clock.day_first,
        has_short_dates=clock.has_short_dates,
        sensors=sensors.names,
        sensor_column=sensors.column,
        **cutting,
    )


def _explain_clock(settings: Windows) -> list[str]:
    unit = f", in {settings.time_unit}" if settings.time_unit else ""
    clock = (
        f"The clock is the column {settings.time_column}{unit}"
        if settings.time_column
        else "The rows count as evenly spaced"
    )
    reasons = []
    if settings.sensors:
        reasons.append(f"The sensors {listed(settings.sensors)} make one log (use {option('sensors')} to change that).")
    if settings.slow_channels:
        reasons.append(
            f"Slow channels keep their latest reading until the next one: {listed([*settings.slow_channels])}."
        )
    pace = f"the rate is {settings.rate:g} Hz"
    if settings.rate < 1:
        pace = f"there is a sample every {settings.calendar.describe(1)}"
    return [*reasons, f"{clock}, and {pace} (use {option('time_column')} and {option('rate')} to change them)."]


def _explain_forecast(settings: Windows) -> list[str]:
    ahead, window, hop = map(settings.describe_samples, (settings.ahead, settings.length, settings.hop))
    calendar = f", and from {settings.describe_seasons()}" if settings.has_calendar else ""
    reasons = []
    if settings.working_days:
        reasons.append(
            f"The working days are {', '.join(settings.working_days)}, "
            "and a working day without a row counts as a holiday (see working_days in the task's file)."
        )
    if settings.is_total:
        reasons.append(
            f"{settings.channels[0]} is a running total, so no forecast is below the last reading (see is_total in "
            "the task's file)."
        )
    return [
        *reasons,
        f"It forecasts {settings.channels[0]} {ahead} ahead from the last {window} of "
        f"{listed(settings.channels)}{calendar} (use {option('window')} to change it).",
        f"It learns from a window every {hop} (use {option('hop')} to change it), "
        "and is tested on each client's latest ones.",
    ]

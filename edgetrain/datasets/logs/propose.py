"""Generate a task for the windows of logs."""

from collections.abc import Iterable
from copy import copy
from dataclasses import replace
from itertools import islice
from typing import Final

from edgetrain import limits
from edgetrain.common.options import list_texts
from edgetrain.common.text.durations import parse_duration
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import TaskOrigin
from edgetrain.datasets.kinds import Proposal, TaskRequest
from edgetrain.datasets.logs.files import Logs
from edgetrain.datasets.logs.opening import open_new_logs
from edgetrain.datasets.logs.sensors import parse_sensors
from edgetrain.datasets.logs.survey import Clock, find_slow_channels, survey_clock
from edgetrain.datasets.options import DataOptions, Learned
from edgetrain.datasets.proposals import (
    LABEL_RESCALING,
    OF_CLIENTS,
    explain_settings,
    format_assignment,
    format_class_settings,
    format_label_scale,
    format_origin,
    format_value,
    quote_text,
)
from edgetrain.datasets.public_values import parse_public_values
from edgetrain.datasets.tables.public_columns import PublicValues, derive_survey, describe_tables
from edgetrain.datasets.tables.survey import TableSurvey, survey_tables
from edgetrain.errors import UsageError
from edgetrain.inputs.logs.sensors import Sensors
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.times import TEMPERATURE
from edgetrain.inputs.logs.units import parse_rate
from edgetrain.inputs.tables.cells import quote_cell
from edgetrain.inputs.tables.clocks import IS_CLOCK, NAME
from edgetrain.inputs.tables.columns import Columns, Number
from edgetrain.inputs.tables.labels import USUAL
from edgetrain.inputs.tables.survey import explain_left_out

LINEAR, SMALL = "linear", "small"
DESCRIPTIONS: Final = {
    LINEAR: "a layer on fixed features, solved in one round, or trained by DP-SGD with --example-epsilon "
    f"(use --model {SMALL} for other options that need gradients)",
    SMALL: "a small network on fixed features, trained in steps",
}
SOLVED: Final = "learner = edgetrain.Linear()  # solves the last layer in one round"
IN_STEPS: Final = """run_defaults = RunDefaults(rounds=30)
client = ClientSettings(
    steps=20, batch_size=64, optimizer="adam", learning_rate=0.012, schedule=Schedule(name="cosine", final=0.1)
)"""


def propose_task(request: TaskRequest) -> Proposal:
    """Return a task for logs. With `--bounds`, no number in it comes from them.

    Raises:
        UsageError: an option is missing or invalid, or the logs do not show their clock or their labels.
    """
    options, public, model = request.options, parse_public_values(request.options), request.model or LINEAR
    if model not in DESCRIPTIONS:
        raise UsageError(f"--model is {model!r}: expected {LINEAR} or {SMALL} for a new task from logs")
    if options.window is None:
        raise UsageError("a task for logs needs --window, such as --window 2.56s")
    window, rate = parse_duration(options.window, option("window")), parse_rate(options.rate)
    tables = None if request.folder is None else open_new_logs(request.folder)
    if public is not None and rate is not None:
        origin = TaskOrigin(kind="public", given=public.checksum)
        clock, survey = _describe_logs(tables, options, public, window, rate)
    elif public is not None or tables is None or request.classes:
        raise UsageError(
            "a task that takes nothing from the logs needs --rate, and --bounds for each channel, as in --rate 50 --bounds ax=-2:2"
        )
    else:
        origin, clock = OF_CLIENTS, survey_clock(tables, window, rate, options.time_column)
        _count_samples(options, clock.rate)  # a refusal need not wait for the survey
        if tables.label_reason and options.learn == "numbers":
            raise UsageError("--learn numbers needs a column of the logs: expected --label-column with its name")
        learn = "classes" if tables.label_reason else options.learn
        survey = survey_tables(_hide_clock(tables, clock), Learned(learn).value if learn else None)
    channels, left_out = _choose_channels(
        tables, survey.columns, public.bounds if public else list_texts(options.keep_column)
    )
    sensors = Sensors(parse_sensors(options.sensors) or ()) if tables is None else tables.sensors
    settings = _make_settings(options, clock, channels, survey.columns, sensors)
    if tables is not None and public is None:
        settings = settings.model_copy(update={"slow_channels": find_slow_channels(tables, settings)})
    if tables is not None and options.label_column is None:
        survey = replace(survey, why_column="by its name" if plain(survey.label) in USUAL else "the last column")
    label, content, *others = explain_settings(survey, can_learn=public is None, can_keep=public is None)
    reasons = [
        *([tables.label_reason] if tables is not None and tables.label_reason else [label, content]),
        *others,
        *(f"The column {name} is left out, because {reason}." for name, reason in left_out.items()),
        *_explain_windows(settings),
        f"The model is {model}, {DESCRIPTIONS[model]}.",
    ]
    if not survey.classes:
        reasons.append(f"A window's label is the mean of its values of {survey.label}.")
    return Proposal(_write_source(settings, channels, survey, origin, model), reasons)


def _describe_logs(
    tables: Logs | None, options: DataOptions, public: PublicValues, window: float, rate: float
) -> tuple[Clock, TableSurvey]:
    """Return what follows from the public values, and from the names of the logs' columns if there are logs."""
    if options.learn or options.keep_column:
        raise UsageError("--learn and --keep-column cannot be combined with --bounds, which say what each column is")
    if tables is None:
        survey = derive_survey(public, options.label_column or "label", missing=list_texts(options.missing))
        return Clock(options.time_column or "time", rate), survey
    column = options.time_column or survey_clock(tables, window, rate, None).column
    clock = Clock(column, rate, day_first=tables.options.reading.day_first)
    return clock, describe_tables(_hide_clock(tables, clock), public)


def _hide_clock(logs: Logs, clock: Clock) -> Logs:
    """Return the same logs, in which a survey ignores the clock and the sensors' names."""
    ignored = [*logs.options.ignored]
    if clock.column is not None:
        ignored.append(clock.column)
    if logs.sensors.names:
        ignored.append(logs.sensors.column)
    hidden = copy(logs)
    hidden.options = replace(logs.options, ignored=tuple(ignored))
    return hidden


def _choose_channels(logs: Logs | None, columns: Columns, wanted: Iterable[str]) -> tuple[list[Number], dict[str, str]]:
    """Return the channels among a table's inputs, and why each other one is none. The user has named the `wanted` ones."""
    channels, left_out, kept = [], {}, {TEMPERATURE, *map(plain, wanted)}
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
    """Return the end of a sentence with a cell of the first log that is no number."""
    for _, log in () if logs is None else islice(logs.read(logs.options.reading, Remarks()), 1):
        if (place := log.find(column)) is not None and (words := log.numbers(place).words).any():
            return f", and it has cells such as {quote_cell(log.columns[place][int(words.argmax())])}"
    return ""


def _count_samples(options: DataOptions, rate: float) -> tuple[int, int]:
    """Return the samples of a window and of a hop. Windows for private runs do not overlap, so that each sample is in only one."""
    length = round(parse_duration(options.window, option("window")) * rate)
    fewest, most = limits.MIN_WINDOW_SAMPLES, limits.MAX_WINDOW_SAMPLES
    if rate > limits.MAX_LOG_RATE:
        raise UsageError(
            f"the logs have {rate:,.0f} rows in a second: expected a --rate of at most {limits.MAX_LOG_RATE:,}"
        )
    if not fewest <= length <= most:
        raise UsageError(
            f"--window {options.window} has {length:,} samples at {rate:g} Hz: expected {fewest} to {most:,}, which is "
            f"{fewest / rate:g}s to {most / rate:g}s, or another --rate to resample to"
        )
    if options.hop is None:
        return length, length if options.bounds else length // 2
    if not (hop := round(parse_duration(options.hop, option("hop")) * rate)):
        raise UsageError(f"--hop is {options.hop}: expected at least one sample, which is {1 / rate:g}s")
    return length, hop


def _make_settings(
    options: DataOptions, clock: Clock, channels: list[Number], columns: Columns, sensors: Sensors
) -> Windows:
    if not 0 < len(channels) <= limits.MAX_LOG_CHANNELS:
        raise UsageError(
            f"{len(channels)} of the columns {listed(columns.names)} have plain numbers: expected 1 to {limits.MAX_LOG_CHANNELS} "
            "channels; --ignore-column leaves one out"
        )
    if clock.column in columns.names:
        raise UsageError(f"{clock.column} is the clock: expected no --bounds for it, or another --time-column")
    length, hop = _count_samples(options, clock.rate)
    for sensor in sensors.names:
        if not any(one.name.startswith(f"{sensor}.") for one in channels):
            raise UsageError(f"the sensor {sensor} has no channel, such as {sensor}.x: expected --sensors without it")
    return Windows(
        channels=tuple(one.name for one in channels),
        rate=clock.rate,
        length=length,
        hop=hop,
        time_column=clock.column,
        time_unit=clock.unit,
        missing=columns.missing,
        decimal=next((one.decimal for one in channels if one.decimal), None),
        day_first=clock.day_first,
        sensors=sensors.names,
        sensor_column=sensors.column,
    )


def _explain_windows(settings: Windows) -> list[str]:
    unit = f", in {settings.time_unit}" if settings.time_unit else ""
    clock = (
        f"The clock is the column {settings.time_column}{unit}"
        if settings.time_column
        else "The rows count as evenly spaced"
    )
    reasons = []
    if settings.sensors:
        reasons.append(f"The sensors {listed(settings.sensors)} make one log (use --sensors to change that).")
    if settings.slow_channels:
        reasons.append(
            f"Slow channels keep their latest reading until the next one: {listed([*settings.slow_channels])}."
        )
    return [
        *reasons,
        f"{clock}, and the rate is {settings.rate:g} Hz (use --time-column and --rate to change them).",
        f"An example is a window of {settings.length} samples, and one starts every {settings.hop / settings.rate:g} s "
        "(use --hop to change it).",
    ]


def _write_source(
    settings: Windows, channels: list[Number], survey: TableSurvey, origin: TaskOrigin, model: str
) -> str:
    remarks = {
        "rate": "  # samples in a second; logs with another rate are resampled",
        "length": f"  # samples, which is {settings.length / settings.rate:g} s",
        "hop": "  # samples from one window to the next",
        "max_gap": "  # no window spans a longer step between two readings, in samples",
        "slow_channels": "  # the seconds for which a reading stays valid",
    }
    fields = "".join(
        f"    {name}={format_value(value)},{remarks.get(name, '')}\n"
        for name, value in settings.model_dump(mode="json").items()
        if value not in (None, []) or name == "time_column"
    )
    column = f"label_column = {quote_text(survey.label)}\n" if survey.classes else ""
    stack = ["layers.Input(input_kind.shape),", "edgetrain.backbones.motion(input_kind.length, means, deviations),"]
    imports, training = ["TaskOrigin"], SOLVED
    if model == SMALL:
        imports += ["ClientSettings", "RunDefaults", "Schedule"]
        training = IN_STEPS
        stack.append('layers.Dense(32, activation="tanh"),')
    stack.append("layers.Dense(len(labels)),")
    if not survey.classes:
        stack.append(LABEL_RESCALING)
        imports.append("LabelScale")
        training = format_label_scale(survey) + training
    layers = "".join(f"            {line}\n" for line in stack)
    return f'''"""Predicts {quote_text(survey.label)[1:-1]} from windows of logs. Generated by Edgetrain; edit it as you like."""

import edgetrain
from edgetrain.contracts import {", ".join(sorted(imports))}
from edgetrain.inputs import Windows

{format_origin(origin)}
{column}{format_assignment("labels", [*map(quote_text, survey.classes or (survey.label,))], "()")}
input_kind = Windows(
{fields})
# The rough scale of each channel.
{format_assignment("means", [repr(one.mean) for one in channels], "[]")}
{format_assignment("deviations", [repr(one.deviation) for one in channels], "[]")}
{format_class_settings(survey)}
model_name = "{model}"
{training}


def model():
    from keras import Sequential, layers

    return Sequential(
        [
{layers}        ]
    )
'''

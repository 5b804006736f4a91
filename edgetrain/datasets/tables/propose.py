"""Generate the source of a task for tables.

`propose_task` chooses what the task is based on:

- public values (`--bounds`, `--categories`), if there are no data or the task must not reveal them;
- a sample, if the real rows stay with their owners;
- the generated task `NAME`, if the new one is `NAME_trees` or `NAME_network`;
- otherwise, a survey of all rows.

`importing/tasks/proposals.py` and `sdk/tasks/creating.py` find `propose_task` by the kind of input, and write the file.
A `TaskRequest` has what the user has given. A `Proposal` has the task's source, and the *reasons*: sentences that
explain its settings to the user.

A *survey* (`TableSurvey`) describes the label and the input columns, and `task_source` turns it into source. *Public
values* are ranges and categories that the user knows without looking at the data. Private runs need a task that has
taken nothing else from the data, except statistics with noise. The task's *origin* records this. The *owners* are the
sites or devices that keep their own rows.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import partial

from edgetrain.common.options import list_texts
from edgetrain.common.text.brevity import condense
from edgetrain.common.text.option_words import option
from edgetrain.contracts import TaskOrigin
from edgetrain.contracts.learners import NETWORK
from edgetrain.datasets.from_options import choose_hold_out, open_named_tables
from edgetrain.datasets.kinds import Proposal, TaskRequest
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.proposals import explain_settings, task_source
from edgetrain.datasets.public_values import parse_public_values
from edgetrain.datasets.tables.counterparts import propose_from_counterpart
from edgetrain.datasets.tables.files import Tables
from edgetrain.datasets.tables.model_choice import MAX_TREE_CLASSES, ModelChoice, check_trees, choose_model
from edgetrain.datasets.tables.public_columns import (
    Bounds,
    PublicValues,
    derive_survey,
    describe_tables,
    with_statistics,
)
from edgetrain.datasets.tables.regressions import COUNTS, check_learn, survey_for_model
from edgetrain.datasets.tables.rows import TableSource
from edgetrain.datasets.tables.samples import explain_columns, explain_label, explain_unseen_labels, survey_sample
from edgetrain.datasets.tables.sentence_encoders import explain_texts
from edgetrain.datasets.tables.survey import TableSurvey, survey_tables
from edgetrain.datasets.tables.survival import check_event_role, check_survival_options, choose_cox, survey_events
from edgetrain.errors import UsageError
from edgetrain.inputs.tables.events import EventColumn
from edgetrain.tasks.base import Task


def propose_task(request: TaskRequest) -> Proposal:
    """Return the proposal of a network, of boosted trees or of a regression for tables."""
    options = request.options
    if request.folder is None:  # the options describe the task
        return propose_from_bounds(options, request.model, request.say)
    tables = request.folder.tables
    check_learn(options.learn)
    public = parse_public_values(options)
    if options.event_column is not None:
        check_survival_options(options, request.model)
    choice = choose_model(
        request.model,
        # A sample's `--bounds` only correct it.
        is_public=public is not None if request.sample is None else request.sample.kind == "public",
        has_text=bool(options.text_column) and options.event_column is None,
        network_reason=request.network_reason,
        say=request.say,
    )
    if options.event_column is not None:
        tables, choice = survey_events(request, tables, reads_values=public is None or request.sample is not None)
        public = public and _assume_time_bounds(public, options)
    has_trees = choice.has_trees
    if request.sample is not None:
        return _propose_from_sample(request, tables, choice)
    # A network from public values must not take its size from the rows, as a counterpart's does.
    # A regression has its own rules for gaps and labels.
    has_counterpart = has_trees or (choice.name == NETWORK and public is None)
    if has_counterpart and (derived := propose_from_counterpart(request, tables, choice)) is not None:
        return derived
    _check_options(options, public)
    if public is None:
        survey = survey_for_model(
            choice,
            options.learn,
            partial(survey_tables, tables, has_trees=has_trees, is_regression=choice.is_regression),
        )
        if (instead := _propose_network_instead(request, survey, choice)) is not None:
            return instead
        refine = None
    else:
        described = describe_tables(tables, public, has_tags=options.learn == "tags")
        survey = _adapt_public_survey(described, options, choice)
        check_trees(survey, choice)
        refine = partial(_add_statistics, request, survey, public, choice)
    # This frees the memory of the table that was read last.
    tables.forget()
    # `far_values` are notes on outliers that may spoil the training.
    reasons = [*survey.far_values, *explain_settings(survey, can_learn=True, can_keep=True)]
    if survey.is_log and survey.source_column is None:
        reasons.append(_advise_window())
    # The last reasons may share a line, which would bury the choice among the models for text.
    reasons.insert(0 if survey.text_model else len(reasons), choice.reason)
    return Proposal(task_source(survey, has_trees=has_trees), reasons, refine)


def _propose_from_sample(request: TaskRequest, tables: Tables, choice: ModelChoice) -> Proposal:
    """Return a task for tables like the sample, which is a small file with the same columns as the owners' data."""
    options = request.options
    has_trees = choice.has_trees
    survey_as = partial(
        survey_sample, tables, options, request.origin, has_trees=has_trees, is_regression=choice.is_regression
    )
    survey = survey_for_model(choice, options.learn, survey_as)
    is_network = not has_trees and not choice.is_regression
    if (instead := _propose_network_instead(request, survey, choice)) is not None:
        return instead
    # The second sentence, on the label's content, is replaced by one for samples.
    label, content, *others = explain_settings(survey, can_learn=True, can_keep=True)
    if survey.event is not None:
        contents = [content]
    elif survey.tags or survey.label_columns:
        contents = [content, *explain_unseen_labels(survey, request.classes)]
    else:
        contents = [explain_label(survey, request.classes, is_scaled=is_network)]
    reasons = [label, *contents, *explain_columns(survey, survey.columns.columns), *condense(others), choice.reason]
    reasons += survey.far_values
    if is_network and survey.columns.locate_numbers():
        reasons.append(
            "A network needs the rough scale: "
            f"if a column's range is several times the sample's, give it {option('bounds')}."
        )
    if survey.is_log and survey.source_column is None:
        reasons.append(_advise_window())
    return Proposal(task_source(survey, request.origin, has_trees=has_trees, is_weighted=survey.is_weighted), reasons)


def _propose_network_instead(request: TaskRequest, survey: TableSurvey, choice: ModelChoice) -> Proposal | None:
    """Return the proposal of a network, if the survey for the default trees has found labels that they do not suit."""
    if request.model is not None or not choice.has_trees:
        check_trees(survey, choice)
        return None
    if any(one.classes for one in survey.heads):
        return propose_task(replace(request, network_reason="each label column needs a head of its own"))
    if len(survey.classes or survey.flags) > MAX_TREE_CLASSES:
        noun = "classes" if survey.classes else "labels"
        return propose_task(replace(request, network_reason=f"there are more than {MAX_TREE_CLASSES} {noun}"))
    return None


def propose_from_bounds(
    options: DataOptions, model: str | None = None, say: Callable[[str], None] = lambda _: None
) -> Proposal:
    """Return a task that is defined without any data. `model` is the value of `--model`.

    It uses the options `label_column`, `classes`, `bounds`, `categories`, `text_column` and `missing`. `say` gets a
    line before a download.

    Raises:
        UsageError: a value is invalid, or they do not describe the labels and at least one input.
    """
    public = parse_public_values(options)
    labels = [name.strip() for name in list_texts(options.label_column)]
    if public is None or not labels or not all(labels):
        raise UsageError(
            f"a task for tables needs {option('label_column')}, and {option('bounds')} or {option('categories')} for "
            f"each input, as in {option('label_column', 'outcome')} {option('classes', 'no,yes')} "
            f"{option('bounds', 'age=18:90')}, or {option('classes')} and {option('text_column')}; "
            f"one for images needs {option('images')}. Or give {option('sample')} with a small file like the owners'"
        )
    missing = [options.missing] if isinstance(options.missing, str) else options.missing or []
    if options.event_column is None:
        choice = choose_model(model, is_public=True, has_text=bool(options.text_column), say=say)
    else:
        check_survival_options(options, model)
        choice = choose_cox(event := EventColumn.parse(options.event_column))
        check_event_role(event, options)
        public = _assume_time_bounds(public, options)
    survey = derive_survey(public, labels, missing=missing, has_tags=options.learn == "tags")
    survey = _adapt_public_survey(survey, options, choice)
    check_trees(survey, choice)
    origin = TaskOrigin(kind="public", given=public.checksum)
    return Proposal(task_source(survey, origin, has_trees=choice.has_trees), [*explain_texts(survey), choice.reason])


def _advise_window() -> str:
    return (
        "The rows look like a log, and this task sees each of them alone. To learn from how the values change, "
        f"give another task name and {option('window')}, such as {option('window', '2s')}, or 1h for a row each minute."
    )


def _assume_time_bounds(public: PublicValues, options: DataOptions) -> PublicValues:
    """Return public values that describe the label as a number. Cox's model uses only the order of its times."""
    name = str(options.first_label_column).strip()
    return public if public.find_bounds(name) else replace(public, bounds={**public.bounds, name: Bounds(0, 1)})


def _adapt_public_survey(survey: TableSurvey, options: DataOptions, choice: ModelChoice) -> TableSurvey:
    """Return a survey from public values for the chosen model. These say whether the labels are classes or numbers."""
    if options.learn == COUNTS and survey.classes:
        raise UsageError(
            f"{option('learn', COUNTS)} cannot be combined with {option('classes')}: "
            f"expected {option('bounds')} for the label"
        )
    return survey_for_model(choice, options.learn or ("classes" if survey.classes else "numbers"), lambda _: survey)


def _check_options(options: DataOptions, public: PublicValues | None) -> None:
    """Refuse options for a new task from tables that would have no effect."""
    if public is None and options.classes is not None:
        raise UsageError(
            f"{option('classes')} is for a task with public values: "
            f"expected {option('bounds')} or {option('categories')} for its columns, too"
        )
    for name in ("learn", "keep_column", "date_order") if public is not None else ():
        # Public values cannot say that the `--classes` are tags, or that numbers are counts.
        if getattr(options, name) is not None and not (name == "learn" and options.learn in ("tags", COUNTS)):
            raise UsageError(
                f"{option(name)} cannot be combined with {option('bounds')} and {option('categories')}, "
                "which say what each column is"
            )


def _add_statistics(
    request: TaskRequest, survey: TableSurvey, public: PublicValues, choice: ModelChoice, first: Task
) -> Proposal:
    """Return the final proposal, whose numbers are scaled by noisy means and deviations if those are useful.

    This is a proposal's `refine`. `first` is the draft of the task, which scales its numbers by their bounds. It takes
    these two steps, because the rows can be encoded, and their noisy means computed, only once a task exists.
    """
    rows = TableSource(
        first, open_named_tables(request.options, request.frames), choose_hold_out(request.options, request.seed)
    )
    scaled, origin, how = with_statistics(survey, public, rows)
    reasons = [*explain_settings(scaled, can_learn=False, can_keep=False), how, choice.reason]
    return Proposal(task_source(scaled, origin, has_trees=choice.has_trees), reasons)

"""Build the sections of a central training's report, as pure functions from facts to HTML (`Markup`).

`page.py` in this folder puts the sections together. `TrainingFacts` has all that was read about the training: its
`record` with the input, its `data`, the SageMaker `job`, and three results that are None until the training reaches
them. `scored` has the metrics of the new model and of the live version on the same test set, `outcome` says whether the
new version went live, and `manifest` describes the published version.

The builders leave out a child that is None, and `facts_list` a term whose value is None. `section` takes an HTML id and
a heading, `folded` makes a block that the reader can open, and a table's `numbers` are its right-aligned columns.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from edgetrain.common.text.figures import NO_BREAK, format_percent
from edgetrain.contracts import metric_of
from edgetrain.server.reports import numbers, prices
from edgetrain.server.reports.bars import draw_shares
from edgetrain.server.reports.charts import Chart, Line, draw, thinned
from edgetrain.server.reports.costs import Cost
from edgetrain.server.reports.markup import Markup, element, facts_list, folded, table
from edgetrain.server.reports.reproduce import import_commands
from edgetrain.server.reports.sections import MAX_ROUNDS, section
from edgetrain.server.reports.trainings.facts import TrainingFacts
from edgetrain.server.reports.trainings.reproduce import train_command
from edgetrain.server.reports.work import command, cost_table, pairs

#: The prefix of a metric's name in a training's history, as in `train_loss` -> the name of its line in the chart.
PARTS: Final = {"train": "training set", "validation": "validation set"}
#: A training's status -> the first sentence of the section "Decision".
DECIDED: Final = {
    "PROMOTED": "This version has replaced the live one.",
    "REJECTED": "This version is published, but the previous one stays live.",
    "FAILED": "There is no new version.",
    "STOPPED": "The training was stopped: there is no new version.",
    "RUNNING": "There is no decision yet.",
}


def decision(facts: TrainingFacts) -> Markup:
    """Build the section that says whether the version went live and why, with its metrics next to the live one's."""
    scored = facts.scored
    outcome = facts.outcome
    # The verdict of the comparison and the final reason can differ: a version with good scores may still fail its
    # self-test. The final reason is shown only if they do.
    by_scores = None if scored is None else scored.why
    in_the_end = None if outcome is None else outcome.why
    return section(
        "decision",
        "Decision",
        element("p", DECIDED[facts.status], class_="lead"),
        facts_list([("by the scores", by_scores), ("result", None if in_the_end == by_scores else in_the_end)]),
        None if scored is None else _comparison(scored.metrics, scored.live_metrics, scored.live_version, facts),
    )


def _comparison(
    new: Mapping[str, float], live: Mapping[str, float] | None, version: int | None, facts: TrainingFacts
) -> Markup:
    """Build the table of the `new` model's metrics, next to those of the `version` that was live, if there was one."""
    examples = numbers.counted(facts.data.test_examples, "test example")
    columns = ["metric", "this model"]
    rows: list[list[object]] = [[name, numbers.metric(name, value)] for name, value in new.items()]
    if live is not None:
        columns += [f"version {version}, live before", "difference"]
        for row, (name, value) in zip(rows, new.items(), strict=True):
            before = live.get(name)
            row += [numbers.metric(name, before), "-" if before is None else numbers.difference(name, value, before)]
    return table(f"On the same {examples}", columns, rows, numbers=range(1, len(columns)))


def learning(facts: TrainingFacts) -> Markup | None:
    """Build the section with the metrics over epochs; None if there are none yet."""
    # The history has one mapping of metrics for each epoch.
    history = facts.scored.history if facts.scored else ()
    if not history:
        return None
    # These are names such as `train_loss` and `validation_loss`. The part after the first underscore is the metric, and
    # each metric gets one chart.
    names = list(dict.fromkeys(name for epoch in history for name in epoch))
    kept = facts.kept_epoch
    which = "which has the lowest validation loss" if facts.record.input.patience else "the last one"
    remark = "" if kept is None else f" The model has the weights of epoch {kept}, {which}."
    return section(
        "learning",
        "Training",
        element(
            "p",
            f"{numbers.counted(len(history), 'epoch')} of at most {facts.record.input.epochs}.{remark}",
            class_="lead",
        ),
        element(
            "div",
            [
                draw(_chart(metric, history), f"chart-{number}")
                for number, metric in enumerate(dict.fromkeys(name.partition("_")[2] for name in names))
            ],
            class_="charts",
        ),
        folded(
            "Table of the epochs",
            table(
                "Epochs",
                ["epoch", *(name.replace("_", " ") for name in names)],
                [
                    [number, *(_figure(name, metrics.get(name)) for name in names)]
                    # A long table shows only every nth epoch, and the last.
                    for number, metrics in thinned(list(enumerate(history, 1)), MAX_ROUNDS)
                ],
                numbers=range(len(names) + 1),
            ),
        ),
    )


def _figure(name: str, value: float | None) -> str:
    """Format a value of the history as its metric requires. `name` is a name such as `train_loss`."""
    return numbers.metric(name.partition("_")[2], value)


def _chart(metric: str, history: Sequence[Mapping[str, float]]) -> Chart:
    """Describe the chart of one metric. In the history it has names such as `train_loss` and `validation_loss`."""
    lines = []
    for part, title in PARTS.items():
        name = f"{part}_{metric}"
        points = [(float(number), metrics[name]) for number, metrics in enumerate(history, 1) if name in metrics]
        if points:
            lines.append(Line(title, points))
    # For the chart's description in words: each line's first and last value. A point is (epoch, value).
    courses = [
        f"on the {line.name} from {numbers.metric(metric, line.points[0][1])} to "
        f"{numbers.metric(metric, line.points[-1][1])}"
        for line in lines
    ]
    return Chart(
        title=metric_of(metric).title,
        description=f"{metric} after each epoch: {'; '.join(courses)}.",
        lines=lines,
        x_title="epoch",
        percent=metric_of(metric).is_share,
    )


def classes(facts: TrainingFacts) -> Markup | None:
    """Build the section with the metrics of each class, the worst first; None if there are none."""
    scored = facts.scored
    if scored is None or not scored.by_class:
        return None
    live = scored.live_by_class
    # Only a detector has the metric `ap50`.
    measured = "Average precision (ap50)" if "ap50" in scored.metrics else "Accuracy"
    columns = ["class", "this model", *([f"version {scored.live_version}"] if live else []), "chart"]
    rows = [
        [
            name,
            format_percent(value, space=NO_BREAK),
            *([_share(live.get(name))] if live else []),
            draw_shares([value, live.get(name)] if live else [value]),
        ]
        for name, value in sorted(scored.by_class.items(), key=lambda item: (item[1], item[0]))
    ]
    beside = f" The lower bar shows version {scored.live_version}, which was live." if live else ""
    return section(
        "classes",
        "Results by class",
        element("p", f"{measured} on the test set, the worst class first.{beside}", class_="lead"),
        table(f"{measured} by class", columns, rows, numbers=range(1, len(columns) - 1)),
    )


def _share(value: float | None) -> str:
    return "-" if value is None else format_percent(value, space=NO_BREAK)


def money(facts: TrainingFacts, cost: Cost) -> Markup:
    """Build the section about the cost on AWS, with the calculation."""
    return section(
        "cost",
        "Cost",
        element("p", _costs(facts, cost), class_="lead"),
        folded("How it is calculated", cost_table(cost)) if cost.lines else None,
        element(
            "p",
            "The version's files "
            f"({numbers.size(cost.kept_bytes)}) cost {numbers.dollars(cost.dollars_a_month)} per month in S3 Standard. "
            "Not included: the instance's disk, the functions (a few cents at most), logs, and the endpoint.",
            class_="note",
        ),
    )


def _costs(facts: TrainingFacts, cost: Cost) -> str:
    """Return the first sentence about the cost: the estimate, or why there is none."""
    job = facts.job
    if cost.lines:
        return (
            f"{numbers.dollars(cost.dollars)} on AWS by the list prices of {prices.REGION} on {prices.DATE}: "
            "an estimate from the job's time. The embedded cloud is free."
        )
    if job is None:
        return "SageMaker has no job for this training, so it cost nothing."
    if job.billed_seconds is None:
        return f"The job has not ended yet. It is billed for its time on {job.instance_type}."
    return (
        f"The job is billed for {numbers.duration(job.billed_seconds)} on {job.instance_type}, whose price is unknown."
    )


def settings(facts: TrainingFacts) -> Markup:
    """Build the section with the input and all defaults."""
    return section(
        "settings", "Settings", facts_list(pairs(facts.record.input.model_dump(mode="json", exclude={"release_terms"})))
    )


def lineage(facts: TrainingFacts) -> Markup:
    """Build the section about the training's sources and its results."""
    record = facts.record
    # This entry exists if images from users' feedback were added to the data set.
    feedback = facts.data.source.get("feedback")
    files = () if facts.manifest is None else facts.manifest.files
    kind = "generated" if facts.is_generated else str(facts.data.source.get("kind") or "its own")
    return section(
        "lineage",
        "Origin",
        facts_list(
            [
                ("data", f"{record.dataset_id}: {kind}"),
                (
                    "with feedback",
                    f"{feedback['pictures']} images, added to {feedback['added_to']}" if feedback else None,
                ),
                (
                    "feedback left out",
                    f"{feedback['held_out']} test or validation images"
                    if feedback and "held_out" in feedback
                    else None,
                ),
                ("test set", numbers.counted(facts.data.test_examples, "example")),
                ("network", f"{facts.spec.model}, {facts.spec.parameters:,} parameters" if facts.spec else None),
                (
                    "initial weights",
                    f"version {record.input.base_version}" if record.input.base_version else "random",
                ),
                ("published as", f"version {facts.manifest.version} of {record.task}" if facts.manifest else None),
                ("job", element("code", record.job_name)),
                ("execution", element("code", record.execution_arn)),
                ("code", f"edgetrain {record.code_version}"),
            ]
        ),
        folded(
            "The version's files",
            table(
                "Files",
                ["file", "bytes", "SHA-256"],
                [[file.name, f"{file.size:,}", element("code", file.sha256)] for file in files],
                numbers=[1],
            ),
        )
        if files
        else None,
    )


def again(facts: TrainingFacts) -> Markup:
    """Build the section about repeating the training."""
    record = facts.record
    # `release_terms` are set by a schedule, and only decide whether the result goes live.
    typed = train_command(record.input.model_copy(update={"release_terms": None}), record.defaults)
    return section(
        "again",
        "Reproduce",
        element(
            "p",
            f"With edgetrain {record.code_version}. The training uses the data set that is current when it starts:",
        ),
        [command(arguments) for arguments in (*import_commands(facts.data, record.model), typed)],
        element(
            "p", "Replace CENTRAL_TRAINING_ARN by the output CentralTrainingArn (edgetrain outputs).", class_="note"
        )
        # A command of the AWS CLI has a placeholder for the state machine.
        if typed.startswith("aws ")
        else None,
        element("p", "On another type or number of processors, the last bits of the weights differ.", class_="note"),
        element("p", "To write this page again from the records:"),
        command(f"edgetrain report {record.training_id}"),
    )

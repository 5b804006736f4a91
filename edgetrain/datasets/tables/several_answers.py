"""Write and explain the parts of a generated task that has several answers for a row: tags, or several label columns.

Tags and columns of yes and no give a multilabel task. Other label columns give a network with a head for each, or
boosted trees if all have numbers. `proposals.py` writes the rest of the task.
"""

from collections.abc import Sequence

from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import option
from edgetrain.datasets.tables.label_survey import LabelColumn
from edgetrain.datasets.tables.survey import TableSurvey
from edgetrain.datasets.task_text import INDENT, LINE_WIDTH, NON_NEGATIVE, format_assignment, quote_text


def format_head_labels(heads: Sequence[LabelColumn]) -> str:
    """Return the assignment of `labels` for a network with heads: each one's classes, or the name of its number."""
    entries = []
    for head in heads:
        line = format_assignment("labels", [*map(quote_text, head.classes or [head.name])], "[]", LINE_WIDTH - INDENT)
        names = line.removeprefix("labels = ").replace("\n", "\n" + " " * INDENT)
        entries.append(f"    {quote_text(head.name)}: {names},\n")
    return f"labels = {{\n{''.join(entries)}}}"


def format_answer_settings(survey: TableSurvey, *, has_trees: bool) -> str:
    """Return the lines with the kind and the metrics. A network with heads has these in its `compile`."""
    if survey.flags:
        return 'kind = "multilabel"\nmetrics = ("f1_score", "auc", "accuracy")\n'
    if not has_trees:
        return ""
    lines = ['metrics = ("r2_score", "mean_absolute_error")  # the first does not depend on the units of the labels']
    if all(one.numbers.is_non_negative for one in survey.label_columns):
        lines.append(NON_NEGATIVE)
    return "".join(f"{line}\n" for line in lines)


def format_head_model(heads: Sequence[LabelColumn], first: str, hidden: Sequence[str]) -> str:
    """Return the function `model` of a network with these layers, as source, and a head for each column."""
    outputs = []
    losses = []
    weights = []
    for head in heads:
        name = quote_text(head.name)
        mean, deviation = (0.0, 1.0) if head.classes else head.numbers.scale
        if head.classes:
            outputs.append(f"{name}: layers.Dense(len(labels[{name}]))(x)")
            losses.append(f"{name}: losses.CategoricalCrossentropy(from_logits=True)")
        else:
            outputs.append(f"{name}: layers.Rescaling({deviation!r}, {mean!r})(layers.Dense(1)(x))")
            losses.append(f'{name}: "mean_squared_error"')
        weights.append(f"{name}: {1 / deviation**2:.4g}")
    stack = "".join(f"    x = {layer}(x)\n" for layer in hidden)
    modules = "Model, layers, losses" if any(head.classes for head in heads) else "Model, layers"
    return f"""def model():
    from keras import {modules}

    row = layers.Input((columns.width,))
    x = {first}(row)
{stack}    heads = {_format_entries(outputs)}
    loss = {_format_entries(losses)}
    # A number's squared error is divided by its variance, so that its unit does not matter.
    weights = {_format_entries(weights)}
    network = Model(row, heads)
    network.compile(optimizer=None, loss=loss, loss_weights=weights)
    return network"""


def _format_entries(entries: Sequence[str]) -> str:
    return "{\n" + "".join(f"        {entry},\n" for entry in entries) + "    }"


def explain_answers(survey: TableSurvey, *, can_learn: bool) -> tuple[str, str]:
    """Return a sentence that names the label columns, and one on what they contain."""
    if survey.tags:
        other = f" (use {option('learn', 'classes')} if each cell is one class)" if can_learn else ""
        return (
            f"The label column is {survey.label}",
            f"It lists {len(survey.tags):,} tags ({listed(survey.tags)}), because {survey.why}{other}. "
            "So the task is multilabel, and an empty cell is an example without a tag",
        )
    content = "They contain yes and no, so the task is multilabel"
    if survey.heads:
        kinds = [f"{f'{len(one.classes)} classes' if one.classes else 'numbers'} in {one.name}" for one in survey.heads]
        content = f"They contain {listed(kinds)}"
    return (
        f"The label columns are {listed(survey.label_names)}",
        f"{content}. A row with a gap in any of them is skipped",
    )

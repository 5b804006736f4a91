"""Format the pieces of Python source that generated task files share, whatever their kind of input.

Names of classes and columns come from the user's data, and end up in a file that is run. So they pass through
`quote_text`, which keeps them text.

A task's *origin* says where its classes, columns and scales come from: `clients` if they were read from the clients'
data, `noise` if that was done with differential privacy, and `public` if they are known without those data.
"""

import json
from collections.abc import Mapping, Sequence
from typing import Any, Final

from edgetrain import limits
from edgetrain.contracts import DpSgd, TaskOrigin
from edgetrain.inputs.tables.columns import Category, Column, describe_column
from edgetrain.inputs.tables.survey import Spread
from edgetrain.tasks.kinds import METRICS_OF_MEANS

LINE_WIDTH: Final = 120
INDENT: Final = 4
#: Devices and sites count by class only for a metric that needs it. A schedule then notices a lost class.
CLASS_METRICS: Final = 'metrics = ("accuracy", "balanced_accuracy")  # the second gives results by class'
#: A regression's last layer, which turns standardised outputs into the labels' unit (see `format_label_scale`).
LABEL_RESCALING: Final = "layers.Rescaling(label_scale.deviation, label_scale.mean),"
NON_NEGATIVE: Final = "non_negative = True  # the model answers 0 in place of a negative number"
REWARDS_MEAN: Final = (
    "# If most labels are 0, always answering 0 wins by the absolute error. The squared error rewards the mean."
)
KNOWN_COLUMNS: Final = "known_columns"
OF_CLIENTS: Final = TaskOrigin(kind="clients")
#: How a linear layer on features of a fixed length is trained (ADR 52). The caller fills it in with `format`:
#: `examples` is a noun such as "images", and `rate` the clients' learning rate, usually `ONE_STEP_RATE`.
ONE_STEP_ROUNDS: Final = f"""\
# In each round a client takes one step on all its {{examples}}, so it does not matter which client has which classes.
run_defaults = RunDefaults(rounds=100, strategy="fedadam")
client = ClientSettings(
    epochs=1, batch_size={limits.WHOLE_BATCH:_}, optimizer="sgd", learning_rate={{rate}}, schedule=Schedule(name="cosine", final=0)
)"""  # noqa: E501
ONE_STEP_RATE: Final = 0.4
#: The lines of a task with a pretrained backbone, and of one whose last layer is solved.
SMALL_BATCHES: Final = "program_batch = 4  # the backbone is fastest on few examples at once"
SOLVED: Final = f"{SMALL_BATCHES}\nlearner = edgetrain.Linear()  # solves the last layer"


def format_known_columns(names: Sequence[str]) -> str:
    """Return the source lines that list all columns seen so far.

    With them, `tasks update` can distinguish a new column from one that the user has removed.
    """
    remark = "# `edgetrain tasks update` does not add these again if they are not among the columns above."
    return f"\n\n{remark}\n{format_assignment(KNOWN_COLUMNS, [*map(quote_text, names)], '[]')}\n"


def format_by_class(name: str, values: Mapping[str, float]) -> str:
    """Return the assignment of a dictionary with a number for each of these classes."""
    return format_assignment(name, [f"{quote_text(label)}: {value!r}" for label, value in values.items()], "{}")


def format_origin(origin: TaskOrigin) -> str:
    """Return the line of a task's file that says where its values come from."""
    fields = ", ".join(f"{name}={format_value(value)}" for name, value in origin.model_dump().items())
    remark = "  # the values below come from the data, so private runs refuse them" if origin.kind == "clients" else ""
    return f"task_origin = TaskOrigin({fields}){remark}"


def format_label_scale(numbers: Spread) -> str:
    """Return the source line with the mean and the deviation of a regression's labels, from their statistics."""
    mean, deviation = numbers.scale
    return (
        f"label_scale = LabelScale(mean={mean!r}, deviation={deviation!r})  # the model learns on standardised labels\n"
    )


def format_number_settings(numbers: Spread) -> str:
    """Return the source lines that a regression needs if its labels are mostly zero, or never negative."""
    lines = []
    if numbers.is_mostly_zero:
        lines += [REWARDS_MEAN, format_assignment("metrics", [*map(quote_text, METRICS_OF_MEANS)], "()")]
    if numbers.is_non_negative:
        lines.append(NON_NEGATIVE)
    return "".join(f"{line}\n" for line in lines)


def format_private_defaults(usual: Sequence[str], dp_sgd: DpSgd) -> str:
    """Return the source lines that set the `run_defaults` of a task whose origin allows private runs.

    Args:
        usual: The arguments of `RunDefaults` for runs without privacy, as source.
        dp_sgd: The settings for private runs.
    """
    # `clients_per_round` is not written, so the task gets the default of `DpSgd` for it.
    fields = dp_sgd.model_dump(exclude={"clients_per_round"})
    listed = "".join(f"    {line},\n" for line in usual)
    arguments = "".join(f"        {name}={value!r},\n" for name, value in fields.items())
    return f"""run_defaults = RunDefaults(
{listed}    # With --example-epsilon, or at sites with a privacy budget, a run gets these values in place of those above and of `client`.
    dp_sgd=DpSgd(
{arguments}    ),
)
"""  # noqa: E501


def format_column(column: Column) -> str:
    """Return a column as an argument of `Columns`."""
    # The name, and the values or parts, become positional arguments. The `kind` is shown by the class.
    fields = describe_column(column)
    unnamed = [format_value(fields.pop(name)) for name in ("name", "values", "parts") if name in fields]
    named = [f"{name}={format_value(value)}" for name, value in fields.items() if name != "kind"]
    line = f"{type(column).__name__}({', '.join([*unnamed, *named])})"
    if len(line) < LINE_WIDTH - INDENT or not isinstance(column, Category):
        return line
    # A long list of categories is wrapped as an assignment would be, and then loses the variable's name.
    values = (
        format_assignment("values", [*map(quote_text, column.values)], "[]", LINE_WIDTH - 3 * INDENT)
        .removeprefix("values = ")
        .replace("\n", "\n" + " " * 2 * INDENT)
    )
    return "Category(" + "".join(f"\n        {part}," for part in (unnamed[0], values, *named)) + "\n    )"


def format_value(value: Any) -> str:
    """Return a text, a number or a list of them in Python."""
    if isinstance(value, list):
        return f"[{', '.join(map(format_value, value))}]"
    return quote_text(value) if isinstance(value, str) else repr(value)


def format_assignment(name: str, values: Sequence[str], brackets: str, width: int = LINE_WIDTH) -> str:
    """Return the source line `name = [...]`, or several lines if it is longer than `width`.

    Args:
        name: The variable.
        values: The entries, as source.
        brackets: The opening and the closing bracket, such as `()`.
        width: The limit of a line's length.
    """
    comma = "," if len(values) == 1 and brackets == "()" else ""
    line = f"{name} = {brackets[0]}{', '.join(values)}{comma}{brackets[1]}"
    if len(line) <= width:
        return line
    lines = list[str]()
    last = ""
    for value in values:
        if last and len(last) + len(value) > width:
            lines.append(last)
            last = ""
        last += f"{' ' if last else '    '}{value},"
    return "\n".join([f"{name} = {brackets[0]}", *lines, last, brackets[1]])


def quote_text(text: str) -> str:
    """Return text as a Python string literal, in one line and in double quotes.

    With the quotes removed, it is also safe inside a docstring.
    """
    if text.isprintable():
        return json.dumps(text, ensure_ascii=False)
    # JSON would write a character beyond U+FFFF as a pair of surrogates, which Python does not join.
    escaped = (json.dumps(one)[1:-1] if one <= "\uffff" else ascii(one)[1:-1] for one in text)
    return f'"{"".join(escaped)}"'

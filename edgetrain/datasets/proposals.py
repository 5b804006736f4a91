"""Write the source of a generated task for tables, and explain its settings.

`task_source` turns a survey of the tables into a task file with their columns, and with trees or a small network. The
network's size and its training follow from the numbers of rows, clients and classes. A task for private runs must not
reveal the number of rows, so it gets the smallest network; `knows_rows` is then False.

A *survey* is what was found in the tables: the label's column, its `classes` (none for a regression) and their `counts`
of rows, the encoding of the inputs (`columns`), and the `unused` columns. A task's *origin* says whether its values
come from the clients' data as they are ("clients"). Private runs accept only the other origins.

A network trains in one of two ways. In *local training*, a client takes many steps in a round. With `fedsgd`, it takes
one step on all its rows, so that it hardly matters how the rows are divided among the clients.

`task_text.py` has the pieces that the generated tasks of all kinds of input share.
"""

import math
from dataclasses import dataclass, replace
from typing import Final

from edgetrain.common.text.option_words import option
from edgetrain.contracts import DpSgd, FedSgd, TaskOrigin
from edgetrain.contracts.learners import Trees
from edgetrain.datasets.tables.class_counts import (
    choose_first_bias,
    choose_l1,
    choose_l2,
    choose_thresholds,
    count_rare_rows,
    has_rare_classes,
)
from edgetrain.datasets.tables.sentence_encoders import explain_texts
from edgetrain.datasets.tables.several_answers import (
    explain_answers,
    format_answer_settings,
    format_head_labels,
    format_head_model,
)
from edgetrain.datasets.tables.survey import TableSurvey
from edgetrain.datasets.task_text import (
    CLASS_METRICS,
    LABEL_RESCALING,
    OF_CLIENTS,
    SMALL_BATCHES,
    SOLVED,
    format_assignment,
    format_by_class,
    format_column,
    format_known_columns,
    format_label_scale,
    format_number_settings,
    format_origin,
    format_private_defaults,
    format_value,
    quote_text,
)
from edgetrain.inputs.tables.cells import is_number
from edgetrain.inputs.tables.columns import TREND, Date
from edgetrain.inputs.tables.dates import START
from edgetrain.inputs.tables.events import EventColumn
from edgetrain.inputs.tables.survey import MAX_CATEGORIES, explain_left_out
from edgetrain.inputs.tables.tags import split_tags
from edgetrain.notes import find_note

#: A task that is generated from this many rows gets `quick_draws`.
MANY_ROWS: Final = 500_000


@dataclass(frozen=True)
class Network:
    """The network for tables with at least `rows` rows, and how it is trained.

    `widths` are the units of its hidden layers, `steps` a client's steps in a round, and `momentum` is the server's.
    """

    rows: int
    widths: tuple[int, ...]
    steps: int
    batch: int
    learning_rate: float
    momentum: float | None = None
    #: With so large an epsilon, Adam treats small gradients as SGD does,
    #: and clients with different data drift apart less.
    epsilon: float = 0.03
    #: Factors of the usual weight decay, for local training and for `fedsgd`.
    decay: float = 1.0
    fedsgd_decay: float = 1.0
    activation: str = "relu"
    fedsgd_rate: float = FedSgd().server_learning_rate


#: The networks in the order of their `rows`. The measurements are in benchmarks/README.md#public-tables.
NETWORKS: Final = (
    Network(0, (32,), steps=20, batch=20, learning_rate=0.1),
    Network(4_000, (64, 64), steps=120, batch=32, learning_rate=0.05, momentum=0.7),
    Network(15_000, (128, 128), steps=120, batch=32, learning_rate=0.05, momentum=0.7),
)
#: For tables with free text (ADR 54). Rare words need less weight decay.
TEXT_NETWORKS: Final = (
    Network(0, (16,), steps=20, batch=32, learning_rate=0.1, momentum=0.5, decay=0.2, fedsgd_decay=2 / 3),
    Network(4_000, (16,), steps=20, batch=32, learning_rate=0.1, momentum=0.7, decay=0.2, fedsgd_decay=2 / 3),
)
#: The last layer on a sentence encoder, if it is trained by steps. Its weights have further to go than a network's.
ON_ENCODER: Final = Network(
    0,
    (),
    steps=20,
    batch=32,
    learning_rate=0.02,
    momentum=0.7,
    epsilon=1e-4,
    decay=0.2,
    fedsgd_decay=0.1,
    fedsgd_rate=0.3,
)
#: For free text with many classes: the fewest classes -> the hidden units.
TEXT_WIDTHS: Final = {6: 64, 32: 128}
#: A client takes between about its network's `steps` and about `MAX_STEPS` in a round, as far as `MAX_EPOCHS` and
#: `MAX_BATCH` allow. `BATCH` is the batch size of a task that names no `program_batch`.
MAX_STEPS: Final = 200
MAX_EPOCHS: Final = 20
BATCH: Final = 20
MAX_BATCH: Final = 256
#: The weight decay is DECAY divided by the root of the number of rows.
DECAY: Final = 0.5
ROUNDS: Final = 30
#: With `fedsgd` (ADR 71), the weight decay is FEDSGD_DECAY divided by the number of rows.
FEDSGD_DECAY: Final = 6
MAX_FEDSGD_DECAY: Final = 0.05
#: A table with fewer rows and no rare class gets twice that decay, and half the rounds.
FEW_ROWS: Final = 1_000
#: With fewer rare rows, a table gets the smallest network, however many other rows it has.
MANY_RARE_ROWS: Final = 500
#: The server's momentum if classes are rare, whose gradients are small.
RARE_MOMENTUM: Final = 0.7
RARE_TRAINING: Final = """\
# For central training. A few rare validation rows cannot tell when to stop, so it runs all epochs.
training_defaults = TrainingDefaults(epochs=40, batch_size=32, learning_rate=0.01, patience=0)
"""
#: The settings of `Trees` that a generated file spells out -> the comment that each gets there.
TREE_SETTINGS: Final = {
    "depth": "the most levels of a tree",
    "learning_rate": "shared by the trees that grow at once; a lower one needs more rounds",
    "l2": "regularisation: a higher value shrinks the leaves",
    "min_examples": "the fewest rows in a leaf; None chooses by the size of the table",
    "version": "3 is the most accurate",
}
#: The same for `Regression`.
REGRESSION_SETTINGS: Final = {
    "counts": "True gives Poisson's regression with rate ratios, and False least squares",
    "gaps": '"drop" leaves out each row with a gap; "mark" gives the gaps of each column a coefficient',
    "robust": "True gives sandwich errors, which repeated sources and sample weights always get",
}
#: The name of the variable in a generated file that lists the columns with too many categories for its network.
WIDE_COLUMNS: Final = "wide_columns"


def task_source(
    survey: TableSurvey,
    origin: TaskOrigin = OF_CLIENTS,
    *,
    is_weighted: bool = False,
    has_trees: bool = False,
    class_settings: str = "",
) -> str:
    """Return the source of a task for surveyed tables: their columns, and a network, trees or its regression.

    Args:
        survey: What the tables contain.
        origin: Where the task's values come from. Only a task from the clients' data has a network and a training
            that are chosen by their number of rows.
        is_weighted: Whether rows have sample weights.
        has_trees: Whether the model is boosted trees instead of a network.
        class_settings: Source lines in place of the proposed `class_thresholds` and `metrics`.
    """
    labels = format_assignment("labels", [*map(quote_text, survey.classes or survey.tags or survey.label_names)], "()")
    if survey.heads and not has_trees:
        labels = format_head_labels(survey.heads)
    if survey.tags or survey.label_columns:
        class_settings = format_answer_settings(survey, has_trees=has_trees)
    label_settings = ""
    if survey.tags or (survey.classes and survey.label != "label"):
        label_settings += f"label_column = {quote_text(survey.label)}\n"
    if survey.event is not None:
        label_settings += _format_event(survey.event)
    if is_weighted:
        label_settings += "weighted = True\n"
    kinds = ", ".join(sorted({"Columns", *(type(one).__name__ for one in survey.columns.columns)}))
    lines = [format_column(one) for one in survey.columns.columns]
    # `missing` has further texts that stand for a gap, and `added` what the task has got since its first version.
    if survey.columns.missing:
        lines.append(f"missing={format_value([*survey.columns.missing])}")
    if survey.columns.added:
        lines.append(f"added={format_value([*survey.columns.added])}")
    if survey.columns.with_rare:
        lines.append(f"with_rare={format_value([*survey.columns.with_rare])}")
    # A task for private runs takes no name from the clients' tables.
    if survey.unused and (survey.is_sample or origin.kind == "clients"):
        lines.append(f"ignored={format_value([*survey.unused])}")
    if survey.source_column:
        lines.append(f"sources={quote_text(survey.source_column)}")
    if survey.columns.quick_draws or (survey.rows >= MANY_ROWS and origin.kind == "clients" and not survey.is_sample):
        lines.append("quick_draws=True")
    if survey.encoder is not None:
        lines.append(f"tokenizer=edgetrain.backbones.tokenizer({quote_text(survey.encoder)})")
    listed = "".join(f"    {line},\n" for line in lines)
    if any(isinstance(one, Date) and TREND in one.parts for one in survey.columns.columns):
        listed = f"    # A date's mean and deviation are in years, counted from {START.year}.\n{listed}"
    is_network = not has_trees and survey.regression is None
    imports, model = _format_network(survey, origin) if is_network else _format_learner(survey)
    predicted = survey.label if not survey.label_columns else f"{len(survey.label_columns)} columns"
    if survey.event is not None:
        predicted = f"the hazard of {survey.event.name}"
    # `[1:-1]` removes the quotes and keeps the escapes, so that the label's name cannot end the file's docstring.
    return f'''"""Predicts {quote_text(predicted)[1:-1]} from tables. Generated by Edgetrain. Edit it as you like."""

{imports}
from edgetrain.tables import {kinds}

{format_origin(origin)}
{label_settings}{labels}
columns = Columns(
{listed})
{class_settings or format_label_settings(survey)}{model}
{format_known_columns([*survey.columns.names, *survey.unused])}{_format_wide_columns(survey) if is_network else ""}'''


def _format_event(event: EventColumn) -> str:
    """Return the lines that make a task one for survival."""
    lines = f'kind = "survival"  # the label is a time\nevent_column = {quote_text(event.name)}\n'
    if not event.codes:
        return lines
    codes = ", ".join(f"{quote_text(value)}: {is_event}" for value, is_event in event.codes.items())
    others = "all other values are censored" if all(event.codes.values()) else "False is censored"
    return f"{lines}event_codes = {{{codes}}}  # True is the event, and {others}\n"


def _format_wide_columns(survey: TableSurvey) -> str:
    """Return the lines that name the columns with too many categories for a network, if there are any."""
    # A reason may be a `Note`, a text with a code. For this code, its `amount` is the limit that was exceeded.
    reasons = {name: find_note(survey.left_out.get(name), "many_categories") for name in survey.unused}
    # Only the limit of a network counts here. Trees have another one.
    names = [name for name, reason in reasons.items() if reason and reason.amount == MAX_CATEGORIES]
    if not names:
        return ""
    remark = "# These have too many categories for the network. The advice on a weak model names them."
    return f"{remark}\n{format_assignment(WIDE_COLUMNS, [*map(quote_text, names)], '[]')}\n"


def _format_learner(survey: TableSurvey) -> tuple[str, str]:
    """Return the imports and the settings of the survey's regression, or else of trees."""
    kind = "" if survey.classes or survey.flags or survey.event else 'kind = "regression"\n'
    learner = survey.regression or Trees()
    title = "Gradient-boosted trees. More rounds add more of them."
    remarks = TREE_SETTINGS
    if survey.regression is not None:
        title = "A regression. Each category is compared with the first of its values that has enough rows."
        may_count = not (survey.classes or survey.event)
        remarks = {name: text for name, text in REGRESSION_SETTINGS.items() if name != "counts" or may_count}
        if survey.source_column is not None:
            remarks["small_groups"] = 'a coefficient needs ten "sources", or if these are no people, ten "rows"'
    fields = "".join(
        f"    {name}={format_value(getattr(learner, name))},  # {text}\n" for name, text in remarks.items()
    )
    name = type(learner).__name__
    imports = f"from edgetrain import {name}\nfrom edgetrain.contracts import TaskOrigin"
    return imports, f"{kind}\n# {title}\nlearner = {name}(\n{fields})"


def _format_network(survey: TableSurvey, origin: TaskOrigin) -> tuple[str, str]:
    """Return the imports, and the settings and the function of a network that scales its inputs itself."""
    names = ["TaskOrigin"]
    settings = ""
    if survey.is_one_number:
        settings = format_label_scale(survey.numbers)
        names.append("LabelScale")
    if survey.text_model is not None:
        settings += f"model_name = {quote_text(survey.text_model)}\n"
    # The size of a network for private runs must not show the number of rows, and each further weight would get noise.
    knows_rows = origin.kind == "clients"
    if not knows_rows:
        survey = replace(survey, counts=())
    network = _choose_network(survey, knows_rows=knows_rows)
    if survey.is_solved:
        settings += SOLVED
    else:
        training, imported = _format_steps(survey, network, knows_rows=knows_rows)
        settings += training
        names += imported
    imports = "import edgetrain\n" if survey.encoder else ""
    imports += f"from edgetrain.contracts import {', '.join(sorted(names))}"
    return imports, f"{settings}\n\n\n{_format_model(survey, network)}"


def _format_steps(survey: TableSurvey, network: Network, *, knows_rows: bool) -> tuple[str, list[str]]:
    """Return the settings of a network that is trained by steps, and the names that they need from `contracts`."""
    names = ["ClientSettings", "RunDefaults", "Schedule"]
    settings = ""
    # Local epochs distort the probabilities of rare classes if clients have different shares of them, as with --alpha.
    # Real clients, whose rows may differ in any way, need `fedsgd` too. Only clients among which Edgetrain has divided
    # the rows (`is_divided`), and which have no rare classes, do not. Among several labels, some are usually rare.
    needs_fedsgd = has_rare_classes(survey.counts) or bool(survey.flags) or not survey.is_divided
    has_fedsgd = knows_rows and needs_fedsgd and survey.clients > 1
    if knows_rows:
        settings += _format_run_defaults(survey, network, has_fedsgd=has_fedsgd)
    else:
        dp_sgd = DpSgd.for_many_inputs() if survey.columns.text_inputs else DpSgd.for_columns(len(survey.classes))
        if not network.widths:
            dp_sgd = DpSgd.for_features(has_numbers=survey.is_one_number)
        settings += format_private_defaults(_list_local_defaults(network), dp_sgd)
        names.append("DpSgd")
    if has_rare_classes(survey.counts) and not survey.columns.text_inputs:
        settings += RARE_TRAINING
        names.append("TrainingDefaults")
    # For a sample of the data, the numbers of rows and clients are only assumptions.
    settings += _format_client_settings(survey, network, knows_rows=knows_rows and not survey.is_sample)
    if has_fedsgd:
        names.append("FedSgd")
    return settings, names


def _format_model(survey: TableSurvey, network: Network) -> str:
    """Return the function `model`. A classifier's penalties and first bias follow from the rows of its classes."""
    # Most words are too rare to outweigh an L1 penalty.
    l1 = 0.0 if survey.columns.text_inputs else choose_l1(survey.counts, survey.columns.width)
    l2 = choose_l2(survey.counts)
    modules = ["Sequential", "layers"]
    preamble = []
    # `hidden` and `last` are the arguments of each `Dense` layer, as source.
    hidden = [[str(width), f'activation="{network.activation}"'] for width in network.widths]
    first = "layers.Normalization(mean=columns.means, variance=columns.variances)"
    if survey.encoder is not None:
        first = f"edgetrain.backbones.{survey.encoder}(columns)"
    if survey.heads:
        return format_head_model(survey.heads, first, [f"layers.Dense({', '.join(arguments)})" for arguments in hidden])
    last = ["1" if survey.is_one_number else "len(labels)"]
    if not hidden:
        last.append('kernel_initializer="zeros"')
    if hidden and (l1 or l2):
        modules.append("regularizers")
        preamble.append("# The penalties keep the network from learning noise. Higher ones make it more cautious.")
        preamble.append(f"first_penalty = regularizers.L1L2(l1={l1!r}, l2={l2!r})")
        hidden[0].append("kernel_regularizer=first_penalty")
    if has_rare_classes(survey.counts) and not survey.is_solved:
        modules += ["initializers", "regularizers"]
        preamble += [
            f"penalty = regularizers.L2({l2!r})",
            "# The network starts at about the share of the most frequent class.",
            "bias = [0.0] * len(labels)",
            f"bias[{survey.counts.index(max(survey.counts))}] = {choose_first_bias(survey.counts)!r}",
        ]
        for arguments in (*hidden[1:], last):
            arguments.append("kernel_regularizer=penalty")
        last.append("bias_initializer=initializers.Constant(bias)")
    stack = [f"layers.Dense({', '.join(arguments)})," for arguments in (*hidden, last)]
    if survey.is_one_number:
        stack.append(LABEL_RESCALING)
    before = "".join(f"    {line}\n" for line in preamble)
    listed = "".join(f"            {line}\n" for line in stack)
    return f"""def model():
    from keras import {", ".join(sorted({*modules}))}

{before}    return Sequential(
        [
            layers.Input((columns.width,)),
            {first},
{listed}        ]
    )"""


def _choose_network(survey: TableSurvey, *, knows_rows: bool) -> Network:
    """Return the largest network for which the tables have enough rows and classes; for private runs the smallest."""
    # Public bounds give only a rough scale. A private run refines it for a hidden layer, but not for the products.
    if survey.encoder is not None and (knows_rows or not survey.columns.locate_numbers()):
        return ON_ENCODER
    networks = TEXT_NETWORKS if survey.columns.text_inputs else NETWORKS
    network = networks[0]
    if knows_rows and not _lacks_rare_rows(survey):
        network = [network for network in networks if network.rows <= survey.rows][-1]
    if not knows_rows and (survey.classes or survey.flags) and not survey.columns.text_inputs:
        # With noisy weights, ReLU is too sure about unusual rows, and tanh cannot reach very low risks (ADR 96).
        network = replace(network, activation="elu")
    widths = [width for fewest, width in TEXT_WIDTHS.items() if fewest <= len(survey.classes)]
    if survey.columns.text_inputs and widths:
        # Among many classes, a word's gradient is small, and the usual epsilon would stifle it.
        network = replace(network, learning_rate=0.02, epsilon=1e-4, fedsgd_decay=0.1)
        if knows_rows:
            network = replace(network, widths=(max(widths),), decay=2.0)
    if has_rare_classes(survey.counts):  # penalties replace the weight decay
        network = replace(network, momentum=RARE_MOMENTUM, decay=0.0, fedsgd_decay=0.0)
    return network


def explain_settings(survey: TableSurvey, *, can_learn: bool, can_keep: bool) -> list[str]:
    """Return sentences that tell the user why a task from tables has its settings.

    Args:
        survey: What the tables contain.
        can_learn: Whether the user can give `--learn`, so that a sentence may advise it.
        can_keep: The same for `--keep-column`.
    """
    what = "numbers"
    other = "classes"
    if survey.classes:
        what = f"{len(survey.classes)} classes"
        other = "numbers"
    elif survey.regression is not None:
        what = "counts" if survey.regression.counts else "numbers"
        other = "numbers" if survey.regression.counts else "counts"
    label = f"The label column is {survey.label}"
    content = f"It contains {what}, because {survey.why}"
    if survey.tags or survey.label_columns:
        label, content = explain_answers(survey, can_learn=can_learn)
    elif survey.event is not None:
        content = "It contains the time to the event, or to the last contact of a censored row"
    elif can_learn and all(map(is_number, survey.classes)):  # also if there are none
        content += f" (use {option('learn', other)} to change it)"
    elif can_learn and any(len(split_tags(name)) > 1 for name in survey.classes):
        content += f" (use {option('learn', 'tags')} if a cell lists several labels)"
    if survey.why_column:
        label += f" ({survey.why_column}; use {option('label_column')} to change it)"
    reasons = [f"{label}.", f"{content}."]
    if has_rare_classes(survey.counts):
        rule = "a rare class is predicted once its probability reaches about its share"
        if len(survey.classes) > 2:
            rule = "the class with the largest probability divided by its share is predicted"
        reasons.append(
            f"{max(survey.counts):,} of {survey.rows:,} rows have one class, so the first metric is the balanced "
            f"accuracy, and {rule}. For fewer false alarms, raise its `class_thresholds`."
        )
    if survey.is_one_number and survey.numbers.is_mostly_zero and survey.event is None:
        # Bounds alone show only that zeros are possible.
        labels = "Most labels are 0" if survey.numbers.zero_share < 1 else "The labels may be mostly 0"
        reasons.append(f"{labels}, so the first metric is the root mean squared error, which rewards their mean.")
    reasons += explain_texts(survey)
    reasons += survey.small_groups
    for name, reason in survey.left_out.items():
        explanation = explain_left_out(name, reason) if can_keep else reason
        # For a column without a name, the note's `subject` has the words that describe it.
        unnamed = find_note(reason, "unnamed_column")
        reasons.append(f"The column {unnamed.subject if unnamed else name} is left out, because {explanation}.")
    return reasons


def _lacks_rare_rows(survey: TableSurvey) -> bool:
    """Return whether a network will train on few rows of rare classes."""
    return has_rare_classes(survey.counts) and count_rare_rows(survey.counts) < MANY_RARE_ROWS


def format_label_settings(survey: TableSurvey) -> str:
    """Return the lines with the metrics, and with thresholds if some classes are rare."""
    if survey.event is not None:
        return ""
    if not survey.classes:
        return format_number_settings(survey.numbers)
    if not has_rare_classes(survey.counts):
        return f"{CLASS_METRICS}\n"
    thresholds = {survey.classes[number]: share for number, share in choose_thresholds(survey.counts).items()}
    return f"""\
# The rare classes' shares. The class with the largest probability / threshold is predicted; the others share the rest of 1.
{format_by_class("class_thresholds", thresholds)}
metrics = ("balanced_accuracy", "accuracy")
"""  # noqa: E501


def _list_local_defaults(network: Network) -> list[str]:
    """Return the arguments of `RunDefaults` for local training."""
    usual = [f"rounds={ROUNDS}"]
    if network.momentum is not None:
        usual.append(f"momentum={network.momentum}")
    return usual


def _format_run_defaults(survey: TableSurvey, network: Network, *, has_fedsgd: bool) -> str:
    """Return the source lines that set the `run_defaults` of a task from its clients' rows."""
    usual = _list_local_defaults(network)
    if not has_fedsgd:
        return f"run_defaults = RunDefaults({', '.join(usual)})\n"
    factor = network.fedsgd_decay
    rounds = FedSgd().rounds
    # Tables with free text get half the usual rounds, as do small ones (`FEW_ROWS`).
    if survey.columns.text_inputs:
        rounds //= 2
    elif survey.rows < FEW_ROWS and not has_rare_classes(survey.counts):
        factor = 2.0
        rounds = rounds // 2
    decay = float(f"{min(factor * FEDSGD_DECAY / survey.rows, MAX_FEDSGD_DECAY):.2g}")
    fedsgd = FedSgd(rounds=rounds, server_learning_rate=network.fedsgd_rate, weight_decay=decay)
    fields = "".join(f"        {name}={value!r},\n" for name, value in fedsgd.model_dump().items())
    listed = "".join(f"    {line},\n" for line in usual)
    return f"""run_defaults = RunDefaults(
    # In each round a client takes one step on all its rows, so it hardly matters which client has which rows.
    fedsgd=FedSgd(
{fields}    ),
    # Without `fedsgd`, or with options such as --epochs, a run gets these values and the local training of `client`.
{listed})
"""


def _format_client_settings(survey: TableSurvey, network: Network, *, knows_rows: bool) -> str:
    """Return the source lines that set `client`, the settings of local training.

    Few examples get several epochs and a strong weight decay, and many get larger batches.

    If the number of rows is unknown or must not show, each client takes the same number of steps.
    """
    client_rows = survey.rows / survey.clients
    # The batch is the power of two at which an epoch has about `MAX_STEPS` steps, within its limits. The epochs then
    # bring a round to about the network's `steps`.
    batch = min(max(network.batch, 2 ** round(math.log2(client_rows / MAX_STEPS))), MAX_BATCH)
    epochs = min(max(1, round(network.steps / math.ceil(client_rows / batch))), MAX_EPOCHS)
    # The file names `program_batch` only if the batch is not the usual `BATCH`.
    larger = f"program_batch = {batch}\n" if batch != BATCH else ""
    if survey.encoder is not None:
        larger = f"{SMALL_BATCHES}\n"
    duration = f"epochs={epochs}" if knows_rows else f"steps={network.steps}"
    epsilon = network.epsilon
    if survey.is_one_number:
        epsilon *= 2  # the gradient of a squared error is twice the error
    return f"""{larger}client = ClientSettings(
    {duration},
    batch_size={batch},
    optimizer="adamw",
    learning_rate={network.learning_rate},
    optimizer_epsilon={epsilon:.2g},
    weight_decay={DECAY * network.decay / math.sqrt(survey.rows):.2g},
    schedule=Schedule(name="cosine", final=0.1),
)"""

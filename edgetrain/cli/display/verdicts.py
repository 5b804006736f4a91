"""Print a model's *verdict*: the sentences that say how good it is, with its weakest classes and clients.

The commands that train, show or evaluate a model call these functions. A `Verdict` already has finished sentences. The
figures behind them are in its `quality` for a detector, and in its `assessment` for any other model. A *trade* is a
table of how many examples of one class a classifier would find at several thresholds, and with how many false alarms.

`console.result` prints to standard output, and `console.note` to standard error. Other packages are imported inside the
functions, so that the command line starts quickly.
"""

from typing import TYPE_CHECKING, Final

from edgetrain.cli import console
from edgetrain.cli.display import scores
from edgetrain.common.text.printable import shortened

if TYPE_CHECKING:
    from edgetrain.contracts.evaluations import Evaluation
    from edgetrain.contracts.subgroups import Subgroups
    from edgetrain.contracts.verdicts import Verdict

#: The most classes and clients that get a line.
MAX_CLASSES: Final = 10
MAX_CLIENTS: Final = 5


def note_verdict(verdict: "Verdict | None", *, by_class: bool = False) -> None:
    """Print the verdict, if the model was measured.

    `by_class` adds a line for each of up to `MAX_CLASSES` classes after the summary, the weakest first.
    """
    from edgetrain.models.evaluation.assessments import describe_alarms, describe_finds
    from edgetrain.models.evaluation.detectors import counts_in_words, worst_first

    if verdict is None:
        return
    summary, *others = verdict.sentences()
    console.note(summary)
    if by_class and verdict.quality is not None and len(verdict.quality.test.classes) > 1:
        for name, counts in worst_first(verdict.quality.test)[:MAX_CLASSES]:
            console.note(f"  {name}: {counts_in_words(counts)}")
    if by_class and verdict.assessment is not None:
        for name, result in [*verdict.assessment.classes.items()][:MAX_CLASSES]:
            console.note(f"  {name}: finds {describe_finds(result)}; {describe_alarms(result, 'wrong answer')}")
    for sentence in others:
        console.note(sentence)


def note_trades(verdict: "Verdict | None") -> None:
    """Print what a classifier would find with other thresholds, if that is known."""
    from edgetrain.models.evaluation.probabilities import TRADE_COLUMNS, list_trade_cells, name_trade

    if verdict is None or verdict.assessment is None:
        return
    for trade in verdict.assessment.trades:
        console.note(f"{shortened(name_trade(trade))}:")
        for cells in (TRADE_COLUMNS, *list_trade_cells(trade)):
            # Each column is as wide as its title, and at least 7 characters. The first row has the titles.
            aligned = (cell.rjust(max(len(title), 7)) for cell, title in zip(cells, TRADE_COLUMNS, strict=True))
            console.note("  " + "  ".join(aligned).rstrip())


def _show_subgroups(results: "Subgroups") -> None:
    from edgetrain.models.evaluation.subgroup_tables import tabulate_subgroups

    table = tabulate_subgroups(results)
    console.result(f"{table.title}:")
    console.table(table.columns, table.rows, right=[name for name in table.columns[1:] if name not in ("of", "remark")])
    for note in table.notes:
        console.note(note)


def show_evaluation(evaluation: "Evaluation") -> None:
    """Print the results of a version that was measured without training, and their verdict."""
    from edgetrain.common.text.figures import counted

    for note in evaluation.notes:
        console.note(shortened(note))
    model = evaluation.task + ("" if evaluation.version is None else f" version {evaluation.version}")
    console.result(f"{model}: {scores.listed(evaluation.metrics, evaluation.metrics_deviation, ())}")
    for client in evaluation.clients:
        console.result(f"  {client.client}: {scores.listed(client.metrics, None, ())}")
    if evaluation.subgroups is not None:
        _show_subgroups(evaluation.subgroups)
    note_verdict(evaluation.verdict, by_class=True)
    note_trades(evaluation.verdict)
    # `clients` has the sites that share their own metrics. Without them, the verdict's weakest clients are shown.
    if not evaluation.clients and (by_client := evaluation.verdict.by_client) is not None:
        console.note(f"The weakest of {by_client.clients:,} clients:")
        for weak in by_client.weakest[:MAX_CLIENTS]:
            result = scores.listed({by_client.metric: weak.value}, None, ())
            console.note(f"  {shortened(weak.client)}: {result} on {counted(weak.examples, 'example')}")

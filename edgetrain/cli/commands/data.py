"""`edgetrain data`: import training data. `hold_out.py` and `erase.py` have the group's other commands."""

import shlex
from collections.abc import Mapping
from itertools import islice
from typing import TYPE_CHECKING, Annotated, Final

import typer

from edgetrain.cli import console
from edgetrain.cli.groups import new_group
from edgetrain.cli.option_tables import with_data_options
from edgetrain.cli.options import TaskOption
from edgetrain.datasets.options import DataOptions
from edgetrain.tasks.pretrained.table import describe_choices

if TYPE_CHECKING:
    from edgetrain.documents.general import ImportDocument
    from edgetrain.sdk.deployment import Deployment

group = new_group("Import a task's data, hold out test sets, or erase a client.")

#: Largest number of classes, and of clients, that are listed with their example counts.
LISTED: Final = 64


# `with_data_options` replaces `options` by the data options such as `--csv`, and collects their values in it. The group
# replaces `deployment` by `--cloud`, `--stack` and `--data-dir`, and passes the Python API for that deployment.
@group.command("import")
@with_data_options
def import_(
    *,
    task: TaskOption,
    options: DataOptions,
    seed: Annotated[int, typer.Option(min=0, help="Seed for the split, the test set and generated data.")] = 0,
    model: Annotated[
        str | None,
        typer.Option(
            help=(
                "The task's model to train (default: the current one, or the first; "
                "for detection, the one that suits the images). "
                f"For a new task {describe_choices()}; for tables: trees, regression or network."
            ),
            show_default=False,
        ),
    ] = None,
    afresh: Annotated[
        bool,
        typer.Option(
            "--afresh",
            help="Draw a new test set, whichever sides the examples had. Earlier versions may then not be comparable.",
        ),
    ] = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Import the clients' data, and upload the task's training program if it is missing.

    By default, splits the data that comes with the task over clients. Your own data have one file or folder per client.
    After the import, any AWS client can start a run.
    With --csv or --images and a new task name, generates the task from the data and writes it to NAME.py.
    """
    document = deployment.import_data(task, data=options, seed=seed, model=model, afresh=afresh)
    if as_json:
        console.emit(document)
    else:
        _show(document, task)


def _format_counts(counts: Mapping[str, int]) -> str:
    """Format counts by name, and shorten a long list."""
    shown = [f"{name}: {count:,}" for name, count in islice(counts.items(), LISTED)]
    more = len(counts) - len(shown)
    return ", ".join(shown) + (f", and {more:,} more (--json lists them)" if more else "")


def _show(document: "ImportDocument", task: str) -> None:
    """Print the sizes of an imported data set, its classes without examples, and the next command."""
    # Every start of the program imports this module, so this import waits until it is needed.
    from edgetrain.common.text.names import listed

    # For text, the classes are the characters of an alphabet. Their counts are not printed.
    is_text = document.is_text
    console.result(document.describe_sizes())
    for group, counts in (("class", document.examples_per_label), ("client", document.examples_per_client)):
        if counts and not (is_text and group == "class"):
            console.result(f"examples per {group}: {_format_counts(counts)}")
    # The source "split" is the task's own data, divided over clients.
    if document.source != "split":
        console.result(f"source: {document.source}")
    console.result(f"data set {document.dataset_id}, program {document.program_id}")
    missing = [label for label, count in document.examples_per_label.items() if not count]
    if missing and not is_text:  # it is normal that a text lacks some characters of the alphabet
        console.note(
            f"No client has an example of {listed(missing)}: "
            "check that the labels have the meaning that the task gives them."
        )
    console.note(f"Next: `edgetrain federate --task {shlex.quote(task)}`")

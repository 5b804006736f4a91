"""`edgetrain data hold-out`: give each client its own test set."""

import shlex
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.numbers import share as share_
from edgetrain.cli.options import TaskOption

if TYPE_CHECKING:
    from edgetrain.sdk.deployment import Deployment


# `edgetrain.cli.groups` rewrites this signature: `as_json` becomes `--json`, and `deployment` is the Python API for the
# cloud that the common options choose. The parser `share_` accepts `0.2` and `20%`.
def hold_out(
    *,
    task: TaskOption,
    share: Annotated[
        float,
        typer.Option(
            parser=share_, metavar="SHARE", help="Share of each client's examples for its test set, rounded down."
        ),
    ] = 0.2,
    seed: Annotated[int, typer.Option(min=0, help="Seed for selecting the examples.")] = 0,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Give each client its own test set, out of its imported examples.

    Clients do not train on these examples.
    `edgetrain federate --evaluation-clients` evaluates each round's model on them.
    """
    document = deployment.hold_out(task, share, seed=seed)
    if as_json:
        console.emit(document)
        return
    console.result(
        f"{document.tested_clients} of {document.clients} clients have their own test set: "
        f"{document.tested_examples:,} test examples, {document.examples:,} training examples"
    )
    # This is the id of the data set that has these test sets.
    console.result(f"data set {document.dataset_id}")
    console.note(
        f"Next: `edgetrain federate --task {shlex.quote(document.task)} --evaluation-clients "
        # The option is the number of clients that evaluate each round. Ten is only a suggestion.
        f"{min(10, document.tested_clients)}`"
    )

"""`edgetrain privacy`: the privacy loss of private runs, planned and spent."""

from typing import TYPE_CHECKING, Annotated, Any

import typer

from edgetrain.cli import console
from edgetrain.cli.cloud import deployment
from edgetrain.cli.groups import new_group
from edgetrain.cli.option_tables import with_run_options
from edgetrain.cli.options import Cloud, CloudName, DataDir, Json, TaskArgument
from edgetrain.cli.scores import words_of
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.sdk.privacy_documents import PrivacyDocument

group = new_group("Plan, show and limit the privacy loss of private runs (docs/privacy.md).")

Delta = Annotated[
    float | None,
    typer.Option(help="Probability with which the guarantee of epsilon may fail.", show_default="1e-05"),
]


@group.command("plan")
@with_run_options("rounds", "clients_per_round", "epsilon", "noise_multiplier")
def plan(
    clients: Annotated[int, typer.Option(min=1, help="Number of clients in the data.", show_default=False)],
    *,
    run_options: dict[str, Any],
    delta: Delta = None,
    as_json: Json = False,
) -> None:
    """Calculate the noise for an epsilon, or the epsilon for a noise multiplier. Needs no cloud."""
    from edgetrain.federated.input_checks import parse_input
    from edgetrain.sdk.privacy import plan_privacy
    from edgetrain.sdk.run_inputs import compose

    wanted = compose("planned", run_options, None if delta is None else {"privacy": {"delta": delta}})
    found = plan_privacy(parse_input(wanted.input).fitted_to(clients), clients)
    if as_json:
        console.emit(found)
        return
    console.result(f"{found.rounds} rounds, each with about {found.clients_per_round} of {found.clients} clients:")
    console.result(words_of(found))


@group.command("show")
def show(
    task: TaskArgument, *, cloud: Cloud = CloudName.LOCAL, data_dir: DataDir = None, as_json: Json = False
) -> None:
    """Show the privacy loss of a task's data in all private runs, and its budget."""
    _show(deployment(cloud, data_dir).privacy.show(task), as_json=as_json)


@group.command("budget")
def budget(
    task: TaskArgument,
    *,
    epsilon: Annotated[
        float | None,
        typer.Option(help="Maximum epsilon of all private runs together.", show_default=False),
    ] = None,
    delta: Delta = None,
    lift: Annotated[bool, typer.Option("--lift", help="Remove the budget. The spent epsilon stays recorded.")] = False,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Set a privacy budget for a task's data. From then on, only private runs can use the data, until the budget is spent."""
    if lift is (epsilon is not None):
        raise UsageError("expected --epsilon with a number, or --lift")
    from edgetrain.sdk.public.privacy import check_budget

    check_budget(epsilon, delta, prefix="--")
    _show(deployment(cloud, data_dir).privacy.set_budget(task, epsilon, delta), as_json=as_json)


def _show(found: "PrivacyDocument", *, as_json: bool) -> None:
    if as_json:
        console.emit(found)
        return
    bound = "no budget" if found.budget is None else f"budget {found.budget:g}"
    console.result(f"{found.task}: epsilon {found.epsilon:.3g} at delta {found.delta:g}, {bound}")
    if found.runs:
        console.table(
            ("run", "rounds", "noise", "sampling probability", "epsilon"),
            [
                (
                    run.run_id,
                    run.rounds,
                    f"{run.noise_multiplier:.3g}",
                    f"{run.sampling_probability:.3g}",
                    f"{run.epsilon:.3g}",
                )
                for run in found.runs
            ],
            right=("rounds", "noise", "sampling probability", "epsilon"),
        )

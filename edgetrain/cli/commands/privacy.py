"""`edgetrain privacy`: plan, show and limit the privacy loss of private runs.

These figures are about whole clients. Losses add up over all private runs on a task's data, and a *budget* bounds their
total epsilon (docs/privacy.md).

The *cohort* epsilon holds against an observer who knows which clients were drawn for each round. *Reserved* rounds are
those that runs in progress still have ahead, for which the budget keeps room. The *lost* epsilon is entered by the
operator, for runs whose records were lost when an older backup was restored.
"""

from typing import TYPE_CHECKING, Annotated, Any, Final

import typer

from edgetrain.cli import console
from edgetrain.cli.display.scores import words_of
from edgetrain.cli.groups import new_group
from edgetrain.cli.option_tables import with_run_options
from edgetrain.cli.options import TaskArgument
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.documents.privacy import PrivacyDocument, PrivateRun
    from edgetrain.sdk.deployment import Deployment

group = new_group("Plan, show and limit the privacy loss of private runs (docs/privacy.md).")

#: The kinds of uses of a task's data without privacy, in words.
USES: Final = {
    "task": "task with values from the data",
    "run": "federated run",
    "training": "central training",
    "evaluation": "evaluation on clients' examples",
    "comparison": "comparison with central training",
}
Delta = Annotated[
    float | None,
    typer.Option(help="Probability with which the guarantee of epsilon may fail.", show_default="1e-05"),
]


@group.command("plan")
@with_run_options("rounds", "clients_per_round", "devices", "epsilon", "noise_multiplier", "device_rounds")
def plan(
    clients: Annotated[int, typer.Option(min=1, help="Number of clients in the data.", show_default=False)],
    *,
    run_options: dict[str, Any],
    delta: Delta = None,
    as_json: bool,
) -> None:
    """Calculate the noise for an epsilon, or the epsilon for a noise multiplier. Needs no cloud."""
    from edgetrain.federated.privacy.planning import plan_privacy
    from edgetrain.runs.inputs import compose
    from edgetrain.server.validation.inputs import parse_input

    # A run's input needs a task's name. "planned" is only a placeholder.
    wanted = compose("planned", run_options, None if delta is None else {"privacy": {"delta": delta}})
    planned = plan_privacy(parse_input(wanted.input).fitted_to(clients), clients)
    if as_json:
        console.emit(planned)
        return
    console.result(
        f"{planned.rounds} rounds, each with about {planned.clients_per_round} of {planned.clients} clients:"
    )
    console.result(words_of(planned))


@group.command("show")
def show(task: TaskArgument, *, deployment: "Deployment", as_json: bool) -> None:
    """Show the privacy loss of a task's data in all private runs, its budget, and its uses without privacy."""
    _show(deployment.privacy.show(task), as_json=as_json)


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
    lost_epsilon: Annotated[
        float | None,
        typer.Option(
            help="After a restore, confirm the total epsilon of the runs that restores have lost, or 0.",
            show_default=False,
        ),
    ] = None,
    force: Annotated[bool, typer.Option("--force", help="Accept a lower --lost-epsilon than before.")] = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Set a privacy budget for a task's data. From then on, only private runs can use the data,
    until the budget is spent.
    """
    # Only `--lost-epsilon` by itself leaves the budget as it is. In any other case, exactly one of `--epsilon` and
    # `--lift` has to be given.
    sets_limit = lost_epsilon is None or lift or epsilon is not None or delta is not None
    if sets_limit and lift is (epsilon is not None):
        raise UsageError("expected --epsilon with a number, or --lift")
    if force and lost_epsilon is None:
        raise UsageError("--force is only for --lost-epsilon")
    from edgetrain.sdk.privacy.public import check_budget

    check_budget(epsilon, delta, prefix="--")
    if lost_epsilon is not None:
        deployment.privacy.set_lost_epsilon(task, lost_epsilon, force=force)
    # With `--lift`, `epsilon` is None, which removes the budget.
    document = deployment.privacy.set_budget(task, epsilon, delta) if sets_limit else deployment.privacy.show(task)
    _show(document, as_json=as_json)


def _show(document: "PrivacyDocument", *, as_json: bool) -> None:
    """Print the epsilon of a task's data with its parts, or the uses because of which none holds."""
    if as_json:
        console.emit(document)
        return
    if document.proposed_lost_epsilon is not None:
        console.note(
            "A restore may have forgotten spent privacy, so private runs wait. Confirm what these figures lack with "
            f"`edgetrain privacy budget {document.task} --lost-epsilon {document.proposed_lost_epsilon:g}`, "
            "adding the epsilons of runs that are not listed."
        )
    elif document.confirmed_at is not None:
        console.note(f"The spent privacy was last confirmed at {document.confirmed_at}.")
    bound = "no budget" if document.budget is None else f"budget {document.budget:g}"
    spent = f"epsilon {document.epsilon:.3g} at delta {document.delta:g}, {bound}"
    if document.without_privacy:
        console.result(f"{document.task}: no epsilon holds, because the data were used without privacy")
        console.table(("without privacy", "id"), [(USES[use.kind], use.id) for use in document.without_privacy])
        if any(use.kind == "run" for use in document.without_privacy):
            console.result(
                "This is about whole clients, so it also lists runs that protect only single examples. "
                f"`edgetrain models show {document.task}` has a version's epsilon per example."
            )
        if not (document.runs or document.statistics or document.lost_epsilon):
            console.result(f"private uses: none, {bound}")
            return
    console.result(f"{'private uses alone' if document.without_privacy else document.task}: {spent}")
    if document.runs:
        console.result(f"for those who know who was drawn: epsilon {document.cohort_epsilon:.3g}")
    if document.reserved_epsilon > document.epsilon:
        console.result(f"with the rounds that are reserved: epsilon {document.reserved_epsilon:.3g}")
    if document.lost_epsilon:
        console.result(
            f"runs that a restore has lost: epsilon {document.lost_epsilon:.3g}; their deltas are not included"
        )
    for statistics in document.statistics:
        console.result(f"means and deviations of the task ({statistics.release}): epsilon {statistics.epsilon:.3g}")
    if document.runs:
        columns = ("run", "rounds", "noise", "sampling probability", "epsilon", "cohort known")
        console.table(columns, [_row(run) for run in document.runs], right=columns[1:])
    if uncovered := [run.run_id for run in document.runs if run.is_earlier]:
        console.note(
            f"{', '.join(uncovered)} published more than epsilon covers: `edgetrain runs show {uncovered[0]}`."
        )


def _row(run: "PrivateRun") -> tuple[str, ...]:
    rounds = f"{run.rounds} + {run.reserved_rounds} reserved" if run.reserved_rounds else str(run.rounds)
    numbers = (run.noise_multiplier, run.sampling_probability, run.epsilon, run.cohort_epsilon)
    return run.run_id, rounds, *(f"{number:.3g}" for number in numbers)

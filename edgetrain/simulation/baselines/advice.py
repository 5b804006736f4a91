"""Propose the next simulation from a run's baselines. ADR 72 says how the proposals were tried.

The baselines are `pooled` (all data in one place), `alone` (each client without the others) and `new_client` (clients
that took no part). Each `outcome` describes the baseline, so `better` means that it beats the run. A task's `learner`,
such as boosted trees, is computed from sums, and is None for a network. With `fedsgd`, each client takes one step on
all its examples in a round.
"""

from collections.abc import Callable, Collection, Iterator, Mapping
from contextvars import ContextVar
from itertools import count
from pathlib import Path
from typing import Final

from edgetrain import limits
from edgetrain.contracts import RunRecord, TaskSpec
from edgetrain.contracts.baselines import Advice, Baseline, Baselines
from edgetrain.contracts.learners import NETWORK, Trees
from edgetrain.contracts.personal_choice import find_personal_obstacle
from edgetrain.datasets.tables.counterparts import find_label_column, is_generated, name_new_trees_task
from edgetrain.importing.tasks.growth_advice import TaskData
from edgetrain.models.scoring.metric_words import format_metric
from edgetrain.server.validation.run_options import OPTIONS
from edgetrain.tasks.base import Task

#: Options with their new values. None leaves one out.
Changes = Mapping[str, str | int | float | None]
#: The fields of a run's input that replace a task's own way to train.
TRAINING: Final = ("client", "strategy", "local_layers")
# The most clients in a round that an advice proposes.
MAX_COHORT: Final = 100


def format_call(changes: Changes) -> str:
    """Return the changes as a call in Python."""
    return f"edgetrain.simulate(..., {', '.join(f'{name}={value!r}' for name, value in changes.items())})"


#: Writes the running simulation with changes. The command line sets its own.
FORMAT_COMMAND: Final[ContextVar[Callable[[Changes], str]]] = ContextVar("format_command", default=format_call)


def list_advice(
    found: Baselines, run: RunRecord, spec: TaskSpec, given: Collection[str], *, can_regenerate: bool
) -> Iterator[tuple[str, Changes]]:
    """Yield sentences of advice, each with the changes of options that follow it.

    Args:
        found: The run's baselines.
        run: The run's record.
        spec: The task's description.
        given: The names of the options that the user has set.
        can_regenerate: Whether a new task from these data would train with `fedsgd`.
    """
    # The run's strategy gives each client its own model already.
    if found.is_personal:
        return
    if found.pooled.outcome == "better" and spec.learner is None:
        yield _approach_pooled(found, run, spec, given, can_regenerate=can_regenerate)
    elif found.pooled.outcome == "better" and "clients_per_round" in given:
        yield "With all clients in each round, the model is that of pooled data:", {"clients_per_round": None}
    is_on_own_tests = bool(found.alone.clients)  # test clients get no personal model
    if found.alone.outcome == "better" and is_on_own_tests and not run.input.personal:
        text = "Clients do better alone, so try a personal model for each:"
        # A weight's name without its last part is its layer's. The parts are separated by slashes, or else by dots.
        layers = [
            *dict.fromkeys(tensor.name.rpartition("/" if "/" in tensor.name else ".")[0] for tensor in spec.learned)
        ]
        if find_personal_obstacle(spec) is None:
            yield text, {"personal": True}
        # The task cannot use `personal`, so each client is advised to keep its own last layer.
        elif len(layers) > 1:
            yield text, {"local_layers": layers[-1]}
    # `is_due_to_size` means that the model without some clients is worse for the others too, so the smaller training
    # set explains the loss.
    if found.new_client.outcome == "worse" and not found.new_client.is_due_to_size:
        text = (
            "The model partly recognises its clients. If it is meant for others, "
            "leave out inputs that identify a client, and judge each change by a test on whole clients:"
        )
        yield text, {"test_clients": 0.3}


def name_trees_task(task: Task, spec: TaskSpec) -> str | None:
    """Return the new task that would have trees in place of a table's generated network, if there can be one."""
    file = TaskData(task).file
    if (
        file is None
        or spec.text_inputs
        or not (spec.has_table_defaults and is_generated(file) and find_label_column(task))
    ):
        return None
    return None if spec.own_metrics else name_new_trees_task(file)


def advise_trees(trees: Baseline, spec: TaskSpec, task: str, options: Mapping[str, object]) -> Iterator[Advice]:
    """Yield the simulation with trees if they are clearly better.

    Of the run's `options`, it keeps only `seed` and `personal`.
    """
    if trees.outcome == "better":
        metric = spec.score
        score, run = (format_metric(metric, one[metric]) for one in (trees.metrics, trees.federated))
        dropped = [name for name, value in options.items() if value is not None and name not in ("seed", "personal")]
        # The dropped options get None, which leaves them out.
        changes = {**dict.fromkeys(dropped), "task": task, "model": Trees.name}
        text = (
            f"Boosted trees do better on the same test examples: their {metric} is {score}, "
            f"and this run's is {run}. Try:"
        )
        yield Advice(text=text, options=changes, command=FORMAT_COMMAND.get()(changes))


def _approach_pooled(
    found: Baselines, run: RunRecord, spec: TaskSpec, given: Collection[str], *, can_regenerate: bool
) -> tuple[str, Changes]:
    """Return the first advice that applies to a run which is worse than pooled data."""
    start = "To come closer to pooled data, try"
    defaults = spec.run_defaults
    if can_regenerate and not spec.has_fedsgd:
        # The new task gets the first number from 2 that no file has. The name is cut so that it stays a valid id.
        name = next(
            one for one in (f"{run.task[:50]}{number}" for number in count(2)) if not Path(f"{one}.py").exists()
        )
        changes = {**_leave_out(given, (*TRAINING, "rounds", "clients_per_round")), "task": name, "model": NETWORK}
        return f"{start} a newly generated task, whose clients take one step in a round:", changes
    if defaults is not None:
        # The user's number of rounds is dropped only if the task's own is larger.
        is_short = run.input.rounds < (defaults.fedsgd or defaults).rounds
        if without_options := _leave_out(given, (*TRAINING, "rounds") if is_short else TRAINING):
            return f"{start} the task's own settings:", without_options
    if run.input.clients_per_round < (cohort := min(found.clients, MAX_COHORT)):
        return f"{start} more clients in a round:", {"clients_per_round": cohort}
    # The three options that are left out could end the run early. ADR 72 has the trial of three times the rounds.
    return f"{start} more rounds:", {
        **_leave_out(given, ("target", "budget_dollars", "patience")),
        "rounds": min(3 * run.input.rounds, limits.MAX_ROUNDS),
    }


def _leave_out(given: Collection[str], fields: Collection[str]) -> dict[str, None]:
    """Return the changes that remove the options which set these fields of the input, or parts of them."""
    paths = {name: (OPTIONS[name].field if name in OPTIONS else None) or name for name in given}
    return dict.fromkeys(name for name, path in paths.items() if path.partition(".")[0] in fields)

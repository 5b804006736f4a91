"""Store what a run's input refers to, before the run starts.

A run's *input* is the JSON document with its settings, with which the state machine is started. It can only point to
files, so a user's own strategy and seeded first weights have to be in ModelsBucket by then. `complete_input` is called
for a deployed run and its plan (`sdk/runs/federating.py`), for a schedule, and for a simulation.

`wanted.input` has only the fields that the user has set, and `wanted.parsed` the same input with all defaults. A
*learner*, such as boosted trees or `Linear`, learns from sums over the examples, and takes no training steps.
"""

from collections.abc import Callable
from copy import deepcopy
from typing import Any

from edgetrain import limits
from edgetrain.cloud.federation import Federation
from edgetrain.runs.inputs import CLIENTS, WantedRun
from edgetrain.runs.records import count_clients
from edgetrain.runs.strategies import upload_strategy
from edgetrain.server.state.current_task import find_current_spec
from edgetrain.server.state.run_history import find_run_record
from edgetrain.server.validation.combinations import check_combinations
from edgetrain.server.validation.features import Draft
from edgetrain.tasks.base import Task


def complete_input(federation: Federation, wanted: WantedRun, task: Callable[[], Task] | None) -> dict[str, Any]:
    """Store what a run's input refers to, and return the input with which the run starts.

    Args:
        federation: The deployment.
        wanted: The run. The file of its own strategy is uploaded, and its default number of imported clients is
            adjusted to the data.
        task: Returns the task, whose model's first weights are generated from an `initial_seed`, and stored. None
            leaves that out, as for a plan.

    Raises:
        InvalidRunInput: an option does not apply to the task's learner.
        StrategyInvalid: the strategy's file cannot be used.
        UsageError, TaskChanged: see `edgetrain.importing.tasks.initial_weights.store_seeded_weights`.
    """
    run_input = deepcopy(wanted.input)
    seed = run_input.get("initial_seed")
    # A run that has a record is being resumed, so its first weights exist already.
    record = find_run_record(federation.runs, run_input.get("run_id"))
    spec = find_current_spec(federation.models, run_input["task"])
    learner = None
    if record is not None:
        learner = record.learner
    elif spec is not None:
        learner = spec.learner
    # Options that do not apply to a learner are refused here, before anything is stored. That check waits if the task
    # has `Linear` (`is_solved`) and the run may be private: a private run trains that layer by gradient steps, with a
    # network's options, and only the later `check_run` knows whether the sites' budgets make the run private.
    may_be_private = wanted.parsed.example_privacy is not None or bool(wanted.parsed.sites)
    if learner and record is None and not (may_be_private and spec and spec.is_solved):
        check_combinations(Draft(wanted.parsed, spec=spec))
    if wanted.strategy_file is not None:
        upload_strategy(federation.models, wanted.strategy_file, run_input)
    # With `fits_clients`, the user has given a number of devices, but none of imported clients (`lambda`). That is
    # chosen here: none for a task with its own trainer, all that fit into a round for a learner, and otherwise up to
    # `CLIENTS`.
    if wanted.fits_clients and spec is not None and spec.trainer is not None:
        run_input["cohort"]["lambda"] = 0
    elif wanted.fits_clients:
        most = limits.MAX_COHORT - wanted.parsed.devices if learner else CLIENTS
        run_input["cohort"]["lambda"] = min(most, count_clients(federation, run_input) or 0)
    if task is not None and seed is not None and record is None:
        from edgetrain.importing.tasks.initial_weights import store_seeded_weights

        store_seeded_weights(federation, run_input["task"], task, seed)
    return run_input

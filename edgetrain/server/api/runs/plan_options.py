"""`GET /plans/options`: what an administrator can choose for a new run, and its defaults.

The web app fills its form for a new run from this answer. A task's *spec* is its `task.json`, whose `client` has the
default training settings. A task may have a *trainer*, which is the user's own training code, or a *learner* (trees or
a solved layer), which takes no gradient steps. `fresh` returns a 200 response that must not be cached, and `shown`
quotes a caller's value safely for a message.

The Lambda handler in `lambdas/api/control/` calls `get_plan_options`.
`fleet` counts the devices that may train a task.
"""

import time
from collections.abc import Callable
from functools import partial
from typing import Any, Final

from edgetrain import keys
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import (
    STRATEGY_DEFAULTS,
    ClientOverrides,
    DataIndex,
    RunInput,
    RunRecord,
    SiteRow,
    TaskSpec,
)
from edgetrain.contracts.trainers import settings_read
from edgetrain.errors import RequestRefused
from edgetrain.federated.privacy.budgets import compute_spent_epsilon
from edgetrain.server.api.callers import check_admin, check_operator
from edgetrain.server.api.http import Request, Response, fresh, read_query, shown
from edgetrain.server.api.queries import OptionsQuery
from edgetrain.server.api.runs.plan_messages import (
    OwnSetting,
    PlanOptions,
    PrivateDefaults,
    StartableTask,
    TaskBudget,
    TaskDefaults,
)
from edgetrain.server.api.runs.task_data import describe_task_data
from edgetrain.server.history.reading import RunRecordStores
from edgetrain.server.reports.reproduce import flat, nested, stated_fields
from edgetrain.server.state.current_task import find_current_spec, find_index
from edgetrain.server.state.fleet.default_devices import choose_round_size
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.task_devices import TaskDevices
from edgetrain.server.state.privacy_budgets import charged_devices
from edgetrain.server.state.run_history import find_row, first_row
from edgetrain.server.state.trained_tasks import trained_tasks
from edgetrain.server.validation.client_settings import merged_settings
from edgetrain.server.validation.private_defaults import find_dp_sgd
from edgetrain.storage.base import find_record

#: Tasks whose records are read in parallel.
TASKS_AT_ONCE: Final = 8


def get_plan_options(
    stores: RunRecordStores,
    sites: SiteStore,
    request: Request,
    *,
    fleet: TaskDevices,
    clock: Callable[[], float] = time.time,
) -> Response:
    """Return the tasks that can be trained, with their defaults, and the built-in strategies.

    The query parameter `like` adds the settings of an earlier run, and `data` adds a description of a task's data.

    Raises:
        RequestRefused: the caller is not an administrator (or, for `data`, not an operator), a parameter is wrong, or
            there is no such run.
    """
    # A person's role is a group of the user pool, and every operator also counts as an administrator. A script has
    # scopes in place of roles: this check needs `runs`, and the scope `admin` passes both checks.
    check_admin(request)
    query = read_query(request, OptionsQuery)
    if query.data is not None:
        # For `data`, a person must be an operator. A script needs the scope `fleet` in addition to `runs`, because the
        # check above still applies. `next` continues a long description.
        check_operator(request, "fleet")
    elif query.next is not None:
        raise RequestRefused("next is given without data: expected both, or neither", code="parameter_invalid")
    joined = [row for row in sites.sites() if row.left_at is None and row.suspended_at is None]
    # `trained_tasks` are those with a training program, whether or not a run has trained them.
    names = [task for task in trained_tasks(stores.models) if query.task in (None, task)]
    current_specs = map_at_once(partial(find_current_spec, stores.models), names, TASKS_AT_ONCE)
    specs = {task: spec for task, spec in zip(names, current_specs, strict=True) if spec is not None}

    def describe(task: str) -> StartableTask:
        devices = fleet.count(task, clock()).may_train
        return _describe_task(stores, task, specs[task], joined, devices)

    return fresh(
        PlanOptions(
            tasks=tuple(map_at_once(describe, specs, TASKS_AT_ONCE)),
            strategies=tuple(STRATEGY_DEFAULTS),
            like=None if query.like is None else _input_like(stores, query.like, specs),
            data=None if query.data is None else describe_task_data(stores, query.data, query.next),
        )
    )


def _describe_task(
    stores: RunRecordStores, task: str, spec: TaskSpec, sites: list[SiteRow], devices: int
) -> StartableTask:
    """Return a task's entry. `sites` are all active sites, and `devices` is the number that may train this task."""
    index = find_index(stores.data, task)
    budget = stores.state_table.privacy_budget(task)
    task_budget = None
    if budget.epsilon is not None:
        # What is spent also depends on the private rounds in which each device has taken part.
        spent = compute_spent_epsilon(budget, charged_devices(stores.tickets, budget))
        task_budget = TaskBudget(epsilon=budget.epsilon, spent=spent, delta=budget.delta)
    return StartableTask(
        task=task,
        title=spec.title,
        clients=0 if index is None else len(index.clients),
        devices=devices,
        devices_per_round=choose_round_size(devices, spec),
        has_trainer=spec.trainer is not None,
        has_learner=spec.learner is not None,
        budget=task_budget,
        sites=tuple(row.name for row in sites if row.is_member_of(task)),
        # These sites train only by DP-SGD.
        sites_with_budget=tuple(
            row.name for row in sites if row.is_member_of(task) and row.declared and row.declared.budget
        ),
        defaults=_defaults(spec),
        # The further settings that a trainer declares, each with its allowed values in words.
        tunable=tuple(
            OwnSetting(name=name, allowed=tunable.words, default=str((spec.client.tunable or {})[name]))
            for name, tunable in ({} if spec.trainer is None else spec.trainer.tunable).items()
        ),
    )


def _defaults(spec: TaskSpec) -> TaskDefaults:
    """Return the settings that a run of the task would get. Those that its training does not read are left out."""
    # The defaults are what an input with nothing but the task is filled with.
    empty_input = RunInput(task=spec.task)
    client = spec.client
    # `defaults_for` returns the task's own defaults for runs, such as the number of rounds. It returns None if the task
    # declares none and has no learner, and the defaults of `RunInput` then apply. It gets an index without clients,
    # so the result does not depend on the imported data.
    run_defaults = empty_input.defaults_for(spec, DataIndex.without_data(spec.task))
    # `fitted_to` fills these defaults into the input. None says that the number of clients is unknown.
    filled_input = empty_input.fitted_to(None, run_defaults)
    # With one step on all of a client's examples, epochs and batch size have no meaning. In FedSGD the server takes
    # that step, so the clients' learning rate has none either.
    is_one_step = client.full_batch or spec.has_fedsgd
    values = {
        "learning_rate": None if spec.has_fedsgd else client.learning_rate,
        "epochs": None if is_one_step or client.steps is not None else client.epochs,
        "batch_size": None if is_one_step else client.batch_size,
    }
    dp_sgd = find_dp_sgd(spec)
    private_defaults = None
    if dp_sgd is not None:
        private_defaults = PrivateDefaults(**dp_sgd.model_dump(include={*PrivateDefaults.model_fields}))
    # A trainer uses only the settings that the parameters of its `train` ask for.
    settings_in_use = values.keys() if spec.trainer is None else settings_read(spec.trainer.takes)
    return TaskDefaults(
        rounds=filled_input.rounds,
        # A task's defaults for FedSGD replace its other defaults.
        clients_per_round=None if run_defaults is None else (run_defaults.fedsgd or run_defaults).clients_per_round,
        seed=filled_input.seed,
        client={name: value for name, value in values.items() if name in settings_in_use and spec.learner is None},
        dp_sgd=private_defaults,
    )


def _input_like(stores: RunRecordStores, run_id: str, specs: dict[str, TaskSpec]) -> dict[str, Any]:
    """Return the input for a new run that trains with the same settings as an earlier one.

    The earlier run took some settings from its task. If the task has changed them since, the input states their old
    values, so that the new run does not get the new ones.
    """
    run = find_record(stores.runs, keys.run_record(run_id), RunRecord)
    if run is None:
        raise RequestRefused(f"there is no run {shown(run_id)} that has started", code="run_not_found")
    # A run that was continued has its final number of rounds only in the state table's row. If that row is missing,
    # `first_row` makes one from the record.
    row = find_row(stores.state_table, run_id) or first_row(run)
    # These are the fields that differ from their defaults, and a few that are always stated, such as the strategy.
    fields = stated_fields(run.input.model_copy(update={"rounds": row.rounds, "run_id": None}), names_strategy=True)
    earlier = find_record(stores.models, keys.program_file(run.task, run.program_id, keys.SPEC_FILE), TaskSpec)
    if earlier is not None and run.task in specs:
        then = merged_settings(run.input, earlier.client)
        now = merged_settings(run.input, specs[run.task].client)
        changed = {}
        for name in ClientOverrides.model_fields:
            value = getattr(then, name)
            if value is not None and value != getattr(now, name):
                changed[name] = value
        # The earlier run trained by epochs, and the task now sets steps. Stating the epochs replaces those steps.
        if then.steps is None and now.steps is not None:
            changed["epochs"] = then.epochs
        # `fields` has dotted names such as `client.epochs`, which `nested` turns back into an input.
        fields |= flat(ClientOverrides(**changed).model_dump(mode="json", exclude_none=True), "client.")
    return nested(fields)

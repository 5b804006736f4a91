"""Check a run before it starts: estimate its cost, and tell the user what it will get and need.

The state StartRun checks each run in the cloud. The functions here make the same checks (`server/validation/`) on the
caller's machine, so that notes and refusals come before the start. The estimate is `server/reports/planning.py`.

A `Federation` has the stores of one deployment, and a `StoredContext` lets the checks read them. A run whose id exists
already is resumed, so it gets none of the notes on new runs. A *learner* is a model that is computed from sums over the
examples, such as boosted trees.
"""

from collections.abc import Callable, Mapping
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from typing import Any

from botocore.exceptions import ClientError

from edgetrain.cloud.federation import Federation
from edgetrain.common.quiet import quiet
from edgetrain.common.text.option_words import option
from edgetrain.contracts.estimates import PlanDocument
from edgetrain.errors import UsageError
from edgetrain.server.reports.planning import Platform, estimate
from edgetrain.server.reports.run_budgets import check_run_budget
from edgetrain.server.state.current_task import may_have_notes
from edgetrain.server.state.fleet.reachable import lack_of_devices
from edgetrain.server.state.live_version import find_live_manifest
from edgetrain.server.state.run_checker import RunChecker, check_default_masks
from edgetrain.server.state.run_context import StoredContext, site_store
from edgetrain.server.state.run_history import find_run_record, is_resumed
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.plan import check_plan
from edgetrain.server.validation.run import check_run
from edgetrain.server.validation.site_needs import lacks_masks


def plan(federation: Federation, run_input: Mapping[str, Any]) -> PlanDocument:
    """Estimate the time, data transfer and cost of a run with this input.

    Raises as `check_plan`, `estimate` and `check_run_budget` do.
    """
    outputs = federation.outputs
    platform = Platform(
        architecture=outputs.architecture,
        memory=outputs.memory,
        is_local=federation.is_local,
        # The estimate may measure on the real test set, and not only on generated examples.
        reads_examples=True,
        concurrency_quota=federation.concurrency_quota,
    )
    # `describe` shows which runs have ended, and so no longer reserve privacy budget. `draws_weights` says that this
    # caller draws the weights for a new `initial_seed` itself before a run starts.
    context = StoredContext(federation, outputs.memory, describe=federation.executions.describe, draws_weights=True)
    planned = check_as_caller(check_plan, context, run_input)
    if planned.run.input.is_evaluation:
        raise UsageError("rounds is 0: expected 1 or more, because a plan estimates rounds")
    planned.run.check_fleet(partial(lack_of_devices, federation.enrolled, federation.tickets))
    estimated = estimate(federation, platform, planned)
    run = planned.run
    if not is_resumed(federation.runs, run.input.run_id):
        # As in the console, only the clients that functions train have a plan.
        check_run_budget(run.input, estimated.dollars if run.input.functions else None, run.spec.model_bytes)
    return estimated


def check_budget(federation: Federation, run_input: Mapping[str, Any]) -> None:
    """Raise `InvalidRunInput` if a new run's budget is below its estimate. Only a run with a budget is planned."""
    wanted = parse_input(dict(run_input))
    if wanted.budget_dollars is None or wanted.is_evaluation or is_resumed(federation.runs, wanted.run_id):
        return
    checked = make_run_checker(federation).check(run_input)
    if checked.input.functions:
        plan(federation, run_input)
    else:
        check_run_budget(checked.input, None, checked.spec.model_bytes)


def check_as_caller[Checked](
    check: Callable[[StoredContext, Any], Checked], context: StoredContext, run_input: Mapping[str, Any]
) -> Checked:
    """Return the result of a `check` of a run's input, made with the caller's permissions.

    Some callers, such as the notebook instance, may not invoke the mask keeper. The check is then repeated without
    asking it, and StartRun later checks the run against the keeper's terms: its key and its smallest cohort.
    """
    # The check of a base version may load LiteRT, which prints a greeting.
    with quiet() if run_input.get("base_version") else nullcontext():
        try:
            return check(context, dict(run_input))
        except ClientError as error:
            if (error.operation_name, error.response["Error"]["Code"]) != ("Invoke", "AccessDeniedException"):
                raise
        return check(replace(context, asks_keeper=False), dict(run_input))


def describe_start(federation: Federation, run_input: Mapping[str, Any]) -> tuple[str, ...]:
    """Return which of the task's defaults a new run gets, and what it carries over from earlier versions.

    Raises as `check_run` does.
    """
    wanted = parse_input(dict(run_input))
    if wanted.is_evaluation or is_resumed(federation.runs, wanted.run_id):
        return ()
    # `check_run` is called only if it may have something to say: about an earlier version's weights or thresholds,
    # about a promotion after a run on devices, or about the task's defaults.
    may_ask_owners = wanted.promote and wanted.devices
    live = find_live_manifest(federation.models, federation.devices, wanted.task)
    has_predecessor = wanted.base_version is not None or (live is not None and live.lineage.has_chosen_thresholds)
    if not has_predecessor and not may_ask_owners and not may_have_notes(federation.models, wanted):
        return ()
    context = StoredContext(federation, federation.outputs.memory, asks_keeper=False)
    checked = check_as_caller(check_run, context, run_input)
    # `carried` are sentences on how the base version's weights are adapted to a task that has changed since.
    return (*checked.notes, *checked.carried)


def describe_resumption(federation: Federation, run_id: str | None) -> tuple[str, ...]:
    """Return a warning if this run exists, and its rounds show single examples' values to its clients."""
    run = find_run_record(federation.runs, run_id)
    if run is None or not run.exposes_values:
        return ()
    return (
        f"Run {run_id} has no minimum of examples for each threshold, so the model of each of its rounds can show "
        f"single examples' values to all its clients. A new run does not, also with {option('base_version')}.",
    )


def site_needs(federation: Federation, run_input: Mapping[str, Any]) -> list[str]:
    """Return what a new run will get because its sites require it, and what it will take of their budgets.

    Raises:
        PermanentError: `check_run` refuses a run that has a site with a budget, or that lacks masks.
    """
    wanted = parse_input(dict(run_input))
    if not wanted.sites or is_resumed(federation.runs, wanted.run_id):
        return []
    # A site declares to the operator which masks it requires, and what its privacy budget is.
    declared = [row.declared for row in site_store(federation).named(wanted.sites) if row.declared is not None]
    # `lacks_masks` means that the site requires masks, and the input does not mention `secure_aggregation`.
    if not any(one.budget or lacks_masks(wanted, one) for one in declared):
        return []
    needs = check_as_caller(check_run, StoredContext(federation, federation.outputs.memory), run_input).site_needs
    return [] if needs is None else needs.sentences()


def describe_masks(federation: Federation, run_input: Mapping[str, Any]) -> tuple[str, ...]:
    """Return whether a new run's sums are masked by default. Raises as `check_default_masks` does."""
    if is_resumed(federation.runs, parse_input(dict(run_input)).run_id):
        return ()
    return check_default_masks(make_run_checker(federation), run_input)


def make_run_checker(federation: Federation) -> RunChecker:
    """Return what checks runs with the caller's rights."""
    context = StoredContext(federation, federation.outputs.memory)
    check = partial(check_as_caller, check_run, context)
    return RunChecker(federation, check, federation.enrolled, context.site)

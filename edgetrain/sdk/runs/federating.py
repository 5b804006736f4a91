"""Turn the arguments of `Deployment.plan` and `Deployment.federate` into an estimate or a started run.

`methods.py` first calls `compose_run`, and then either `plan_run` or `check_and_start`. The names:

- A `WantedRun` is the run as the user has asked for it. `task` is the task's name or file, `input` has the fields that
  the user has set, and `parsed` is the same input with all defaults.
- `run_input` is the completed input, with which the state machine is started.
- `session.federation` has the deployment's buckets, state table and state machine. `session.reporter.note` shows a
  sentence to the user.
- `use_task_devices` fills in the number of devices for a task that has no imported data, if the user has named none.
"""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from edgetrain.cloud.session import Session, format_task_argument
from edgetrain.contracts.estimates import PlanDocument
from edgetrain.contracts.verdicts import InterfaceChange
from edgetrain.deployment.naming import DEPLOY_ENDPOINTS
from edgetrain.importing.imports import note_model
from edgetrain.operating.versions.comparing import announce_change
from edgetrain.runs.inputs import WantedRun, compose
from edgetrain.runs.planning import (
    check_budget,
    describe_masks,
    describe_resumption,
    describe_start,
    plan,
    site_needs,
)
from edgetrain.runs.privacy.evaluations import check_evaluation
from edgetrain.runs.reachable import check_reachable
from edgetrain.runs.recorded import start_recorded
from edgetrain.runs.starting import complete_input
from edgetrain.runs.task_devices import use_task_devices
from edgetrain.runs.task_files import build_without_import, check_changes
from edgetrain.sdk.runs.public import Run
from edgetrain.server.state.run_history import is_resumed
from edgetrain.server.state.trained_tasks import is_trained
from edgetrain.server.validation.features import Draft
from edgetrain.server.validation.run_options import RunOptions
from edgetrain.server.validation.unused import notes_on_unused


def compose_run(
    session: Session, task: str | Path | None, run_input: Mapping[str, Any] | None, options: RunOptions
) -> WantedRun:
    """Combine a task, a whole input and the options into one run.

    If the option `target` names no metric, it means the task's first one. That is looked up here for a task that this
    program has imported, and by `compose` for any other.
    """
    known = session.imported.get(task) if isinstance(task, str) else None
    # A task without metrics is judged by its loss.
    metric = None if known is None else (*known.metrics, "loss")[0]
    return compose(None if task is None else format_task_argument(task), options, run_input, metric=metric)


def plan_run(session: Session, wanted: WantedRun) -> PlanDocument:
    """Estimate a run's time, data transfer and cost without starting it."""
    federation = session.federation
    wanted = use_task_devices(session, wanted)
    # A task that only devices train has had no import, which would have built its program. The estimate needs one.
    if wanted.parsed.devices and not is_trained(federation.models, wanted.parsed.task):
        federation.outputs.require_release()
        build_without_import(session, wanted.task, needs_labels=not wanted.parsed.sites)
    session.check_task(wanted.task)
    # With None, no initial weights are drawn and stored for an `initial_seed`.
    return plan(federation, complete_input(federation, wanted, None))


def check_and_start(
    session: Session,
    wanted: WantedRun,
    confirm: Callable[[InterfaceChange], bool | None] | None,
    *,
    require_enrolled: bool,
) -> Run:
    """Check a run against the deployment, tell the user what to expect, and start or resume it.

    Args:
        session: The connection to the deployment.
        wanted: The run. If its `run_id` exists already, that run is resumed.
        confirm: Asked whether the result may go live if its *interface*, the inputs and outputs, differs from the live
            version's. It may return None to leave that open.
        require_enrolled: Whether to refuse a run for which too few devices are enrolled. Otherwise the run waits.
    """
    session.federation.outputs.require_release()
    wanted = use_task_devices(session, wanted)
    # This builds and uploads the task's program if its file has changed.
    check_changes(session, wanted)
    federation = session.federation
    run_input = complete_input(federation, wanted, lambda: session.task(wanted.task))
    check_reachable(session, run_input, require_enrolled=require_enrolled)
    check_budget(federation, run_input)
    for sentence in (
        *describe_masks(federation, run_input),
        *notes_on_unused(Draft(wanted.parsed, "deployment")),
        *describe_start(federation, run_input),
        *describe_resumption(federation, wanted.parsed.run_id),
        *site_needs(federation, run_input),
        *check_evaluation(federation, run_input),
    ):
        session.reporter.note(sentence)
    if wanted.parsed.promote and not federation.outputs.has_endpoint(run_input["task"]):
        session.reporter.note(f"No endpoint will answer with the promoted version until you {DEPLOY_ENDPOINTS}.")
    # This note says why the import chose the model. It has figures of the data, so a private run leaves it out.
    if wanted.parsed.privacy is None and wanted.parsed.example_privacy is None:
        note_model(federation, run_input["task"], session.reporter.note)
    # Only a new run is asked about a change of interface: the input of an existing one is fixed.
    if wanted.parsed.promote and not is_resumed(federation.runs, wanted.parsed.run_id):
        run_input = announce_change(federation, run_input, confirm, session.reporter.note)
    return Run(session, start_recorded(session, run_input), wanted.task)

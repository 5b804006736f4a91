"""Give a run of a task without imported data its devices.

Such a run can only train on devices, so StartRun fills in their number if the user has named none. The same is done
here first, because the caller's other checks have to know who will train.

`Deployment.plan`, `federate` and `evaluate`, and the setting of a schedule, call `use_task_devices` on the user's
machine. A `WantedRun` has the fields that the user has set (`input`), and the same input with all defaults (`parsed`).
An input's `cohort` says how many clients of each kind take part in a round, as in `{"device": 5}`. `session.federation`
gives access to the deployment's buckets and state table.
"""

import time
from dataclasses import replace
from datetime import datetime
from itertools import islice
from typing import Final

from botocore.exceptions import ClientError

from edgetrain import limits
from edgetrain.cloud.session import Session
from edgetrain.common.text.figures import counted
from edgetrain.common.text.option_words import option
from edgetrain.contracts import RunInput
from edgetrain.runs.inputs import WantedRun
from edgetrain.server.state.fleet.default_devices import add_task_devices, falls_to_devices
from edgetrain.server.state.run_history import find_run_record
from edgetrain.server.validation.inputs import parse_input
from edgetrain.storage.failures import code_of

#: For this many seconds after its enrolment, a device that has not asked for work may still be starting.
STARTING_SECONDS: Final = 30


def use_task_devices(session: Session, wanted: WantedRun) -> WantedRun:
    """Return the run with the `cohort` that StartRun would give it, or has given it.

    The run is returned unchanged if it gets no devices in this way.

    Raises:
        InvalidRunInput: the input is invalid.
        DataNotFound: only devices could train, and none of the task's may.
    """
    federation = session.federation
    parsed = wanted.parsed
    record = find_run_record(federation.runs, parsed.run_id)
    if record is not None:
        # The run exists. If the input names no clients, it gets the number of devices with which the run started.
        cohort = record.fill_defaults(parsed).cohort
        devices = 0 if parsed.names_clients or cohort is None else cohort.device
    elif falls_to_devices(federation, parsed):
        # The input names no clients, and the task has no imported data.
        if devices := _count_devices(session, parsed):
            session.reporter.note(
                f"Task {parsed.task} has no imported data, "
                f"so the run asks {counted(devices, 'device')} ({option('devices')})."
            )
    else:
        devices = 0
    if not devices:
        return wanted
    return replace(wanted, input={**wanted.input, "cohort": {"device": devices}}, parsed=parsed.with_devices(devices))


def _count_devices(session: Session, wanted: RunInput) -> int:
    """Return the number of devices in each round of a new run, by the same function as StartRun.

    Return 0 if IAM does not let the caller read the devices, as on the SageMaker notebook instance. StartRun then fills
    in the number.
    """
    # Only these fields decide the number. The others are left out, because the input may name a strategy's file that is
    # not uploaded yet.
    sizes = {"clients_per_round", "min_clients", "min_devices", "device_goal"}
    run_input = wanted.model_dump(include={"task", "rounds", "base_version", *sizes}, exclude_unset=True)
    try:
        _wait_for_new_devices(session, wanted.task)
        return parse_input(add_task_devices(session.federation, run_input, time.time())).devices
    except ClientError as error:
        if code_of(error) != "AccessDeniedException":
            raise
        return 0


def _wait_for_new_devices(session: Session, task: str) -> None:
    """Wait until each device that has just enrolled asks for the task's work, or its `STARTING_SECONDS` are over.

    A device counts for a task only once it has asked for its work, which is called checking in. Without the wait, a run
    that is started just after its devices would miss them.
    """
    federation = session.federation
    now = time.time()
    # Device -> the time until which it is awaited.
    due: dict[str, float] = {}
    # Sites are enrolled like devices. Of a large fleet, only the first rows are read.
    for row in islice(federation.enrolled(), limits.SAMPLED_DEVICES):
        if row.is_site or row.revoked_at:
            continue
        until = datetime.fromisoformat(row.enrolled_at).timestamp() + STARTING_SECONDS
        if now < until:
            due[row.device] = until
    # If this machine's clock is behind the cloud's, the times of enrolment would make it wait too long.
    latest = now + STARTING_SECONDS
    is_told = False
    while due:
        asking = {one.client for one in federation.tickets.some_checked_in(task, due)}
        due = {
            device: until for device, until in due.items() if device not in asking and time.time() < min(until, latest)
        }
        if due and not is_told:
            session.reporter.note(f"Waiting for {counted(len(due), 'new device')} to ask for work.")
            is_told = True
        if due:
            time.sleep(session.poll_interval)

"""Name the devices for which a run is waiting."""

from botocore.exceptions import ClientError

from edgetrain.cloud.federation import Federation
from edgetrain.contracts import RunRecord
from edgetrain.server.state.fleet.missing_devices import find_missing, name_missing
from edgetrain.storage.failures import code_of


def name_awaited_devices(federation: Federation, run: RunRecord, now: float) -> tuple[str, ...]:
    """Return the devices that have not come to a run's open round.

    A private run names nobody, and neither does a caller who may not read the devices, like the notebook instance.
    """
    if run.input.privacy is not None or not run.input.devices:
        return ()
    try:
        opened = federation.tickets.opened(run.task, run.run_id)
        # The last evaluation of a training does not ask all devices.
        if opened is None or not opened.waits(now) or (opened.round.is_evaluation and not run.input.is_evaluation):
            return ()
        missing = find_missing(federation.tickets, opened.round, now, opened.round.only_devices)
        return name_missing(federation.devices, missing)
    except ClientError as error:
        if code_of(error) != "AccessDeniedException":
            raise
        return ()

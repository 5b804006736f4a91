"""Check, before a run starts, that enough devices or browsers can take part in its rounds.

A device has to *enrol*, which registers its key with the deployment, before it can train. An idle device *sleeps*: it
asks for work only at long intervals, so a run may have to wait longer for it.
"""

import time
from collections.abc import Mapping
from typing import Any

from edgetrain.cloud.session import Session
from edgetrain.common.text.option_words import option
from edgetrain.contracts import DataIndex
from edgetrain.errors import InvalidRunInput, NotDeployed
from edgetrain.server.state.current_task import find_index, read_program
from edgetrain.server.state.fleet.reachable import ENROL, describe_sleep, lack_of_devices, needed_devices
from edgetrain.server.state.run_history import is_resumed
from edgetrain.server.validation.inputs import parse_input


def check_reachable(session: Session, run_input: Mapping[str, Any], *, require_enrolled: bool) -> None:
    """Refuse a new run whose rounds need devices that cannot come.

    If the devices only have to enrol first, the run starts with a note, unless `require_enrolled` is set. Devices that
    are asleep get a note, too.

    Raises:
        NotDeployed: the deployment has no API.
        InvalidRunInput: with `require_enrolled`, if too few devices are enrolled, and browsers cannot train the task.
    """
    federation = session.federation
    wanted = parse_input(dict(run_input))
    # The store of `tickets` also records which clients have asked for work, and how long they pause.
    for sentence in describe_sleep(federation.tickets, wanted, time.time()):
        session.reporter.note(sentence)
    # A run that has a record is only resumed, and is not checked again.
    if not needed_devices(wanted) or is_resumed(federation.runs, wanted.run_id):
        return
    if federation.outputs.api_url is None:
        raise NotDeployed(
            "devices and browsers get their work from the API, which is not deployed",
            remedy="deploy the stack EdgetrainEdge",
        )
    # The data's index decides which training program the run gets. A task that only devices train may have no imported
    # data, and gets an empty index. `read_program` returns the program's pointer and its `TaskSpec`.
    index = find_index(federation.data, wanted.task) or DataIndex.without_data(wanted.task)
    lack = lack_of_devices(federation.enrolled, federation.tickets, wanted, read_program(federation.models, index)[1])
    if lack is None:
        return
    if require_enrolled:
        # `edgetrain federate --detach` turns `require_enrolled` off. An evaluation always sets it, so it gets no such
        # advice.
        later = (
            "" if wanted.is_evaluation else f", or start the run with {option('detach')} and enrol them while it waits"
        )
        raise InvalidRunInput(f"{lack}: {ENROL}{later}")
    # `lack` begins with "a round needs", and gets a capital here. Without any sign of a device, the state machine waits
    # for half of `device_wait_seconds`, rounded up.
    session.reporter.note(
        f"A{lack[1:]}: {ENROL}. The run fails if none comes within {-(-wanted.device_wait_seconds // 2)} seconds."
    )

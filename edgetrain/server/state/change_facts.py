"""The typed facts of a change, from which its sentence is made.

They are stored as text, in the change's `details`. A refused request may have sent anything, so a value that does not
have its type is left out. Names have to be ids, so that no caller can put words into a sentence.
"""

import re
from collections.abc import Mapping
from typing import Annotated, Final, Literal, Self

from pydantic import BeforeValidator, Field, ValidationError

from edgetrain.common.text.durations import find_seconds
from edgetrain.contracts.base import Contract, Identifier

#: What has made the deployment change something by itself. `request` is a promotion that was started through the API,
#: `stage` the judgement of a roll-out's stage, and `failures` the reports of devices on which a version has failed.
Cause = Literal["run", "training", "schedule", "request", "stage", "failures"]
#: Larger numbers come only from refused requests.
MAX_NUMBER: Final = 10**12


def _split(text: str) -> list[str]:
    """Return the items of a list. One that was nested in the request is stored as `...`, and has none."""
    return re.findall(r"[^, ]+", text.removesuffix("..."))


Count = Annotated[int, Field(ge=0, le=MAX_NUMBER)]
Amount = Annotated[float, Field(ge=0, le=MAX_NUMBER)]
Seconds = Annotated[float, BeforeValidator(find_seconds), Field(ge=1, le=MAX_NUMBER)]
TimeOfDay = Annotated[str, Field(pattern=r"^[0-9]{1,2}:[0-9]{2}$")]
Names = Annotated[tuple[Identifier, ...], BeforeValidator(_split)]
Percents = Annotated[tuple[Count, ...], BeforeValidator(_split)]


class Facts(Contract):
    """What is known of a change. A field `previous_x` has the value that `x` has replaced."""

    task: Identifier | None = None
    cause: Cause | None = None

    # Versions and roll-outs.
    version: Count | None = None
    previous_version: Count | None = None
    #: The version with which `version` is compared.
    beside: Count | None = None
    #: The version of an unfinished roll-out that this one has cut short.
    replaced_version: Count | None = None
    force: bool = False
    percent: Count | None = None
    previous_percent: Count | None = None
    #: Empty if there are stages, but their percentages are not known.
    stages: Percents | None = None
    previous_stages: Percents | None = None
    wait: Seconds | None = None
    previous_wait: Seconds | None = None
    #: The current stage, from 1.
    stage: Count | None = None
    pauses_schedule: bool = False

    # Runs and central trainings. Routes call a run's id `run` in their path, and `run_id` in their body.
    run: Identifier | None = None
    run_id: Identifier | None = None
    training: Identifier | None = None
    how: Literal["started", "attached", "complete"] | None = None
    is_resumed: bool = False
    #: That of a run after it was asked to stop.
    status: Identifier | None = None
    rounds: Count | None = None
    previous_rounds: Count | None = None
    base_version: Count | Literal["live"] | None = None
    promote: bool = False
    sites: Names = ()

    # Schedules.
    schedule: Literal["retrain", "evaluate", "deployed"] | None = None
    #: Whether the task had this schedule already.
    is_replacement: bool = False
    every: Seconds | None = None
    previous_every: Seconds | None = None
    at: TimeOfDay | None = None
    previous_at: TimeOfDay | None = None
    monthly_dollars: Amount | None = None
    previous_monthly_dollars: Amount | None = None
    total_epsilon: Amount | None = None
    previous_total_epsilon: Amount | None = None
    #: The other fields of its input that have changed. Their values are not recorded.
    settings: Names = ()
    ends_pause: bool = False
    is_restored: bool = False
    stops_attempt: bool = False

    # Devices, fleets and sites.
    device: Identifier | None = None
    fleet: Identifier | None = None
    site: Identifier | None = None
    browser: Identifier | None = None
    #: A browser or a site, if it is not known which.
    client: Identifier | None = None
    name: Identifier | None = None
    previous_name: Identifier | None = None
    devices: Count | None = None
    #: The number of devices that may use a code.
    count: Count | None = None
    tasks: Names = ()
    #: The names whose codes could still have been used.
    cancelled_codes: Names = ()
    #: Whether only a code was cancelled, because nothing had enrolled with it.
    is_only_code: bool = False
    #: Whether this is a later page of a fleet's devices.
    is_continued: bool = False

    decision: Literal["accept", "reject"] | None = None

    @classmethod
    def read(cls, details: Mapping[str, str]) -> Self:
        """Return the facts among a change's details, without those that are invalid."""
        known = {name: text for name, text in details.items() if name in cls.model_fields}
        try:
            return cls.model_validate(known)
        except ValidationError as error:
            invalid = {problem["loc"][0] for problem in error.errors()}
            return cls.model_validate({name: text for name, text in known.items() if name not in invalid})

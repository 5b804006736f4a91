"""The query parameters of the API's routes, as one pydantic model for each route or group of similar routes.

A route's declaration names its model as `query`. `http.read_query` checks a request against that model, and refuses
unknown parameters. The OpenAPI document shows the fields' descriptions, so they are written for the API's users.

Long lists come in pages. A response has `next` if there may be more, and the caller passes that value on to get the
following page. A filter may leave a page empty although more follow. A *fleet* is a named group of devices.
"""

from typing import Annotated, Any, Final, Literal

from pydantic import Field, WithJsonSchema

from edgetrain import limits
from edgetrain.contracts import Availability, Contract, Identifier, Sha256
from edgetrain.contracts.changes import POSITION
from edgetrain.ids import ID_PATTERN

#: The JSON schemas of a task's name and of a version's number, for the OpenAPI document.
TASK: Final[dict[str, Any]] = {"type": "string", "pattern": ID_PATTERN}
VERSION: Final[dict[str, Any]] = {"type": "integer", "minimum": 1, "maximum": 10**9 - 1}
NEXT: Final = "Value of `next` from the previous page"
#: The pattern of a name or an id, or of a part of one. `PART_OF_NAME` is the same for a whole parameter.
NAME: Final = "[A-Za-z0-9_-]{1,64}"
PART_OF_NAME: Final = f"^{NAME}$"
RUN_AFTER: Final = f"{NAME}(:[0-9]{{1,6}})?"
#: These two types show a schema in the OpenAPI document, but accept any string. The route's handler checks the value,
#: because a wrong task or version has an error code of its own.
TaskName = Annotated[str, WithJsonSchema(TASK)]
VersionText = Annotated[str, WithJsonSchema(VERSION)]


class DetectionQuery(Contract):
    """`POST /detections`."""

    task: TaskName = Field(default="objects", description="The task whose detector to use")
    min_score: float | None = Field(default=None, ge=0, le=1, description="Minimum score of the detections")
    max_detections: int | None = Field(
        default=None, ge=1, le=limits.MAX_DETECTIONS, description="Maximum number of detections"
    )
    count: Literal["no"] | None = Field(default=None, description="Leave a test request out of the monitoring")


class FeedbackQuery(Contract):
    """`GET /feedback/{task}`."""

    status: Literal["pending", "accepted", "rejected", "all"] = Field(
        default="pending", description="Status of the feedback"
    )
    limit: int = Field(
        default=limits.DEFAULT_FEEDBACK_PAGE, ge=1, le=limits.FEEDBACK_PAGE, description="Maximum number on a page"
    )
    next: Identifier | None = Field(default=None, description=NEXT)


class LabelsQuery(Contract):
    """`GET /labels/{task}`."""

    version: VersionText | None = Field(
        default=None, description="The X-Model-Version of a detection (default: the live version)"
    )


class VersionsQuery(Contract):
    """`GET /models/{task}/versions`. `next` is a version, and the page has those below it."""

    limit: int = Field(
        default=limits.DEFAULT_VERSIONS_PAGE,
        ge=1,
        le=limits.VERSIONS_PAGE,
        description="Maximum number of versions on a page",
    )
    next: str | None = Field(default=None, pattern="^[1-9][0-9]{0,8}$", description=NEXT)
    beside: int | None = Field(default=None, ge=1, le=10**9 - 1, description="A version to compare each one with")


class DownloadQuery(Contract):
    """`GET /models/{task}/{version}/download`."""

    file: str | None = Field(default=None, description="Name of one file (default: all files)")


class RunsQuery(Contract):
    """`GET /runs`."""

    task: Identifier | None = Field(default=None, description="Only runs of this task")
    search: str | None = Field(
        default=None,
        pattern=PART_OF_NAME,
        description="Only runs whose id or task contains this, or whose strategy or status is this, in any case. "
        "`finished` and `stopped` mean `SUCCEEDED` and `ABORTED`, and `failed` includes `TIMED_OUT`",
    )
    ids: str | None = Field(
        default=None,
        # From one id up to `RUNS_PAGE` ids. The doubled braces are those of the pattern's `{0,n}`.
        pattern=f"^{NAME}(,{NAME}){{0,{limits.RUNS_PAGE - 1}}}$",
        description="Only these runs, separated by commas. The response has the settings in which they differ",
    )
    sort: Literal["newest", "oldest", "name", "task", "rounds", "result"] = Field(
        default="newest",
        description="The order. `rounds`: the most finished ones first. `result`: each task's best first",
    )
    view: Literal["overview", "nested", "brief"] | None = Field(
        default=None,
        description=(
            "`nested`: comparisons come in `comparisons` with the run that caused them, a `search` for a number finds "
            "the runs with that number, and the newest runs are quick with any history. `brief`: without strategies, "
            f"results and privacy. `overview`: look only at the newest runs and at {limits.OVERVIEW_RUNS:,} others"
        ),
    )
    next: Identifier | None = Field(default=None, description=NEXT)


class ModelsQuery(Contract):
    """`GET /models`."""

    task: Identifier | None = Field(default=None, description="Only this task")
    view: Literal["overview"] | None = Field(
        default=None,
        description="List no version's files, which is quicker. `versions` then counts earlier deleted ones, too",
    )


class StateQuery(Contract):
    """`GET /state`. The last two parameters save a page that shows versions further requests."""

    task: Identifier | None = Field(default=None, description="Only this task")
    view: Literal["versions"] | None = Field(
        default=None, description="With `task`: also return the runs that have published its newest versions"
    )
    version: int | None = Field(
        default=None,
        ge=1,
        le=10**9 - 1,
        description="With `task`: also return this version's run, and for operators its monitoring",
    )


class OptionsQuery(Contract):
    """`GET /plans/options`."""

    task: Identifier | None = Field(default=None, description="List only this task")
    like: Identifier | None = Field(default=None, description="A run whose settings a new one should have")
    data: Identifier | None = Field(default=None, description="A task whose imported data to describe (operators)")
    next: Identifier | None = Field(default=None, description=f"With `data`. {NEXT}")


class TrainingsQuery(Contract):
    """`GET /trainings`."""

    task: Identifier | None = Field(default=None, description="Only trainings of this task")
    id: Identifier | None = Field(default=None, description="Only this training, with the metrics of its epochs")
    next: Identifier | None = Field(default=None, description=NEXT)


class RunQuery(Contract):
    """`GET /runs/{run}`."""

    after: int | None = Field(
        default=None, ge=1, le=limits.MAX_ROUNDS, description="Value of `after` from the previous response"
    )
    beside: str | None = Field(
        default=None,
        pattern=f"^{RUN_AFTER}(,{RUN_AFTER}){{0,{limits.COMPARED_RUNS - 2}}}$",
        description="Further runs, separated by commas, each as `ID` or `ID:AFTER`",
    )

    def read_beside(self) -> dict[str, int]:
        """Return the `after` of each further run."""
        parts = (one.partition(":") for one in self.beside.split(",")) if self.beside else ()
        return {run_id: int(after or 0) for run_id, _, after in parts}


# Also the base of `DevicesQuery`, because sites and devices are listed alike.
class FleetQuery(Contract):
    """`GET /sites`."""

    prefix: str | None = Field(
        default=None, pattern=PART_OF_NAME, description="Only names that begin with this, case-sensitive"
    )
    limit: int = Field(
        default=limits.DEFAULT_FLEET_PAGE, ge=1, le=limits.FLEET_PAGE, description="Maximum number on a page"
    )
    # For devices this is a name and an id of up to 64 characters each, with `~` between them.
    next: str | None = Field(default=None, pattern="^[A-Za-z0-9_~-]{1,129}$", description=NEXT)


class DevicesQuery(FleetQuery):
    """`GET /devices`."""

    health: Literal["unhealthy", "troubled"] | None = Field(
        default=None,
        description="Only unhealthy devices that are not revoked, by id; with `troubled` also silent and absent ones. "
        "A page may be empty and have a `next`",
    )
    fleet: str | None = Field(
        default=None, pattern=PART_OF_NAME, description="Only this fleet's devices, by id. A page may be empty"
    )
    task: str | None = Field(
        default=None, pattern=PART_OF_NAME, description="Only this task's devices, by id. A page may be empty"
    )
    id: str | None = Field(
        default=None, pattern=PART_OF_NAME, description="Only the device with this id, with its `history`"
    )


class FleetChangeQuery(Contract):
    """`POST /fleets/{fleet}/...`."""

    next: str | None = Field(default=None, pattern=PART_OF_NAME, description=NEXT)


class ChangesQuery(Contract):
    """`GET /changes`."""

    limit: int = Field(
        default=limits.DEFAULT_CHANGES_PAGE, ge=1, le=limits.CHANGES_PAGE, description="Maximum number on a page"
    )
    # `POSITION` is the pattern of a change's position in the log of changes.
    next: str | None = Field(default=None, pattern=POSITION, description=NEXT)
    device: str | None = Field(
        default=None,
        pattern=PART_OF_NAME,
        description=(
            f"Only changes of the device with this id, among the next {limits.SEARCHED_CHANGES:,}. A page may be empty"
        ),
    )
    fleet: str | None = Field(
        default=None, pattern=PART_OF_NAME, description="Only, or also, changes of this whole fleet"
    )


# A device asks for a ticket. It also sends the fields of `Availability`, such as its number of examples and its
# battery.
class WorkQuery(Availability):
    """`GET /device/tasks/next`."""

    task: TaskName = Field(description="The task to train", examples=["femnist-cnn"])
    features: str | None = Field(
        default=None,
        description=(
            "The client's features, separated by commas (docs/reference/protocol.md). "
            "It gets no ticket that requires another one"
        ),
    )


class BrowserWorkQuery(WorkQuery):
    """`GET /tasks/next`."""

    browser: str = Field(
        pattern="^[A-Za-z0-9]{16,64}$", description="Permanent id that the browser generates for itself"
    )


class SiteModelQuery(Contract):
    """`GET /device/site/model`."""

    run: Identifier = Field(description="The run that has published the model")


class SiteProgramQuery(Contract):
    """`GET /device/site/program`."""

    task: Identifier = Field(description="The program's task")
    program: Sha256 = Field(description="The hash that the operator has given to the site's owner")


class SiteWorkQuery(Contract):
    """`GET /device/site/work`."""

    run: Identifier | None = Field(default=None, description="The run that has woken the site (default: any)")

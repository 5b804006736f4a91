"""Routes that devices and sites call with their own keys.

This is only the table of declarations; `ApiRoute` explains their fields. The arguments without a name are the method
and path, the group and the title in the OpenAPI document, the replies, the error codes, and a longer description.

A route's `Needs` names its Lambda function, with the environment `variables` and the `access` to buckets and to
partitions of the state table. Several rights are shared: `SPENDS` records a device's token as used, so that a change
cannot be replayed; `PACES` counts the clients that poll; and `CHOOSES_CODES` covers the rows about enrolment codes.

`STORED`, `OF_TASK`, `CHANGING`, `FEEDBACK` and `UPDATE` are groups of error codes. `records=CLIENTS_WORK` exempts a
route from the record of changes, because a client's regular work has its own rows.
"""

from dataclasses import replace
from typing import Any, Final

from edgetrain import contracts, limits
from edgetrain.aws import key_patterns as patterns
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.aws.shared_grants import READS_TASK_DEVICES
from edgetrain.contracts.sites.declarations import Spending
from edgetrain.migrations.protocol.features import FEATURES_HEADER, HEADERS, INPUTS_HEADER
from edgetrain.server.api import messages, queries
from edgetrain.server.api.http import OF_SITES
from edgetrain.server.api.rounds import routes as rounds
from edgetrain.server.api.routes.base import (
    CHANGING,
    CHOOSES_CODES,
    CLIENTS_WORK,
    DATA,
    FEEDBACK,
    MODELS,
    OF_TASK,
    PACES,
    PART_BYTES,
    RUNS,
    SPENDS,
    STATE_TABLE,
    STORED,
    UPDATE,
    ApiRoute,
    Needs,
    Records,
    Reply,
    receives_updates,
    with_etag,
)


def _of_devices(route: ApiRoute, **changes: Any) -> ApiRoute:
    """Return the twin of a browsers' route for devices: the same function below `/device`, called with their keys."""
    return replace(
        route, key=route.key.replace(" /", " /device/"), tag="devices", scopes=(), for_devices=True, **changes
    )


#: The header in which a device or a site lists its features, and those that stand for some of them.
FEATURES: Final = {FEATURES_HEADER: "The client's features, separated by commas (docs/reference/protocol.md)"}
DEVICE_FEATURES: Final = {
    **FEATURES,
    **{header: f"`{value}` stands for {', '.join(names)}" for header, (value, names) in HEADERS.items()},
    INPUTS_HEADER: "Kinds of input, such as `logs,audio`, stand for their features",
}
# The files from which a version's classes are read, against which feedback is checked.
LABELS: Final = (patterns.MANIFESTS, patterns.DETECTORS, patterns.VERSION_SPECS)


GET_SITE_WORK: Final = Needs(
    function="Sites",
    variables=(MODELS, RUNS, STATE_TABLE),
    access=Access(
        models=Objects(reads=(patterns.PROGRAMS, patterns.STRATEGIES)),
        runs=Objects(reads=(patterns.GLOBALS,), tells_missing=False),
        state_table=(Rows(actions=("GetItem", "PutItem", "Query"), partitions=(patterns.SITE_WORK,)),),
    ),
    rate=limits.CONTRIBUTION_RATE,
    burst=limits.CONTRIBUTION_BURST,
    answers_rounds=True,
)

ROUTES: Final[dict[str, ApiRoute]] = {
    "EnrolDevice": ApiRoute(
        "POST /device/enrolment",
        "devices",
        "Enrol a device with a code and a public key",
        {200: Reply("The device's identity, and the publisher's public key", contracts.Enrolment)},
        ("enrolment_refused", *STORED),
        "Repeating the request with the same code and key returns the same response.",
        scopes=(),
        body=contracts.EnrolmentRequest,
        headers={"X-Enrolling": "`site` if a refusal is to have the advice for a site's owner"},
        records=Records(body=("wake",), reply=("name", "device")),
        needs=Needs(
            function="Public",
            variables=(DATA, STATE_TABLE),
            access=Access(
                state_table=(
                    Rows(
                        actions=("GetItem", "PutItem"),
                        partitions=(row_keys.DYNAMO_ENROLMENTS, row_keys.DYNAMO_DEVICES, row_keys.DYNAMO_SITES),
                    ),
                    Rows(
                        actions=("PutItem",), partitions=(row_keys.DYNAMO_DEVICE_NAMES, row_keys.DYNAMO_FLEET_MEMBERS)
                    ),
                    CHOOSES_CODES,
                )
            ),
            rate=limits.ENROLMENT_RATE,
            burst=limits.ENROLMENT_BURST,
            extras=("signatures",),
            wakes_sites=True,
        ),
    ),
    "GetDeviceModel": ApiRoute(
        "GET /device/models/{task}",
        "devices",
        "The version that this device has to run",
        with_etag(
            "The version with its signatures",
            contracts.DeviceModel,
            "Identifies the order and this device's version, not the URLs",
            "Nothing has changed for this device",
            {
                "Retry-After": "Seconds until the next poll, if that is more than `X-Poll-Seconds`",
                "X-Report-Seconds": "Seconds between two reports without news, if not the usual 600",
                "X-Staged": "`yes` while a roll-out in stages is running",
                "X-Share-Seconds": "During stages: the shortest time between two parts of counts",
                "X-Compared-Version": (
                    "During stages: the version whose answers for the same input should be counted, too"
                ),
            },
        ),
        ("not_rolled_out", *OF_TASK),
        "Devices must first check the signatures, and that the order's `sequence` never decreases.",
        scopes=(),
        for_devices=True,
        headers={
            "X-Poll-Seconds": "The polling interval, from 1 to 86400, of a device that follows `Retry-After`",
            "X-May-Sleep": "`yes` if the API may extend that interval while nothing is happening",
            **DEVICE_FEATURES,
        },
        needs=Needs(
            function="Devices",
            variables=(MODELS, DATA, STATE_TABLE, "IDLE_POLL_SECONDS"),
            is_polled=True,
            access=Access(
                models=Objects(reads=(patterns.MODELS,)),
                state_table=(Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_ROLLOUTS,)), *PACES),
            ),
            rate=limits.DEVICE_RATE,
            burst=limits.DEVICE_BURST,
        ),
    ),
    "AddDeviceReport": ApiRoute(
        "POST /device/reports",
        "devices",
        "Report the device's status",
        {204: Reply("The report is stored")},
        ("upgrade_needed", *CHANGING, *STORED),
        scopes=(),
        for_devices=True,
        headers=DEVICE_FEATURES,
        body=contracts.DeviceReport,
        records=CLIENTS_WORK,
        needs=Needs(
            function="Devices",
            is_polled=True,
            variables=(DATA, STATE_TABLE),
            access=Access(
                state_table=(
                    Rows(actions=("GetItem", "PutItem"), partitions=(row_keys.DYNAMO_ROLLOUTS,)),
                    Rows(
                        actions=("PutItem",),
                        partitions=(
                            row_keys.DYNAMO_REPORTS,
                            row_keys.DYNAMO_COUNTS,
                            patterns.DEVICE_STATES,
                            row_keys.DYNAMO_CHANGES,  # for a halt
                        ),
                    ),
                    Rows(actions=("GetItem", "PutItem"), partitions=(patterns.REPORTERS,)),
                    *READS_TASK_DEVICES,
                    SPENDS,
                    Rows(actions=("PutItem", "Query"), partitions=(row_keys.dynamo_failures("*", "*"),)),
                )
            ),
            rate=limits.DEVICE_RATE,
            burst=limits.DEVICE_BURST,
        ),
    ),
    "AddDeviceFeedback": ApiRoute(
        "POST /device/feedback",
        "devices",
        "Send an image of the device with its detections",
        {200: Reply("The feedback is stored", messages.FeedbackReceipt)},
        ("client_set_aside", *CHANGING, *FEEDBACK),
        "Like `POST /feedback`, but with the image itself and the device as its source.",
        scopes=(),
        for_devices=True,
        body=messages.DeviceFeedbackRequest,
        records=CLIENTS_WORK,
        needs=Needs(
            function="Devices",
            variables=(MODELS, DATA, STATE_TABLE),
            access=Access(
                data=Objects(reads=(patterns.FEEDBACK,), writes=(patterns.FEEDBACK,)),
                models=Objects(reads=LABELS),
                state_table=(Rows(actions=("GetItem", "PutItem"), partitions=(row_keys.dynamo_feedback("*"),)), SPENDS),
            ),
            rate=limits.DEVICE_RATE,
            burst=limits.DEVICE_BURST,
            extras=("pictures",),
        ),
    ),
    "GetSiteWork": ApiRoute(
        "GET /device/site/work",
        "devices",
        "Work for this site",
        {
            200: Reply("The work", contracts.SiteTicket),
            204: Reply("The site has no work", headers={"Retry-After": "Seconds to wait"}),
        },
        ("not_a_site", *STORED),
        scopes=(),
        for_devices=True,
        query=queries.SiteWorkQuery,
        headers=FEATURES,
        needs=GET_SITE_WORK,
    ),
    "GetSiteProgram": ApiRoute(
        "GET /device/site/program",
        "devices",
        "Describe a program that the site's owner is asked to approve",
        {200: Reply("Its `task.json`", contracts.TaskSpec), 204: Reply("It is not the task's current program")},
        ("not_a_site", *STORED),
        scopes=(),
        for_devices=True,
        query=queries.SiteProgramQuery,
        needs=GET_SITE_WORK,
    ),
    "GetSiteModel": ApiRoute(
        "GET /device/site/model",
        "devices",
        "The version that this site has helped to train in a run",
        {200: Reply("Its manifest, and a URL for each file", contracts.SharedModel)},
        ("not_a_site", "client_set_aside", "run_not_found", "version_not_found", "version_closed", *STORED),
        "An update of the site has to be part of the version, and no operator may have closed it.",
        scopes=(),
        for_devices=True,
        query=queries.SiteModelQuery,
        # A `GET` is usually not recorded, but this one hands out a model's files.
        records=Records(reply=("task", "version"), is_wanted=True),
        needs=Needs(
            function="Sites",
            variables=(MODELS, RUNS, STATE_TABLE),
            access=Access(
                models=Objects(reads=(patterns.MODELS, patterns.PROGRAMS)),
                runs=Objects(reads=(patterns.CLOSED,)),
                state_table=(Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_RUNS, row_keys.DYNAMO_SITES)),),
            ),
        ),
    ),
    "AddSiteAnswer": ApiRoute(
        "POST /device/site/answers",
        "devices",
        "End a site's work with its result or a refusal",
        {200: Reply("The answer is stored, or its update has to be uploaded", contracts.UpdateReply)},
        ("not_a_site", "client_set_aside", "ticket_unknown", "update_late", *UPDATE, *CHANGING, *STORED),
        "If the response has a URL, upload the update with `PUT`, and send the answer again.",
        scopes=(),
        for_devices=True,
        body=contracts.SiteAnswer,
        headers=PART_BYTES,
        records=CLIENTS_WORK,
        needs=Needs(
            function="Sites",
            seconds=limits.LAMBDA_TIMEOUT_SECONDS,
            variables=(MODELS, RUNS, STATE_TABLE),
            access=Access(
                models=Objects(reads=(patterns.PROGRAMS,)),
                runs=receives_updates(),
                state_table=(
                    Rows(actions=("GetItem", "PutItem"), partitions=(patterns.TICKETS,)),
                    Rows(actions=("GetItem", "BatchGetItem", "PutItem"), partitions=(patterns.SITE_WORK,)),
                    SPENDS,
                ),
            ),
            rate=limits.CONTRIBUTION_RATE,
            burst=limits.CONTRIBUTION_BURST,
            answers_rounds=True,
        ),
    ),
    "DeclareSite": ApiRoute(
        "POST /device/site/declaration",
        "devices",
        "Declare what a run must bring to this site",
        {
            200: Reply("The declaration is stored, but lacks privacy that was declared as spent before", Spending),
            204: Reply("The declaration is stored"),
        },
        ("not_a_site", *CHANGING, *STORED),
        "It replaces the site's last one.",
        scopes=(),
        for_devices=True,
        body=contracts.SiteDeclaration,
        records=CLIENTS_WORK,
        needs=Needs(
            function="Sites",
            variables=(DATA, STATE_TABLE),
            access=Access(
                state_table=(Rows(actions=("GetItem", "PutItem"), partitions=(row_keys.DYNAMO_SITES,)), SPENDS)
            ),
        ),
    ),
    "RemoveSite": ApiRoute(
        "POST /device/site/leave",
        "devices",
        "Leave the federation",
        {204: Reply("The site has left, and its key is revoked")},
        ("not_a_site", *CHANGING, *STORED),
        scopes=(),
        for_devices=True,
        needs=Needs(
            function="Sites",
            variables=(DATA, STATE_TABLE),
            access=Access(
                state_table=(
                    Rows(actions=("GetItem", "PutItem"), partitions=(row_keys.DYNAMO_SITES, row_keys.DYNAMO_DEVICES)),
                    Rows(actions=("GetItem", "BatchGetItem", "PutItem", "Query"), partitions=(patterns.SITE_WORK,)),
                    SPENDS,
                )
            ),
            answers_rounds=True,
        ),
    ),
}
ROUTES.update(
    GetNextTaskByDevice=_of_devices(
        rounds.ROUTES["GetNextTask"],
        query=queries.WorkQuery,
        errors=("client_set_aside", *OF_TASK),
        headers={
            "X-Poll-Seconds": "The interval between runs, from 1 to 86400, if the owner has chosen one",
            "X-Data-Changed": "When the device's examples last changed, in seconds since 1970",
            "X-Declined": "The tickets that it has refused, with commas between them, each as `TICKET DEADLINE CAUSE`",
        },
    ),
    AddHeartbeatByDevice=_of_devices(rounds.ROUTES["AddHeartbeat"], errors=("client_set_aside", *rounds.TICKET)),
    AddUpdateByDevice=_of_devices(
        rounds.ROUTES["AddUpdate"], errors=("client_set_aside", *rounds.ROUTES["AddUpdate"].errors, *CHANGING)
    ),
    AddEvaluation=ApiRoute(
        "POST /device/rounds/{id}/evaluation",
        "devices",
        "Send the tally of a run's last model",
        {204: Reply("The answer is stored")},
        ("client_set_aside", *rounds.TICKET, *CHANGING),
        "For a ticket whose `measuring.work` is `evaluate`. It is safe to repeat a request after a lost response.",
        scopes=(),
        for_devices=True,
        body=contracts.EvaluationAnswer,
        records=CLIENTS_WORK,
        needs=rounds.ROUTES["AddUpdate"].needs,
    ),
)
# Sites have keys like devices, but may call only the paths below `OF_SITES`. Devices' other routes refuse a site.
ROUTES.update(
    {
        name: replace(route, errors=(*route.errors, "not_a_device"))
        for name, route in ROUTES.items()
        if route.for_devices and OF_SITES not in route.key
    }
)

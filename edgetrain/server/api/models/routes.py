"""Routes for published versions, and for choosing those that endpoints and devices run.

These are only declarations, from which the stacks build the API and its IAM roles, and from which the OpenAPI document
is written. The positional arguments of `ApiRoute` are: the method and path, the group in that document, the summary,
the successful replies, the error codes, the description, and the scopes of which a token needs one. `records` names the
fields of a call that the record of changes keeps.

`Needs` names the Lambda function that serves a route. `variables` are the names in its environment
(`stacks/routes/functions.py` has the values), and `access` lists the objects and rows that the route uses. `OF_TASK`
and `STORED` are the error codes of any route that names a task, or that reads storage. `WATCHERS` are the scopes for
runs.
"""

from typing import Final

from edgetrain import contracts, limits
from edgetrain.aws import key_patterns as patterns
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.aws.shared_grants import READS_SHARING, READS_TASK_DEVICES
from edgetrain.contracts.devices import RolloutDocument
from edgetrain.server.api import messages, queries
from edgetrain.server.api.models import messages as release_messages
from edgetrain.server.api.routes.base import (
    MODELS,
    OF_TASK,
    RUNS,
    STATE_TABLE,
    STORED,
    ApiRoute,
    Needs,
    Records,
    Reply,
    with_etag,
)
from edgetrain.server.api.runs.routes import PLAN_RUN, WATCHERS

#: A person's token has the scope `detect`:
#: the functions check whether the person is an operator (edgetrain/server/api/callers.py).
RELEASERS: Final = ("detect", "release", "admin")
FOR_RELEASERS: Final = "For people of the group `operators`, and machine users with the scope `release` or `admin`."
# The error codes of the routes that release a version, of any kind of model. `not_a_detector` is also the code for a
# version without a model that could run there.
OF_DETECTOR: Final = ("not_an_operator", "version_not_found", "not_a_detector", *OF_TASK)


# These routes only start and read executions of the state machine that promotes
# (stacks/constructs/promotion_workflow.py).
START_PROMOTION: Final = Needs(
    function="Control",
    access=Access(
        models=Objects(reads=(*patterns.INTERFACES, patterns.COMPARISONS, patterns.SERVED, patterns.DELETED_VERSIONS))
    ),
    variables=(MODELS, "ENDPOINTS", "SHARED_ENDPOINT", "PROMOTION_ARN"),
    other_executions=(("Promotion", "StartExecution"), ("Promotion", "DescribeExecution")),
    rate=limits.OPERATOR_RATE,
    burst=limits.OPERATOR_BURST,
)
# The only function of the API that may sign with the publisher's key, whose signature devices require. It serves
# roll-outs, rollbacks and a schedule's stages. It cannot write a version's files, so it cannot give devices anything
# but published versions.
ROLL_OUT_MODEL: Final = Needs(
    function="RollOutModel",
    access=Access(
        models=Objects(reads=(patterns.MODELS,), writes=(patterns.SIGNATURES, patterns.ALLOWED_ROLLOUTS)),
        state_table=(
            Rows(actions=("GetItem", "PutItem"), partitions=(row_keys.DYNAMO_ROLLOUTS, row_keys.DYNAMO_SCHEDULES)),
            Rows(
                actions=("Query",),
                partitions=(row_keys.DYNAMO_DEVICES, row_keys.DYNAMO_REPORTS, row_keys.DYNAMO_SCHEDULES),
            ),
            # A rollback pauses the task's schedule, which then needs attention.
            Rows(actions=("PutItem", "DeleteItem"), partitions=(row_keys.DYNAMO_ATTENTION,)),
            *READS_TASK_DEVICES,
            READS_SHARING,
        ),
    ),
    variables=(MODELS, STATE_TABLE, "PUBLISHER_KEY", "API_ROLLOUTS"),
    extras=("signatures",),
    publisher=("GetPublicKey", "Sign"),
    # Lambda gives a function of this size a whole processor. It hashes the version's files, and counts the selected
    # devices in a sample of the task's.
    memory_mb=limits.LAMBDA_VCPU_MB,
    rate=limits.OPERATOR_RATE,
    burst=limits.OPERATOR_BURST,
)

ROUTES: Final[dict[str, ApiRoute]] = {
    "GetLabels": ApiRoute(
        "GET /labels/{task}",
        "models",
        "Class names of a task",
        {200: Reply("The labels of the version", messages.Labels)},
        (*OF_TASK, "version_invalid", "file_not_found"),
        query=queries.LabelsQuery,
        # `FIRST_VERSIONS` and `FIRST_LABELS` describe the models that endpoints serve before any promotion.
        needs=Needs(
            function="Viewing",
            variables=(MODELS, "FIRST_VERSIONS", "FIRST_LABELS"),
            access=Access(models=Objects(reads=(*patterns.INTERFACES, patterns.SERVED), lists=(patterns.MODELS,))),
        ),
    ),
    "GetLatestModel": ApiRoute(
        "GET /models/{task}/latest",
        "models",
        "The newest published version",
        with_etag(
            "The stored manifest of the newest version. Only administrators and operators get the names of its sites",
            contracts.Manifest,
            "Strong: the SHA-256 of the manifest",
            "Not modified",
        ),
        OF_TASK,
        needs=Needs(
            function="Viewing",
            variables=(MODELS,),
            access=Access(models=Objects(reads=(patterns.MANIFESTS,), lists=(patterns.MODELS,))),
        ),
    ),
    "ListModelVersions": ApiRoute(
        "GET /models/{task}/versions",
        "models",
        "Published versions, newest first",
        {200: Reply("One page", messages.Versions)},
        (*OF_TASK, "version_not_found"),
        scopes=RELEASERS,
        query=queries.VersionsQuery,
        needs=Needs(
            function="Viewing",
            variables=(MODELS,),
            access=Access(
                models=Objects(
                    reads=(*patterns.INTERFACES, patterns.COMPARISONS, patterns.LAPSES), lists=(patterns.MODELS,)
                )
            ),
        ),
    ),
    "DownloadModel": ApiRoute(
        "GET /models/{task}/{version}/download",
        "models",
        "Download URLs of a version's files",
        {200: Reply("A URL for each file", messages.Download)},
        (*OF_TASK, "version_invalid", "version_not_found", "version_closed", "file_not_found"),
        f"The URLs are valid for {limits.DOWNLOAD_SECONDS // 60} minutes. Check the SHA-256 of each downloaded file. "
        "A version that can reveal its training data is only for operators, "
        "unless one has opened it or rolled it out.",
        scopes=RELEASERS,
        query=queries.DownloadQuery,
        # A `GET` is usually not recorded, but this one hands out a model's files.
        records=Records(is_wanted=True),
        # Its role must be allowed to read the objects of the URLs that it signs.
        needs=Needs(
            function="Viewing",
            variables=(MODELS, RUNS),
            access=Access(models=Objects(reads=(patterns.MODELS,)), runs=Objects(reads=(patterns.RUN,))),
        ),
    ),
    "ListModels": ApiRoute(
        "GET /models",
        "models",
        "Tasks that have versions, with those that are served and rolled out",
        {200: Reply("All of them", release_messages.ModelList)},
        STORED,
        scopes=RELEASERS,
        query=queries.ModelsQuery,
        needs=Needs(
            function="Viewing",
            access=Access(
                models=Objects(reads=(patterns.MANIFESTS, patterns.SERVED), lists=(patterns.MODELS,)),
                state_table=(Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_ROLLOUTS,)),),
            ),
            variables=(MODELS, STATE_TABLE, "FIRST_VERSIONS", "API_ROLLOUTS", "SHARED_ENDPOINT"),
        ),
    ),
    "CompareVersions": ApiRoute(
        "POST /models/{task}/comparisons",
        "releases",
        "Take the next step of comparing two versions on the same examples (administrators)",
        {200: Reply("The run to start next, or the result", release_messages.ComparisonStep)},
        ("not_an_admin", "version_not_found", *OF_TASK),
        "While the response has a `run`, send that to `POST /runs`, wait until it has succeeded, "
        "and repeat this request. "
        "The result is stored for later promotions and roll-outs.",
        WATCHERS,
        body=release_messages.ComparisonRequest,
        example={"version": 2, "beside": 1},
        records=Records(body=("version", "beside")),
        is_repeatable=True,
        needs=PLAN_RUN,
    ),
    "StartPromotion": ApiRoute(
        "POST /models/{task}/promotions",
        "releases",
        "Deploy a version to the task's endpoint",
        {200: Reply("The promotion has started", release_messages.PromotionEntry)},
        ("worse_than_live", "worse_than_constant", "changed_meanwhile", *OF_DETECTOR),
        "The endpoint stays available. A version that is worse than the live one needs `force`, "
        f"except in a rollback to the previous version. {FOR_RELEASERS}",
        RELEASERS,
        body=release_messages.PromotionRequest,
        example={"version": 1},
        records=Records(body=("version", "force"), reply=("id",)),
        needs=START_PROMOTION,
    ),
    "GetPromotion": ApiRoute(
        "GET /models/{task}/promotions/{id}",
        "releases",
        "The state of a promotion",
        {200: Reply("The promotion", release_messages.PromotionEntry)},
        ("not_an_operator", "promotion_not_found", *STORED),
        FOR_RELEASERS,
        RELEASERS,
        needs=START_PROMOTION,
    ),
    "RollOutModel": ApiRoute(
        "POST /models/{task}/rollout",
        "releases",
        "Roll a version out to some or all devices",
        {200: Reply("The roll-out", RolloutDocument)},
        (
            *("signing_disabled", "version_damaged", "counts_not_shared", "worse_than_live", "worse_than_constant"),
            *("changed_meanwhile", *OF_DETECTOR),
        ),
        f"A version that is worse than the one on the devices needs `force`, as in a promotion. {FOR_RELEASERS}",
        RELEASERS,
        body=release_messages.RolloutRequest,
        example={"version": 1, "percent": 10},
        records=Records(body=("version", "percent", "stages", "force"), reply=("percent", "sequence")),
        needs=ROLL_OUT_MODEL,
    ),
    "RollBackModel": ApiRoute(
        "POST /models/{task}/rollback",
        "releases",
        "Return all devices to the version before the last roll-out",
        {200: Reply("The roll-out of the previous version", RolloutDocument)},
        ("not_an_operator", "signing_disabled", "nothing_to_roll_back", "rollout_changed", *OF_TASK),
        FOR_RELEASERS,
        RELEASERS,
        body=release_messages.RollbackRequest,
        example={"sequence": 2},
        records=Records(reply=("version", "sequence")),
        needs=ROLL_OUT_MODEL,
    ),
}

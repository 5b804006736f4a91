"""Routes for published versions, and for choosing those that endpoints and devices run."""

from typing import Final

from edgetrain import contracts, limits
from edgetrain.api import messages, queries, release_messages
from edgetrain.api.routes.base import (
    OF_TASK,
    STORED,
    ApiRoute,
    Reply,
    with_etag,
)
from edgetrain.contracts.devices import RolloutDocument

#: A person's token has the scope `detect`: the functions check whether the person is an operator (edgetrain/api/callers.py).
RELEASERS: Final = ("detect", "release", "admin")
FOR_RELEASERS: Final = "For people of the group `operators`, and machine users with the scope `release` or `admin`."
OF_DETECTOR: Final = ("not_an_operator", "version_not_found", "not_a_detector", *OF_TASK)

ROUTES: Final[dict[str, ApiRoute]] = {
    "GetLabels": ApiRoute(
        "GET /labels/{task}",
        "models",
        "Class names of a task",
        {200: Reply("The labels of the version", messages.Labels)},
        (*OF_TASK, "version_invalid", "file_not_found"),
        query=queries.LabelsQuery,
    ),
    "GetLatestModel": ApiRoute(
        "GET /models/{task}/latest",
        "models",
        "The newest published version",
        with_etag(
            "The stored manifest of the newest version",
            contracts.Manifest,
            "Strong: the SHA-256 of the manifest",
            "Not modified",
        ),
        OF_TASK,
    ),
    "ListModelVersions": ApiRoute(
        "GET /models/{task}/versions",
        "models",
        "Published versions, newest first",
        {200: Reply("One page", messages.Versions)},
        OF_TASK,
        scopes=RELEASERS,
        query=queries.VersionsQuery,
    ),
    "DownloadModel": ApiRoute(
        "GET /models/{task}/{version}/download",
        "models",
        "Download URLs of a version's files",
        {200: Reply("A URL for each file", messages.Download)},
        (*OF_TASK, "version_invalid", "version_not_found", "file_not_found"),
        f"The URLs are valid for {limits.DOWNLOAD_SECONDS // 60} minutes. Check the SHA-256 of each downloaded file.",
        query=queries.DownloadQuery,
    ),
    "ListModels": ApiRoute(
        "GET /models",
        "models",
        "Tasks that have versions, with those that are served and rolled out",
        {200: Reply("All of them", release_messages.ModelList)},
        STORED,
        scopes=RELEASERS,
    ),
    "StartPromotion": ApiRoute(
        "POST /models/{task}/promotions",
        "releases",
        "Deploy a version to the task's endpoint",
        {200: Reply("The promotion has started", release_messages.PromotionEntry)},
        ("worse_than_constant", *OF_DETECTOR),
        f"The endpoint stays available. To roll it back, promote an earlier version. {FOR_RELEASERS}",
        RELEASERS,
        body=release_messages.PromotionRequest,
        example={"version": 1},
    ),
    "GetPromotion": ApiRoute(
        "GET /models/{task}/promotions/{id}",
        "releases",
        "The state of a promotion",
        {200: Reply("The promotion", release_messages.PromotionEntry)},
        ("not_an_operator", "promotion_not_found", *STORED),
        FOR_RELEASERS,
        RELEASERS,
    ),
    "RollOutModel": ApiRoute(
        "POST /models/{task}/rollout",
        "releases",
        "Roll a version out to some or all devices",
        {200: Reply("The roll-out", RolloutDocument)},
        ("signing_disabled", "version_damaged", *OF_DETECTOR),
        FOR_RELEASERS,
        RELEASERS,
        body=release_messages.RolloutRequest,
        example={"version": 1, "percent": 10},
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
    ),
}

"""Routes for pictures: detections, and corrections with their review."""

from typing import Final

from edgetrain import keys, limits
from edgetrain.cdk.access import Access, Objects, Rows
from stacks.routes import (
    DATA,
    DETECT_MB,
    DETECTORS,
    FEEDBACK,
    LEDGER,
    MANIFESTS,
    MODELS,
    TASKS,
    RouteSpec,
)

INCOMING: Final = f"{keys.INCOMING_PREFIX}*"
FEEDBACK_ROWS: Final = (keys.ledger_feedback("*"),)

PICTURE_ROUTES: Final[dict[str, RouteSpec]] = {
    "DetectObjects": RouteSpec(
        variables=("ENDPOINTS", "PICTURES_BUCKET"),
        rate=limits.DETECTION_RATE,
        burst=limits.DETECTION_BURST,
        memory_mb=DETECT_MB,
        extras=("pictures",),
        endpoints="invokes",
    ),
    # The picture is copied from those that expire. Its classes are those of a version.
    "SendFeedback": RouteSpec(
        variables=(MODELS, DATA, LEDGER),
        access=Access(
            data=Objects(reads=(INCOMING, FEEDBACK), writes=(FEEDBACK,)),
            models=Objects(reads=(MANIFESTS, DETECTORS, TASKS)),
            ledger=(Rows(actions=("GetItem", "PutItem"), partitions=FEEDBACK_ROWS),),
        ),
        rate=limits.FEEDBACK_RATE,
        burst=limits.FEEDBACK_BURST,
        memory_mb=DETECT_MB,
        extras=("pictures",),
    ),
    "ListFeedback": RouteSpec(
        variables=(DATA, LEDGER),
        access=Access(ledger=(Rows(actions=("Query",), partitions=FEEDBACK_ROWS),)),
    ),
    "GetFeedback": RouteSpec(
        variables=(DATA, LEDGER),
        access=Access(
            data=Objects(reads=(FEEDBACK,), tells_missing=False),
            ledger=(Rows(actions=("GetItem",), partitions=FEEDBACK_ROWS),),
        ),
    ),
    "ReviewFeedback": RouteSpec(
        variables=(DATA, LEDGER),
        access=Access(ledger=(Rows(actions=("GetItem", "PutItem"), partitions=FEEDBACK_ROWS),)),
    ),
}

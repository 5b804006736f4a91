"""Routes for images: detections, and corrections with their review.

This module only declares the routes. The CDK stack deploys them, and `openapi.py` describes them; the handlers are the
other modules of this folder. *Feedback* is an image with corrected boxes, which is used for training once a reviewer
has accepted it.

The positional arguments of `ApiRoute` are: method and path, OpenAPI tag, summary, successful replies by status, error
codes, description, and the scopes of which a token needs one. `IMAGE`, `OBJECTS`, `FEEDBACK`, `OF_TASK` and
`OF_ENDPOINT` are groups of error codes, whereas `patterns` has patterns of S3 keys. `records` says what the record of
changes keeps of a call; with `CHANGES_NOTHING` and `NAMELESS` it keeps nothing.

A route's `Needs` has the names of its `variables`, which grant nothing, its IAM grants in `access`, and API Gateway's
`rate` and `burst`. Its `extras` are optional groups of libraries, here those for images.
"""

from typing import Annotated, Final

from pydantic import Field

from edgetrain import limits
from edgetrain.aws import key_patterns as patterns
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.server.api import messages, queries, samples
from edgetrain.server.api.routes.base import (
    CHANGES_NOTHING,
    CONTRIBUTORS,
    DATA,
    DETECT_MB,
    FEEDBACK,
    IMAGE,
    MODELS,
    NAMELESS,
    OBJECTS,
    OF_ENDPOINT,
    OF_TASK,
    STATE_TABLE,
    ApiRoute,
    Needs,
    Records,
    Reply,
)

#: The scopes of the reviewers' routes. They include `contribute`, because that is the scope of a person's token. The
#: functions then check whether the person is a reviewer (edgetrain/server/api/callers.py).
REVIEWERS: Final = ("contribute", "review", "admin")
FOR_REVIEWERS: Final = (
    "For reviewers: people of the group `reviewers`, and machine users with the scope `review` or `admin`."
)

#: The state table's partitions with the feedback of any task. The store of these rows is always built with DataBucket's
#: name, so even a function that reads only rows has the variable `DATA`.
FEEDBACK_ROWS: Final = (row_keys.dynamo_feedback("*"),)


ROUTES: Final[dict[str, ApiRoute]] = {
    "DetectObjects": ApiRoute(
        "POST /detections",
        "detections",
        "Detect objects in an image",
        {
            200: Reply(
                "The detections, sorted by score from high to low. The list may be empty",
                # The body is a list with exactly one element, which has the image's detections.
                Annotated[list[messages.Prediction], Field(min_length=1, max_length=1)],
                {
                    "X-Picture-Id": "Id of the stored image; absent if images are not stored",
                    "X-Model-Version": "The model version of the endpoint",
                },
                samples.PREDICTION,
            )
        },
        (
            *IMAGE,
            "name_invalid",
            "unsupported_media_type",
            "not_a_detector",
            *OF_ENDPOINT,
            *OF_TASK,
        ),
        f"JPEG or PNG by content, at most {limits.IMAGE_BYTES} bytes and {limits.IMAGE_SIDE} pixels a side. "
        "EXIF's orientation is respected: coordinates are those of the upright image. "
        "The image is stored for a day under the id in `X-Picture-Id`, unless the deployment does not store images.",
        query=queries.DetectionQuery,
        body=messages.DetectionRequest,
        example={"name": "sample.jpg", "file": f"data:image/jpeg;base64,{samples.IMAGE}"},
        files=("image/jpeg", "image/png"),
        records=CHANGES_NOTHING,
        needs=Needs(
            function="Predictions",
            variables=("ENDPOINTS", "SHARED_ENDPOINT", "PICTURES_BUCKET"),
            # It stores the images that callers send, and cannot read them again.
            access=Access(data=Objects(writes=(patterns.INCOMING,))),
            rate=limits.DETECTION_RATE,
            burst=limits.DETECTION_BURST,
            memory_mb=DETECT_MB,
            extras=("pictures",),
            invokes_endpoints=True,
        ),
    ),
    "SendFeedback": ApiRoute(
        "POST /feedback",
        "feedback",
        "Send an image with corrected boxes",
        {200: Reply("The feedback is stored", messages.FeedbackReceipt)},
        ("sent_picture_not_found", *FEEDBACK),
        "Refer to the image by the `X-Picture-Id` of a response, or send it as `file`. "
        "It is stored without its metadata. A reviewer accepts it for training, or rejects it, which deletes it.",
        CONTRIBUTORS,
        body=messages.FeedbackRequest,
        example=samples.CORRECTION,
        # Feedback is stored without its sender's name, so the call is not recorded.
        records=NAMELESS,
        needs=Needs(
            function="Feedback",
            variables=(MODELS, DATA, STATE_TABLE),
            # An image that is named by its id is copied from the incoming ones, which expire. The version's files in
            # ModelsBucket have the classes that the boxes may have.
            access=Access(
                data=Objects(reads=(patterns.INCOMING, patterns.FEEDBACK), writes=(patterns.FEEDBACK,)),
                models=Objects(reads=(patterns.MANIFESTS, patterns.DETECTORS, patterns.VERSION_SPECS)),
                state_table=(Rows(actions=("GetItem", "PutItem"), partitions=FEEDBACK_ROWS),),
            ),
            rate=limits.FEEDBACK_RATE,
            burst=limits.FEEDBACK_BURST,
            memory_mb=DETECT_MB,
            extras=("pictures",),
        ),
    ),
    "ListFeedback": ApiRoute(
        "GET /feedback/{task}",
        "feedback",
        "List pending or reviewed feedback",
        {200: Reply("One page", messages.FeedbackList)},
        ("not_a_reviewer", *OF_TASK),
        FOR_REVIEWERS,
        REVIEWERS,
        query=queries.FeedbackQuery,
        needs=Needs(
            function="Feedback",
            variables=(DATA, STATE_TABLE),
            access=Access(state_table=(Rows(actions=("Query",), partitions=FEEDBACK_ROWS),)),
        ),
    ),
    "GetFeedback": ApiRoute(
        "GET /feedback/{task}/{id}",
        "feedback",
        "One piece of feedback with a URL for its image",
        {200: Reply("The boxes and the URL of the image", messages.FeedbackShown)},
        ("feedback_not_found", "not_a_reviewer", *OF_TASK),
        f"{FOR_REVIEWERS} The image of rejected feedback is deleted, so its URL leads nowhere.",
        REVIEWERS,
        needs=Needs(
            function="Feedback",
            variables=(DATA, STATE_TABLE),
            access=Access(
                # `tells_missing=False` omits the right to list keys, which only turns a 403 into a 404.
                data=Objects(reads=(patterns.FEEDBACK,), tells_missing=False),
                state_table=(Rows(actions=("GetItem",), partitions=FEEDBACK_ROWS),),
            ),
        ),
    ),
    "ReviewFeedback": ApiRoute(
        "POST /feedback/{task}/{id}/review",
        "feedback",
        "Accept or reject feedback; the decision is final",
        {200: Reply("The feedback is reviewed", messages.FeedbackReceipt)},
        ("decision_invalid", *OBJECTS, "feedback_not_found", "already_reviewed", "not_a_reviewer", *OF_TASK),
        FOR_REVIEWERS,
        REVIEWERS,
        body=messages.ReviewRequest,
        example={"decision": "accept"},
        records=Records(body=("decision",)),
        is_repeatable=True,
        needs=Needs(
            function="Feedback",
            variables=(DATA, STATE_TABLE),
            access=Access(
                data=Objects(lists_versions=(patterns.FEEDBACK,), deletes_versions=(patterns.FEEDBACK,)),
                state_table=(Rows(actions=("GetItem", "PutItem"), partitions=FEEDBACK_ROWS),),
            ),
        ),
    ),
}

"""Every error code of the API with its status and meaning. OpenAPI and docs/reference/http.md show the same table.

A route refuses a request by raising `RequestRefused` with one of these codes, by which programs tell errors apart.
`deployment/handlers/route_entry.py` then answers with `status_of` that code, so a new code has to be added here.
`openapi_errors.py` publishes the sentences. A response has its own message, which may be more specific.
"""

import re
from dataclasses import dataclass
from typing import Final

from edgetrain import errors

BAD_REQUEST: Final = 400
FORBIDDEN: Final = 403
NOT_FOUND: Final = 404
CONFLICT: Final = 409
TOO_LARGE: Final = 413
UNSUPPORTED: Final = 415
UNAVAILABLE: Final = 503


@dataclass(frozen=True)
class Meaning:
    """An HTTP status, and a sentence for readers of the reference."""

    status: int
    about: str


def code_of_update(error: str) -> str:
    """Return the API's code for the name of an update's error class: `UpdateNotFinite` gives `update_not_finite`."""
    # Insert an underscore wherever a capital letter follows a small one.
    return re.sub(r"(?<=[a-z])(?=[A-Z])", "_", error).lower()


#: The errors for which an uploaded update is refused. Each uses up the client's ticket, and gets an entry in `CODES`
#: whose sentence is the docstring of its class.
UPDATES: Final = (
    errors.UpdateMalformed,
    errors.UpdateTruncated,
    errors.UpdateNamesDiffer,
    errors.UpdateShapeDiffers,
    errors.UpdateDtypeDiffers,
    errors.UpdateNotFinite,
    errors.UpdateOutOfBounds,
    errors.UpdateNormExceeded,
    errors.UpdateForAnotherRound,
    errors.UpdateSeedUnreadable,
    errors.WrongNumExamples,
)
CODES: Final[dict[str, Meaning]] = {
    "body_invalid": Meaning(BAD_REQUEST, "The body is not a JSON object with the expected fields."),
    "file_missing": Meaning(
        BAD_REQUEST, "The JSON body has no `file` (nor a `picture`, if the route accepts one instead)."
    ),
    "file_invalid": Meaning(BAD_REQUEST, "`file` is neither base64 nor a data URL with base64."),
    "name_invalid": Meaning(BAD_REQUEST, "`name` is not text of at most 255 characters."),
    "parameter_invalid": Meaning(BAD_REQUEST, "A query parameter is unknown, given twice, or has an invalid value."),
    "version_invalid": Meaning(BAD_REQUEST, "The version is not a whole number of 1 or more."),
    "picture_empty": Meaning(BAD_REQUEST, "The image is empty."),
    "picture_damaged": Meaning(BAD_REQUEST, "The image cannot be decoded completely."),
    "input_invalid": Meaning(
        BAD_REQUEST, "The input does not fit the model. The message names the row, the column and what is expected."
    ),
    "objects_invalid": Meaning(
        BAD_REQUEST, "`objects` is not a list of at most 200 rows [class, xmin, ymin, xmax, ymax]."
    ),
    "class_invalid": Meaning(BAD_REQUEST, "An object's class is not an index into the labels of the version."),
    "box_invalid": Meaning(BAD_REQUEST, "An object's box is not inside the image, or has no area."),
    "decision_invalid": Meaning(BAD_REQUEST, "`decision` is neither accept nor reject."),
    "not_a_reviewer": Meaning(FORBIDDEN, "The caller is not a reviewer (`edgetrain users reviewer NAME`)."),
    "task_not_found": Meaning(NOT_FOUND, "The task does not exist, or has no published or no live version."),
    "version_not_found": Meaning(NOT_FOUND, "The task does not have this version."),
    "file_not_found": Meaning(NOT_FOUND, "The version does not have this file, or has no labels."),
    "enrolment_refused": Meaning(
        FORBIDDEN,
        "The code is unknown, used, cancelled or expired, the key is revoked, or a site cannot be woken.",
    ),
    "not_a_device": Meaning(FORBIDDEN, "The route is for devices, and the caller is a site."),
    "version_closed": Meaning(FORBIDDEN, "Only operators may download this version, until one opens it."),
    "not_a_site": Meaning(FORBIDDEN, "The route is for sites, and the caller is a device."),
    "not_rolled_out": Meaning(NOT_FOUND, "No version of the task has been rolled out to this device yet."),
    "upgrade_needed": Meaning(
        CONFLICT, "The report is stored, but the device needs a later Edgetrain, or ONNX Runtime, for its version."
    ),
    "token_for_reading": Meaning(
        FORBIDDEN, "The device's token is only valid for reading; each change requires a new token."
    ),
    "token_used": Meaning(CONFLICT, "The token was already used for a change; each change requires a new token."),
    "sent_picture_not_found": Meaning(
        NOT_FOUND, "There is no stored image with this id, or it has expired: send the file."
    ),
    "prediction_file_not_found": Meaning(
        NOT_FOUND, "The caller has sent no whole file with this id, or it was deleted."
    ),
    "version_changed": Meaning(CONFLICT, "Another version went live while the file was being answered."),
    "feedback_not_found": Meaning(NOT_FOUND, "The task has no feedback with this id."),
    "run_not_found": Meaning(NOT_FOUND, "There is no run with this id."),
    "not_an_admin": Meaning(FORBIDDEN, "The caller is not an administrator (`edgetrain users admin NAME`)."),
    "not_an_operator": Meaning(FORBIDDEN, "The caller is not an operator (`edgetrain users operator NAME`)."),
    "not_a_detector": Meaning(
        CONFLICT, "The task is not a detector, or the version has no model that could be run there."
    ),
    "worse_than_live": Meaning(CONFLICT, "The version is worse than the one in use, and `force` is not set."),
    "worse_than_constant": Meaning(CONFLICT, "The detector does not beat a constant box, and `force` is not set."),
    "promotion_not_found": Meaning(NOT_FOUND, "The task has no promotion with this id."),
    "counts_not_shared": Meaning(CONFLICT, "The stages demand counts, and none of the task's devices has shared any."),
    "version_damaged": Meaning(CONFLICT, "A file of the version, or its signature, does not match its manifest."),
    "signing_disabled": Meaning(
        FORBIDDEN, "The deployment does not let the API sign roll-outs (`-c api_rollouts=no`)."
    ),
    "nothing_to_roll_back": Meaning(CONFLICT, "The task's roll-out has no previous version."),
    "rollout_changed": Meaning(CONFLICT, "The task's roll-out does not have this `sequence`."),
    "changed_meanwhile": Meaning(CONFLICT, "The subject is no longer as in `seen`. The message says what it is now."),
    "key_reused": Meaning(CONFLICT, "The caller has used this `Idempotency-Key` for another request."),
    "outcome_unknown": Meaning(
        CONFLICT, "The first request with this `Idempotency-Key` was interrupted, and may have made its change."
    ),
    "in_progress": Meaning(UNAVAILABLE, "The first request with this `Idempotency-Key` is still in progress."),
    "schedule_invalid": Meaning(BAD_REQUEST, "A time or a budget is invalid, or the schedule's runs would be refused."),
    "schedule_not_found": Meaning(NOT_FOUND, "The task has no such schedule."),
    "device_not_found": Meaning(NOT_FOUND, "There is no device with this id."),
    "site_not_found": Meaning(NOT_FOUND, "No site with this name has joined."),
    "name_taken": Meaning(CONFLICT, "Another device or site has this name."),
    "not_confirmed": Meaning(BAD_REQUEST, "`confirm` is not the name of the device, fleet or site."),
    "revoked": Meaning(CONFLICT, "The key was revoked."),
    "run_input_invalid": Meaning(
        BAD_REQUEST, "A field of the run's input is unknown, missing, or has an invalid value."
    ),
    "run_input_differs": Meaning(CONFLICT, "The run exists and has a different input."),
    "already_reviewed": Meaning(
        CONFLICT, "The feedback was already reviewed with a different decision, which is final."
    ),
    "client_set_aside": Meaning(
        FORBIDDEN,
        "The client is suspended, by an operator or after too many refused updates in a row (`edgetrain devices "
        "restore CLIENT`).",
    ),
    "too_many_browsers": Meaning(FORBIDDEN, "Too many new browsers have joined with this account today."),
    "ticket_of_another": Meaning(FORBIDDEN, "The ticket belongs to another client."),
    "ticket_unknown": Meaning(NOT_FOUND, "The ticket is unknown in this round."),
    "ticket_used": Meaning(CONFLICT, "The ticket was already used for another update."),
    "update_late": Meaning(CONFLICT, "The round has enough updates, is past its deadline, or has ended."),
    **{code_of_update(error.__name__): Meaning(BAD_REQUEST, error.__doc__ or "") for error in UPDATES},
    "update_too_large": Meaning(TOO_LARGE, "The update is larger than possible for this model."),
    "input_too_large": Meaning(
        TOO_LARGE, "The body has more than 4 MB, too many instances, or too large an image; or a file is too large."
    ),
    "picture_too_large": Meaning(TOO_LARGE, "The image is larger than 4.5 MB."),
    "picture_dimensions": Meaning(TOO_LARGE, "The image has more than 4096 pixels on a side."),
    "picture_type": Meaning(
        UNSUPPORTED, "The content is neither a JPEG nor a PNG image, regardless of its name and type."
    ),
    "input_type": Meaning(UNSUPPORTED, "The route or the model does not take this type of input."),
    "unsupported_media_type": Meaning(UNSUPPORTED, "The route does not accept this content type."),
    "endpoint_busy": Meaning(UNAVAILABLE, "The endpoint is overloaded or still starting."),
    "endpoint_failed": Meaning(UNAVAILABLE, "The endpoint returned an error."),
    "endpoint_unavailable": Meaning(UNAVAILABLE, "The endpoint does not respond."),
    "storage_unavailable": Meaning(
        UNAVAILABLE, "A bucket or the table is unavailable, or the stored data are being migrated."
    ),
    "too_slow": Meaning(UNAVAILABLE, "The request was not completed within 25 seconds."),
}


def status_of(code: str) -> int:
    """Return the HTTP status of a code. An unknown code raises KeyError."""
    return CODES[code].status

"""Connect to a deployment's feedback, and read the boxes with which a reviewer corrects it.

*Feedback* is an image with its objects that a person or a device has sent for a detector. A *reviewer* accepts or
rejects it, and may replace its boxes. `sdk/feedback/public.py` calls these functions for `Deployment.feedback`. They
reach the state table and DataBucket directly, with the caller's AWS permissions, and not through the API.

A box's coordinates are fractions of the image's width and height. `labels` are the names of the detector's classes.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import read_outputs, require
from edgetrain.common.text.json_reading import read_json
from edgetrain.contracts import ObjectRow
from edgetrain.errors import ObjectsInvalid
from edgetrain.inputs.classes import Classes
from edgetrain.models.detection.corrections import ROW, checked_objects
from edgetrain.server.state.central.feedback import FeedbackStore
from edgetrain.storage.s3 import S3ObjectStore


def connect_feedback(connection: Connection) -> FeedbackStore:
    """Connect to the feedback store of a deployment.

    Raises:
        CloudNotRunning: the endpoint does not respond.
        NotDeployed: the storage stack is not deployed.
    """
    # The outputs of all the deployment's stacks, in one mapping. `LedgerTable` is the state table.
    flat = read_outputs(connection)
    # The words "the storage is" become part of the error's message.
    require(flat, ("DataBucket", "LedgerTable"), "the storage is", connection)
    data = S3ObjectStore(connection.client("s3"), flat["DataBucket"])
    return FeedbackStore(connection.client("dynamodb"), flat["LedgerTable"], data)


def read_boxes(file: Path, labels: Sequence[str]) -> tuple[ObjectRow, ...]:
    """Read rows `[class, xmin, ymin, xmax, ymax]` from a JSON file. A class is an index into `labels`, or a label.

    Raises:
        DataFileInvalid: the file cannot be read, or is not JSON.
        ObjectsInvalid: a row is invalid.
    """
    document = read_json(file, f"a list of rows {ROW}")
    try:
        return parse_boxes(document, labels)
    except ObjectsInvalid as error:
        raise ObjectsInvalid(f"{file}: {error}", code=error.code) from error


def parse_boxes(boxes: Any, labels: Sequence[str]) -> tuple[ObjectRow, ...]:
    """Check rows `[class, xmin, ymin, xmax, ymax]`, given as lists, tuples or an array.

    A class is an index into `labels`, or a label.

    Raises:
        ObjectsInvalid: a row is invalid.
    """
    rows = _plain(boxes)
    # Whatever is not a list of rows is passed on as it is, so that `checked_objects` refuses it with its own message.
    return checked_objects(
        [_with_index(row, Classes(labels)) for row in rows] if isinstance(rows, list) else rows, labels
    )


def _plain(value: Any) -> Any:
    """Convert tuples and arrays to lists, and NumPy's numbers to Python's, so that the value is like parsed JSON."""
    if isinstance(value, list | tuple):
        return [_plain(item) for item in value]
    return value.tolist() if hasattr(value, "tolist") else value


def _with_index(row: Any, classes: Classes) -> Any:
    """Return a row with the class's index in place of its name. A row without a name is returned unchanged."""
    if not isinstance(row, list) or not row or not isinstance(row[0], str):
        return row
    number = classes.number_of(row[0])
    if number is None:
        raise ObjectsInvalid(f"{row[0]!r} is not a label: expected {classes.expected()}", code="class_invalid")
    return [number, *row[1:]]

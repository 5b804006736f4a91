"""Read a Distributed Map's items from S3: JSON, JSON lines, CSV, or the objects of a bucket.

This is the `ItemReader` of the embedded cloud's Step Functions. `reading_items.py` parses its definition, and
`map_run.py` calls `read_items` once for each map run.

A `Step` is one visit of a state, and `step.run` is its execution. `step.run.around` has what all executions share, such
as `integrations`, through which S3 is called with the state machine's role.
"""

import csv
import io
from collections.abc import Callable
from datetime import datetime
from typing import Any, Final

from localcloud.stepfunctions import definition
from localcloud.stepfunctions.documents import from_text, to_text
from localcloud.stepfunctions.failures import ITEM_READER_FAILED, StateFailed
from localcloud.stepfunctions.ports import Integrations, MachineRole, ServiceError
from localcloud.stepfunctions.steps import Step

#: The values of the field `CSVDelimiter` -> their characters.
DELIMITERS: Final = {"COMMA": ",", "PIPE": "|", "SEMICOLON": ";", "SPACE": " ", "TAB": "\t"}


async def read_items(step: Step[Any], reader: definition.ItemReader, data: Any) -> list[Any]:
    """Return the items of a map's reader. `data` is the state's input after InputPath.

    Raises:
        StateFailed: States.ItemReaderFailed.
    """
    # The reader's Parameters with their paths resolved: `Bucket` and `Key` of a file, or the parameters for listing a
    # bucket.
    place = reader.parameters.fill(data, step.context)
    if not all(isinstance(part, str) for part in place.values()):
        raise StateFailed(ITEM_READER_FAILED, f"{' and '.join(place)} must be strings, but they are {to_text(place)}")
    # `most` is MaxItems, or the number at MaxItemsPath. 0 means no limit.
    most = step.whole("MaxItemsPath", reader.most, data) or 0
    if most < 0:
        raise StateFailed(ITEM_READER_FAILED, "field MaxItems must be positive")
    role = step.run.row.role
    integrations = step.run.around.integrations
    items: list[Any]
    if reader.kind == "OBJECTS":
        items = await _called(step, place, lambda: _listed(integrations, place, most, role))
    else:
        bucket = place["Bucket"]
        key = place["Key"]
        body = await _called(step, place, lambda: integrations.get_object(bucket, key, role=role))
        items = _parsed(reader, f"s3://{bucket}/{key}", body)
    return items[:most] if most else items


async def _called(step: Step[Any], place: dict[str, str], call: Callable[[], Any]) -> Any:
    """Run a call to S3 in a worker thread, because it would block the loop that all executions share.

    Its error becomes States.ItemReaderFailed, with the `place` in the cause.
    """
    around = step.run.around
    future = await around.calls.start(call)
    await around.wait(future, None)
    try:
        return future.result()
    except ServiceError as error:
        where = ", ".join(f"{name}: {value}" for name, value in place.items())
        raise StateFailed(
            ITEM_READER_FAILED,
            f"{error.message} (Service: S3, Status Code: {error.status_code}, Error Code: {error.code}, {where})",
        ) from error


def _listed(integrations: Integrations, location: dict[str, str], most: int, role: MachineRole) -> list[Any]:
    """List objects with S3's metadata, sorted by key, until there are `most` (0: all)."""
    items: list[Any] = []
    request = dict(location)
    while True:
        page = integrations.call("s3", "listObjectsV2", request, role=role)
        items += map(_object, page.get("Contents", []))
        if not page.get("IsTruncated") or (most and len(items) >= most):
            return items
        request["ContinuationToken"] = page["NextContinuationToken"]


def _object(listed: dict[str, Any]) -> dict[str, Any]:
    """Convert an entry of ListObjectsV2 to the item that Step Functions gives for it."""
    modified = listed.get("LastModified")
    return {
        "Etag": listed.get("ETag"),
        "Key": listed["Key"],
        "LastModified": int(modified.timestamp()) if isinstance(modified, datetime) else modified,
        "Size": listed.get("Size"),
        "StorageClass": listed.get("StorageClass", "STANDARD"),
    }


def _parsed(reader: definition.ItemReader, where: str, body: bytes) -> list[Any]:
    """Return the items in a file of the reader's kind: JSON, JSONL or CSV. `where` names the file in errors."""
    try:
        if reader.kind == "JSON":
            items = from_text(body)
        elif reader.kind == "JSONL":
            items = [from_text(line) for line in body.splitlines() if line.strip()]
        else:
            # This encoding drops a byte order mark, which would otherwise become part of the first header.
            items = _rows(reader, body.decode("utf-8-sig"))
    except (ValueError, csv.Error) as error:
        raise StateFailed(ITEM_READER_FAILED, f"{where} is not valid {reader.kind}: {error}") from error
    if not isinstance(items, list):
        raise StateFailed(ITEM_READER_FAILED, "Attempting to map over non-iterable node.")
    return items


def _rows(reader: definition.ItemReader, text: str) -> list[Any]:
    """Convert each row of a CSV file to an object. Missing cells are empty, and extra ones are dropped.

    The names are the reader's `headers`, or else the first row. Empty lines are skipped.
    """
    rows = [
        row
        for row in csv.reader(io.StringIO(text, newline=""), delimiter=DELIMITERS[reader.delimiter], strict=True)
        if row
    ]
    if reader.headers is not None:
        headers = list(reader.headers)
    else:
        headers = rows.pop(0) if rows else []
    return [{name: row[index] if index < len(row) else "" for index, name in enumerate(headers)} for row in rows]

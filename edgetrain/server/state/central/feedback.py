"""Store feedback: images with proposed or corrected boxes, from which a detector can be trained again.

People and devices send it, and it is pending until a reviewer accepts or rejects it. Its rows are in the state table,
and its images in DataBucket. Rejected feedback keeps its row, so that it is not reviewed again, but not its image.

Each task's feedback is one partition of the table, with the feedback's id as the sort key (`SK`). An item has the whole
row as JSON in the attribute `BODY`, and a copy of its status in `STATUS`. The `objects` of a row are its boxes.
"""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Protocol

from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.contracts import Decision, Feedback, FeedbackStatus, ObjectRow
from edgetrain.errors import FeedbackNotFound, FeedbackReviewed, ObjectNotFound
from edgetrain.storage.base import ObjectStore, read_verified
from edgetrain.storage.failures import translated
from edgetrain.storage.rows import ABSENT, BODY, TableRows, row_key

if TYPE_CHECKING:
    from mypy_boto3_dynamodb import DynamoDBClient

#: The attribute with a row's status, which queries can filter by.
STATUS: Final = "status"
#: Media type -> file extension of the image's key.
EXTENSIONS: Final = {"image/jpeg": "jpg", "image/png": "png"}
#: The most requests to DynamoDB for one page. Each reads at most 1 MB of rows, from which other statuses are filtered
#: out, so a rare status could otherwise take very long.
READS: Final = 5


class ImageBucket(ObjectStore, Protocol):
    """DataBucket with presigned URLs for its images."""

    def presigned(self, key: str, *, seconds: int) -> str:
        """Return a URL from which anyone may read the object for `seconds`."""
        ...


@dataclass(frozen=True)
class Page:
    """Some rows, by id. There may be fewer than were requested.

    The next page begins after the id `after`, which is None on the last page.
    """

    rows: tuple[Feedback, ...]
    after: str | None


class FeedbackStore:
    """The feedback of all tasks.

    Reads are strongly consistent. Each method raises `TransientError` if a retry may succeed.
    """

    def __init__(self, client: "DynamoDBClient", table: str, data: ImageBucket) -> None:
        self._client = client
        self._table = table
        self._data = data
        self._rows = TableRows(client, table)

    # --- images

    def incoming(self, image_id: str) -> bytes:
        """Return an image that was sent for detection. Such images are kept for one day.

        Raises:
            ObjectNotFound: it does not exist, or was deleted.
        """
        # The id does not show the image's type, so each extension is tried.
        for extension in EXTENSIONS.values():
            try:
                return self._data.get(keys.incoming_image(image_id, extension))
            except ObjectNotFound:
                continue
        raise ObjectNotFound(f"no image {image_id} is stored")

    def image(self, feedback: Feedback) -> bytes:
        """Return the image's bytes.

        Raises:
            FeedbackNotFound: the feedback was rejected.
            ObjectNotFound: it was deleted.
            DataInvalid: it differs from the one that was sent.
        """
        if feedback.status == "REJECTED":
            raise FeedbackNotFound(f"feedback {feedback.id} was rejected, so its image is deleted")
        return read_verified(self._data, feedback.picture_key, feedback.sha256)

    def image_address(self, feedback: Feedback, *, seconds: int) -> str:
        """Return a URL from which anyone may read the image for `seconds`."""
        return self._data.presigned(feedback.picture_key, seconds=seconds)

    # --- rows

    def add(self, feedback: Feedback, image: bytes, *, media_type: str) -> Feedback:
        """Store the image, then the row, unless the id has a row already. Return the stored row."""
        # This keeps the image of rejected feedback from being stored again.
        with suppress(FeedbackNotFound):
            return self.get(feedback.task, feedback.id)
        self._data.put_once(feedback.picture_key, image, content_type=media_type)
        # `ABSENT` is the condition that no item has this key.
        if self._put(feedback, ConditionExpression=ABSENT):
            return feedback
        return self.get(feedback.task, feedback.id)

    def get(self, task: str, feedback_id: str) -> Feedback:
        """Return one row.

        Raises:
            FeedbackNotFound: there is none.
        """
        row = self._rows.get(row_keys.dynamo_feedback(task), feedback_id, Feedback)
        if row is None:
            raise FeedbackNotFound(f"there is no feedback {feedback_id!r} of task {task}")
        return row

    def review(
        self,
        task: str,
        feedback_id: str,
        status: Decision,
        *,
        objects: tuple[ObjectRow, ...] | None = None,
        reviewed_at: str,
    ) -> Feedback:
        """Store a decision, which is final; `objects` replace those that were sent.

        A rejection deletes the image. Repeating the same decision completes that, and returns the stored row.

        Raises:
            FeedbackNotFound: there is none with this id.
            FeedbackReviewed: another decision was stored before.
        """
        row = self.get(task, feedback_id)
        wanted = {"status": status, "objects": row.objects if objects is None else objects}
        if row.status == "PENDING":
            # Validated like a new row, because `model_copy` checks nothing.
            decided = Feedback.model_validate({**row.model_dump(), **wanted, "reviewed_at": reviewed_at})
            pending: Any = {
                "ConditionExpression": "#status = :pending",
                "ExpressionAttributeNames": {"#status": STATUS},
                "ExpressionAttributeValues": {":pending": {"S": "PENDING"}},
            }
            # If another decision was stored meanwhile, it is accepted below if it is the same.
            row = decided if self._put(decided, **pending) else self.get(task, feedback_id)
        if (row.status, row.objects) != (wanted["status"], wanted["objects"]):
            raise FeedbackReviewed(
                f"feedback {feedback_id} was {row.status.lower()} at {row.reviewed_at}: the decision is final"
            )
        if status == "REJECTED":
            self._data.delete(list(self._data.versions(row.picture_key)))
        return row

    def delete(self, task: str, feedback_id: str) -> Feedback:
        """Delete the image with all its S3 versions, then the row, and return that.

        Raises:
            FeedbackNotFound: there is none with this id.
        """
        row = self.get(task, feedback_id)
        self._data.delete(list(self._data.versions(row.picture_key)))
        self._rows.delete(row_keys.dynamo_feedback(task), feedback_id)
        return row

    def page(self, task: str, status: FeedbackStatus | None, *, length: int, after: str | None = None) -> Page:
        """Return at most `length` rows with a status (None: any) after the id `after`."""
        rows: list[Feedback] = []
        for _ in range(READS):
            some, after = self._read(task, status, length - len(rows), after)
            rows += some
            if after is None or len(rows) == length:
                break
        return Page(tuple(rows), after)

    def rows(self, task: str, status: FeedbackStatus | None = None) -> Iterator[Feedback]:
        """Yield all rows with a status (None: any), by id."""
        after: str | None = None
        while True:
            some, after = self._read(task, status, None, after)
            yield from some
            if after is None:
                return

    def accepted(self, task: str) -> Iterator[Feedback]:
        """Yield the accepted feedback.

        An image that was corrected and accepted twice appears twice, with the same `sha256`.
        """
        return self.rows(task, "ACCEPTED")

    def list_sent_by(self, task: str, device: str) -> list[Feedback]:
        """Return the feedback that a device has sent."""
        return [row for row in self.rows(task) if row.device == device]

    def erase(self, task: str, device: str) -> int:
        """Delete the feedback that a device has sent, and return how much that was."""
        return len([self.delete(task, row.id) for row in self.list_sent_by(task, device)])

    # --- DynamoDB

    def _put(self, feedback: Feedback, **condition: Any) -> bool:
        """Write a row if the condition is met, and return whether it was written."""
        beside = {STATUS: {"S": feedback.status}}
        return self._rows.write(row_keys.dynamo_feedback(feedback.task), feedback.id, feedback, beside, **condition)

    def _read(
        self, task: str, status: FeedbackStatus | None, most: int | None, after: str | None
    ) -> tuple[list[Feedback], str | None]:
        """Send one query. Return at `most` this many rows, and the id after which to continue, or None at the end."""
        partition = row_keys.dynamo_feedback(task)
        request: dict[str, Any] = {
            "KeyConditionExpression": "PK = :pk",
            "ExpressionAttributeValues": {":pk": {"S": partition}},
        }
        if status is not None:
            request["FilterExpression"] = "#status = :status"
            request["ExpressionAttributeNames"] = {"#status": STATUS}
            request["ExpressionAttributeValues"][":status"] = {"S": status}
        if after is not None:
            request["ExclusiveStartKey"] = row_key(partition, after)
        # The query has no `Limit`, which DynamoDB would apply before the filter. `translated` converts boto3's errors.
        with translated(f"feedback of {task}"):
            reply = self._client.query(TableName=self._table, ConsistentRead=True, **request)
        rows = [Feedback.model_validate_json(item[BODY]["S"]) for item in reply["Items"]]
        if most is not None and len(rows) > most:
            # The reply has more rows than wanted, so the next request continues after the last one that is returned.
            return rows[:most], rows[most - 1].id
        last = reply.get("LastEvaluatedKey")
        return rows, None if last is None else last["SK"]["S"]

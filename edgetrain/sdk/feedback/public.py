"""`Deployment.feedback`: corrected images, and their review.

The methods import what they need when they are called, so that creating a `Deployment` does not load those modules.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal

from edgetrain.arguments.calls import word_for_python
from edgetrain.cloud.session import Session, format_task_argument
from edgetrain.common.text.paths import from_home
from edgetrain.errors import FeedbackNotFound, UsageError

if TYPE_CHECKING:
    from edgetrain.contracts import Decision, FeedbackStatus, ObjectRow
    from edgetrain.contracts import Feedback as FeedbackRow
    from edgetrain.documents.feedback import FeedbackDocument
    from edgetrain.server.state.central.feedback import FeedbackStore

#: The argument `status` -> the status in the state table.
STATUSES: "Final[dict[str, FeedbackStatus | None]]" = {
    "pending": "PENDING",
    "accepted": "ACCEPTED",
    "rejected": "REJECTED",
    "all": None,
}


@dataclass(frozen=True)
class CorrectedImage:
    """An image with its corrections. `edgetrain.draw(shown.image, shown.feedback.objects)` draws them.

    Attributes:
        feedback: Its status, its sender and its `objects`.
        labels: The classes that an object can have.
        image: The JPEG or PNG file, without its metadata.
    """

    feedback: "FeedbackDocument"
    labels: tuple[str, ...]
    image: bytes = field(repr=False)


@word_for_python()
class Feedback:
    """Images whose detections people or devices have corrected (docs/central.md#feedback).

    `Deployment.train` uses the accepted ones. A method that gets an unknown id raises `FeedbackNotFound`.
    """

    def __init__(self, session: Session) -> None:
        """Create `Deployment.feedback`. Programs use that attribute, and do not call this.

        Args:
            session: The connection to the deployment.
        """
        self._session = session

    def list(
        self, task: str | Path | None = None, *, status: Literal["pending", "accepted", "rejected", "all"] = "pending"
    ) -> "Sequence[FeedbackDocument]":
        """Return the feedback with this status, oldest first.

        Args:
            task: The name or file of the task whose detections were corrected. By default, all tasks.
            status: `pending`, `accepted`, `rejected`, or `all`.
        """
        from edgetrain.documents.feedback import FeedbackDocument

        if status not in STATUSES:
            raise UsageError(f"status is {status!r}: expected one of {', '.join(STATUSES)}")
        rows = (row for name in self._list_tasks(task) for row in self._store.rows(name, STATUSES[status]))
        return tuple(map(FeedbackDocument.of, sorted(rows, key=lambda row: (row.created_at, row.id))))

    def show(self, feedback_id: str, task: str | Path | None = None) -> CorrectedImage:
        """Return one feedback with its image. Rejected feedback has none, and raises `FeedbackNotFound`.

        Args:
            feedback_id: Its `id`, as `list` returns it.
            task: The task's name or file. By default, the id is looked up in all tasks.
        """
        from edgetrain.documents.feedback import FeedbackDocument

        row = self._find(feedback_id, task)
        return CorrectedImage(FeedbackDocument.of(row), row.labels, self._store.image(row))

    def accept(
        self,
        feedback_id: str,
        task: str | Path | None = None,
        *,
        boxes: Sequence[Sequence[Any]] | str | Path | None = None,
    ) -> "FeedbackDocument":
        """Accept feedback for the next training. A decision is final; repeating it has no effect.

        Args:
            feedback_id: Its `id`.
            task: The task's name or file. By default, the id is looked up in all tasks.
            boxes: The boxes to train on instead: rows `[class or label, xmin, ymin, xmax, ymax]`,
                or a JSON file with them. Edges are fractions of the upright image's width and height.

        Raises:
            FeedbackReviewed: Another decision was made before.
            ObjectsInvalid: A box is invalid.
        """
        from edgetrain.operating.feedback import parse_boxes, read_boxes

        row = self._find(feedback_id, task)
        objects = None
        if boxes is not None:
            # A box may name its class, so the classes that were stored with the feedback are needed.
            labels = row.labels
            objects = (
                read_boxes(from_home(boxes), labels) if isinstance(boxes, str | Path) else parse_boxes(boxes, labels)
            )
        return self._review(row.task, feedback_id, "ACCEPTED", objects)

    def reject(self, feedback_id: str, task: str | Path | None = None) -> "FeedbackDocument":
        """Reject feedback, so that no training uses it. This deletes its image, and cannot be undone.

        Args:
            feedback_id: Its `id`.
            task: The task's name or file. By default, the id is looked up in all tasks.

        Raises:
            FeedbackReviewed: It was accepted before.
        """
        return self._review(self._find(feedback_id, task).task, feedback_id, "REJECTED", None)

    def delete(self, feedback_id: str, task: str | Path | None = None) -> "FeedbackDocument":
        """Delete feedback with all S3 versions of its image, and return what it was. This cannot be undone.

        A data set that a training has made from it keeps its own copy until it is pruned.

        Args:
            feedback_id: Its `id`.
            task: The task's name or file. By default, the id is looked up in all tasks.

        Raises:
            FeedbackNotFound: There is none with this id.
        """
        from edgetrain.documents.feedback import FeedbackDocument

        row = self._find(feedback_id, task)
        return FeedbackDocument.of(self._store.delete(row.task, row.id))

    def _review(
        self, task: str, feedback_id: str, status: "Decision", objects: "tuple[ObjectRow, ...] | None"
    ) -> "FeedbackDocument":
        """Store a decision. `objects` replace the sender's boxes, unless they are None."""
        from edgetrain.documents.feedback import FeedbackDocument

        now = datetime.now(UTC).isoformat(timespec="seconds")
        return FeedbackDocument.of(self._store.review(task, feedback_id, status, objects=objects, reviewed_at=now))

    def _find(self, feedback_id: str, task: str | Path | None) -> "FeedbackRow":
        """Return the row with this id. An id is a hash that includes the task, so no two tasks have the same."""
        names = self._list_tasks(task)
        for name in names:
            with suppress(FeedbackNotFound):
                return self._store.get(name, feedback_id)
        searched = "any task" if task is None else f"task {names[0]}"
        raise FeedbackNotFound(f"there is no feedback {feedback_id!r} of {searched}")

    def _list_tasks(self, task: str | Path | None) -> Sequence[str]:
        """Return the name of `task`, or without one the names of all tasks that can have feedback."""
        from edgetrain.cloud.task_names import list_published
        from edgetrain.tasks.builtin.objects import TASK as OBJECTS

        if task is not None:
            return [self._resolve_task_name(task)]
        return sorted({OBJECTS, *list_published(self._session.federation.models)})

    def _resolve_task_name(self, task: str | Path) -> str:
        """Return the name of a task that exists.

        Unlike `Session.resolve_task_name`, this does not connect to the resources of federated training if the task is
        installed on this machine.
        """
        from edgetrain.tasks.registry import read_task_name

        self._session.check_task(format_task_argument(task))
        return read_task_name(format_task_argument(task))

    @cached_property
    def _store(self) -> "FeedbackStore":
        from edgetrain.operating.feedback import connect_feedback

        return connect_feedback(self._session.connection)

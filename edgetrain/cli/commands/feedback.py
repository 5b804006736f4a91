"""`edgetrain feedback`: review corrected images for the next training."""

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from enum import StrEnum
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.cloud import check_task, connection
from edgetrain.cli.commands import retrain
from edgetrain.cli.commands.detect import SIDES, checked_ending, write_picture
from edgetrain.cli.groups import new_group
from edgetrain.cli.options import Cloud, CloudName, DataDir, Json
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.contracts import Decision, Feedback, FeedbackStatus
    from edgetrain.sdk.feedback_documents import FeedbackDocument
    from edgetrain.stores.feedback import FeedbackStore

group = new_group("Review corrected images: accepted ones are used for the next training.")


class Wanted(StrEnum):
    """Status of the feedback to list."""

    PENDING = "pending"
    ACCEPTED = "accepted"
    REJECTED = "rejected"
    ALL = "all"


Task = Annotated[str, typer.Option("--task", help="The task whose detections were corrected.")]
Id = Annotated[
    str, typer.Argument(metavar="ID", help="The feedback's id (`edgetrain feedback list`).", show_default=False)
]
Ids = Annotated[
    list[str],
    typer.Argument(metavar="ID...", help="Ids of the feedback (`edgetrain feedback list`).", show_default=False),
]


@group.command("list")
def list_(
    *,
    task: Task = "objects",
    status: Annotated[Wanted, typer.Option(help="Status of the feedback to list.")] = Wanted.PENDING,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """List feedback, oldest first."""
    from edgetrain.sdk.feedback_documents import FeedbackDocument, FeedbackListDocument

    chosen: FeedbackStatus | None = None if status is Wanted.ALL else status.name  # type: ignore[assignment]
    rows = sorted(_store(task, cloud, data_dir).rows(task, chosen), key=lambda row: (row.created_at, row.id))
    found = tuple(map(FeedbackDocument.of, rows))
    if as_json:
        console.emit(FeedbackListDocument(feedback=found))
    elif found:
        _table(found)
    else:
        which = "" if status is Wanted.ALL else f" {status}"
        console.note(f"There is no{which} feedback for task {task}.")


@group.command()
def show(
    feedback_id: Id,
    *,
    task: Task = "objects",
    out: Annotated[
        Path | None,
        typer.Option("--out", help="File for the image with boxes (default: feedback/ID.jpg).", show_default=False),
    ] = None,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Show one corrected image: print its boxes, and write the image with the boxes to a file."""
    from edgetrain.detection.drawing import draw
    from edgetrain.detection.pictures import read_picture
    from edgetrain.sdk.feedback_documents import FeedbackDocument, FeedbackShownDocument

    file = checked_ending(out or Path("feedback", f"{feedback_id}.jpg"))
    store = _store(task, cloud, data_dir)
    row = store.get(task, feedback_id)
    document = FeedbackDocument.of(row)
    picture = read_picture(store.picture(row))
    if out is None:
        file.parent.mkdir(exist_ok=True)
    write_picture(draw(picture.rgb, document.objects), file)
    if as_json:
        console.emit(FeedbackShownDocument(feedback=document, labels=row.labels, out=str(file.absolute())))
        return
    _table([document])
    if document.objects:
        rows = [
            (box.label, *(f"{edge:.3f}" for edge in (box.xmin, box.ymin, box.xmax, box.ymax)))
            for box in document.objects
        ]
        console.table(("label", *SIDES), rows, right=SIDES)
    console.note(f"Image with boxes: {file}")


@group.command()
def accept(
    ids: Ids,
    *,
    task: Task = "objects",
    boxes: Annotated[
        Path | None,
        typer.Option(
            help="For one ID: a JSON file with the boxes to train on instead, as rows [class or label, xmin, ymin, xmax, ymax].",
            show_default=False,
        ),
    ] = None,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Accept feedback for the next training. A decision is final; repeating it has no effect."""
    if boxes is not None and len(ids) > 1:
        raise UsageError(f"--boxes applies to one image: expected one ID, not {len(ids)}")
    _report(_decided(_store(task, cloud, data_dir), task, ids, "ACCEPTED", boxes), as_json)


@group.command()
def reject(
    ids: Ids,
    *,
    task: Task = "objects",
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Reject feedback, so that no training uses it. The images stay in the bucket until you delete them."""
    _report(_decided(_store(task, cloud, data_dir), task, ids, "REJECTED", None), as_json)


def _decided(
    store: "FeedbackStore", task: str, ids: Sequence[str], status: "Decision", boxes: Path | None
) -> "Iterator[Feedback]":
    """Record the decision for each id, and yield the rows."""
    from edgetrain.sdk.feedback import read_boxes

    for feedback_id in dict.fromkeys(ids):
        objects = None if boxes is None else read_boxes(boxes, store.get(task, feedback_id).labels)
        reviewed_at = datetime.now(UTC).isoformat(timespec="seconds")
        yield store.review(task, feedback_id, status, objects=objects, reviewed_at=reviewed_at)


def _report(decided: "Iterator[Feedback]", as_json: bool) -> None:
    """Print a line for each decision as soon as it is stored. An error ends the command; earlier decisions remain."""
    from edgetrain.sdk.feedback_documents import FeedbackDocument, FeedbackListDocument

    if as_json:
        console.emit(FeedbackListDocument(feedback=tuple(map(FeedbackDocument.of, decided))))
        return
    for row in decided:
        console.result(f"{row.id} is {row.status.lower()}: {_labels_of(FeedbackDocument.of(row))}")


def _table(found: "Sequence[FeedbackDocument]") -> None:
    rows = [(row.id, row.status.lower(), row.created_at, row.source, _labels_of(row)) for row in found]
    console.table(("id", "status", "sent", "by", "objects"), rows)


def _labels_of(feedback: "FeedbackDocument") -> str:
    """Return the labels of the objects, such as `Cat, Person`, or `nothing`."""
    return ", ".join(thing.label for thing in feedback.objects) or "nothing"


def _store(task: str, cloud: CloudName, data_dir: Path | None) -> "FeedbackStore":
    from edgetrain.sdk.feedback import connect_feedback

    check_task(task, cloud, data_dir)
    return connect_feedback(connection(cloud, data_dir))


group.command()(retrain.retrain)

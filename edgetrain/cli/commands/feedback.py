"""`edgetrain feedback`: review corrected images for the next training.

People and devices send images with the boxes that a detector should have found. Each waits until a reviewer accepts or
rejects it, and `feedback retrain` (`retrain.py`) trains on the accepted ones.

The commands only parse options and print: `deployment.feedback` (`edgetrain/sdk/feedback/`) does the work. `new_group`
supplies two parameters of each command. `deployment` is the Python API of the cloud that the options choose, and
`as_json` is `--json`. The docstrings of the commands are their help texts.
"""

from collections.abc import Iterator, Sequence
from enum import StrEnum
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.commands import retrain
from edgetrain.cli.commands.detect import SIDES, checked_ending, write_image
from edgetrain.cli.groups import new_group
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.documents.feedback import FeedbackDocument
    from edgetrain.sdk.deployment import Deployment

group = new_group("Review corrected images: accepted ones are used for the next training.")


class Wanted(StrEnum):
    """Status of the feedback to list."""

    PENDING = "pending"
    ACCEPTED = "accepted"
    REJECTED = "rejected"
    ALL = "all"


Task = Annotated[
    str | None, typer.Option("--task", help="The task whose detections were corrected.", show_default="all tasks")
]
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
    task: Task = None,
    status: Annotated[Wanted, typer.Option(help="Status of the feedback to list.")] = Wanted.PENDING,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """List feedback, oldest first."""
    from edgetrain.documents.feedback import FeedbackListDocument

    feedback_list = tuple(deployment.feedback.list(task, status=status.value))
    if as_json:
        console.emit(FeedbackListDocument(feedback=feedback_list))
    elif feedback_list:
        _print_table(feedback_list, with_task=task is None)
    else:
        which = "" if status is Wanted.ALL else f" {status}"
        where = "any task" if task is None else f"task {task}"
        console.note(f"There is no{which} feedback for {where}.")


@group.command()
def show(
    feedback_id: Id,
    *,
    task: Task = None,
    out: Annotated[
        Path | None,
        typer.Option("--out", help="File for the image with boxes (default: feedback/ID.jpg).", show_default=False),
    ] = None,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Show one corrected image: print its boxes, and write the image with the boxes to a file."""
    from edgetrain.common.whole_folders import make_folder
    from edgetrain.documents.feedback import FeedbackShownDocument
    from edgetrain.inputs.images.decoding import read_image
    from edgetrain.models.detection.drawing import draw

    file = checked_ending(out or Path("feedback", f"{feedback_id}.jpg"))
    shown = deployment.feedback.show(feedback_id, task)
    document = shown.feedback
    image = read_image(shown.image)
    if out is None:
        make_folder(file.parent)
    write_image(draw(image.rgb, document.objects), file)
    if as_json:
        console.emit(FeedbackShownDocument(feedback=document, labels=shown.labels, out=str(file.absolute())))
        return
    _print_table([document], with_task=task is None)
    # A box's edges are fractions of the image's width and height. `SIDES` has their headings: left, top, right, bottom.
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
    task: Task = None,
    boxes: Annotated[
        Path | None,
        typer.Option(
            help=(
                "For one ID: a JSON file with the boxes to train on instead, as rows [class or label, xmin, "
                "ymin, xmax, ymax]."
            ),
            show_default=False,
        ),
    ] = None,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Accept feedback for the next training. A decision is final; repeating it has no effect."""
    if boxes is not None and len(ids) > 1:
        raise UsageError(f"--boxes applies to one image: expected one ID, not {len(ids)}")
    # `dict.fromkeys` drops repeated ids. This is a generator, so each decision is made only when `_report` reaches it.
    _report((deployment.feedback.accept(each_id, task, boxes=boxes) for each_id in dict.fromkeys(ids)), as_json)


@group.command()
def reject(
    ids: Ids,
    *,
    task: Task = None,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Reject feedback, so that no training uses it. This deletes the images, and cannot be undone."""
    _report((deployment.feedback.reject(each_id, task) for each_id in dict.fromkeys(ids)), as_json)


@group.command()
def delete(
    ids: Ids,
    *,
    task: Task = None,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Delete feedback with its images. This cannot be undone."""
    _report((deployment.feedback.delete(each_id, task) for each_id in dict.fromkeys(ids)), as_json, "deleted")


def _report(decided: "Iterator[FeedbackDocument]", as_json: bool, outcome: str | None = None) -> None:
    """Make the decisions by iterating over `decided`, and print a line for each as soon as it is stored.

    With `as_json`, one document follows the last decision. An error ends the command, and earlier decisions remain.
    `outcome` is printed in place of a row's status.
    """
    from edgetrain.documents.feedback import FeedbackListDocument

    if as_json:
        console.emit(FeedbackListDocument(feedback=tuple(decided)))
        return
    for row in decided:
        console.result(f"{row.id} is {outcome or row.status.lower()}: {_labels_of(row)}")


def _print_table(feedback_list: "Sequence[FeedbackDocument]", *, with_task: bool) -> None:
    """Print a row for each image. The column `by` shows its sender: `person`, or `device:ID`."""
    headings = ("id", "status", "sent", "by", "objects", "task")
    rows = [
        (row.id, row.status.lower(), row.created_at, row.source, _labels_of(row), row.task) for row in feedback_list
    ]
    count = len(headings) if with_task else len(headings) - 1
    console.table(headings[:count], [row[:count] for row in rows])


def _labels_of(feedback: "FeedbackDocument") -> str:
    """Return the labels of the objects, such as `Cat, Person`, or `nothing`."""
    return ", ".join(thing.label for thing in feedback.objects) or "nothing"


# `edgetrain feedback retrain` has its own module, and joins the group here.
group.command()(retrain.retrain)

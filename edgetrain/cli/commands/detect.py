"""`edgetrain detect`: detect objects in an image.

The command calls the task's endpoint through the Python API, or the HTTP API if it has a user, a token or a URL. Both
return the same document. `cli/groups.py` fills the parameters `deployment` (the Python API) and `as_json` (`--json`).
`feedback.py` also uses `SIDES`, `checked_ending` and `write_image`.
"""

import io
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain import limits
from edgetrain.cli import console
from edgetrain.cli.numbers import share
from edgetrain.common.whole_files import check_writable, is_stream, save_file
from edgetrain.errors import RequestRefused, UsageError

if TYPE_CHECKING:
    from PIL import Image

    from edgetrain.sdk.deployment import Deployment

#: File name extension of an image with boxes -> Pillow's name of the format.
ENDINGS = {".jpg": "JPEG", ".jpeg": "JPEG", ".png": "PNG"}
#: The JPEG quality of that image.
QUALITY = 92
#: The headings of a box's edges, which are printed as fractions of the image's width and height.
SIDES = ("left", "top", "right", "bottom")


def detect(
    image: Annotated[
        Path,
        typer.Argument(
            metavar="IMAGE",
            help="A JPEG or PNG image. The API takes 4.5 MB and 4,096 pixels on a side.",
            show_default=False,
        ),
    ],
    *,
    out: Annotated[
        Path | None, typer.Option("--out", help="File for the image with boxes.", show_default=False)
    ] = None,
    min_score: Annotated[
        float | None,
        typer.Option(
            "--min-score",
            parser=share,
            metavar="SHARE",
            help="Minimum score of the detections to report.",
            show_default=False,
        ),
    ] = None,
    max_detections: Annotated[
        int | None,
        typer.Option(
            "--max-detections",
            min=1,
            max=limits.MAX_DETECTIONS,
            help="Maximum number of detections to report.",
            show_default=False,
        ),
    ] = None,
    task: Annotated[
        str,
        typer.Option(
            "--task",
            help="The task whose detector to use. After `edgetrain setup`, `objects` knows 23 classes, and `coco` 80.",
        ),
    ] = "objects",
    user: Annotated[
        str | None,
        typer.Option("--user", help="Call the API as this machine user (`edgetrain users add`).", show_default=False),
    ] = None,
    token: Annotated[
        str | None,
        typer.Option(
            "--token", envvar="EDGETRAIN_TOKEN", help="Call the API with this bearer token.", show_default=False
        ),
    ] = None,
    api_url: Annotated[
        str | None,
        typer.Option(
            "--api-url",
            envvar="EDGETRAIN_API_URL",
            help="URL of the API (default: `ApiUrl` of `edgetrain outputs`).",
            show_default=False,
        ),
    ] = None,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Detect objects in an image with a live detector; print them, and draw them with --out.

    Calls the endpoint with your AWS permissions, and does not store the image.
    With a user or a token, it calls the API instead.
    """
    from edgetrain.cloud.api_client import DetectionApi, http_send
    from edgetrain.contracts.detectors import PRETRAINED_TASK
    from edgetrain.inputs.images.decoding import OwnImage, read_image, read_rgb
    from edgetrain.sdk.detection.public import read_image_bytes

    if out is not None:
        check_writable(checked_ending(out))
    body = read_image_bytes(image)
    if out is not None and out.exists() and out.samefile(image):
        raise UsageError(f"--out is {out}, the image itself: expected another file, so that the original stays")
    if user is None and token is None and api_url is None:
        try:
            document = deployment.detect_with_details(body, task, min_score=min_score, max_detections=max_detections)
        except RequestRefused as error:
            raise UsageError(str(error)) from error
    else:
        # Decoding applies the API's limits before anything is sent, and gives the image's size and media type.
        decoded = read_image(body)
        api = DetectionApi(api_url or deployment.api_url(), _token(deployment, token, user), http_send(), console.note)
        document = api.detect(body, decoded, task=task, min_score=min_score, max_detections=max_detections)
    if out is not None:
        from edgetrain.models.detection.drawing import draw

        # `OwnImage` marks the user's own file, which may be larger than the API allows.
        write_image(draw(read_rgb(OwnImage(body)), document.detections), out)
        document = document.model_copy(update={"out": str(out.absolute())})
    if as_json:
        console.emit(document)
        return
    for note in document.notes or ():
        console.note(note)
    rows = [
        (
            detection.label,
            f"{detection.score:.2f}",
            *(f"{edge:.3f}" for edge in (detection.xmin, detection.ymin, detection.xmax, detection.ymax)),
        )
        for detection in document.detections
    ]
    if rows:
        console.table(("label", "score", *SIDES), rows, right=("score", *SIDES))
    else:
        console.result(f"No objects detected in {image}.")
    # Version 1 of the task `objects` is the small pretrained detector. An answer without a version is taken to be from
    # that one, too.
    if task == PRETRAINED_TASK and document.model_version in (None, 1):
        console.note("This detector is small. `--task coco` uses a better one.")
    if out is not None:
        console.note(f"Image with boxes: {out}")


def checked_ending(out: Path) -> Path:
    """Check the file name extension of the image to write, and return the path.

    A pipe or a device file, such as `/dev/stdout`, needs no extension.

    Raises:
        UsageError: the extension is not one of `ENDINGS`.
    """
    if out.suffix.lower() not in ENDINGS and not is_stream(out):
        raise UsageError(f"--out is {out}: expected a file name that ends with {', '.join(ENDINGS)}")
    return out


def write_image(image: "Image.Image", out: Path) -> None:
    """Write an image in the format of its file name extension, or else as JPEG.

    Raises:
        UsageError: the file cannot be written.
    """
    kind = ENDINGS.get(out.suffix.lower(), "JPEG")
    settings = {"quality": QUALITY} if kind == "JPEG" else {}
    image.save(body := io.BytesIO(), kind, **settings)
    save_file(out, body.getvalue())


def _token(deployment: "Deployment", token: str | None, user: str | None) -> str:
    """Return the bearer token for the API: a new one for the machine `user`, or else the given one, checked."""
    if user is not None:
        return deployment.users.token(user)
    if token is None or not token.strip():
        raise UsageError(
            "the API requires a token: use --user NAME (`edgetrain users add NAME --scopes detect` creates a user), "
            "--token or EDGETRAIN_TOKEN"
        )
    token = token.strip()
    if not token.isascii() or not token.isprintable() or " " in token:
        raise UsageError("the token contains invalid characters: expected the output of `edgetrain token NAME`")
    return token

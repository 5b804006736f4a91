"""Build the section of an HTML report that shows a detector's worst images, with their true and detected objects.

The images are embedded in the page.
"""

import base64
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final

from edgetrain.contracts import SeenPicture
from edgetrain.contracts.central import ImageChoice
from edgetrain.contracts.results import ShownPart
from edgetrain.server.reports import numbers
from edgetrain.server.reports.markup import Markup, element
from edgetrain.server.reports.sections import section

#: An example that a report shows: a PNG, or a table's row as texts by the names of its columns.
ShownInput = bytes | Mapping[str, str]
TITLE: Final = "Detections"
#: The width and height of a drawing in SVG units. Every image is stretched to this square.
SIDE: Final = 288
#: A caption with more objects than this counts them by class.
MAX_NAMED: Final = 4


def seen(
    images: Sequence[SeenPicture],
    part: ShownPart,
    files: Mapping[int, bytes],
    labels: Sequence[str],
    choice: ImageChoice = "worst",
) -> Markup | None:
    """Build the section; None if there are no `files` of the images.

    Args:
        images: The images' true and detected objects, with their rows in the data.
        part: Whether they are from the test set or the validation set.
        files: The PNG of each image by its row.
        labels: The names of the classes.
        choice: How the images were chosen.
    """
    shown = [image for image in images if image.row in files]
    if not shown:
        return None
    which = f"The {numbers.counted(len(shown), f'{part} image')} with most missed objects and wrong boxes"
    if choice == "first":
        which = f"The first {numbers.counted(len(shown), 'image')} of the test set"
    return section(
        "pictures",
        TITLE,
        element(
            "p",
            f"{which}, as the model receives them. ",
            _key("truth", "correct boxes"),
            _key("found", "detections"),
            class_="lead",
        ),
        element("div", [_figure(image, part, files[image.row], labels) for image in shown], class_="charts seen"),
    )


def embed_png(file: bytes) -> str:
    """Return a data URL that contains the image."""
    return "data:image/png;base64," + base64.b64encode(file).decode()


def _key(kind: str, text: str) -> Markup:
    """Build an entry of the legend. `kind`, "truth" or "found", is the CSS class that styles such a box."""
    sample = element("svg", _outline(kind, 2, 2, 30, 10), viewBox="0 0 34 14", aria_hidden="true", class_="sample")
    return element("span", sample, " ", text, class_="sampled")


def _figure(image: SeenPicture, part: ShownPart, file: bytes, labels: Sequence[str]) -> Markup:
    """Draw an image with its boxes. The caption counts the missed objects and wrong boxes, if they are known."""
    truths = _names_of(labels, image.truths, scores=False)
    detected = _names_of(labels, image.found, scores=True)
    drawing = element(
        "svg",
        element("image", href=embed_png(file), width=SIDE, height=SIDE, preserveAspectRatio="none"),
        [_box(row, "truth") for row in image.truths],
        [_box(row, "found") for row in image.found],
        viewBox=f"0 0 {SIDE} {SIDE}",
        role="img",
        aria_label=f"{part.capitalize()} image {image.row}. Correct: {truths}. Detected: {detected}.",
    )
    errors = [element("strong", f"{image.missed} missed, {image.wrong} wrong"), element("br")]
    caption = [None if image.missed is None else errors, "Correct: ", truths, element("br"), "Detected: ", detected]
    return element("figure", drawing, element("figcaption", caption))


def _box(row: Sequence[float], kind: str) -> Markup:
    """Draw an object, given as (class, score, xmin, ymin, xmax, ymax) with corners as fractions of the image."""
    _, _, xmin, ymin, xmax, ymax = row
    return _outline(kind, *(round(SIDE * fraction, 1) for fraction in (xmin, ymin, xmax - xmin, ymax - ymin)))


def _outline(kind: str, x: float, y: float, width: float, height: float) -> Markup:
    """Draw a box on top of a lighter and wider one, so that it is visible on any background."""
    place = {"x": x, "y": y, "width": width, "height": height}
    return element("g", element("rect", **place, class_="ground"), element("rect", **place), class_=kind)


def _names_of(labels: Sequence[str], rows: Sequence[Sequence[float]], *, scores: bool) -> str:
    """Name the objects for a caption. Each row begins with its class and its score, as in `_box`."""
    names = [labels[int(row[0])] if 0 <= row[0] < len(labels) else f"class {row[0]:g}" for row in rows]
    if len(rows) > MAX_NAMED:
        names = [f"{count}\u00a0{name}" for name, count in Counter(names).most_common()]
    elif scores:
        names = [f"{name} ({100 * row[1]:.0f}\u00a0%)" for name, row in zip(names, rows, strict=True)]
    return ", ".join(names) or "nothing"


def select_images(inputs: Mapping[int, ShownInput]) -> dict[int, bytes]:
    """Return those of a report's examples, by row, that are PNGs. The result serves as the `files` of `seen`."""
    return {row: shown for row, shown in inputs.items() if isinstance(shown, bytes)}

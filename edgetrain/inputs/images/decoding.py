"""Decode images in the same way for imports, predictions and devices.

The type of an `ImageFile` says how far it is trusted. Plain `bytes` may come from anybody, so they have to be JPEG or
PNG within the API's limits, and reach Pillow only as their *essence*: the file without metadata (`structure.py`). A
`Path` or an `OwnImage` is its owner's, and may be larger or have any format that Pillow reads. Nothing is decoded
before its size is known.
"""

import io
import math
import re
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any, Final, cast

import numpy as np
import numpy.typing as npt
from PIL import Image
from PIL.JpegImagePlugin import JpegImageFile
from PIL.PngImagePlugin import PngImageFile

from edgetrain import limits
from edgetrain.common.bounded_reads import read_file_or_pipe
from edgetrain.errors import PictureInvalid
from edgetrain.inputs.images.pillow_limit import allow_photographs
from edgetrain.inputs.images.structure import JPEG, PNG, Essence, damaged, essence, media_type

__all__ = [
    "JPEG",
    "PNG",
    "UNREADABLE",
    "UPPER_BITS",
    "DecodedImage",
    "ImageFile",
    "OwnImage",
    "Rgb",
    "Shrunk",
    "is_deep",
    "media_type",
    "own_essence",
    "own_formats",
    "read_image",
    "read_own_header",
    "read_pixels",
    "read_rgb",
    "read_thumbnail",
    "remove_metadata",
    "resize",
    "shrink",
    "to_jpeg",
]

Rgb = npt.NDArray[np.uint8]
#: The grey of an image with more than 8 bits, [height, width].
Levels = npt.NDArray[np.float32]
#: Pillow's readers are called directly, because `essence` has already found the format.
READERS: Final = {JPEG: JpegImageFile, PNG: PngImageFile}
#: Quality of scaled JPEGs, without chroma subsampling: it changes detection scores by about 0.01.
QUALITY: Final = 92
#: The number of EXIF's tag for the orientation.
ORIENTATION: Final = 0x0112
#: EXIF's orientation -> the operation that makes the image upright.
TURNS: Final = {
    2: Image.Transpose.FLIP_LEFT_RIGHT,
    3: Image.Transpose.ROTATE_180,
    4: Image.Transpose.FLIP_TOP_BOTTOM,
    5: Image.Transpose.TRANSPOSE,
    6: Image.Transpose.ROTATE_270,
    7: Image.Transpose.TRANSVERSE,
    8: Image.Transpose.ROTATE_90,
}
#: A small image with more bytes has other data after its pixels, and may exceed the endpoint's payload.
MAX_UNCHANGED_BYTES: Final = limits.SAGEMAKER_SERVERLESS_PAYLOAD_BYTES // 2
#: The orientations that exchange width and height.
SIDES_SWAPPED: Final = frozenset({5, 6, 7, 8})
WITH_ALPHA: Final = frozenset({"LA", "PA", "RGBA"})
#: How the names of Pillow's modes for grey with more than 8 bits begin.
DEEP_MODES: Final = ("I", "F")
UNREADABLE: Final = "Skipped images that cannot be read"
UPPER_BITS: Final = (
    "16-bit images of which only the upper 8 bits are used (those of a camera with 10 or 12 bits are almost black)"
)
#: Formats that Pillow only recognises, or reads with another program.
NO_IMAGES: Final = frozenset({"BUFR", "EPS", "GRIB", "HDF5", "MPEG", "WMF"})
#: Pillow skips what it does not know byte by byte, which takes minutes in a large file of zeros.
#: A header needs a few hundred reads.
MAX_HEADER_READS: Final = 1_000_000
#: An entry of `warnings.filters`. Pillow warns about damaged metadata, which we do not use, and about sizes,
#: which we check.
IGNORE_PILLOW: Final = ("ignore", None, Warning, re.compile(r"PIL\."), 0)


@dataclass(frozen=True)
class DecodedImage:
    """An upright image: `rgb` is uint8 [height, width, 3], `media_type` is that of the original file."""

    rgb: Rgb
    media_type: str

    @property
    def width(self) -> int:
        """Return the width in pixels."""
        return int(self.rgb.shape[1])

    @property
    def height(self) -> int:
        """Return the height in pixels."""
        return int(self.rgb.shape[0])


@dataclass(frozen=True)
class Shrunk:
    """An upright JPEG, and the size in pixels of the upright original."""

    body: bytes
    width: int
    height: int


@dataclass(frozen=True)
class OwnImage:
    """The bytes of an image that its owner reads. It may be larger than the API allows, or have another format."""

    body: bytes


#: An image's file: anybody's bytes, or a trusted one.
ImageFile = bytes | Path | OwnImage


def read_image(body: bytes) -> DecodedImage:
    """Decode anybody's JPEG or PNG file as `read_rgb` does.

    Raises:
        PictureInvalid: it is not an image, is damaged, or exceeds the `limits`; `code` says which.
    """
    source = essence(body)
    return DecodedImage(np.asarray(_rgb(_decode(open_image(source)))), source.media_type)


def read_rgb(file: ImageFile, size: tuple[int, int] | None = None) -> Rgb:
    """Decode an image, upright (EXIF) and in RGB. Transparent pixels become white, 16 bits per channel become 8.

    With a `size` (height, width), it is stretched as by `resize`, in half the time of two calls.

    Raises:
        PictureInvalid: it is not an image, is damaged, or exceeds the `limits`; `code` says which.
    """
    with _open_file(file) as image:
        return np.asarray(_stretch(_rgb(_decode(image)), size))


def read_pixels(file: ImageFile, size: tuple[int, int] | None = None) -> Rgb | Levels:
    """Decode an image as `read_rgb` does, but keep the precision of a grey image with more than 8 bits.

    Such an image is returned as `Levels`: whole numbers are divided by 256, and floats stay as they are. The scale
    never depends on the pixels, so it is the same for all clients.

    Raises:
        PictureInvalid: see `read_rgb`, or a pixel is not finite.
    """
    with _open_file(file) as opened:
        image = _decode(opened)
        if not image.mode.startswith(DEEP_MODES):
            return np.asarray(_stretch(_rgb(image), size))
        levels = np.asarray(image, np.float32)
        if not np.isfinite(levels).all():
            raise PictureInvalid("a pixel is NaN or infinite: expected numbers")
        # Dividing by 256 brings 16 bits into the usual range, below 256.
        levels = levels if image.mode == "F" else levels / np.float32(256)
        if size is None:
            return levels
        return np.asarray(Image.fromarray(levels).resize(size[::-1], Image.Resampling.BILINEAR))


def read_thumbnail(file: ImageFile, side: int) -> Rgb | Levels:
    """Return about the same as `read_pixels` does for a square.

    It is faster, because a JPEG is decoded at a fraction of its size.
    """
    with _open_file(file) as image:
        # `draft` returns None unless the format can be decoded at a smaller size. Otherwise it returns the mode, and
        # the box that the picture fills in the smaller image.
        if drafted := image.draft(None, (side, side)):
            small = _rgb(_loaded(image)).resize((side, side), Image.Resampling.BILINEAR, drafted[1])
            return np.asarray(_upright(small, orientation_of(image)))
    return read_pixels(file, (side, side))


def read_own_header(path: Path) -> tuple[tuple[int, int], bool]:
    """Return a trusted file's (width, height) as stored, and whether it has `Levels`. Raises as `read_rgb` does."""
    with _open_file(path) as image:
        return image.size, image.mode.startswith(DEEP_MODES)


def own_essence(body: bytes) -> Essence:
    """Return the necessary parts of a JPEG or PNG file of its owner, which may be larger than the API allows."""
    source = essence(body, largest=limits.PHOTOGRAPH_BYTES, side=limits.PHOTOGRAPH_SIDE)
    _check_pixels(source.width, source.height)
    return source


def _decode(image: Image.Image) -> Image.Image:
    """Decode an image and turn it upright.

    A JPEG that is larger than the API allows is decoded at a fraction of its size.
    """
    # Only an owner's image can be this large. `draft` keeps at least the given size, and affects only JPEGs.
    if max(image.size) > limits.IMAGE_SIDE:
        image.draft(None, fitting(image.size, limits.DETECTION_SIDE))
    return _upright(_loaded(image), orientation_of(image))


def is_deep(start: bytes) -> bool:
    """Return whether a file that starts with these bytes is a PNG with 16 bits per channel."""
    # A PNG's first chunk has its name at byte 12, and the bit depth at byte 24.
    return start[12:16] == b"IHDR" and start[24:25] == bytes((16,))


@contextmanager
def _open_file(file: ImageFile) -> Iterator[Image.Image]:
    """Open an image within the limits for its sender.

    The bytes of a JPEG or PNG reach the decoder without their metadata.
    """
    if isinstance(file, Path) and file.is_fifo():  # Pillow would read it to its end, however far that is
        file = OwnImage(_read_pipe(file))
    # Anybody's bytes, and an owner's bytes of a JPEG or PNG, are reduced to their essence. Paths and other formats go
    # to Pillow as they are.
    if isinstance(file, bytes) or (isinstance(file, OwnImage) and media_type(file.body)):
        yield open_image(essence(file) if isinstance(file, bytes) else own_essence(file.body))
        return
    try:
        with (
            allow_photographs(),
            _CountedReads(io.FileIO(file) if isinstance(file, Path) else io.BytesIO(file.body)) as source,
        ):
            try:
                with _ignore_pillow_warnings():
                    image = Image.open(source, formats=sorted({*own_formats().values()}))
            except Exception as error:  # see open_image
                raise _undecodable(error) from error
            # Only the search for the header is limited. The pixels may take any number of reads.
            source.reads_left = math.inf
            with image:
                _check_pixels(image.width, image.height)
                yield image
    except (OSError, ValueError) as error:
        raise _undecodable(error) from error


class _CountedReads(io.BufferedReader):
    """A file that raises `OSError` when it has no `reads_left`."""

    reads_left: float = MAX_HEADER_READS

    def read(self, size: int | None = -1, /) -> bytes:
        self.reads_left -= 1
        if self.reads_left < 0:
            raise OSError("the header does not end")
        return super().read(size)


def _read_pipe(pipe: Path) -> bytes:
    try:
        return read_file_or_pipe(pipe)
    except OSError as error:
        raise PictureInvalid(f"the image cannot be read: {error.strerror}") from error


@contextmanager
def _ignore_pillow_warnings() -> Iterator[None]:
    """Ignore Pillow's warnings in a block.

    `warnings.catch_warnings` would undo the filters of other threads that decode.
    """
    filters = cast("list[Any]", warnings.filters)
    filters.insert(0, IGNORE_PILLOW)
    try:
        yield
    finally:
        filters.remove(IGNORE_PILLOW)


def _check_pixels(width: int, height: int) -> None:
    if width * height > limits.PHOTOGRAPH_PIXELS:
        raise PictureInvalid(
            f"it has {width:,} x {height:,} pixels: expected at most {limits.PHOTOGRAPH_PIXELS:,} in total",
            code="picture_dimensions",
        )


@cache
def own_formats() -> dict[str, str]:
    """Return the endings of the files that are read from their owner, with Pillow's names of their formats."""
    endings = Image.registered_extensions()
    return {ending: name for ending, name in endings.items() if name in Image.OPEN and name not in NO_IMAGES}


def remove_metadata(body: bytes) -> bytes:
    """Return the file with its pixels and its orientation, but without its place, time, camera and comments.

    Raises:
        PictureInvalid: see `essence`.
    """
    source = essence(body)
    orientation = orientation_of(open_image(source))
    if orientation == 1:
        return source.replace_exif(b"")
    exif = Image.Exif()
    exif[ORIENTATION] = orientation
    return source.replace_exif(exif.tobytes())


def shrink(body: bytes, side: int = limits.DETECTION_SIDE) -> Shrunk:
    """Return the image, upright, as a JPEG of at most `side` pixels in width and height, with its proportions kept.

    A JPEG that is already small and upright is not compressed again.
    The only metadata that may remain is EXIF without orientation.

    Raises:
        PictureInvalid: see `read_image`.
    """
    return shrink_parts(essence(body), side)


def shrink_parts(source: Essence, side: int = limits.DETECTION_SIDE) -> Shrunk:
    """Do the same as `shrink` for a file whose essence is known."""
    image = open_image(source)
    original = image.size
    target = fitting(original, side)
    if source.media_type == JPEG and target != original:
        image.draft(None, target)  # decode at 1/2, 1/4 or 1/8, never below the target
    orientation = orientation_of(image)
    loaded = _loaded(image)
    width, height = original[::-1] if orientation in SIDES_SWAPPED else original
    # Compressing again would lose quality, so a JPEG that needs no scaling, turning or change of colours is kept.
    as_it_is = source.media_type == JPEG and target == original and orientation == 1 and loaded.mode in {"RGB", "L"}
    if as_it_is and len(source.body) <= MAX_UNCHANGED_BYTES:
        return Shrunk(source.body, width, height)
    rgb = _rgb(loaded)
    if rgb.size != target:
        rgb = rgb.resize(target, Image.Resampling.BILINEAR)
    return Shrunk(to_jpeg(_upright(rgb, orientation)), width, height)


def fitting(size: tuple[int, int], side: int) -> tuple[int, int]:
    """Return (width, height) with the proportions of `size` and no side above `side`; unchanged if it fits already."""
    longest = max(size)
    if longest <= side:
        return size
    return max(1, round(size[0] * side / longest)), max(1, round(size[1] * side / longest))


def resize(rgb: Rgb, height: int, width: int) -> Rgb:
    """Stretch `rgb` [h, w, 3] to [height, width, 3].

    All detectors use this method; the result in a browser is the same to the last bit.

    Pillow's BILINEAR, along x first, then along y, each pass of one channel from `size` to `out` pixels
    being, for output i:

        scale = size / out, reach = max(scale, 1), centre = (i + 0.5) * scale
        first = max(trunc(centre - reach + 0.5), 0), last = min(trunc(centre + reach + 0.5), size)   (last is excluded)
        w_j = max(0, 1 - |(j - centre + 0.5) / reach|) for first <= j < last, divided by their sum, in float64
        k_j = trunc(w_j * 2^22 + 0.5);  pixel = clip((2^21 + sum_j k_j * pixel_j) >> 22, 0, 255)
    """
    return np.asarray(_stretch(Image.fromarray(rgb), (height, width)))


def _stretch(image: Image.Image, size: tuple[int, int] | None) -> Image.Image:
    """Stretch an image to (height, width), first along x and then along y.

    Pillow could do both in one call, but its order of the two passes depends on its version and on the sizes.
    """
    if size is None:
        return image
    height, width = size
    widened = image.resize((width, image.height), Image.Resampling.BILINEAR)
    return widened.resize((width, height), Image.Resampling.BILINEAR)


def to_jpeg(image: Image.Image) -> bytes:
    """Encode a JPEG without metadata (`QUALITY`)."""
    written = io.BytesIO()
    image.save(written, "JPEG", quality=QUALITY, subsampling=0)
    return written.getvalue()


def open_image(source: Essence) -> Image.Image:
    """Open an image and read only its header.

    Raises:
        PictureInvalid: it is damaged.
    """
    try:
        with allow_photographs(), _ignore_pillow_warnings():
            image = READERS[source.media_type](io.BytesIO(source.body))
    except Exception as error:  # a damaged file can make Pillow's readers raise anything
        raise _undecodable(error) from error
    # The limits were checked for the first size in the file, and Pillow takes the last.
    if image.size != (source.width, source.height):
        raise damaged("it states two different sizes")
    return image


def _loaded(image: Image.Image) -> Image.Image:
    """Decode the image's pixels; a truncated file is refused."""
    try:
        with _ignore_pillow_warnings():
            image.load()
    except Exception as error:  # see open_image
        raise _undecodable(error) from error
    return image


def _undecodable(error: Exception) -> PictureInvalid:
    if isinstance(error, MemoryError):  # not caused by the image
        raise error
    if isinstance(error, Image.DecompressionBombError):
        return PictureInvalid(
            f"it has too many pixels: expected at most {limits.PHOTOGRAPH_PIXELS:,} in total", code="picture_dimensions"
        )
    return damaged("it cannot be decoded completely")


# --- upright, and in RGB ------------------------------------------------------------------------------------------


def orientation_of(image: Image.Image) -> int:
    """Return EXIF's orientation, 1 to 8; 1 if there is none, or it cannot be read.
    (XMP's orientation is ignored, as browsers do.)
    """
    raw = image.info.get("exif")
    if not raw:
        return 1
    exif = Image.Exif()
    try:
        with _ignore_pillow_warnings():
            exif.load(raw)
            value = exif.get(ORIENTATION)
    # damaged metadata does not make an image unreadable, and Pillow does not document its exceptions
    except Exception:
        return 1
    return value if value in TURNS else 1


def _upright(image: Image.Image, orientation: int) -> Image.Image:
    turn = TURNS.get(orientation)
    return image if turn is None else image.transpose(turn)


def _rgb(image: Image.Image) -> Image.Image:
    """Convert to RGB with 8 bits per channel, on a white background."""
    if image.mode.startswith("I"):  # 16-bit greyscale
        grey = (np.asarray(image).astype(np.uint32) >> 8).clip(0, 255).astype(np.uint8)
        return Image.fromarray(grey).convert("RGB")
    if image.mode in WITH_ALPHA or "transparency" in image.info:
        try:
            rgba = image.convert("RGBA")
        except ValueError as error:
            raise damaged("its transparency does not fit its colours") from error
        return Image.alpha_composite(Image.new("RGBA", image.size, "white"), rgba).convert("RGB")
    return image if image.mode == "RGB" else image.convert("RGB")

"""Images in the formats of requests and of owners, and streams of them."""

import struct
import zlib
from random import Random

import numpy as np
from PIL import Image

from edgetrain.clients.device.frames import Frames
from edgetrain.inputs.images import decoding, photographs
from edgetrain.inputs.images.characters import draw_character
from tests.fuzz.damage import RANDOMS, damaged
from tests.fuzz.files import call_all, divide_stream, saved_files
from tests.fuzz.target import Target
from tests.helpers.fakes.images import chunk, exif, file_of, png, segment, with_segments

#: An owner's image may have more, and then takes gigabytes and seconds.
MAX_DECODED_PIXELS = 2**22
SIDES = (0, 1, 2, 9, 4_097, 65_535)
#: Pillow's name of a format -> the modes in which it is written.
OTHER_FORMATS = {
    "BMP": ("1", "P", "RGB", "RGBA"),
    "GIF": ("P", "L"),
    "ICO": ("RGBA",),
    "PCX": ("P", "RGB"),
    "PPM": ("1", "I;16", "RGB", "F"),
    "TGA": ("LA", "P", "RGB"),
    "TIFF": ("1", "PA", "RGB", "CMYK", "LAB", "YCbCr", "I", "I;16", "I;16B", "F"),
    "WEBP": ("RGB", "RGBA"),
}


def make_pixels(random: Random, mode: str) -> Image.Image:
    """Return noise. Now and then, its file is longer than a piece of a stream."""
    size = random.choice(((1, 1), (17, 16), (17, 16), (40, 30), (40, 30), (4_100, 2), (200, 150)))
    return Image.frombytes(mode, size, random.randbytes(4 * size[0] * size[1]))


def make_exif(random: Random) -> bytes:
    """Return an orientation, or entries with any type, count and offset."""
    if random.random() < 0.5:
        return exif(random.randrange(10))
    order, mark = random.choice((("<", b"II*\0"), (">", b"MM\0*")))
    entries = [
        struct.pack(
            f"{order}HHIHH",
            random.choice((0x112, 0x112, 0x11A, 0x128, 0x8769)),
            random.randrange(18),
            random.choice((0, 1, 1, 2, 2**32 - 1)),
            random.choice((0, 6, 8)),
            random.choice((0, 8)),
        )
        for _ in range(random.randrange(4))
    ]
    count = random.choice((len(entries), 9, 65_535))
    return b"Exif\0\0" + mark + struct.pack(f"{order}IH", 8, count) + b"".join(entries) + bytes(4)


def make_jpeg(random: Random) -> bytes:
    """Return a JPEG with further segments, which may contradict its own."""
    size = struct.pack(">BHHB", 8, random.choice(SIDES), random.choice(SIDES), 1) + b"\1\x11\0"
    extras = (
        segment(0xE1, make_exif(random)),
        segment(0xE1, make_exif(random)),
        segment(random.choice((0xC0, 0xC2, 0xDE, 0xF7, 0xC8)), size),
        segment(random.randrange(0xC0, 0xFF), random.randbytes(random.choice((0, 3, 65_533)))),
        segment(0xE2, b"MPF\0II*\0\x01\xb0\x04\0\x01\0\0\0" + struct.pack("<I", random.randrange(4))),
        segment(0xEE, b"Adobe" + random.randbytes(random.randrange(9))),
        b"\xff" * 70_000,
        bytes(random.randrange(20)),
    )
    pixels = make_pixels(random, random.choice(("RGB", "RGB", "L", "CMYK")))
    body = file_of(pixels, "JPEG", progressive=random.random() < 0.3)
    chosen = random.choices(extras, k=random.choice((0, 1, 1, 3)))
    if random.random() < 0.5:
        return with_segments(body, *chosen)
    scan = body.index(b"\xff\xda")
    return body[:scan] + b"".join(chosen) + body[scan:]


def make_png(random: Random) -> bytes:
    """Return a PNG with further chunks, which may contradict its own. All checksums are right."""
    depth = random.choice((1, 2, 4, 8, 8, 16))
    colour = random.choice((0, 2, 3, 4, 6))
    header = struct.pack(">IIBBBBB", random.choice(SIDES), random.choice(SIDES), 8, 2, 0, 0, random.randrange(2))
    extras = (
        chunk(b"IHDR", header),
        chunk(b"PLTE", random.randbytes(random.choice((0, 4, 6, 768, 900)))),
        chunk(b"tRNS", random.randbytes(random.choice((0, 1, 2, 6, 300)))),
        chunk(b"eXIf", make_exif(random)[6:]),
        chunk(b"IDAT", zlib.compress(random.randbytes(9))),
        chunk(b"acTL", random.randbytes(8)),
        chunk(b"tEXt", b"Raw profile type exif\0" + random.randbytes(random.choice((9, 70_000)))),
    )
    before, after = (b"".join(random.choices(extras, k=random.choice((0, 1, 2)))) for _ in range(2))
    return png(9, 7, depth=depth, colour=colour, rows=random.randbytes(9 * 7 * 8), before=before, after=after)


def make_image(random: Random) -> bytes:
    """Return a JPEG or a PNG."""
    return random.choice((make_jpeg, make_png))(random)


def make_own_image(random: Random) -> bytes:
    """Return an image in any format that an owner may have."""
    if random.random() < 0.3:
        return make_image(random)
    name = random.choice((*OTHER_FORMATS, "TIFF", "TIFF"))
    pixels = make_pixels(random, random.choice(OTHER_FORMATS[name]))
    return file_of(pixels.resize((16, 16)) if name == "ICO" else pixels, name)


def make_stream(random: Random) -> bytes:
    """Return whole and torn images, with other bytes between them."""
    parts = []
    for _ in range(random.choice((1, 2, 6))):
        image = make_image(random)
        parts.append(image[: random.choice((None, None, random.randrange(len(image))))])
        parts.append(random.choice((b"", b"\r\n--frame\r\nContent-Type: image/jpeg\r\n\r\n", random.randbytes(70_000))))
    return b"".join(parts)


def read_sent_image(body: bytes) -> None:
    shrunk = decoding.shrink(body)
    rgb = decoding.read_image(body).rgb
    assert rgb.shape == (shrunk.height, shrunk.width, 3)
    assert np.isfinite(draw_character(rgb, (8, 8), 0, 1)).all()


def read_own_image(body: bytes) -> None:
    with saved_files({"image": body}) as folder:
        path = folder / "image"
        (width, height), _ = decoding.read_own_header(path)
        if width * height > MAX_DECODED_PIXELS:
            return
        call_all(
            lambda: photographs.read_header(body),
            lambda: photographs.scale(body),
            lambda: decoding.read_thumbnail(path, 4),
            lambda: decoding.read_rgb(path, (8, 12)),
            lambda: decoding.read_pixels(decoding.OwnImage(body), (8, 12)),
        )


def split_stream(body: bytes) -> None:
    """The frames do not depend on how the stream is divided."""
    frames = Frames()
    divided = [frame for piece in divide_stream(body) for frame in frames.read(piece)]
    divided += frames.read(b"", is_last=True)
    assert [*map(str, divided)] == [*map(str, Frames().read(body, is_last=True))]


TARGETS = [
    Target("image", damaged(RANDOMS.map(make_image)), read_sent_image, 200),
    Target("own-image", damaged(RANDOMS.map(make_own_image)), read_own_image, 100),
    Target("image-stream", damaged(RANDOMS.map(make_stream)), split_stream, 50),
]

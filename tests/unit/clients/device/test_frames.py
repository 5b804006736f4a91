"""A stream of bytes is split into its images, however it is cut and whatever is between them."""

import io
import random
import tracemalloc

import pytest

from edgetrain.clients.device.frames import MAX_PARTS, Frames
from tests.helpers.fakes.images import chunk, gradient, jpeg, png, segment

THUMBNAIL = b"Exif\0\0" + jpeg(8, 8)
IMAGES = [jpeg(), jpeg(41, progressive=True), jpeg(42, exif=THUMBNAIL), png(), jpeg(43, restart_marker_blocks=1)]


def split(stream: bytes, size: int = 1 << 16, **settings: int) -> list[bytes | str]:
    """Return the images, and the messages about torn ones."""
    frames = Frames(**settings)
    found = [one for at in range(0, len(stream), size) for one in frames.read(stream[at : at + size])]
    return [one if isinstance(one, bytes) else str(one) for one in (*found, *frames.read(b"", is_last=True))]


@pytest.mark.parametrize("size", [1, 7, 1 << 16])
@pytest.mark.parametrize("between", [b"", b"\r\n--frame\r\nContent-Type: image/jpeg\r\n\r\n", b"\0\xff\xd8\xff\xff"])
def test_every_image_is_found(between: bytes, size: int):
    assert split(between + between.join(IMAGES) + between, size) == IMAGES


def test_a_cut_anywhere_loses_at_most_the_next_image():
    first, *others = IMAGES
    for at in range(1, len(first)):
        assert split(first[:at] + b"".join(others))[-3:] == others[1:], at
        assert split(first[at:] + b"".join(others)) == others, "the stream was joined in the middle of an image"


def test_a_torn_image_is_reported():
    torn = IMAGES[0][:-20]
    before, whole, last = split(torn + IMAGES[1] + torn)
    assert whole == IMAGES[1]
    assert "it ends too early" in before
    assert "it ends too early" in last


def test_a_single_file_may_lack_its_last_marker():
    assert split(jpeg()[:-2]) == [jpeg()[:-2]]


def test_the_preview_in_a_phones_file_is_no_frame():
    written = io.BytesIO()
    gradient(40, 30).save(written, "MPO", save_all=True, append_images=[gradient(8, 8)])
    photograph, following = split(written.getvalue() + jpeg(44))
    assert written.getvalue().startswith(photograph)
    assert following == jpeg(44)


def test_an_endless_image_is_given_up():
    endless = jpeg()[:-2] + bytes(9_000)
    assert split(endless + jpeg(), 100, largest=5_000) == ["the image has more than 5,000 bytes", jpeg()]


def test_neither_images_nor_rubbish_are_kept():
    frames = Frames()
    rubbish = random.Random(0).randbytes(20_000)
    tracemalloc.start()
    try:
        count = sum(len([*frames.read(piece)]) for _ in range(300) for piece in (rubbish, IMAGES[0]))
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert count == 300
    assert peak < 5 * len(rubbish)


@pytest.mark.parametrize("size", [1, 1 << 16])
def test_a_stray_byte_between_segments_loses_no_frame(size: int):
    stray = jpeg().replace(b"\xff\xdb", b"\0\xff\xdb", 1)
    assert split(jpeg() + stray + jpeg(), size) == [jpeg(), stray, jpeg()]


def test_an_image_that_is_torn_before_its_size_is_reported():
    torn, whole = split(jpeg()[:20] + bytes(100) + jpeg())
    assert ("it ends too early" in torn, whole) == (True, jpeg())


@pytest.mark.parametrize("size", [7, 1 << 16])
@pytest.mark.parametrize("rubbish", [b"\0\0\0\0", b"\xff\xd8\xff\xff"])
def test_each_long_gap_is_reported_once(monkeypatch, rubbish: bytes, size: int):
    monkeypatch.setattr("edgetrain.clients.device.frames.MAX_GAP_BYTES", 1_000)
    image = jpeg()
    message = "there is no JPEG or PNG in 1,000 bytes: expected MJPEG"
    stream = image + rubbish * 240 + image + rubbish * 240 + image + rubbish * 900 + image + rubbish * 300
    assert split(stream, size) == [image, image, image, message, image, message]


def test_the_whole_chunks_of_a_torn_png_are_not_searched_again():
    torn = png(after=chunk(b"abCd", png(3, 3)) + chunk(b"abCd"))[:-12] + bytes(12)
    assert split(torn + jpeg()) == ["the image is damaged: it ends too early", jpeg()]


@pytest.mark.parametrize(("start", "part"), [(jpeg()[:20], segment(0xE5)), (png()[:33], chunk(b"abCd"))])
def test_an_image_with_endless_parts_is_given_up_before_the_stream_ends(start: bytes, part: bytes):
    frames = Frames()
    assert not [*frames.read(start + part * (MAX_PARTS - 1))]
    assert [*map(str, frames.read(part))] == ["the image is damaged: it ends too early"]

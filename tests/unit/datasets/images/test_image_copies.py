"""Copies of a photograph are recognised, and images that only resemble each other are not."""

import io
from typing import Any

import numpy as np
import pytest
from PIL import Image

from edgetrain.inputs.images.copies import HASH_BYTES, CopyIndex, fingerprint_file, fingerprint_pixels, group_copies
from edgetrain.inputs.images.decoding import ORIENTATION, OwnImage, resize


def photograph(seed: int, size: tuple[int, int] = (403, 301)) -> Image.Image:
    blocks = np.random.default_rng(seed).integers(40, 200, (5, 6, 3), np.uint8)
    return Image.fromarray(blocks).resize(size, Image.Resampling.BICUBIC)


def saved(image: Image.Image, kind: str = "JPEG", **options: Any) -> bytes:
    file = io.BytesIO()
    image.save(file, kind, **options)
    return fingerprint_file(OwnImage(file.getvalue()))


def test_another_size_quality_format_or_orientation_tag_is_a_copy() -> None:
    image = photograph(0)
    exif = Image.Exif()
    exif[ORIENTATION] = 6
    copies = [
        saved(image, "PNG"),
        saved(image, quality=30),
        saved(image.resize((150, 112)), "WEBP"),
        saved(image.transpose(Image.Transpose.ROTATE_90), exif=exif),
        fingerprint_pixels(resize(np.asarray(image), 64, 64).astype(np.float32)),
    ]
    assert group_copies([saved(photograph(1)), *copies]) == [0, 1, 1, 1, 1, 1]
    assert group_copies([]) == []


def test_the_index_finds_each_copy_among_many() -> None:
    images = [np.asarray(photograph(seed, (16, 16))) for seed in range(400)]
    index = CopyIndex(map(fingerprint_pixels, images))
    for shift in (-3.0, 3.0):
        assert [index.find(fingerprint_pixels(image + shift)) for image in images] == [[n] for n in range(400)]


@pytest.mark.parametrize(("side", "count"), [(16, 5), (2, 80)])
def test_frames_that_differ_in_a_small_object_are_no_copies(side: int, count: int) -> None:
    frames = np.stack([np.asarray(photograph(0))] * count)
    for number, frame in enumerate(frames):
        frame[100 : 100 + side, 2 * side * number :][:, :side] = 255
    assert group_copies([*map(fingerprint_pixels, frames)]) == [*range(count)]


def test_a_slow_change_is_not_chained() -> None:
    grey = np.asarray(photograph(0).convert("L"))
    assert group_copies([fingerprint_pixels(grey + 3 * step) for step in range(6)]) == [0, 0, 2, 2, 4, 4]
    assert group_copies([fingerprint_pixels(grey + step) for step in range(9)]) == [*range(9)], "frames of one scene"


def test_flat_images_and_those_of_one_scene_are_copies_only_with_the_same_pixels() -> None:
    flat = [fingerprint_pixels(np.full((8, 8), level)) for level in (7, 8, 7.0, 900, 901)]
    assert group_copies(flat) == [0, 1, 0, 3, 4]
    thumbnail = saved(photograph(0))[HASH_BYTES:]
    assert group_copies([bytes([n % 99]) * HASH_BYTES + thumbnail for n in range(100)]) == [*range(99), 0]

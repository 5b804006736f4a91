"""Recognise feedback on a test or validation image, on which no model may train (ADR 61).

A browser or a device sends such an image in another size and quality, so thumbnails are compared.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

import numpy as np

from edgetrain import keys
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import SOURCES, Feedback
from edgetrain.inputs.images.copies import HASH_BYTES, SIDE, find_lookalikes, fingerprint_stored
from edgetrain.inputs.images.similar_images import pair_similar
from edgetrain.storage.base import ObjectStore

DOWNLOADS: Final = 8


def find_held_out(
    data: ObjectStore, images: Sequence[Mapping[str, Any]], new: Sequence[Feedback], read: Callable[[Feedback], bytes]
) -> set[str]:
    """Return the SHA-256 of the `new` images that show one of the held-out `images`, which are entries of COCO files.

    If their import has found sources, a frame or an altered copy counts, too.
    """
    prefix = keys.images_prefix(new[0].task)
    sent = map_at_once(lambda entry: fingerprint_stored(read(entry)), new, DOWNLOADS)
    held = map_at_once(lambda image: fingerprint_stored(data.get(prefix + image["file_name"])), images, DOWNLOADS)
    is_held_out = find_lookalikes(sent, held)
    if any(SOURCES in image for image in images):
        brightness = np.stack([np.frombuffer(one, np.uint8, SIDE**2, HASH_BYTES) for one in (*sent, *held)])
        pairs, are_sure = pair_similar(brightness.reshape(-1, SIDE, SIDE), np.zeros(len(brightness), np.int64))
        first, second = np.sort(pairs[are_sure]).T
        is_held_out[first[(first < len(sent)) & (second >= len(sent))]] = True
    return {entry.sha256 for entry, is_found in zip(new, is_held_out, strict=True) if is_found}

"""Raise Pillow's limit on pixels while Edgetrain opens an image. The limit is global, so a user's program shares it."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from PIL import Image

from edgetrain import limits

_LOCK: Final = threading.Lock()
#: The limit that each open block has found. The first is the program's own, and all others are ours.
_FOUND: Final[list[int | None]] = []


@contextmanager
def allow_photographs() -> Iterator[None]:
    """Set Pillow's own limit to ours in a block. It also covers images within a file, such as those of an icon.

    Threads may end their blocks in any order. The last one restores the program's limit.
    """
    with _LOCK:
        _FOUND.append(Image.MAX_IMAGE_PIXELS)
        Image.MAX_IMAGE_PIXELS = limits.PHOTOGRAPH_PIXELS
    try:
        yield
    finally:
        with _LOCK:
            Image.MAX_IMAGE_PIXELS = _FOUND.pop()

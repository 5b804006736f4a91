"""Keep LiteRT's line about XNNPACK out of a device's log.

LiteRT has no switch for that line, but prints it only for the first model that a process loads. So a tiny model is
loaded first, with the output suppressed.
"""

from functools import cache
from typing import Final

from edgetrain.common.quiet import quiet
from edgetrain.models.runtime.frozen_model import FrozenModel

#: A `.tflite` file that computes the absolute value of one number.
TINY_MODEL: Final = bytes.fromhex(
    "1800000054464c3300000e00140010000c000800000004000e000000100000001c000000b400000003000000010000000800000004000400"
    "0400000001000000100000000c00140010000c00080004000c000000100000003c0000004000000044000000010000001000000000000a00"
    "0c000000080004000a000000080000000c000000010000000100000001000000000000000100000001000000010000000000000002000000"
    "2000000004000000eeffffff0400000001000000010000000000060008000400060000000400000001000000010000000100000010000000"
    "0c000c000b000000000004000c0000006500000000000065"
)


@cache
def skip_greeting() -> None:
    """Load a tiny model in silence. What LiteRT says about real ones still shows."""
    with quiet():
        FrozenModel(TINY_MODEL)

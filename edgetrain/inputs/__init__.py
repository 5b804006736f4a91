"""Turn a file or a stream into examples, with one folder for each kind.

A task declares its kind, as in `input_kind = Images()`.
"""

from edgetrain.inputs.arrays.spec import Arrays
from edgetrain.inputs.audio.spec import Sound
from edgetrain.inputs.images.spec import Images
from edgetrain.inputs.logs.spec import Windows

__all__ = ["Arrays", "Images", "Sound", "Windows"]

from PIL import Image

from edgetrain import limits
from edgetrain.inputs.images.pillow_limit import allow_photographs


def test_the_programs_limit_returns_only_after_the_last_of_overlapping_blocks(monkeypatch):
    monkeypatch.setattr(Image, "MAX_IMAGE_PIXELS", 1234)
    first, second = allow_photographs(), allow_photographs()
    first.__enter__()
    with second:
        first.__exit__(None, None, None)
        assert Image.MAX_IMAGE_PIXELS == limits.PHOTOGRAPH_PIXELS
    assert Image.MAX_IMAGE_PIXELS == 1234

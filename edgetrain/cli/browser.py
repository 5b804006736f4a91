"""Drive this machine's Chromium through Playwright, so that demonstrations can use the web app as a person would.

The browser has no screen. It can be given a fake camera that shows one still image.

`cli/demos/browsers.py` and `cli/demos/see.py` call `find_browser`, and pass its result to `browser`. Playwright is
optional, so it is imported only when a browser starts.
"""

import io
import os
import re
import shutil
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Final

from edgetrain.common.installation import install_command
from edgetrain.errors import ExtraMissing

if TYPE_CHECKING:
    from playwright.sync_api import Browser, BrowserType

#: The programs that are looked for on the PATH, in this order.
PROGRAMS: Final = ("chromium", "chromium-browser", "google-chrome")
#: The same programs on macOS, relative to /Applications or ~/Applications.
APPLICATIONS: Final = ("Chromium.app/Contents/MacOS/Chromium", "Google Chrome.app/Contents/MacOS/Google Chrome")
#: The frame rate of the fake camera.
FRAMES_A_SECOND: Final = 5
#: Chromium prepares its address bar's menus and a spare process for every context, even without a screen.
#: They take three quarters of a new context's processor time. A browser ignores names that it does not know.
UNUSED_FEATURES: Final = ("WebUIOmniboxPopup", "WebUIOmniboxAimPopup", "SpareRendererForSitePerProcess")


def find_browser() -> str | None:
    """Return the path of a browser on this machine, or None."""
    folders = ("/Applications", os.path.expanduser("~/Applications"))  # noqa: PTH111 (`Path.home` fails for a user without one)
    programs = (*PROGRAMS, *(f"{folder}/{program}" for folder in folders for program in APPLICATIONS))
    # `shutil.which` searches the PATH for a bare name, and checks that a full path is executable.
    return next((path for path in map(shutil.which, programs) if path is not None), None)


def playwright_or_raise() -> None:
    """Check that Playwright is installed.

    Raises:
        ExtraMissing: it is not installed.
    """
    if find_spec("playwright") is None:
        raise ExtraMissing(f"playwright, which controls the browser, is not installed: {install_command()}")


@contextmanager
def browser(program: str, *, camera: bytes | None = None, options: Sequence[str] = ()) -> "Iterator[Browser]":
    """Start a headless browser, and close it when the context ends.

    Args:
        program: the path from `find_browser`.
        camera: a JPEG file's bytes, which the camera shows. Its width and height must be even. None: no camera.
        options: further options of its command line.

    Raises:
        ExtraMissing: playwright, which drives it, is not installed.
    """
    playwright_or_raise()
    from playwright.sync_api import sync_playwright

    with tempfile.TemporaryDirectory() as scratch, sync_playwright() as driver:
        # Without the first option, a headless browser emulates a graphics card.
        arguments = ["--disable-gpu", _disabled_features(driver.chromium, program), *_camera(Path(scratch), camera)]
        running = driver.chromium.launch(executable_path=program, args=[*arguments, *options])
        try:
            yield running
        finally:
            running.close()


def _disabled_features(chromium: "BrowserType", program: str) -> str:
    """Return the option that disables `UNUSED_FEATURES` in addition to those that Playwright disables.

    Chromium reads only the last such option.
    Playwright does not publish its list, so this function asks a browser for it.
    """
    with chromium.launch(executable_path=program, args=["--disable-gpu"]) as running:
        # CDP is the Chrome DevTools Protocol. It returns the command line with which Playwright has started the
        # browser.
        command = running.new_browser_cdp_session().send("SystemInfo.getInfo")["commandLine"]
    return "--disable-features=" + ",".join([*re.findall(r"--disable-features=(\S+)", command), *UNUSED_FEATURES])


def _camera(folder: Path, image: bytes | None) -> list[str]:
    """Write the fake camera's video of `image` into `folder`, and return the browser's options for using it."""
    if image is None:
        return []
    film = folder / "camera.y4m"
    film.write_bytes(_film(image))
    return ["--use-fake-device-for-media-stream", f"--use-file-for-fake-video-capture={film}"]


def _film(image: bytes) -> bytes:
    """Turn an image into a video for the fake camera: two equal frames in YUV4MPEG2, which the browser repeats.

    The frame rate is low, to leave the processor free for other work.
    """
    from PIL import Image

    luma, *colours = Image.open(io.BytesIO(image)).convert("YCbCr").split()
    width, height = luma.size
    # JPEG uses the full range, 0 to 255. Video uses the limited range: 16 to 235 for luma, 16 to 240 for each colour.
    planes = [luma.point(lambda level: round(16 + level * 219 / 255))]
    for colour in colours:
        # C420: each colour plane has half the width and half the height, which is why the sides must be even.
        half = colour.resize((width // 2, height // 2))
        planes.append(half.point(lambda level: round(128 + (level - 128) * 224 / 255)))
    frame = b"FRAME\n" + b"".join(plane.tobytes() for plane in planes)
    # The header has the size, the frame rate, `Ip` for frames that are not interlaced, and `A1:1` for square pixels.
    return f"YUV4MPEG2 W{width} H{height} F{FRAMES_A_SECOND}:1 Ip A1:1 C420jpeg\n".encode() + frame * 2

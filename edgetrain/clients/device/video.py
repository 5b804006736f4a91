"""Recognise video that a device does not decode, and word the `ffmpeg` command that converts it.

A device reads only MJPEG, which is a sequence of JPEG images. For any other video, the error shows a command that pipes
ffmpeg's conversion into `edgetrain device run`.
"""

import re
import shlex
from pathlib import PurePath
from typing import Final

from edgetrain.errors import UsageError

ENDINGS: Final = frozenset(
    {".3gp", ".avi", ".flv", ".h264", ".h265", ".hevc", ".m3u8", ".m4v", ".mjpeg", ".mjpg", ".mkv", ".mov", ".mp4"}
    | {".mpeg", ".mpg", ".mts", ".ogv", ".ts", ".webm", ".wmv"}
)
SCHEMES: Final = frozenset({"rtmp", "rtmps", "rtp", "rtsp", "rtsps", "srt", "tcp", "udp"})
#: The first bytes of these formats, in the order of the alternatives:
#: - MP4: the size of its first box and `ftyp`, except for the brands of the still images HEIF and AVIF;
#: - Matroska, FLV, and a playlist of HLS;
#: - MPEG-TS: the sync byte `G`, and the start of a packet with the table of programs or of services;
#: - H.264 or H.265 without a container: a start code, and the header of a delimiter or a parameter set.
MARKS: Final = re.compile(
    rb"\0\0..ftyp(?!hei|mif|avif)|\x1aE\xdf\xa3|FLV\x01|#EXTM3U|G@[\0\x11]|\0\0\0\x01[\x09\x27\x40\x46\x67]", re.DOTALL
)
#: How many of a stream's first bytes `MARKS` needs.
MARK_BYTES: Final = 12
#: ffmpeg's options for the output: no audio, MJPEG of high quality, to standard output.
TO_MJPEG: Final = "-an -f mjpeg -q:v 3 -"


def refuse_video(option: str, text: str) -> None:
    """Raise `UsageError` if an option's value is a video file, a video stream's URL, or a camera's device file."""
    scheme = text.partition("://")[0].lower() if "://" in text else ""
    if scheme in SCHEMES or text.startswith("/dev/video"):
        # ffmpeg's options for the input: RTSP is read over TCP, and a camera's device file through Video4Linux.
        before = ""
        if scheme.startswith("rtsp"):
            before = "-rtsp_transport tcp "
        elif not scheme:
            before = "-f v4l2 "
        raise not_mjpeg(f"{option} is a video source", text, before=before)
    if not scheme and PurePath(text).suffix.lower() in ENDINGS:
        raise not_mjpeg(f"{option} is a video file", text, then="--input")


def refuse_piped(start: bytes, then: str = "--camera") -> None:
    """Raise `UsageError` if standard input starts like video. `then` is the option that reads it."""
    if MARKS.match(start):
        raise not_mjpeg("standard input has video", "-", then=then)


def not_mjpeg(what: str, source: str, *, before: str = "", then: str = "--camera") -> UsageError:
    """Return the error for video in `source`.

    `before` are ffmpeg's options for it, `then` is the option that reads the result.
    """
    return UsageError(
        f"{what}, which a device does not decode: convert it to MJPEG with "
        f"`ffmpeg -loglevel error {before}-i {shlex.quote(without_password(source))} {TO_MJPEG} | edgetrain "
        f"device run {then} -`"
    )


def without_password(address: str) -> str:
    """Return a URL with placeholders for its user and password, because a message may end up in a log."""
    # A password may contain `/` and `@` unencoded, so after `user:` everything up to the last `@` is replaced. The
    # second alternative covers credentials without such a beginning, up to an `@` before the first slash.
    return re.sub(r"(?<=://)(?:[^/:@]*:.*|[^/]*)@", "USER:PASSWORD@", address)

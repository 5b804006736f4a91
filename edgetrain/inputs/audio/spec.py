"""Declare sound as a kind of input: the settings `Sound`, and the registry's entry `AUDIO` (see `inputs/base.py`).

Every recording is mixed to one channel, resampled to `RATE`, and cut into windows. An example is one window's samples.

The *hop* is the distance between the starts of two windows. An *owner* is a site or a device, which trains on its own
files; *imported* data have been cut into examples in advance. An *epsilon per example* is the privacy bound of DP-SGD.
"""

from typing import TYPE_CHECKING, Any, ClassVar, Final, Literal, Self

from pydantic import Field, model_validator

from edgetrain import limits
from edgetrain.inputs.base import LABEL_SETTINGS, LABELLED_FILE_OPTIONS, FileFormat, InputKind, InputSettings

if TYPE_CHECKING:
    from edgetrain.common.array_types import Array

#: Samples a second, in every example.
RATE: Final = 16_000
#: A sound of up to this many windows is a clip, and gets one answer.
CLIP_WINDOWS: Final = 2
FORMATS: Final = "WAV, FLAC, Ogg or MP3"
#: The remedy with which a message about an undecodable file ends.
CONVERT: Final = "convert it, as with `ffmpeg -i FILE sound.wav`"
#: The endings of sound files that cannot be decoded. An import skips such files, and advises converting them.
OTHER_ENDINGS: Final = (".3gp", ".aac", ".amr", ".m4a", ".mka", ".mp4", ".pcm", ".raw", ".webm", ".wma", ".wv")


def explain_lengths(window: int, hop: int) -> str | None:
    """Return what is wrong with a window or a hop, both given in samples, or None."""
    for name, samples, least, most in (
        ("window", window, limits.MIN_SOUND_WINDOW_SECONDS * RATE, limits.MAX_SOUND_WINDOW_SECONDS * RATE),
        # With a shorter hop, a sample would be in more than about `MAX_SOUND_OVERLAP` windows. A longer one would skip
        # samples.
        ("hop", hop, window // limits.MAX_SOUND_OVERLAP, window),
    ):
        if not least <= samples <= most:
            return (
                f"{name} is {samples / RATE:g} s, or {samples:,} samples: "
                f"expected {least / RATE:g} to {most / RATE:g} s"
            )
    return None


class Sound(InputSettings):
    """Sound in one channel, with samples from -1 to 1.

    Attributes:
        rate: samples a second. Other rates are resampled.
        window: the samples of an example.
        hop: the samples from the start of a long recording's window to that of the next.
        copies: the shifted, noisy copies that are added to each training example.
    """

    kind: ClassVar[str] = "audio"
    # Neighbouring examples come from one recording, and resemble each other.
    is_series: ClassVar[bool] = True
    # With enough clients, the model is by default also judged on clients that it has not been trained on.
    tests_new_clients: ClassVar[bool] = True

    rate: Literal[16_000] = RATE
    window: int = RATE
    hop: int = RATE // 2
    copies: int = Field(default=0, ge=0, le=limits.MAX_SOUND_COPIES)

    @model_validator(mode="after")
    def _check_lengths(self) -> Self:
        if fault := explain_lengths(self.window, self.hop):
            raise ValueError(fault)
        return self

    @property
    def shape(self) -> tuple[int]:
        """The shape of an example."""
        return (self.window,)

    def count_copies(self) -> int:
        """Return `copies`."""
        return self.copies

    def describe_meaning(self) -> dict[str, Any]:
        # `hop` and `copies` are missing on purpose: they change which examples exist, but not what their numbers mean.
        """Return the settings on which trained weights depend."""
        return {"rate": self.rate, "window": self.window}

    # Messages complete a sentence with the result, as in "the task takes sound in windows of 1 s every 0.5 s".
    def describe(self) -> str:
        """Describe the windows, to follow "takes"."""
        return f"sound in windows of {self.window / RATE:g} s every {self.hop / RATE:g} s"

    def name_protected(self) -> str:
        """Return the noun for a file: in each round, an owner's DP-SGD draws one example of each."""
        return "recording"

    def explain_shared_data(self, *, by_owners: bool) -> str | None:
        """Say that imported examples overlap or have copies, if they do.

        Args:
            by_owners: Whether the data are at sites or on devices, and not imported.
        """
        if by_owners or (self.hop == self.window and not self.copies):
            return None
        return (
            "its imported examples may overlap or be copies of each other, and the noise hides only one: "
            f"set hop={self.window} and copies=0"
        )

    def describe_protection(self, *, by_owners: bool) -> str:
        """Say that an epsilon per example is that of one file, or of one imported clip or window.

        Args:
            by_owners: Whether the data are at sites or on devices, and not imported.
        """
        if by_owners:
            return "One protected example is a whole recording, not a speaker. A round trains on one window of each."
        return (
            f"One protected example is a clip of up to {CLIP_WINDOWS * self.window / RATE:g} s, not a speaker. "
            f"A longer recording is protected less, because it gives an example every {self.hop / RATE:g} s."
        )

    def make_example(self) -> dict[str, Any]:
        """Return what a sound looks like in JSON."""
        return {"data": f"<a {FORMATS} file as base64>"}

    def convert_examples(self, stored: Self, x: "Array", /) -> "Array | None":
        """Return stored test examples if they have its length; otherwise None.

        Args:
            stored: The settings with which the examples were made.
            x: The examples.
        """
        # `x` is [examples, samples]. It can be reused as it is if its windows have the length that these settings need.
        return x if stored.window == self.window else None


AUDIO: Final = InputKind(
    settings=Sound,
    counted="recordings",
    formats=(
        FileFormat(
            name="audio",
            contents="sound in folders of classes",
            options=(*LABELLED_FILE_OPTIONS, "window", "hop"),
            policy_settings=LABEL_SETTINGS,
        ),
    ),
    endings=(".wav", ".wave", ".flac", ".ogg", ".oga", ".opus", ".mp3", ".aif", ".aiff"),
    media_types=("audio/wav", "audio/flac", "audio/ogg", "audio/mpeg"),
    # A device can answer a stream or a growing file of sound (`follow.py`).
    can_be_followed=True,
    # `summaries.py` reduces examples to the numbers that are monitored.
    has_summaries=True,
    noun="sound",
    instance=f'a {FORMATS} file (in JSON {{"data": "<base64>"}})',
    # A model gives all classes the same probability to show that there was nothing to classify.
    has_silence=True,
)

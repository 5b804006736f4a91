"""Layers for sound: a spectrogram, fixed features, and the answer to silence (ADR 81).

Importing this module imports TensorFlow.

A sound is an array of samples, `RATE` in a second. A *log-mel spectrogram* has the logarithm of its energy for each
short frame and each band of frequencies. *Cepstra* are the cosine transform of a frame's bands, and describe the rough
shape of its spectrum. The *background* is the class whose name says that it stands for silence or noise.
"""

from collections.abc import Sequence
from math import log, prod, sqrt
from typing import Any, Final

import numpy as np
from keras import Input, Model, layers, ops, saving

from edgetrain.common.array_types import Float64
from edgetrain.inputs.audio.silence import DEFAULT_SILENCE_DB, detect_silence, find_background
from edgetrain.inputs.audio.spec import RATE
from edgetrain.tasks.pretrained.pooled_features import EPSILON, LENGTH

#: The samples of one Fourier transform, as in Whisper.
FRAME: Final = 400
#: Energies that are more than this many powers of ten below an example's largest are raised to that level.
DECADES: Final = 8.0
#: The sizes in `build_kernel_network`: the spectrogram's bands, the samples from one frame to the next, the cepstra of
#: a frame, the random kernels, and the frames that each kernel combines (its *taps*).
BANDS = 32
STEP = 320
CEPSTRA = 10
KERNELS = 384
TAPS = 8
#: The background's logit for silence, where the other classes have 0.
BACKGROUND_LOGIT: Final = 12.0


def log_mel(samples: int, *, bands: int = 80, step: int = 160, highest_hz: float = RATE / 2) -> Any:
    """Return a frozen network from sound [samples] to Whisper's log-mel spectrogram [samples // step, bands].

    Its values are from -0.75 to 1.25, relative to the example's peak, so a microphone's gain does not matter.
    Frequencies above `highest_hz` are left out.

    `step` is the number of samples from one frame to the next.
    """
    frequencies = np.fft.rfftfreq(FRAME, 1 / RATE)
    frequencies = frequencies[frequencies <= highest_hz]
    angles = 2 * np.pi * np.outer(np.arange(FRAME), frequencies) / RATE
    # The Fourier transform is written as a convolution, whose kernels are windowed cosines and sines.
    waves = np.hanning(FRAME + 1)[:-1, None] * np.hstack([np.cos(angles), np.sin(angles)])
    fourier = layers.Conv1D(waves.shape[1], FRAME, step, use_bias=False, name="fourier")
    mel = layers.Dense(bands, use_bias=False, name="mel")

    sound = Input((samples,))
    padded = ops.pad(sound - ops.mean(sound, 1, keepdims=True), ((0, 0), (FRAME // 2, FRAME // 2)), "reflect")
    # The padding centres each frame on its time. Without the last `step` samples, there are samples // step frames.
    # `fourier` gives [n, frames, 2 * frequencies], and `mel` reduces that to [n, frames, bands].
    energies = mel(ops.square(fourier(ops.expand_dims(padded[:, :-step], 2))))
    # The floor keeps the logarithm finite for digital silence.
    levels = ops.log(ops.maximum(energies, 1e-20)) / log(10)
    # The levels are from -8 to 0 below the peak. Whisper divides by 4, and the offset puts the peak at 1.25.
    model = Model(
        sound, ops.maximum(levels - ops.max(levels, (1, 2), keepdims=True), -DECADES) / 4 + 1.25, name="log_mel"
    )
    fourier.set_weights([waves[:, None]])
    # The bands are repeated, to add up the squares of the cosine and the sine parts.
    mel.set_weights([np.tile(_design_mel_bands(frequencies.astype(np.float64), bands), (2, 1))])
    model.trainable = False
    return model


def build_kernel_network(samples: int, highest_hz: float) -> Any:
    """Return a frozen network from sound [samples] to features [KERNELS], for `edgetrain.tasks.backbones.cepstra`.

    Fixed random kernels slide over the sound's cepstra, and each feature is one kernel's largest response. Nothing in
    it is trained (ADR 81). Frequencies above `highest_hz` are left out.
    """
    orders = np.arange(CEPSTRA)
    # [BANDS, CEPSTRA]: a cosine transform of the bands, whose root gives the higher orders more weight.
    cosines = np.cos(np.pi / BANDS * np.outer(np.arange(BANDS) + 0.5, orders)) * np.sqrt(1 + orders)
    # Unlike a Generator's normal numbers, a bit generator's are the same in every version of NumPy.
    drawn = np.random.PCG64(0).random_raw((TAPS + 1, CEPSTRA, KERNELS)) / 2.0**64 - 0.5
    # [TAPS, CEPSTRA, KERNELS]. Adding neighbouring taps makes each kernel smoother in time.
    kernels = drawn[1:] + drawn[:-1]
    # Every second kernel gets taps that add up to 0. It then responds only to changes over time, and not to a constant
    # offset of the cepstra, such as a microphone's frequency response causes.
    kernels[..., ::2] -= kernels[..., ::2].mean(0)
    cepstra = layers.Dense(CEPSTRA, use_bias=False, name="cosines")
    convolution = layers.Conv1D(KERNELS, TAPS, dilation_rate=2, use_bias=False, name="kernels")

    sound = Input((samples,))
    # The spectrogram is 0 at five powers of ten below its peak, so the ReLU keeps the loudest 50 dB.
    x = layers.ReLU()(log_mel(samples, bands=BANDS, step=STEP, highest_hz=highest_hz)(sound))
    x = layers.GlobalMaxPooling1D()(convolution(cepstra(x)))
    # Normalising and rescaling give the vectors the length `LENGTH`, so one learning rate suits all data.
    x = layers.LayerNormalization(epsilon=EPSILON, center=False, scale=False)(x)
    model = Model(sound, layers.Rescaling(LENGTH / sqrt(KERNELS))(x), name="cepstra")
    cepstra.set_weights([cosines])
    # Each kernel is scaled to the Euclidean norm 1.
    convolution.set_weights([kernels / np.sqrt(np.square(kernels).sum((0, 1)))])
    model.trainable = False
    return model


def _design_mel_bands(frequencies: Float64, bands: int) -> Float64:
    """Return the matrix [frequencies, bands] of triangular filters with equal areas.

    They are evenly spaced on Slaney's mel scale, which is linear up to 15 mel at 1,000 Hz.
    """
    # Above 1,000 Hz the scale is logarithmic: 27 mel multiply the frequency by 6.4.
    growth = log(6.4) / 27
    mels = np.linspace(0, 15 + log(RATE / 2 / 1000) / growth, bands + 2)
    edges = np.where(mels < 15, mels * 1000 / 15, 1000 * np.exp((mels - 15) * growth))
    corners = (edges[band : band + 3] for band in range(bands))
    return np.stack([np.interp(frequencies, own, [0, 2 / (own[2] - own[0]), 0]) for own in corners], 1)


@saving.register_keras_serializable("edgetrain")
class MuteSilence(layers.Layer):  # type: ignore[misc]
    """Sets features to zero if their sound is inaudible, or is steady and quieter than `below_db`.

    That level is relative to full scale. The first and last `edge` samples do not count: a sound that is only there is
    a fragment, which a neighbouring window has whole.
    """

    def __init__(self, below_db: float = DEFAULT_SILENCE_DB, edge: int = 0, **options: Any) -> None:
        super().__init__(**options)
        self.below_db = below_db
        self.edge = edge

    def call(self, features: Any, sound: Any) -> Any:
        """Return the features, with zeros for silent examples."""
        middle = sound[:, self.edge : sound.shape[1] - self.edge]
        # `heard` is [batch], with 0 for silence. `detect_silence` takes the array library as an argument.
        heard = 1 - ops.cast(detect_silence(middle, float(self.below_db), ops), features.dtype)
        return features * ops.reshape(heard, (-1, *(1 for _ in features.shape[1:])))

    def get_config(self) -> dict[str, Any]:
        """Return the arguments with which Keras saves the layer."""
        return {**super().get_config(), "below_db": self.below_db, "edge": self.edge}


@saving.register_keras_serializable("edgetrain")
class AnswerSilence(layers.Layer):  # type: ignore[misc]
    """Replaces the logits of examples that `MuteSilence` has muted.

    The new logits choose the background class among the `labels`. Without such a class they are all equal.
    """

    def __init__(self, labels: Sequence[str], **options: Any) -> None:
        super().__init__(**options)
        self.labels = tuple(labels)

    def call(self, logits: Any, features: Any) -> Any:
        """Return the logits, with those of silence where all features are zero."""
        flat = ops.reshape(features, (-1, prod(features.shape[1:])))
        heard = ops.cast(ops.any(ops.not_equal(flat, 0), -1, keepdims=True), logits.dtype)
        of_silence = np.zeros(logits.shape[1], np.float32)
        if (background := find_background(self.labels)) is not None:
            of_silence[self.labels.index(background)] = BACKGROUND_LOGIT
        # `heard` is [batch, 1], and selects the model's logits if it is 1, or those of silence if it is 0.
        return heard * (logits - of_silence) + of_silence

    def get_config(self) -> dict[str, Any]:
        """Return the arguments with which Keras saves the layer."""
        return {**super().get_config(), "labels": [*self.labels]}

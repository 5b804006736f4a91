"""Pretrained and fixed networks from which tasks for photographs, handwriting, logs, sound and text can start.

`letters` was trained on generated writers (`edgetrain.datasets.synthetic.writers`) by
`python -m tools.letters_backbone`, and has this project's licence.
"""

# A task's file calls these functions while it builds its model, and adds the layers that learn. The docstrings are
# published in docs/reference/python.md. Keras and the modules that build the networks are imported on use, so that
# importing this module does not load TensorFlow.

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from edgetrain.errors import TaskInvalid
from edgetrain.federated import weights

if TYPE_CHECKING:
    import keras

    from edgetrain.inputs import Windows
    from edgetrain.inputs.tables.columns import Columns
    from edgetrain.inputs.tables.tokens import Tokenizer

#: The constants below belong to `letters`. This is the height and width of its images, in pixels.
SIDE: Final = 28
#: The filters of its four convolutions. The first two are followed by pooling, and the last one has stride 2.
FILTERS: Final = (16, 32, 64, 64)
#: Its trained weights, which are part of the package.
FILE: Final = Path(__file__).with_name("pretrained") / "letters.safetensors"


def letters(*, pretrained: bool = True) -> "keras.Model":
    """Return a frozen network from images [28, 28, 1], paper 1.0 and ink 0.0, to 576 features.

    It recognises characters that are 7 to 18 pixels high.

    Args:
        pretrained: If False, the same layers have new weights and can be trained.
    """
    from keras import Sequential, layers

    members = [
        layers.Conv2D(count, 3, padding="same", activation="relu", kernel_initializer="he_normal", name=f"conv{number}")
        for number, count in enumerate(FILTERS[:-1], 1)
    ]
    last = layers.Conv2D(
        FILTERS[-1], 3, strides=2, activation="relu", kernel_initializer="he_normal", name=f"conv{len(FILTERS)}"
    )
    model = Sequential(
        [
            layers.Input((SIDE, SIDE, 1)),
            # 1 - x, so that paper becomes 0 and ink 1.
            layers.Rescaling(-1.0, 1.0, name="ink"),
            members[0],
            layers.MaxPooling2D(name="pool1"),
            members[1],
            layers.MaxPooling2D(name="pool2"),
            members[2],
            last,
            # The side has gone from 28 to 14, 7 and 3, so this gives 3 x 3 x 64 = 576 features.
            layers.Flatten(name="features"),
        ],
        name="letters",
    )
    if pretrained:
        stored = weights.decode(FILE.read_bytes())
        for variable in model.variables:
            # The file names each variable by its path within the model, such as `conv1/kernel`.
            variable.assign(stored[variable.path.removeprefix("letters/")])
        model.trainable = False
    return model


def efficientnet(side: int = 224) -> "keras.Model":
    """Return a frozen EfficientNet-B0 that turns an image into 4,976 features for a classifier.

    It takes images [side, side, 3] with pixels from 0 to 255. The features are the averages of six of its layers,
    normalised to a vector of length 10.

    The weights (21 MB, Apache-2.0) are those of `timm/efficientnet_b0.ra_in1k`, trained on ImageNet. They are
    downloaded once from the Hugging Face hub, or read from the folder that `EDGETRAIN_PRETRAINED_FOLDER` names.
    Versions of a model that contains this network get its notice as their `LICENSE`.

    Args:
        side: The height and width of the images, in pixels.

    Raises:
        PackageMissing: the weights cannot be downloaded, or have other bytes than the published ones.
    """
    from edgetrain.tasks.pretrained.efficientnet import build_network

    return build_network(side)


def mobilenet(side: int = 320, *, tuned: bool = False, pooled: bool = False) -> "keras.Model":
    """Return a frozen MobileNetV2 from images [side, side, 3], with pixels from 0 to 255, to three feature maps.

    Their strides are 8, 16 and 32, with 32, 160 and 320 channels of about unit variance. The weights are those of the
    pretrained detector `objects` (Apache-2.0); versions of a model that contains this network get its notice as their
    `LICENSE`.

    Args:
        side: The height and width of the images, in pixels.
        tuned: If True, it has only the first two maps, and its seven blocks of stride 16 learn. They need a learning
            rate below 0.001.
        pooled: If True, it returns features for a classifier, as `efficientnet` does. They are worse, but need no
            download.

    Raises:
        PackageMissing: the pretrained detector is not installed.
    """
    from edgetrain.tasks.pretrained.mobilenet import network

    return network(side, tuned=tuned, pooled=pooled)


def dinov2(
    side: int | tuple[int, int] = 224, *, blocks: Sequence[int] = (3, 6, 9, 12), pooled: bool = False
) -> "keras.Model":
    """Return a frozen DINOv2-small from images [side, side, 3], with pixels from 0 to 255, to feature maps.

    The maps have stride 14, and 384 channels of unit variance. The weights are those of `facebook/dinov2-small` (88 MB,
    of which a model keeps 23; Apache-2.0), and are found as those of `efficientnet` are.

    Args:
        side: The images' side in pixels, or their height and width.
        blocks: The numbers of the blocks that each give a map. Later blocks are not built.
        pooled: If True, it returns features for a classifier: the blocks' class tokens and average patches, as a vector
            of length 10.

    Raises:
        UsageError: a side is no multiple of 14, or the blocks are not different numbers from 1 to 12.
        PackageMissing: the weights cannot be downloaded, or have other bytes than the published ones.
    """
    from edgetrain.tasks.pretrained.dinov2 import build_network

    return build_network(side, blocks, pooled=pooled)


def motion(
    length: int, means: Sequence[float], deviations: Sequence[float], *, trends: float = 0, clip: bool = True
) -> "keras.Model":
    """Return a frozen network from a window [length, channels] of a log to a few hundred features for a last layer.

    They are statistics, spectra and the responses of random kernels, so nothing was trained and nothing is downloaded.

    Args:
        length: The number of samples in a window.
        means: The rough mean of each channel.
        deviations: The rough standard deviation of each channel.
        trends: For predicting a number at the window's end: adds features of its last samples, and some of the slopes
            that are about this large. The other features are about as large as 1, and `Linear` prefers larger ones if
            that fits better.
        clip: Whether readings beyond 50 deviations are clipped. False compresses large readings instead, which suits a
            scale that may be far off, such as that of a small sample.

    Raises:
        TaskInvalid: the window has fewer than 4 samples.
    """
    from edgetrain.tasks.pretrained.motion import MIN_LENGTH, build_network

    if length < MIN_LENGTH:
        raise TaskInvalid(f"backbones.motion got windows of {length} samples: expected at least {MIN_LENGTH}")
    return build_network(length, means, deviations, trends=trends, clip=clip)


def forecast(windows: "Windows", *, non_negative: bool = False, intermittent: bool = False) -> "keras.Model":
    """Return the whole model of a forecast: fixed features, and a layer for `Linear`.

    The layer gives the change since the last reading, in units of the window's usual change. So series of any level
    learn together. In steps of a week or more, it corrects exponential smoothing instead. A running total is not
    forecast below its last reading.

    Args:
        windows: The task's `input_kind`, which has to have `ahead`.
        non_negative: If True, a window without a negative reading gets no negative forecast.
        intermittent: For readings that are mostly 0, such as the demand for a spare part. The layer then forecasts
            their mean from averages of the window. The task's own `non_negative` bounds such forecasts.

    Raises:
        TaskInvalid: the windows have no `ahead`, or `intermittent` is combined with `non_negative` or a total.
    """
    from edgetrain.tasks.pretrained.forecast import build_network, build_network_of_means

    if not windows.is_forecast:
        raise TaskInvalid("backbones.forecast needs Windows with `ahead`: expected at least ahead=1")
    if not intermittent:
        return build_network(windows, non_negative=non_negative)
    if windows.is_total:
        raise TaskInvalid("backbones.forecast has intermittent=True for a running total: expected only one of the two")
    if non_negative:
        raise TaskInvalid("backbones.forecast has intermittent=True: expected `non_negative = True` in the task")
    return build_network_of_means(windows)


def whisper(samples: int = 16_000, *, highest_hz: float = 8_000) -> "keras.Model":
    """Return two frozen blocks of Whisper-tiny's encoder, which turn a sound into 384 features for a classifier.

    The features are averages over time, and do not depend on the sound's level. The weights are those of
    `openai/whisper-tiny` (151 MB, of which a model keeps 8; Apache-2.0), and are found as those of `efficientnet` are.

    Args:
        samples: The length of a sound, in samples at 16 kHz.
        highest_hz: Higher frequencies are left out.

    Raises:
        PackageMissing: the weights cannot be downloaded, or have other bytes than the published ones.
    """
    from edgetrain.tasks.pretrained.whisper import build_network

    return build_network(samples, highest_hz)


def tokenizer(name: str = "minilm", *, length: int | None = None) -> "Tokenizer":
    """Return the tokenizer of a sentence encoder, for the `Columns` of a task. It is found as the weights are.

    Args:
        name: `minilm` or `multilingual`.
        length: The most tokens of a text, up to 512; by default 256 for `minilm`, and 128 for `multilingual`.

    Raises:
        TaskInvalid: there is no such encoder.
        PackageMissing: the file cannot be downloaded, or has other bytes than the published one.
    """
    from edgetrain.inputs.tables.tokens import Tokenizer
    from edgetrain.tasks.pretrained.table import BACKBONES

    files = {backbone.name: backbone.tokenizer for backbone in BACKBONES.values() if backbone.tokenizer}
    if name not in files:
        raise TaskInvalid(f"backbones.tokenizer got {name!r}: expected {' or '.join(files)}")
    return Tokenizer(files[name].read(lambda _: None).decode(), BACKBONES[name].tokens if length is None else length)


def minilm(columns: "Columns") -> "keras.Model":
    """Return a frozen network from a table's row to features for a last layer, with a sentence encoder for English.

    Each column of text gives 384 features of length 1. The row's other inputs follow, standardised. Then come six
    for each column of numbers, with which a linear layer learns a curve, and up to 2,048 products of two columns'
    inputs, with which it learns how they interact.

    The weights are those of `sentence-transformers/all-MiniLM-L6-v2` (91 MB, of which a model keeps 34; Apache-2.0),
    and are found as those of `efficientnet` are.

    Args:
        columns: The task's columns, with `tokenizer=edgetrain.backbones.tokenizer("minilm")`.

    Raises:
        TaskInvalid: the columns have another tokenizer.
        PackageMissing: the weights cannot be downloaded, or have other bytes than the published ones.
    """
    from edgetrain.tasks.pretrained.sentences import build_network
    from edgetrain.tasks.pretrained.table import MINILM

    return build_network(MINILM, columns)


def multilingual(columns: "Columns") -> "keras.Model":
    """Return a network like `minilm` for 50 languages. It takes twice the time.

    The weights are those of `sentence-transformers/paraphrase-multilingual-MiniLM-L12-v2` (471 MB, of which a model
    keeps 140; Apache-2.0).

    Args:
        columns: The task's columns, with `tokenizer=edgetrain.backbones.tokenizer("multilingual")`.

    Raises:
        TaskInvalid: the columns have another tokenizer.
        PackageMissing: the weights cannot be downloaded, or have other bytes than the published ones.
    """
    from edgetrain.tasks.pretrained.sentences import build_network
    from edgetrain.tasks.pretrained.table import MULTILINGUAL

    return build_network(MULTILINGUAL, columns)


def cepstra(samples: int = 16_000, *, highest_hz: float = 8_000) -> "keras.Model":
    """Return fixed features of sound, with the input of `whisper`: they are worse, but fast, and need no download.

    They are the largest responses of 384 random kernels to mel cepstra, normalised to a vector of length 10.

    Args:
        samples: The length of a sound, in samples at 16 kHz.
        highest_hz: Higher frequencies are left out.
    """
    from edgetrain.tasks.sound import build_kernel_network

    return build_kernel_network(samples, highest_hz)


def mute_silence(
    features: "keras.KerasTensor", sound: "keras.KerasTensor", *, below_db: float, edge: int = 0
) -> "keras.KerasTensor":
    """Return the features of a sound, with zeros if the sound is inaudible, or steady and quiet.

    Args:
        features: The output of a backbone, such as `whisper`.
        sound: The model's input, from which these were computed.
        below_db: The level below which a steady sound is silence, in decibels relative to full scale.
        edge: This number of samples at each end of the sound does not count.
    """
    from edgetrain.tasks.sound import MuteSilence

    return MuteSilence(below_db, edge)(features, sound)


def answer_silence(
    logits: "keras.KerasTensor", features: "keras.KerasTensor", labels: Sequence[str]
) -> "keras.KerasTensor":
    """Return the logits, with a fixed answer for silence.

    That answer is the class named background or silence. Without one, all classes are equally likely.

    Args:
        logits: The output of the model's last layer.
        features: The result of `mute_silence`, whose zeros mark silence.
        labels: The task's classes.
    """
    from edgetrain.tasks.sound import AnswerSilence

    return AnswerSilence(labels)(logits, features)

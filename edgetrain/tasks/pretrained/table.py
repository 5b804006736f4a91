"""The table of pretrained backbones.

Choices of `--model`, help texts, downloads, notices and the archives of jobs all come from it.

A *backbone* is a pretrained network on whose features a generated task trains a linear layer. The *hub* is Hugging
Face's, from which `HubWeights` downloads one pinned file. A *notice* credits the authors and says what was changed, as
the licence requires. A *job* is a central training in SageMaker, whose archive includes the weights.
"""

import hashlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from edgetrain import keys
from edgetrain.common.application.files import bundled_file
from edgetrain.tasks.pretrained.hub import HubWeights

#: The choice of `--model` without a backbone.
SMALL: Final = "small"
#: The `kind` of a sentence encoder, and the choice of `--model` for free text without one.
TEXT: Final = "text-column"
HASHING: Final = "hashing"
#: The attribute of a Keras layer that names the backbone to which the layer belongs.
MARK: Final = "edgetrain_backbone"


@dataclass(frozen=True)
class Backbone:
    """A pretrained network, which `edgetrain.backbones.<name>` builds."""

    name: str
    #: The kind of input that it takes, as the option for such data is called: `images`, `audio` or `text-column`.
    kind: str
    #: The words that follow "a linear layer on" in `describe_network`.
    description: str
    #: Its file on the hub. None: it uses the weights of the detector `objects`, which come with Edgetrain.
    weights: HubWeights | None
    #: What precedes the licence in a model's `LICENSE`, with `{weights.…}` filled in. It is part of a program's id, so
    #: rewording it changes that id.
    notice: str
    #: Source text: the arguments that a generated task's file passes to the backbone's function after the input's size.
    arguments: tuple[str, ...] = ()
    #: For text: the file `tokenizer.json` on the hub, and the most tokens of a text, as its authors recommend.
    tokenizer: HubWeights | None = None
    tokens: int = 0

    def read_files(self, say: Callable[[str], None] = lambda _: None) -> dict[str, bytes]:
        """Return its files by their paths in a folder of pretrained weights. `say` receives a line before a download.

        Raises:
            PackageMissing: they are not available, or have other bytes than the published ones.
        """
        from edgetrain.tasks.builtin import objects

        if self.weights is None:
            return objects.pretrained_files()
        return {file.path: file.read(say) for file in (self.weights, self.tokenizer) if file is not None}

    def read_tensors(self) -> dict[str, Any]:
        """Return the arrays in its file from the hub, by their published names."""
        from safetensors.numpy import load

        # The weights are the first file of a backbone from the hub.
        body, *_ = self.read_files().values()
        if self.weights and self.weights.half_sha256:
            # A training job gets the file in float16 (`read_job_files`). Rounding here gives the same weights from
            # both.
            return {name: values.astype("float16").astype("float32") for name, values in load(body).items()}
        return load(body)

    def read_job_files(self) -> dict[str, bytes]:
        """Return the files of `read_files` for a training job: in float16, if the network needs no more digits."""
        from safetensors.numpy import load, save

        files = self.read_files()
        if self.weights and self.weights.half_sha256:
            tensors = load(files[self.weights.path])
            body = save({name: values.astype("float16") for name, values in tensors.items()})
            if hashlib.sha256(body).hexdigest() == self.weights.half_sha256:  # another release may write other bytes
                return files | {self.weights.path: body}
        return files

    def read_notice(self) -> bytes:
        """Return its notice, followed by its licence."""
        # All weights from the hub have Apache 2.0, whose text is Edgetrain's own `LICENSE`.
        licence = bundled_file("LICENSE").read_bytes() if self.weights else self.read_files()[keys.LICENSE_FILE]
        return self.notice.format(weights=self.weights).encode() + licence

    def mark(self, model: Any) -> None:
        """Give a Keras model the backbone's notice, and each of its layers the backbone's name.

        Marking each layer lets a build find the backbone even if a task takes only some of its layers.
        """
        # The compiler collects this attribute from a model and its nested models (`compiler/building.py`).
        model.licence = self.read_notice()
        for layer in model.layers:
            setattr(layer, MARK, self.name)


EFFICIENTNET: Final = Backbone(
    name="efficientnet",
    kind="images",
    description="EfficientNet-B0, pretrained on ImageNet",
    weights=HubWeights(
        repository="timm/efficientnet_b0.ra_in1k",
        revision="1b5383e5f79cc0f7fc067e372f8f26a5fa73f26a",
        sha256="d569899762ea9b1384ee07f4af64805cf8caa1c55f9253ebb1080dc40e87a2cd",
        size=21_355_344,
    ),
    notice="""This model contains EfficientNet-B0 (M. Tan and Q. V. \
Le), trained on ImageNet-1k by Ross Wightman. The weights
come from the file model.safetensors of {weights.repository} on the Hugging Face hub,
revision {weights.revision},
which is licensed under the Apache License, Version 2.0, below.

Edgetrain changed them: it removed the classifier, folded the batch normalisation into the convolutions,
and rounded the kernels to float16. They may have been trained further.

""",
)
MOBILENET: Final = Backbone(
    name="mobilenet",
    kind="images",
    description="the pretrained MobileNetV2 that comes with Edgetrain",
    weights=None,
    notice=(
        "This model contains the first layers of another one, possibly trained further. The notice of that model:\n\n"
    ),
    arguments=("pooled=True",),
)
DINOV2: Final = Backbone(
    name="dinov2",
    kind="images",
    description="DINOv2-small, a pretrained vision transformer",
    weights=HubWeights(
        repository="facebook/dinov2-small",
        revision="ed25f3a31f01632728cabb09d1542f84ab7b0056",
        sha256="ae1e99fcefd534ed978cdeb8326f08030c96e28b7a81ffcbc98a857c84d14be1",
        size=88_249_960,
        half_sha256="cda8c961c6577bda8dd38dc86d5a0ece387164936d816571fef3219483835921",
    ),
    notice="""This model contains DINOv2-small (M. Oquab and others), copyright Meta Platforms, Inc. \
and affiliates. The weights
come from the file model.safetensors of {weights.repository} on the Hugging Face hub,
revision {weights.revision},
which is licensed under the Apache License, Version 2.0, below.

Edgetrain changed them: it resized the table of positions, folded the scales into the kernels, and rounded the
weights to 8 or 16 bits. The last blocks may have been removed, and the others may have been trained further.

""",
    arguments=("pooled=True",),
)
WHISPER: Final = Backbone(
    name="whisper",
    kind="audio",
    description="two blocks of Whisper-tiny, pretrained on speech",
    weights=HubWeights(
        repository="openai/whisper-tiny",
        revision="169d4a4341b33bc18d8881c4b69c2e104e1cc0af",
        sha256="7ebd0e69e78190ffe1438491fa05cc1f5c1aa3a4c4db3bc1723adbb551ea2395",
        size=151_061_672,
    ),
    notice="""This model contains a part of Whisper-tiny (A. Radford and others), copyright 2022 OpenAI. The weights
come from the file model.safetensors of {weights.repository} on the Hugging Face hub,
revision {weights.revision},
which is licensed under the Apache License, Version 2.0, below.

Edgetrain changed them: it kept only the encoder's first two blocks, shortened the table of positions,
and rounded the weights to float16. They may have been trained further.

""",
)
SENTENCE_NOTICE: Final = """This model contains {weights.name} (N. Reimers, I. Gurevych and others). The weights
and the tokenizer come from the files model.safetensors and tokenizer.json of
{weights.repository} on the Hugging Face hub,
revision {weights.revision},
which is licensed under the Apache License, Version 2.0, below.

Edgetrain changed the weights: it removed the pooler, shortened the table of positions, and rounded the table of
words to 8 bits and the others to 16.

"""
#: For a model that has only the tokenizer of a sentence encoder.
TOKENIZER_NOTICE: Final = """This model contains the tokenizer of {file.name} (N. Reimers, I. Gurevych and others).
It comes from the file tokenizer.json of {file.repository} on the Hugging Face hub,
revision {file.revision},
which is licensed under the Apache License, Version 2.0, below.

Edgetrain changed its settings for cutting and padding texts.

"""
_MINILM_WEIGHTS: Final = HubWeights(
    repository="sentence-transformers/all-MiniLM-L6-v2",
    revision="1110a243fdf4706b3f48f1d95db1a4f5529b4d41",
    sha256="53aa51172d142c89d9012cce15ae4d6cc0ca6895895114379cacb4fab128d9db",
    size=90_868_376,
    half_sha256="a2a752a06f9acd50e5b3f97d498913b3cc604b7e63b3ea3457f93110ddbbb484",
)
MINILM: Final = Backbone(
    name="minilm",
    kind=TEXT,
    description="all-MiniLM-L6-v2, a sentence encoder for English",
    weights=_MINILM_WEIGHTS,
    notice=SENTENCE_NOTICE,
    tokenizer=_MINILM_WEIGHTS.beside(
        keys.TOKENIZER_FILE, "be50c3628f2bf5bb5e3a7f17b1f74611b2561a3a27eeab05e5aa30f411572037", 466_247
    ),
    tokens=256,
)
_MULTILINGUAL_WEIGHTS: Final = HubWeights(
    repository="sentence-transformers/paraphrase-multilingual-MiniLM-L12-v2",
    revision="e8f8c211226b894fcb81acc59f3b34ba3efd5f42",
    sha256="eaa086f0ffee582aeb45b36e34cdd1fe2d6de2bef61f8a559a1bbc9bd955917b",
    size=470_641_600,
    half_sha256="1ef46288107e74993283511d00f127168b4723ba7d8c93859386b709f12b730d",
)
MULTILINGUAL: Final = Backbone(
    name="multilingual",
    kind=TEXT,
    description="paraphrase-multilingual-MiniLM-L12-v2, a sentence encoder for 50 languages",
    weights=_MULTILINGUAL_WEIGHTS,
    notice=SENTENCE_NOTICE,
    tokenizer=_MULTILINGUAL_WEIGHTS.beside(
        keys.TOKENIZER_FILE, "2c3387be76557bd40970cec13153b3bbf80407865484b209e655e5e4729076b8", 9_081_518
    ),
    tokens=128,
)
BACKBONES: Final = {one.name: one for one in (EFFICIENTNET, MOBILENET, DINOV2, WHISPER, MINILM, MULTILINGUAL)}


def list_networks(kind: str) -> list[str]:
    """Return the choices of `--model` for a new task with this kind of input."""
    return [
        *(name for name, backbone in BACKBONES.items() if backbone.kind == kind),
        HASHING if kind == TEXT else SMALL,
    ]


def describe_network(name: str) -> str:
    """Return a phrase that says what a choice of `--model` is."""
    if name == SMALL:
        return "a small network that learns from nothing"
    if name == HASHING:
        return "a small network on hashed words"
    return f"a linear layer on {BACKBONES[name].description}"


def describe_choices() -> str:
    """Return the choices of `--model` for a help text, as in "from --images: efficientnet, mobilenet or small"."""
    choices = {backbone.kind: list_networks(backbone.kind) for backbone in BACKBONES.values()}
    return "; ".join(f"from --{kind}: {', '.join(names[:-1])} or {names[-1]}" for kind, names in choices.items())


def read_tokenizer_notice(sha256: str) -> bytes | None:
    """Return the notice and the licence of the tokenizer with this checksum, or None if it is no backbone's."""
    for backbone in BACKBONES.values():
        if backbone.tokenizer is not None and backbone.tokenizer.sha256 == sha256:
            return TOKENIZER_NOTICE.format(file=backbone.tokenizer).encode() + bundled_file("LICENSE").read_bytes()
    return None


def find_backbones(model: Any) -> tuple[str, ...]:
    """Return the names of the backbones from which a Keras model has layers."""
    from edgetrain.tasks.keras_internals import layers_within

    marks = {getattr(layer, MARK, None) for layer in layers_within(model)}
    return tuple(name for name in BACKBONES if name in marks)

"""The facts about `facebook/detr-resnet-50`: its origin, licence and classes, and the settings of its conversion.

DETR is a pretrained object detector. `operating/setup/converted_detr.py` downloads its weights, converts them to a
`model.tflite` with these settings, and makes the files of a version. docs/predictions.md describes how it is used.
"""

from typing import Final

from edgetrain import keys
from edgetrain.contracts import DetectorInput, GoldenTest, Lineage, Manifest
from edgetrain.tasks.pretrained.hub import WEIGHTS_FILE, HubWeights

#: The file on the Hugging Face hub, with its checksum and its size in bytes.
WEIGHTS: Final = HubWeights(
    repository="facebook/detr-resnet-50",
    revision="1d5f47bd3bdd2c4bbfa585418ffe6da5028b4c0b",
    sha256="830f5e2eeaada8c8c8281779dcc8ab12833972eb8514ed0a35be6c1d4420ad81",
    size=166_587_896,
)
NAME: Final = WEIGHTS.name
SOURCE: Final = f"huggingface:{WEIGHTS.repository}"
LICENCE: Final = "Apache-2.0"
TITLE: Final = "COCO's 80 classes (DETR with a ResNet-50)"

#: The checksum of the converted `model.tflite`. A cached file with other bytes is converted again.
MODEL_SHA256: Final = "5deab266721c36df101a4126a894166f228cf0f2cb8ecd3e4cf9919fe9cb3b43"

#: The version's origin, for its manifest.
LINEAGE: Final = Lineage(
    architecture="pretrained",
    source=SOURCE,
    revision=WEIGHTS.revision,
    licence=LICENCE,
    package_file=WEIGHTS_FILE,
    package_file_sha256=WEIGHTS.sha256,
    trained_on="COCO 2017",
    device_memory_mb=1024,
)

#: The beginning of the version's licence file. The text of the Apache License is appended to it.
NOTICE: Final = f"""model.tflite: DETR with a ResNet-50, trained on COCO 2017 by N. Carion, F. Massa, G. \
Synnaeve, N. Usunier,
A. Kirillov and S. Zagoruyko (Facebook AI). The weights come from the file {WEIGHTS_FILE} of
{WEIGHTS.repository} on the Hugging Face hub, revision {WEIGHTS.revision},
which is licensed under the Apache License, Version 2.0, below.

Edgetrain changed them: it converted the model to LiteRT with a fixed input size, folded the batch
normalisation into the convolutions, and rounded the weights to int8 and float16.

"""

#: The input size, `MIN_SCORE` and `IOU` were chosen on 50 of COCO's training images. The image is resized to this size,
#: and its pixel values are scaled to the range from 0 to 1.
INPUT: Final = DetectorInput(height=800, width=800, scale=1 / 255, offset=0.0)
#: Detections with a lower score are dropped by default.
MIN_SCORE: Final = 0.8
#: The overlap (intersection over union) above which the weaker of two boxes is suppressed.
IOU: Final = 0.6
#: DETR predicts this many boxes for every image, one for each of its *queries*.
QUERIES: Final = 100

#: The names of COCO's categories (T.-Y. Lin et al.: "Microsoft COCO: Common Objects in Context", ECCV 2014),
#: in the order of their ids.
LABELS: Final = (
    *("person", "bicycle", "car", "motorcycle", "airplane", "bus", "train", "truck"),
    *("boat", "traffic light", "fire hydrant", "stop sign", "parking meter", "bench", "bird", "cat"),
    *("dog", "horse", "sheep", "cow", "elephant", "bear", "zebra", "giraffe"),
    *("backpack", "umbrella", "handbag", "tie", "suitcase", "frisbee", "skis", "snowboard"),
    *("sports ball", "kite", "baseball bat", "baseball glove", "skateboard", "surfboard", "tennis racket", "bottle"),
    *("wine glass", "cup", "fork", "knife", "spoon", "bowl", "banana", "apple"),
    *("sandwich", "orange", "broccoli", "carrot", "hot dog", "pizza", "donut", "cake"),
    *("chair", "couch", "potted plant", "bed", "dining table", "toilet", "tv", "laptop"),
    *("mouse", "remote", "keyboard", "cell phone", "microwave", "oven", "toaster", "sink"),
    *("refrigerator", "book", "clock", "vase", "scissors", "teddy bear", "hair drier", "toothbrush"),
)
#: COCO's id of each of the `LABELS`. The model has an output for every id up to 90, but COCO has no boxes of the ten
#: ids that are left out here.
CATEGORIES: Final = tuple(sorted(set(range(1, 91)) - {12, 26, 29, 30, 45, 66, 68, 69, 71, 83}))

#: The version's self-test: what the model must find in the image from `golden_image` in `tasks/builtin/objects.py`. The
#: row is (class, score, xmin, ymin, xmax, ymax): a cat, `LABELS[15]`, that fills the image.
GOLDEN: Final = GoldenTest(picture=keys.GOLDEN_FILE, detections=((15, 0.968, 0.0, 0.0, 1.0, 1.0),))


def is_detr(manifest: Manifest) -> bool:
    """Return whether a version is this pretrained model."""
    return manifest.lineage.source == SOURCE

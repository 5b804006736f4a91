"""Generate a task that classifies images: choose its network, and make sure that its pretrained weights are here.

Photographs get a linear layer on a pretrained backbone. Tiny images, and those with more than 8 bits, get a small
convolutional network. The task is made from the clients' folders, from a sample, or from `--classes` without any image.
`task_files.py` writes its text (ADR 52).

A task's *source* is the text of its Python file, and the *reasons* are sentences that explain its settings to the user.
Its *origin* records where its classes and settings come from, which decides whether a private run may use it. A
*sample* is a folder of images like those that sites or devices hold, used in place of their own. A *side* is the height
and width in pixels to which images are scaled. `SMALL` is the name of the small network.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from edgetrain.common.text.names import listed, merge_spellings
from edgetrain.common.text.option_words import option
from edgetrain.contracts import TaskOrigin
from edgetrain.datasets.boxes.propose import propose_detector
from edgetrain.datasets.class_layout import find_layout
from edgetrain.datasets.images.class_folders import IMAGE_FILES
from edgetrain.datasets.images.networks import SMALL_SIDE, choose_pretrained_side
from edgetrain.datasets.images.survey import USUAL_PIXELS, ImageSurvey, survey_images
from edgetrain.datasets.images.task_files import (
    FOUR_BLOCKS_RATE,
    LAST_BLOCK,
    format_pretrained_task,
    small_image_task_source,
)
from edgetrain.datasets.kinds import Proposal, TaskRequest
from edgetrain.datasets.labels.base import LabelOptions
from edgetrain.datasets.labels.choosing import advise_label_places
from edgetrain.datasets.opening import BOXES, Folder
from edgetrain.datasets.samples import list_class_files
from edgetrain.datasets.splits import Split
from edgetrain.datasets.task_text import OF_CLIENTS
from edgetrain.errors import BuildFailed, DataFileInvalid, HubUnavailable, NodeMissing, PackageMissing, UsageError
from edgetrain.inputs.classes import Classes
from edgetrain.tasks.files.model_file import MODEL
from edgetrain.tasks.pretrained.table import (
    BACKBONES,
    DINOV2,
    EFFICIENTNET,
    MOBILENET,
    SMALL,
    describe_network,
    list_networks,
)

Say = Callable[[str], None]

NETWORKS: Final = list_networks("images")


def propose_task(request: TaskRequest) -> Proposal:
    """Return a classifier for images in folders of classes, or for the request's classes alone."""
    # `Proposal` takes the pair that the functions below return: the source, and the reasons.
    if (folder := request.folder) is None:
        return Proposal(*propose_from_classes(request.classes, request.model, request.say))
    if request.sample is not None:
        return _propose_from_sample(request, folder)
    return Proposal(
        *propose_from_folder(
            folder.path,
            folder.options.clients,
            request.classes,
            request.model,
            request.say,
            options=folder.options.labels,
        )
    )


def _propose_from_sample(request: TaskRequest, folder: Folder) -> Proposal:
    """Return a classifier for images like the sample's, or a detector if they have boxes."""
    if folder.format() in BOXES:
        return propose_detector(request, folder)
    _check_network(request.model)
    labels, files, reasons = list_class_files(folder, IMAGE_FILES)
    survey = survey_images(image.path for image in files)
    network, why = _settle_network(request.model, *choose_network(survey), request.say)
    pixels = survey.measure_pixel_range()
    if pixels != USUAL_PIXELS:
        reasons.append("It takes the usual range of the pixels, {:.6g} to {:.6g}.".format(*pixels))
    source = _write_source(labels, request.origin, pixels, network, choose_pretrained_side(network))
    return Proposal(source, [*reasons, *why])


def propose_from_folder(
    folder: Path,
    clients: int | None,
    classes: tuple[str, ...],
    model: str | None,
    say: Say,
    *,
    options: LabelOptions | None = None,
) -> tuple[str, list[str]]:
    """Return the source of a task for images in folders of classes, and the reasons for its settings.

    Args:
        folder: The folder of the images.
        clients: The value of `--clients`.
        classes: The value of `--classes`. With it, nothing in the task comes from the images.
        model: The user's choice of a network.
        say: Gets a line before a download.
        options: What the user says about the place of the classes.

    Raises:
        UsageError: there is no such network, or the weights of the chosen one are not available.
        DataFileInvalid: the folder has another layout, or too few images that can be read.
    """
    _check_network(model)
    layout = find_layout(folder, IMAGE_FILES, clients, classes=Classes(classes) if classes else None, options=options)
    survey = survey_images(image.path for image in layout.files)
    suitable, why = choose_network(survey)
    if classes:
        source, reasons = propose_from_classes(classes, model, say)
        advice = (
            [f"{option('model', SMALL)} may suit them better, because {why}."]
            if suitable == SMALL and not model
            else []
        )
        return source, [*reasons, *advice]
    labels = merge_spellings(image.label for image in layout.files)
    if len(labels) == 1:
        lack = (
            f"{folder} has only the class {labels[0]}: expected a folder for each of at least two classes; "
            f"or {advise_label_places()}"
        )
        raise DataFileInvalid(". ".join([lack, *layout.remarks.sentences()]))
    network, reasons = _settle_network(model, suitable, why, say)
    # The most training images that one client has. They have to fit into its memory, which may limit their size.
    largest = max(Counter(one.client for one in layout.files if one.split is not Split.TEST).values(), default=0)
    side = choose_pretrained_side(network, largest)
    if network != SMALL and side != choose_pretrained_side(network):
        reasons.append(f"Images are scaled to only {side} pixels, so that a client's {largest:,} fit into its memory.")
    # `OF_CLIENTS` is the origin of a task that was derived from the clients' own data.
    source = _write_source(labels, OF_CLIENTS, survey.measure_pixel_range(), network, side)
    return source, [layout.reason, *reasons]


def propose_from_classes(classes: tuple[str, ...], model: str | None, say: Say) -> tuple[str, list[str]]:
    """Return a task's source and the reasons as `propose_from_folder` does, but without looking at any image.

    Nothing in the task comes from clients' data, so private runs, sites and devices can use it.
    """
    _check_network(model)
    if len(classes) <= 1:
        raise UsageError(f"a task for images needs at least two classes, as in {option('classes', 'good,damaged')}")
    network, reasons = _settle_network(
        # No image may be looked at, so the network for photographs is the default.
        model,
        EFFICIENTNET.name,
        f"a task with {option('classes')} takes nothing from the images",
        say,
    )
    source = _write_source(classes, TaskOrigin(kind="public"), USUAL_PIXELS, network, choose_pretrained_side(network))
    # For a public origin, the generated file selects only the last of DINOv2's transformer blocks, with the text
    # `LAST_BLOCK`.
    if network == DINOV2.name:
        reasons.append(
            "It takes the features of only the last block, which suit private runs. Without noise, "
            f"it may be a little more accurate if you remove {LAST_BLOCK} and set learning_rate={FOUR_BLOCKS_RATE}."
        )
    return source, [f"The classes are those of {option('classes')} ({listed(classes)}).", *reasons]


def choose_network(survey: ImageSurvey) -> tuple[str, str]:
    """Return the network that suits these images, and the reason."""
    if survey.side < SMALL_SIDE:
        return (
            SMALL,
            f"the images are tiny ({survey.side} pixels, and a pretrained network is chosen from {SMALL_SIDE})",
        )
    # `deep` are the images with more than 8 bits for each value. Here they are the majority.
    if 2 * len(survey.deep) > survey.count:
        return SMALL, "the images have 16 bits or floats, so they are probably no photographs"
    return EFFICIENTNET.name, f"the images have 8 bits and {survey.side:,} pixels, like photographs"


def _write_source(
    labels: Sequence[str], origin: TaskOrigin, pixels: tuple[float, float], network: str, side: int
) -> str:
    if network == SMALL:
        return small_image_task_source(labels, origin, pixels)
    return format_pretrained_task(labels, origin, pixels, network, side)


def _check_network(model: str | None) -> None:
    # `MODEL` is the name that a task's model has by default. `_settle_network` treats it as no choice.
    if model not in (None, MODEL, *NETWORKS):
        raise UsageError(
            f"{option('model')} is {model!r}: expected one of {', '.join(NETWORKS)} for a new task from images"
        )


def _settle_network(model: str | None, suitable: str, why: str, say: Say) -> tuple[str, list[str]]:
    """Return the network to use, and sentences that say why.

    It is the user's `model`, or else the `suitable` one, whose reason is `why`. If the weights of that cannot be
    downloaded, it is MobileNet, and at last the small network.
    """
    if model in NETWORKS:
        _fetch_weights(model, say)
        return model, [f"The model is {model}, {describe_network(model)}, as {option('model')} says."]
    *firsts, last = (name for name in NETWORKS if name != suitable)
    others = f"{', '.join(firsts)} or {last}"
    try:
        _fetch_weights(suitable, say)
    except HubUnavailable as error:
        # MobileNet's weights do not come from the model hub, so they may be available nevertheless.
        network = MOBILENET.name
        reasons = [f"{error}. Then delete the task's file, and repeat the command."]
        try:
            _fetch_weights(MOBILENET.name, say)
        except (PackageMissing, NodeMissing, BuildFailed) as missing:
            network = SMALL
            reasons = [*reasons, f"{MOBILENET.name} is not available either: {missing}."]
        return network, [*reasons, f"For now the model is {network}, {describe_network(network)}. It is less accurate."]
    return suitable, [
        f"The model is {suitable}, {describe_network(suitable)}, "
        f"because {why} (use {option('model', others)} to change it)."
    ]


def _fetch_weights(network: str, say: Say) -> None:
    """Download or check a network's pretrained weights, if it has any."""
    if network in BACKBONES:
        # The bytes are not needed yet. The call raises now if they are unavailable, before a task is written.
        BACKBONES[network].read_files(say)

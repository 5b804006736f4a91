"""Generate a task that classifies sound.

The model is a linear layer on fixed features of each window. Some of each class's recordings are measured (`survey.py`)
to choose the window's length, the highest frequency that the model uses, and what counts as silence (ADR 81).

The result is the Python source of the task's file, with sentences that give the user the reasons for its settings.
The request has a `folder` of recordings, the names of `--classes`, or both. If `request.sample` is set, the folder is
only a sample of what sites or devices hold, and is not imported. A task's origin is *public* if nothing in it comes
from the clients' data, which private runs require.

The *network* computes the features: a pretrained backbone, or `SMALL`, which computes cepstra and needs no download.
A *copy* is a training example that is repeated with a shift and with noise. The *hop* is the distance from one window
to the next. A *plain* name is the form in which names are compared, regardless of letter case and extra spaces.
"""

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

from edgetrain.common.text.names import listed, merge_spellings, plain
from edgetrain.common.text.option_words import option
from edgetrain.contracts import TaskOrigin
from edgetrain.datasets.audio import survey
from edgetrain.datasets.audio.source import FILES, count_samples
from edgetrain.datasets.class_layout import Sorted, find_layout
from edgetrain.datasets.kinds import Proposal, TaskRequest
from edgetrain.datasets.labels.choosing import advise_label_places
from edgetrain.datasets.samples import list_class_files
from edgetrain.datasets.splits import Split
from edgetrain.datasets.task_text import (
    CLASS_METRICS,
    ONE_STEP_RATE,
    ONE_STEP_ROUNDS,
    SOLVED,
    format_assignment,
    format_origin,
    quote_text,
)
from edgetrain.errors import HubUnavailable, UsageError
from edgetrain.inputs.audio.silence import DEFAULT_SILENCE_DB, find_background
from edgetrain.inputs.audio.spec import CLIP_WINDOWS, RATE, Sound, explain_lengths
from edgetrain.tasks.pretrained.table import BACKBONES, SMALL, WHISPER, describe_network, list_networks


def propose_task(request: TaskRequest) -> Proposal:
    """Return a task for sound in folders of classes. With `--classes`, nothing in it comes from imported recordings.

    Raises:
        UsageError: an option is invalid, there are fewer than two classes, or the pretrained weights are not available.
    """
    network = request.model or WHISPER.name
    networks = list_networks(Sound.kind)
    if network not in networks:
        raise UsageError(
            f"{option('model')} is {network!r}: expected {' or '.join(networks)} for a new task from sound"
        )
    labels, files, reasons = _find_classes(request)
    background = find_background(labels)
    # Only the recordings of the other classes are measured, and not those of the background.
    events = {name: paths for name, paths in files.items() if name != plain(background or "")}
    seconds = float(survey.MIN_CHOSEN_SECONDS)
    highest_hz = survey.compute_highest_frequency(RATE)
    if sample := [path for paths in events.values() for path in paths]:
        seconds, highest_hz = survey.choose_window_and_band(sample)
    settings = _make_settings(request, seconds, may_be_private=_may_be_private(request, network))
    # Steady sound below `below_db` counts as silence. `steady` are the classes that are steady sounds themselves, and
    # so lower that level.
    below_db, steady = survey.choose_silence_level(settings, events) if events else (DEFAULT_SILENCE_DB, [])
    # A class without measured recordings may be a steady sound, so the level is then no higher than the default.
    if len(files) < len(labels):
        below_db = min(below_db, DEFAULT_SILENCE_DB)
    # A window whose only sound is within this many samples of its ends counts as silence, too.
    edge = survey.choose_edge(settings, sample, below_db) if sample else 0
    if network != SMALL:
        try:
            # The result is not needed. This fetches the pretrained weights now, so that a failure can name the remedy.
            BACKBONES[network].read_files(request.say)
        except HubUnavailable as error:
            raise HubUnavailable(
                f"{error}. {option('model', SMALL)} needs no download, but is less accurate"
            ) from error
    reasons += [
        f"A clip of up to {CLIP_WINDOWS * settings.window / RATE:g} s is one example of {settings.window / RATE:g} s. "
        f"A longer recording gives one every {settings.hop / RATE:g} s (use {option('window')} and {option('hop')} to "
        "change that).",
        (
            f"The model is {network}, {describe_network(network)} (use "
            f"{option('model', ' or '.join(sorted({*networks} - {network})))} to change it)."
        ),
        *_explain_silence(below_db, steady, background),
    ]
    if request.sample is not None:
        reasons.append(f"It ignores frequencies above {highest_hz:,} Hz, which the sample or the model lacks.")
    return Proposal(_write_source(labels, request.origin, settings, network, highest_hz, below_db, edge), reasons)


def _may_be_private(request: TaskRequest, network: str) -> bool:
    """Return whether the task is meant for private runs, and so gets no copies and no overlapping windows.

    That is so if it has a public sample, or if `--classes` is given with an import. A task without files is for sites
    and devices, whose privacy budgets count whole recordings. It keeps its copies and overlap, unless it has the small
    network.
    """
    return request.origin.kind == "public" and (request.folder is not None or network == SMALL)


def _find_classes(request: TaskRequest) -> tuple[Sequence[str], dict[str, list[Path]], list[str]]:
    """Return the classes, some training files by their class's plain name, and sentences about the classes."""
    if request.sample is not None and request.folder is not None:
        classes, files, reasons = list_class_files(request.folder, FILES)
        return classes, _draw_training_files(files), reasons
    if request.classes or request.folder is None:
        if len(request.classes) <= 1:
            raise UsageError(
                f"a task for sound needs at least two classes, as in {option('classes', 'yes,no,background')}"
            )
        return request.classes, {}, [f"The classes are those of {option('classes')} ({listed(request.classes)})."]
    layout = find_layout(request.folder.path, FILES, request.options.clients, options=request.folder.options.labels)
    labels = merge_spellings(one.label for one in layout.files)
    if len(labels) == 1:
        lack = (
            f"{request.folder.path} has only the class {labels[0]}: expected at least one more folder, "
            f"such as background; or {advise_label_places()}"
        )
        raise UsageError(". ".join([lack, *layout.remarks.sentences()]))
    return labels, _draw_training_files(layout.files), [layout.reason]


def _draw_training_files(files: Sequence[Sorted]) -> dict[str, list[Path]]:
    """Return some of each class's training files, by the class's plain name."""
    by_class = defaultdict[str, list[Path]](list)
    for one in files:
        if one.split is not Split.TEST:
            by_class[plain(one.label)].append(one.path)
    return {name: survey.sample_files(paths) for name, paths in by_class.items()}


def _make_settings(request: TaskRequest, seconds: float, *, may_be_private: bool) -> Sound:
    """Return the window, the hop and the number of copies. The window is `seconds` long, unless an option sets it.

    A task for private runs has no copies, and by default no overlap. The noise of such a run hides one example, and
    would not hide a sound that is in several.
    """
    window = count_samples("window", request.options.window or f"{seconds}s")
    hop = window if may_be_private else window // 2
    if request.options.hop is not None:
        hop = count_samples("hop", request.options.hop)
    if fault := explain_lengths(window, hop):
        # The sentence begins with the setting's name, which the dashes turn into the option.
        raise UsageError(f"--{fault}")
    return Sound(window=window, hop=hop, copies=0 if may_be_private else 1)


def _explain_silence(below_db: int, steady: Sequence[str], background: str | None) -> list[str]:
    """Return sentences about what counts as silence. A `below_db` of 0 is full scale, and so sets no limit."""
    silence = f"Steady noise below {below_db} dB counts as silence" if below_db else "Steady noise counts as silence"
    if steady:
        silence += f" (louder steady sound may be {listed(steady)})"
    if background is not None:
        return [f"{silence}, and gets the class {background}."]
    return [
        f"{silence}, and gets no class.",
        (
            "Any other sound gets one of the classes. "
            "For a microphone, add a class named background, with everything else that it hears."
        ),
    ]


def _write_source(
    labels: Sequence[str], origin: TaskOrigin, settings: Sound, network: str, highest_hz: int, below_db: int, edge: int
) -> str:
    """Return the source of the task's file. The small network is trained in rounds of one gradient step."""
    imports = "TaskOrigin"
    training = SOLVED
    backbone = network
    if network == SMALL:
        imports = "ClientSettings, RunDefaults, Schedule, TaskOrigin"
        backbone = "cepstra"
        training = ONE_STEP_ROUNDS.format(examples="examples", rate=ONE_STEP_RATE)
    return f'''"""Classifies sound. Generated by Edgetrain. Edit it as you like."""

import edgetrain
from edgetrain.contracts import {imports}
from edgetrain.inputs import Sound

{format_origin(origin)}
{format_assignment("labels", [*map(quote_text, labels)], "()")}
{CLASS_METRICS}
input_kind = Sound(
    window={settings.window:_},  # samples at 16 kHz, which is {settings.window / RATE:g} s
    hop={settings.hop:_},  # samples from one window of a long recording to the next
    copies={settings.copies},  # of each training example, shifted and with noise
)
highest_hz = {highest_hz:_}  # the model ignores higher frequencies, which not every recording has
silence_db = {below_db}  # steady noise below this level is silence; 0 is full scale
edge = {edge:_}  # so is a window whose only sound is within this many samples of its ends

model_name = "{network}"
{training}


def model():
    from keras import Input, Model, layers

    sound = Input(input_kind.shape)
    features = edgetrain.backbones.{backbone}(input_kind.window, highest_hz=highest_hz)(sound)
    features = edgetrain.backbones.mute_silence(features, sound, below_db=silence_db, edge=edge)
    logits = layers.Dense(len(labels), kernel_initializer="zeros")(features)
    # Silence gets the class named background or silence. Without one, all classes are equally likely.
    return Model(sound, edgetrain.backbones.answer_silence(logits, features, labels))
'''

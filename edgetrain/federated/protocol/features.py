"""The features that a piece of work requires, so that no client trains or predicts with what it would misread.

A client that ignored a setting would train or answer wrongly. Browsers and other people's clients do not implement
everything, and devices and sites are upgraded later than the cloud. So whatever a client may lack is a *feature*, with
a name. A client lists the features that it has (`FEATURES`), and a ticket or a rolled-out version lists those that it
`requires`. A client that lacks one does not get that work (docs/reference/protocol.md).

A *trainer* is a task's own training code, and a *learner*, such as boosted trees, learns from sums over the examples. A
strategy's *client side* is its part that runs on clients. *Masks* hide an update in secure aggregation. `AVERAGE_BOXES`
is the feature for a detector that averages overlapping boxes, and `ROUNDED_FEATURES` that for frozen layers whose
outputs are rounded to bytes.
"""

from collections.abc import Collection
from typing import Final, get_args

from edgetrain import limits
from edgetrain.contracts import (
    ClientSettings,
    ClientSideName,
    DetectorSpec,
    OpenRound,
    OptimizerName,
    RoundTerms,
    TaskSpec,
    UpdateFormatName,
)
from edgetrain.contracts.learners import LEARNER_NAMES, Trees
from edgetrain.contracts.metrics import OVERLAPS
from edgetrain.contracts.tasks import AVERAGE_BOXES, ROUNDED_FEATURES
from edgetrain.inputs.declarations import find_kind, find_settings
from edgetrain.inputs.registry import KINDS
from edgetrain.migrations.protocol.features import OUTDATED

#: The client settings that every client knows. Any other is a feature of the same name.
BASELINE_SETTINGS: Final = frozenset(
    {"epochs", "steps", "batch_size", "full_batch", "shuffle", "optimizer", "learning_rate", "schedule"}
    | {"proximal_mu", "clip_norm"}
)
#: The same for optimizers and formats of updates.
BASELINE_CHOICES: Final = frozenset({"sgd", "adam", "float32"})
#: The client reads a `task.json` whose `format` is 2.
TASK_FORMAT_2: Final = "task_format_2"
#: The device runs models other than detectors.
ANY_MODEL: Final = "any_model"
#: The device has ONNX Runtime, which runs the versions of a trainer.
ONNX_RUNTIME: Final = "onnxruntime"
#: The device accepts a `max_detections` above `limits.USUAL_DETECTIONS`.
MANY_OBJECTS: Final = "many_objects"
#: What a device lacks if its release gets no work at all.
EDGETRAIN: Final = "edgetrain"
#: The client can encrypt a mask's seed with version 2 of the context to which the seed is bound. No round requires it.
MASKS_2: Final = "masks_2"
#: Prefixes of the features for a strategy's client side, by its name, and for a user's code, by its SHA-256.
STRATEGY = "strategy_"
CODE = "code_"
#: Prefix of the feature for a learner, by its name.
LEARNER: Final = "learner_"
#: The learner is `Trees` with this `version`.
TREES_2: Final = "trees_2"
TREES_3: Final = "trees_3"
#: The learner is `Linear`, and takes several rounds.
REFINED_LINEAR: Final = "refined_linear"
#: Prefix of the feature for a kind of input, by its name. The *baseline* kinds, which every client reads, need none.
#: The exception is a trainer that declares its kind, because clients execute its file.
INPUT: Final = "input_"
#: The program is a task's own Python code.
TRAINER: Final = "trainer"
#: The trainer uses more than these fields of `TrainerSpec` and these parameters of `train`.
TRAINER_2: Final = "trainer_2"
BASELINE_TRAINER_FIELDS: Final = frozenset({"file", "code", "takes", "uses_sgd", "dtypes"})
BASELINE_TRAINER_PARAMETERS: Final = frozenset(
    {"epochs", "batch_size", "learning_rate", "momentum", "weight_decay", "clip_norm", "proximal_mu"}
    | {"batches", "correct", "sample_weight", "seed"}
)
#: The trainer declares custom training metrics. For custom settings, a round requires `tunable`.
TRAIN_METRICS: Final = "train_metrics"
#: The task has the metric `dice` or `iou`.
DICE: Final = "dice"
#: The task has a column of free text.
TEXT_COLUMNS: Final = "text_columns"
#: The task's columns have a tokenizer.
TOKENS: Final = "tokens"
#: The labels are numbers for each step or pixel.
SHAPED_NUMBERS: Final = "shaped_numbers"
#: The client decides classes by `thresholds`. Only measuring needs that, so others still train.
THRESHOLDS: Final = "thresholds"
#: The model has several heads, whose labels and tallies have a part for each.
HEADS: Final = "heads"
#: The client measures models if a run asks.
#: No round requires it, and a device names it only if its owner shares metrics.
METRICS: Final = "metrics"
#: The client can report, together with a tally, what it has left out of its data. No round requires it.
OMISSIONS: Final = "omissions"
#: The client can add to a tally the sums over its examples' sources and weights. No round requires it.
SUPPLEMENT: Final = "supplement"
#: The site can add a score histogram to a tally. No round requires it.
HISTOGRAM: Final = "histogram"
#: The site can make a personal model after a run. No round requires it.
PERSONAL: Final = "personal"
#: The features of this version's clients in Python. A client adds those that depend on its owner, such as `METRICS`.
FEATURES: Final = frozenset(
    {
        "local_statistics",
        "masks",
        "privacy",
        TASK_FORMAT_2,
        ANY_MODEL,
        MANY_OBJECTS,
        MASKS_2,
        TRAINER,
        TRAINER_2,
        TREES_2,
        TREES_3,
        REFINED_LINEAR,
        DICE,
        TEXT_COLUMNS,
        TOKENS,
        SHAPED_NUMBERS,
        THRESHOLDS,
        HEADS,
        AVERAGE_BOXES,
        ROUNDED_FEATURES,
        TRAIN_METRICS,
        *ClientSettings.model_fields,
        *get_args(OptimizerName),
        *get_args(UpdateFormatName),
        *(STRATEGY + name for name in get_args(ClientSideName)),
        *(LEARNER + name for name in LEARNER_NAMES),
        *(INPUT + kind.name for kind in KINDS),
        *(name for kind in KINDS for name in kind.features),
    }
    - BASELINE_SETTINGS
    - BASELINE_CHOICES
)
#: Feature -> the package without which a device does not name it.
PACKAGES: Final = {ONNX_RUNTIME: "onnxruntime", TOKENS: "tokenizers"}
SITE_FEATURES: Final = FEATURES | {OMISSIONS, SUPPLEMENT, HISTOGRAM, PERSONAL}


def would_count_otherwise(row: OpenRound, features: Collection[str]) -> bool:
    """Return whether a client with these features would ignore the thresholds of a round's model.

    It is then asked for no metrics.
    """
    return row.has_thresholds and THRESHOLDS not in features


def list_program_features(spec: TaskSpec | DetectorSpec, *, only_predicts: bool = False) -> tuple[str, ...]:
    """Return the features that a client needs to train and measure a task, apart from those of a round's terms.

    With `only_predicts`, return those that it needs to answer with a version. `spec` is the file that the client reads:
    `task.json`, or a version's `detector.json`.
    """
    if isinstance(spec, DetectorSpec):
        needed = {
            AVERAGE_BOXES: spec.average_iou is not None,
            MANY_OBJECTS: spec.max_detections > limits.USUAL_DETECTIONS,
        }
        return tuple(name for name, is_needed in needed.items() if is_needed)
    trainer = spec.trainer
    kind = find_kind(spec)
    settings = find_settings(spec)
    needed = {
        TASK_FORMAT_2: spec.format >= 2,
        TEXT_COLUMNS: spec.text_inputs > 0,
        TOKENS: spec.token_inputs > 0,
        SHAPED_NUMBERS: spec.has_shaped_numbers,
        THRESHOLDS: spec.thresholds is not None,
        INPUT + kind.name: not kind.is_baseline,
    }
    if settings is not None:
        needed |= dict.fromkeys(settings.list_features(), True)
    if only_predicts:
        needed[ANY_MODEL if trainer is None else ONNX_RUNTIME] = True
        if spec.learner is not None:
            needed[LEARNER + spec.learner.name] = True
    else:
        needed[DICE] = not OVERLAPS.keys().isdisjoint(spec.metrics)
        needed[HEADS] = bool(spec.heads)
        needed[ROUNDED_FEATURES] = spec.has_rounded_features
        needed[AVERAGE_BOXES] = spec.averages_boxes  # other clients would report the metrics of other boxes
        if trainer is not None:
            has_more_fields = not trainer.model_dump().keys() <= BASELINE_TRAINER_FIELDS
            needed[TRAINER_2] = has_more_fields or not set(trainer.takes) <= BASELINE_TRAINER_PARAMETERS
            needed[TRAIN_METRICS] = bool(trainer.train_metrics)
            needed[INPUT + kind.name] |= settings is not None
    return tuple(name for name, is_needed in needed.items() if is_needed)


def list_required_features(terms: RoundTerms) -> tuple[str, ...]:
    """Return the features that a client needs for these terms, sorted.

    A setting counts only if it differs from its default.
    """
    used = {"local_statistics": terms.norm_statistics == "local", "masks": terms.masks, "privacy": terms.privacy}
    # Other settings are left out of the dump while they have their defaults.
    settings = terms.settings.model_dump().keys() - BASELINE_SETTINGS
    choices = set[str]([terms.settings.optimizer, terms.update_format]) - BASELINE_CHOICES
    if (client_side := terms.settings.strategy) is not None:
        choices.add(STRATEGY + client_side.name)
        if client_side.code is not None:
            choices.add(CODE + client_side.code)
    if terms.trainer is not None:
        choices |= {TRAINER, CODE + terms.trainer}
    if terms.learner is not None:
        choices.add(LEARNER + terms.learner.name)
        # A learner's settings have `version` only if it is not the first.
        if terms.learner.name == Trees.name and terms.learner.settings["version"] != 1:
            choices.add(TREES_2 if terms.learner.settings["version"] == 2 else TREES_3)
        if terms.learner.is_refined:
            choices.add(REFINED_LINEAR)
    # The row of a round for devices has the terms, and also the features of its program (`list_program_features`).
    if isinstance(terms, OpenRound):
        choices |= set(terms.program_features)
    return tuple(sorted({*(name for name, value in used.items() if value), *settings, *choices}))


def list_lacking(required: Collection[str], features: Collection[str]) -> list[str]:
    """Return what a client with these features lacks for work that requires those, sorted."""
    return [EDGETRAIN] if OUTDATED in features else sorted({*required} - {*features})


def find_reason_to_decline(required: Collection[str]) -> str | None:
    """Return why a client of this version declines work that requires these features, or None if it has all of them.

    Features that name a user's code are ignored here: the client's owner decides whether that code may run.
    """
    lacking = [name for name in list_lacking(required, FEATURES) if not name.startswith(CODE)]
    if not lacking:
        return None
    return f"the round requires {', '.join(lacking)}, which this version of Edgetrain lacks: upgrade it"

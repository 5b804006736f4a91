"""The features that a round requires of its clients, so that no client gets work that it would misread.

Devices and sites are upgraded later than the cloud, and an older one might ignore a newer setting and train wrongly. So
everything that the first clients did not know is a *feature*, with a name. A client lists the features that it has
(`FEATURES`), a round lists those that it needs (`list_required_features`), and a client that lacks one is left out
(docs/reference/protocol.md).

A *trainer* is a task's own training code, and a *learner*, such as boosted trees, learns from sums over the examples. A
strategy's *client side* is its part that runs on clients. *Masks* hide an update in secure aggregation. `AVERAGE_BOXES`
is the feature for a detector that averages overlapping boxes, and `ROUNDED_FEATURES` that for frozen layers whose
outputs are rounded to bytes.
"""

from collections.abc import Collection
from typing import Any, Final, get_args

from edgetrain.contracts import (
    ClientSettings,
    ClientSideName,
    Masks,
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

#: The client settings that every client has known from the first version on. Any other is a feature of the same name.
BASELINE_SETTINGS: Final = frozenset(
    {"epochs", "steps", "batch_size", "full_batch", "shuffle", "optimizer", "learning_rate", "schedule"}
    | {"proximal_mu", "clip_norm"}
)
#: The same for optimizers and formats of updates.
BASELINE_CHOICES: Final = frozenset({"sgd", "adam", "float32"})
#: The features that are assumed for clients that are too old to list theirs.
LEGACY_FEATURES: Final = frozenset({"local_statistics", "masks", "privacy"})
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
#: Prefix of the feature for a kind of input, by its name. The *baseline* kinds, which every client reads, need none.
#: The exception is a trainer that declares its kind, because clients execute its file.
INPUT: Final = "input_"
#: The program is a task's own Python code.
TRAINER: Final = "trainer"
#: The trainer uses more than these fields of `TrainerSpec` and these parameters of `train`,
#: which the first clients of trainers know.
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
#: The header in which a site names `OMISSIONS`, `SUPPLEMENT`, `HISTOGRAM`, `THRESHOLDS` and `PERSONAL`, which change
#: what it is asked. Earlier deployments ignore it.
FEATURES_HEADER: Final = "X-Features"
#: The features of this version's clients in Python. A client adds those that depend on its owner, such as `METRICS`.
FEATURES: Final = frozenset(
    {
        *LEGACY_FEATURES,
        MASKS_2,
        TRAINER,
        TRAINER_2,
        TREES_2,
        TREES_3,
        DICE,
        TEXT_COLUMNS,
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


def adapt_terms(terms: RoundTerms, features: Collection[str]) -> dict[str, Any]:
    """Return the fields of a round's terms for a client with these features.

    A client without `MASKS_2` gets masks of version 1.
    """
    adapted = terms.terms()
    if isinstance(terms.masks, Masks) and MASKS_2 not in features:
        adapted["masks"] = terms.masks.model_copy(update={"version": 1})
    # An earlier client would refuse terms with this unknown field, without a useful message. None leaves it out.
    if THRESHOLDS not in features:
        adapted["thresholds"] = None
    return adapted


def would_count_otherwise(row: OpenRound, features: Collection[str]) -> bool:
    """Return whether a client with these features would ignore the thresholds of a round's model.

    It is then asked for no metrics.
    """
    return row.has_thresholds and THRESHOLDS not in features


def list_program_features(spec: TaskSpec) -> tuple[str, ...]:
    """Return the features that a client needs to run and measure a task's program, apart from a round's terms."""
    trainer = spec.trainer
    is_baseline_trainer = trainer is None or (
        trainer.model_dump().keys() <= BASELINE_TRAINER_FIELDS and set(trainer.takes) <= BASELINE_TRAINER_PARAMETERS
    )
    needed = {TRAINER_2: not is_baseline_trainer, DICE: not OVERLAPS.keys().isdisjoint(spec.metrics)}
    needed[TRAIN_METRICS] = trainer is not None and bool(trainer.train_metrics)
    needed[TEXT_COLUMNS] = spec.text_inputs > 0
    needed[SHAPED_NUMBERS] = spec.has_shaped_numbers
    needed[THRESHOLDS] = spec.thresholds is not None
    needed[HEADS] = bool(spec.heads)
    needed[ROUNDED_FEATURES] = spec.has_rounded_features
    needed[AVERAGE_BOXES] = spec.averages_boxes  # other clients would report the metrics of other boxes
    kind = find_kind(spec)
    settings = find_settings(spec)
    needed[INPUT + kind.name] = not kind.is_baseline or (trainer is not None and settings is not None)
    if settings is not None:
        needed |= dict.fromkeys(settings.list_features(), True)
    return tuple(name for name, is_needed in needed.items() if is_needed)


def list_required_features(terms: RoundTerms) -> tuple[str, ...]:
    """Return the features that a client needs for these terms, sorted.

    A newer setting counts only if it differs from its default.
    """
    used = {"local_statistics": terms.norm_statistics == "local", "masks": terms.masks, "privacy": terms.privacy}
    # Newer settings are left out of the dump while they have their defaults.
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
    # The row of a round for devices has the terms, and also the features of its program (`list_program_features`).
    if isinstance(terms, OpenRound):
        choices |= set(terms.program_features)
    return tuple(sorted({*(name for name, value in used.items() if value), *settings, *choices}))


def find_reason_to_decline(required: Collection[str]) -> str | None:
    """Return why a client of this version declines work that requires these features, or None if it has all of them.

    Features that name a user's code are ignored here: the client's owner decides whether that code may run.
    """
    lacking = sorted(name for name in set(required) - FEATURES if not name.startswith(CODE))
    if not lacking:
        return None
    return f"the round requires {', '.join(lacking)}, which this version of Edgetrain lacks: upgrade it"

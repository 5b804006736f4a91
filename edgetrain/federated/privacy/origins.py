"""The origin of everything that a private run publishes. This module does not import NumPy.

A value's *origin* says where it comes from: it is public, or computed from the clients' data with noise,
or taken from them as they are. A version's *lineage* is the part of its manifest that says how it was made.

The rule is that a printed epsilon covers all that its audience can see. So each part is public,
or has noise and is charged, or is left out. A run for which none of these is possible is refused before it begins.

To be *charged* is to count against the privacy budget of the task's data. One charge is a `share`, and `Uses` is a
collection of them. `index` describes a data set, and its `source` records how it was imported.
"""

from collections.abc import Iterable
from typing import Final, Literal

from edgetrain import keys, limits
from edgetrain.contracts import (
    AT_SITES,
    DataIndex,
    Lineage,
    Manifest,
    ModelPrivacy,
    ProgramPointer,
    RunInput,
    RunOrigins,
    RunShare,
    TaskOrigin,
    TaskSpec,
    Uses,
    VersionPrivacy,
    metric_of,
)
from edgetrain.contracts.metrics import OVERLAPS, choose_score
from edgetrain.errors import DataInvalid, InvalidRunInput
from edgetrain.federated.privacy.noisy_scores import find_noisy_score

#: Files of a version, and entries of its lineage, that follow from the task, the run's input and its noisy sums.
#: A private run publishes nothing else: whoever adds to a version has to give it an origin here.
PUBLISHED: Final = frozenset(
    {keys.WEIGHTS_FILE, keys.PROGRAM_FILE, keys.SPEC_FILE, keys.MODEL_FILE, keys.DETECTOR_FILE, keys.LICENSE_FILE}
    | {keys.TRAINER_FILE, keys.SELF_TEST_FILE}
    | {"architecture", "run_id", "round", "program_id", "execution_arn", "code_version", "base_version", "sites"}
    | {"client_means", "min_score"}  # in a private run, a detector's threshold is the default, and is not measured
    | {"thresholds", "task_thresholds", "thresholds_since"}  # a classifier's come from the task or from an operator
    | {"solved_layer"}  # this follows from the task's definition
)
#: Files, and entries of a lineage, that are measured on the test set,
#: and that a private run has only if that is public.
PUBLIC_TEST_ENTRIES: Final = frozenset({"quality", "assessment", keys.REFERENCE_FILE})
#: Entries of a lineage that follow from a score histogram, and so have the origin of the metrics.
HISTOGRAM_ENTRIES: Final = frozenset({"metrics_deviation", "private_results"})
#: Kinds of data from which a task's classes or columns can be taken.
MAY_DEFINE_A_TASK: Final = frozenset({"csv", "pictures", "arrays"})
#: The entry of a data set's source which says that the user named its classes.
PUBLIC_CLASSES: Final = "public_classes"
#: The remedy that two of the messages below name.
PUBLIC_TEST: Final = "a public test set (`edgetrain data import --public-test FILE`, or test= in Python)"


def has_public_test(index: DataIndex) -> bool:
    """Return whether the test set belongs to no client: it is the task's own, or the user gave it separately."""
    # An import records `split` for a task's own test set, and `test_sha256` for a separately given one.
    return "split" in index.source or "test_sha256" in index.source


def has_clients_classes(index: DataIndex) -> bool:
    """Return whether the classes were found in the clients' data, and not in public data or the user's list."""
    source = index.source
    # An import of a public data set records its name as "dataset".
    return bool(index.labels) and not (
        PUBLIC_CLASSES in source or "dataset" in source or source.get("kind") == "generated"
    )


def count_measured_clients(origins: RunOrigins | None, clients: int) -> int:
    """Return how many clients measure the run's metric with noise, or 0 if it has no such metric."""
    return min(clients, limits.MAX_EVALUATION_CLIENTS) if origins is not None and origins.metrics == "noise" else 0


def determine_origins(
    run_input: RunInput, index: DataIndex, program: ProgramPointer, spec: TaskSpec, base: Manifest | None
) -> RunOrigins:
    """Return whether a private run's task values and metrics are public, have noise, or are left out.

    The result also has the privacy charges that the run inherits from its task and from `base`, the version that it
    starts from.

    Raises:
        InvalidRunInput: something would come from the clients' data as they are, and cannot be left out. The message
            has the remedy.
    """
    task = determine_task_origin(index, program)
    earlier, unprotected = _inherit_uses(base)
    return RunOrigins(
        # A task has a `share` only if its column statistics were computed with noise.
        task="public" if task.share is None else "noise",
        metrics=_determine_metrics_origin(run_input, index, spec),
        earlier=earlier if task.share is None else earlier.including(task.share),
        unprotected=unprotected,
    )


def drop_unmeasured_metrics(origins: RunOrigins, share: RunShare) -> RunOrigins:
    """Return `origins` with the metrics marked as left out, if there were too few clients for a metric with noise.

    `share` is the run's charge to the privacy budget, which then has no `metric_noise`.
    """
    is_left_out = origins.metrics == "noise" and share.metric_noise is None
    return origins.model_copy(update={"metrics": None}) if is_left_out else origins


def redact_lineage(lineage: Lineage, files: Iterable[str], origins: RunOrigins, model: ModelPrivacy) -> Lineage:
    """Return the lineage (the manifest's record of how a version was made) that a private run may publish.

    The data set's id is removed, because it comes from the clients' data. The model's epsilons are added, if it has
    any, and an entry `privacy` with what they are made of. `files`, the names of the version's files, are only checked.

    Raises:
        DataInvalid: a file or an entry is not known to be public or covered by epsilon.
    """
    published = PUBLISHED | (PUBLIC_TEST_ENTRIES if origins.metrics == "public" else frozenset())
    if origins.metrics is not None:
        published |= HISTOGRAM_ENTRIES
    redacted = lineage.model_copy(update={"dataset_id": None})
    # A dump has only the entries that are set.
    if unknown := {*redacted.model_dump(), *files} - published:
        raise DataInvalid(f"{min(unknown)} has no known origin, so a private run cannot publish it")
    privacy = VersionPrivacy(origins=drop_unmeasured_metrics(origins, model.share), share=model.share)
    return redacted.model_copy(update={"privacy": privacy, **dict(model.loss or {})})


def determine_task_origin(index: DataIndex, program: ProgramPointer) -> TaskOrigin:
    """Return where a task's classes, columns and first weights come from: they are public, or have noise.

    Raises:
        InvalidRunInput: they come from the clients' data as they are, or may.
    """
    refused = f"a private run cannot publish task {index.task!r}"
    if has_clients_classes(index):
        raise InvalidRunInput(
            f"{refused}, whose classes were found in the clients' data: "
            "import the data again with --classes and their public names"
        )
    if program.origin is None and index.source.get("kind") in MAY_DEFINE_A_TASK:
        raise InvalidRunInput(
            f"{refused}, because its program does not record whether its classes and columns come from the "
            "clients' data: start the run with --task FILE, or import the data again"
        )
    # `AT_SITES` stands for data that were never imported, so the remedy cannot be another import.
    if program.origin is not None and program.origin.kind == "clients" and index.dataset_id == AT_SITES:
        raise InvalidRunInput(
            f"{refused}, whose classes and columns were computed from the clients' data without noise: "
            "delete its file, and write it again from public or made-up examples, "
            f"with `edgetrain tasks new {index.task} --sample FILE --public`"
        )
    if program.origin is not None and program.origin.kind == "clients":
        raise InvalidRunInput(
            f"{refused}, whose classes or columns were computed from the clients' data without noise: "
            "delete its generated file, and import the data again with public --classes, "
            "and for tables --bounds and --categories (for logs --bounds and --rate); for a Keras model in Python, "
            "give labels= (docs/privacy.md#public-values)"
        )
    return program.origin or TaskOrigin(kind="public")


def _determine_metrics_origin(
    run_input: RunInput, index: DataIndex, spec: TaskSpec
) -> Literal["public", "noise"] | None:
    """Return where a private run's metrics come from, or None if it can publish none.

    They are "public" if the test set is. Otherwise the score gets "noise", if a histogram gives it or its range is
    bounded.

    Raises:
        InvalidRunInput: `max_error` does not apply, or normalisation statistics or a target would reveal the clients'
            test sets.
    """
    # Noise can hide only a bounded value. An error, such as a mean squared error, has no bound, so the user gives one
    # as `max_error`.
    max_error = None if run_input.privacy is None else run_input.privacy.max_error
    is_public = has_public_test(index)
    mean = choose_mean_metric(spec)
    needs_bound = not is_public and mean is not None and metric_of(mean).is_error
    if max_error is not None and not needs_bound:
        raise InvalidRunInput(
            "privacy.max_error: "
            "expected none, unless the test set belongs to the clients and the task's score is an error"
        )
    if is_public:
        return "public"
    whose = f"the test set of task {index.task!r} belongs to the clients"
    # `statistics` names the moving means and variances of layers such as BatchNormalization, which would be computed on
    # the test set.
    if spec.statistics:
        raise InvalidRunInput(
            f"{whose}, and a private run would publish its means and variances in {spec.statistics[0]}: expected "
            f"{PUBLIC_TEST}, or a model with LayerNormalization or GroupNormalization in place of BatchNormalization"
        )
    # A `target` ends the run when its metric reaches a value, which needs a measurement after each round.
    if run_input.target is not None:
        raise InvalidRunInput(
            f"target: {whose}, so a private run measures at most its last model: expected none, or {PUBLIC_TEST}"
        )
    is_bounded = max_error is not None or (mean is not None and is_from_0_to_1(mean))
    return "noise" if is_bounded or find_noisy_score(spec) is not None else None


def choose_mean_metric(spec: TaskSpec) -> str | None:
    """Return the metric whose noisy mean over clients a run would publish: the task's score, or else its first."""
    score = choose_score(spec.metrics, len(spec.labels))
    return score if score in spec.metrics else next(iter(spec.metrics), None)


def uses_histogram(run_input: RunInput, spec: TaskSpec) -> bool:
    """Return whether a run's noisy metrics come from a score histogram, and are not a mean over clients.

    A mean is taken if the user has given it a bound, or if it gives the task's score and a histogram does not.
    """
    score = find_noisy_score(spec)
    mean = choose_mean_metric(spec)
    if score is None or (run_input.privacy is not None and run_input.privacy.max_error is not None):
        return False
    return mean is None or score == mean or not is_from_0_to_1(mean)


def is_from_0_to_1(metric: str) -> bool:
    """Return whether useful values of a metric are from 0 to 1."""
    is_score = metric in OVERLAPS or metric.endswith(("auc", "f1", "f1_score", "r2", "r2_score", "mean_io_u"))
    return is_score or metric_of(metric).is_share


def _inherit_uses(base: Manifest | None) -> tuple[Uses, str | None]:
    """Return the privacy charges that a run inherits from its `base` version, and why it has no epsilon, or None."""
    # An imported pretrained model has never seen the clients' data.
    if base is None or base.lineage.architecture == "pretrained":
        return Uses(), None
    if (privacy := base.lineage.privacy) is not None:
        return privacy.uses, privacy.origins.unprotected
    if base.lineage.epsilon is not None:  # without origins, nothing says what it covers
        return Uses(), f"it descends from version {base.version}, whose epsilon does not cover all that it published"
    return Uses(), f"it descends from version {base.version}, which was trained without privacy"

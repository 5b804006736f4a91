"""Measure one or two versions of a deployment's task, for `Deployment.evaluate`.

Files of this machine are measured here. The imported test set, sites and devices are measured by a run with `rounds=0`,
which trains nothing.

A `Manifest` describes a published version. *Thresholds* decide a classifier's answer, one for each class. A *trainer*
is a task's own training code, which may export a version as `model.onnx`. `session.federation` has the deployment's
buckets and state table.
"""

import tempfile
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from botocore.exceptions import ClientError

from edgetrain import keys
from edgetrain.arguments.argument_types import LabelledLike, ThresholdsLike
from edgetrain.cloud.registry import find_model, stage_version
from edgetrain.cloud.session import Session, format_task_argument
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.contracts import Manifest, ProgramPointer, TaskSpec
from edgetrain.contracts.evaluations import Evaluation, EvaluationDocument
from edgetrain.documents.runs import RunDocument
from edgetrain.errors import UsageError
from edgetrain.federated.fleet.turnout import describe_missing
from edgetrain.inputs.tables.grouping import parse_grouping
from edgetrain.models.evaluation.evaluations import join_evaluations
from edgetrain.models.evaluation.verdicts import find_rare_class
from edgetrain.models.scoring.chosen_thresholds import name_chosen_thresholds
from edgetrain.runs.inputs import WantedRun
from edgetrain.runs.planning import describe_masks, site_needs
from edgetrain.runs.privacy.evaluations import check_evaluation
from edgetrain.runs.reachable import check_reachable
from edgetrain.runs.recorded import start_recorded
from edgetrain.runs.task_devices import use_task_devices
from edgetrain.sdk.runs.public import Run
from edgetrain.server.comparison.measuring import read_result
from edgetrain.server.state.live_version import require_live_version
from edgetrain.server.state.threshold_versions import read_own_spec
from edgetrain.server.validation.inputs import parse_input
from edgetrain.storage.base import ObjectStore, find_record, read_record
from edgetrain.storage.failures import code_of

if TYPE_CHECKING:
    from edgetrain.models.runtime.metrics.paired import SourcedAnswers
    from edgetrain.predicting.trained_examples import TrainedExamples


def evaluate_versions(
    session: Session,
    task: str | Path,
    version: int | Literal["live"] | Sequence[int | Literal["live"]] | None,
    data: LabelledLike | None,
    where: Mapping[str, Any],
    thresholds: ThresholdsLike | None = None,
    by: str | None = None,
) -> EvaluationDocument:
    """Measure one version, or two to compare them: on `data` of this machine, or else in a run for each.

    A `version` is a number, `live`, or None for the newest. `where` has the fields of a run's input that the user has
    given, such as `sites`. `thresholds` replace those of the versions. `by` names the column of the subgroups.
    """
    numbers: list[Any] = [*version] if isinstance(version, list | tuple) else [version]
    if "live" in numbers:
        live = require_live_version(
            session.federation.models, session.federation.devices, session.resolve_task_name(task)
        )
        numbers = [live if number == "live" else number for number in numbers]
    is_valid = all(number is None or (isinstance(number, int) and number >= 1) for number in numbers)
    if not is_valid or len(numbers) not in (1, 2) or len(set(numbers)) < len(numbers):
        raise UsageError(f"version is {version!r}: expected one version, or two different ones to compare")
    if data is not None and where.get("force"):
        raise UsageError(
            f"files of this machine are measured without {option('force')}, because no result is published"
        )
    if data is not None and where:
        raise UsageError(
            f"files of this machine cannot be combined with {next(iter(where))}: expected one place to measure"
        )
    name = session.resolve_task_name(task)
    manifests = [find_model(session.federation, name, number) for number in numbers]
    # A threshold without a class is for the rare class. It gets that class's name here, from the first version, so that
    # it means the same in both.
    if thresholds is not None:
        spec = require_own_spec(session.federation.models, manifests[0])
        thresholds = name_chosen_thresholds(spec, thresholds, find_rare_class(manifests[0]))
        where = {**where, "thresholds": thresholds}
    if by is not None:
        parse_grouping(by)
        where = {**where, "by": by}
        # Without imported data a run would ask the task's devices, which do not measure by group.
        is_placed = data is not None or "sites" in where or "devices" in where
        if not is_placed and session.federation.data.find(keys.dataset_pointer(name)) is None:
            where |= _choose_training_sites(session, manifests[0])
    if data is None:
        places = [where] * len(manifests)
        if len(manifests) > 1:
            # The second version is checked first, too, so that a refusal comes before any measurement.
            check_evaluation(session.federation, second_input := _make_input(session, manifests[1], where))
            if not parse_input(second_input).devices:
                places = [{**where, "compared_with": other.version} for other in reversed(manifests)]
        first, *others = map(partial(_evaluate_in_run, session), manifests, places, strict=True)
        return join_evaluations(first, next(iter(others), None))
    # Only measuring on this machine needs this module, so a measurement by a run does not import it.
    from edgetrain.predicting.trained_examples import TrainedExamples

    # The examples are labelled as for the first of these, and may also have classes of the others.
    related = _read_specs(session.federation.models, manifests)
    measure = partial(_evaluate_here, session, task=task, data=data, related=related, thresholds=thresholds, by=by)
    trained = [TrainedExamples.read(session.federation.data, session.federation.models, one) for one in manifests]
    first, answers = measure(manifests[0], trained[0])
    if len(manifests) == 1:
        return join_evaluations(first)
    # Each version encodes the examples in its own way, so only its measurement shows which of them it knows.
    trained[1].left_out = trained[0].left_out
    second, other_answers = measure(manifests[1], trained[1])
    if trained[1].left_out.sum() > trained[0].left_out.sum():
        trained[0].left_out = trained[1].left_out
        first, answers = measure(manifests[0], trained[0])
    from edgetrain.models.runtime.metrics.paired import measure_margin

    return join_evaluations(first, second, measure_margin(answers, other_answers))


def _choose_training_sites(session: Session, manifest: Manifest) -> dict[str, list[str]]:
    """Return the `sites` of a run's input for those that have trained a version, if any have."""
    if not (sites := [*manifest.lineage.sites]):
        return {}
    session.reporter.note(
        f"Task {manifest.task} has no imported data, so the run asks {', '.join(sites)} ({option('sites')})."
    )
    return {"sites": sites}


def require_own_spec(models: ObjectStore, manifest: Manifest) -> TaskSpec:
    """Return the `task.json` of a version that is to get other thresholds.

    Raises `UsageError` for a pretrained detector, which has no such file.
    """
    if (spec := read_own_spec(models, manifest)) is None:
        raise UsageError(
            f"thresholds are for models that choose one of their named classes, and {manifest.task} does not"
        )
    return spec


def _read_specs(models: ObjectStore, manifests: Sequence[Manifest]) -> list[TaskSpec]:
    """Return the `task.json` of the versions, the later one first, and then that of the task as it is now."""
    files = [file for one in sorted(manifests, key=lambda one: -one.version) for file in one.files]
    program = find_record(models, keys.program_pointer(manifests[0].task), ProgramPointer)
    files += () if program is None else program.files
    return [read_record(models, file.key, TaskSpec) for file in files if file.name == keys.SPEC_FILE]


def _evaluate_here(
    session: Session,
    manifest: Manifest,
    trained: "TrainedExamples",
    task: str | Path,
    data: LabelledLike,
    related: Sequence[TaskSpec],
    thresholds: ThresholdsLike | None,
    by: str | None,
) -> tuple[Evaluation, "SourcedAnswers | None"]:
    """Download a version, and measure it on this machine. Its answers are returned if they have sources.

    If a trainer's `model.onnx` is checked on the same examples, that result is stored with the version. `task` is the
    name or file as the user gave it, and `related` is the result of `_read_specs`.
    """
    # Only measuring on this machine needs these modules, so a measurement by a run does not import them.
    from edgetrain.exporting.exports import open_exporter
    from edgetrain.exporting.onnx_records import store_onnx_check
    from edgetrain.sdk.models.evaluating import evaluate_folder
    from edgetrain.tasks.files.loading import is_file

    # `file` is the trainer's file if the user has named it. The `exporter` provides a trainer's `model.onnx`; without
    # one, it is sought in the folder.
    file = from_home(task) if is_file(format_task_argument(task)) else None
    exporter = open_exporter(session, manifest, format_task_argument(task)) if manifest.has_trainer else None
    with tempfile.TemporaryDirectory(prefix="edgetrain-") as folder:
        stage_version(session.federation, manifest, Path(folder))
        evaluation, check, answers = evaluate_folder(
            Path(folder), data, exporter or Path(folder), file, trained, related, thresholds, by
        )
    try:
        if check is not None:
            store_onnx_check(session.federation.models, manifest, check)
    except ClientError as error:
        if code_of(error) != "AccessDenied":
            raise
        session.reporter.note(f"You may not write to the version, so it does not keep the result for {keys.ONNX_FILE}.")
    return evaluation, answers


def _evaluate_in_run(session: Session, manifest: Manifest, where: Mapping[str, Any]) -> Evaluation:
    evaluation = measure_in_run(session, manifest, where).evaluation
    assert evaluation is not None, "measure_in_run has checked that"  # noqa: S101
    return evaluation


def _make_input(session: Session, manifest: Manifest, where: Mapping[str, Any]) -> dict[str, Any]:
    run_input = {"task": manifest.task, "rounds": 0, "base_version": manifest.version, **where}
    if isinstance(sites := run_input.get("sites"), str):
        run_input["sites"] = [site.strip() for site in sites.split(",")]
    if "devices" in run_input:
        run_input["cohort"] = {"device": run_input.pop("devices")}
    # None means that there is no strategy file to upload, and `fits_clients=False` that the number of imported clients
    # is not adjusted. `use_task_devices` asks the task's devices if the input names no clients and nothing is imported.
    wanted = WantedRun(manifest.task, run_input, None, parse_input(run_input), fits_clients=False)
    return use_task_devices(session, wanted).input


def measure_in_run(session: Session, manifest: Manifest, where: Mapping[str, Any]) -> RunDocument:
    """Measure a version in a run without rounds, and return that run when it has succeeded.

    `where` has further fields of the run's input, such as `sites`, or the number of `devices`.
    """
    run_input = _make_input(session, manifest, where)
    check_reachable(session, run_input, require_enrolled=True)
    for sentence in (
        *describe_masks(session.federation, run_input),
        *site_needs(session.federation, run_input),
        *check_evaluation(session.federation, run_input),
    ):
        session.reporter.note(sentence)
    run = Run(session, start_recorded(session, run_input))
    session.reporter.note(f"Run {run.run_id} measures {manifest.task} version {manifest.version}.")
    # This waits until the run has ended, and keeps only its last state.
    *_, progress = run.follow()
    if progress.status != "SUCCEEDED" or (document := run.read()).evaluation is None:
        raise run.error()
    if missing := describe_missing(read_result(session.federation, run.run_id).missing_devices):
        session.reporter.note(f"In run {run.run_id}, {missing}.")
    return document

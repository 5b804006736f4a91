"""The fourth step of a simulation: read what the run has published, and make the `Result` that outlives its stores.

`simulate` calls `read_outcome` after the rounds. `finishing.py` then calls `keep_client_states` and `make_result`. The
run's *workspace* has folders in place of a deployment's buckets. They are temporary, unless the user has named a folder
that keeps all records (`keeps_records`).

A *trainer* is a task's own training code, which may export a `model.onnx`. A *caveat* is a sentence on why the figures
may not hold. A *personal model* is one client's own: it comes from the state that a strategy keeps for the client, or
from the *local step*, which chooses and trains a model for it after the last round.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from edgetrain import keys
from edgetrain.cloud.registry import version_file
from edgetrain.common.random_state import random_state_kept
from edgetrain.common.reporter import Reporter
from edgetrain.contracts import Manifest, PublishedModel, TaskSpec
from edgetrain.contracts.baselines import Baselines
from edgetrain.contracts.results import add_caveats
from edgetrain.documents.runs import RunDocument
from edgetrain.exporting.example_hashes import ExampleHashes
from edgetrain.exporting.exports import Exporter
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.federated.weights import decode
from edgetrain.models.evaluation.onnx_checks import describe_difference
from edgetrain.models.evaluation.verdicts import append_caveats
from edgetrain.runs.records import read_run
from edgetrain.sdk.runs.results import Result
from edgetrain.server.history.facts import RunFacts
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.page import report
from edgetrain.server.reports.seen_images import ShownInput
from edgetrain.server.rounds.shared import read_spec
from edgetrain.simulation.clients import PROGRAMS
from edgetrain.simulation.kept_files import open_simulation
from edgetrain.simulation.local_step import LocalStep
from edgetrain.simulation.personal_models import PersonalModels, own_models
from edgetrain.simulation.preparing import PreparedRun
from edgetrain.simulation.tidying import KeptStates
from edgetrain.storage.base import read_record

WITH_EXAMPLES: Final = "edgetrain simulate ... --report-with-examples FILE"


@dataclass(frozen=True, kw_only=True)
class Outcome:
    """What a finished simulation has in its stores.

    Attributes:
        document: The run, as `edgetrain runs show --json` prints it.
        facts: What its report is made from.
        manifest: The manifest of the published version.
        spec: The description of the task's program.
        weights: The published weights.
        exporter: For a task with a trainer: calls the trainer's own `export`.
        personal_models: The clients' own models, if the run has any.
        local_step: For a run with `personal`: makes a client's own model when that is asked for.
    """

    document: RunDocument
    facts: RunFacts
    manifest: Manifest
    spec: TaskSpec
    weights: Tensors
    exporter: Exporter | None
    personal_models: PersonalModels
    local_step: LocalStep | None


@dataclass
class ReportPage:
    """The report of a `Result`. It can change, because the result is saved before its baselines are measured.

    `images` are the inputs of the worst examples, and `notes` those of the import.
    """

    facts: RunFacts
    images: Mapping[int, ShownInput]
    notes: Sequence[str]
    baselines: Baselines | None = None

    def write(self, with_examples: bool) -> str:
        """Return its HTML."""
        images = self.images if with_examples else None
        return report(self.facts, images, worth=self.baselines, notes=self.notes, examples_command=WITH_EXAMPLES)


def read_outcome(run: PreparedRun, published: PublishedModel, reporter: Reporter) -> Outcome:
    """Read a finished run and its `published` model. A trainer's `model.onnx` is exported and measured here."""
    workspace = run.workspace
    stores = workspace.stores
    weights = decode(stores.models.get(keys.model_file(run.task.name, published.version, keys.WEIGHTS_FILE)))
    spec = read_spec(stores, run.task.name, run.imported.program_id)
    facts = read_facts(stores, run.run_id)
    manifest = read_record(stores.models, published.manifest_key, Manifest)

    # If the exported model differs from the trainer, both the report's facts and the run's verdict get that caveat.
    exporter, caveats = _measure_export(run, spec, manifest, weights, reporter)
    if caveats and facts.quality is not None:
        quality = facts.quality.model_copy(update={"quality": add_caveats(facts.quality.quality, caveats)})
        facts = replace(facts, quality=quality)
    document = read_run(workspace.federation, run.run_id)
    model = document.model.model_copy(update={"verdict": append_caveats(document.model.verdict, caveats)})
    document = document.model_copy(update={"notes": run.imported.notes, "model": model})

    local_step = None
    if run.has_local_step:
        load_program = partial(PROGRAMS.get, stores, run.task.name, run.imported.program_id)
        local_step = LocalStep(stores, facts.record, load_program, workspace.temporary)
        # This cancels the deletion of the temporary folder, because the step reads a client's examples only when its
        # model is asked for.
        workspace.deletion.pop_all()
    personal_models = own_models(workspace.federation, run.run_id, len(document.rounds), local_step)
    return Outcome(
        document=document,
        facts=facts,
        manifest=manifest,
        spec=spec,
        weights=weights,
        exporter=exporter,
        personal_models=personal_models,
        local_step=local_step,
    )


def keep_client_states(run: PreparedRun, outcome: Outcome) -> Outcome:
    """Move the clients' own weights out of a temporary workspace, and return the outcome that refers to them."""
    if run.workspace.keeps_records or not outcome.personal_models.settings.is_personal:
        return outcome
    kept = replace(outcome.personal_models, data=KeptStates(run.workspace.path / "data"))
    return replace(outcome, personal_models=kept)


def make_result(run: PreparedRun, outcome: Outcome, page: ReportPage, reporter: Reporter) -> Result:
    """Return the simulation's result. It has the version's files in memory, because the stores may be temporary."""
    models = run.workspace.stores.models
    # The result's functions refer only to these values, so that it does not keep the whole simulation in memory.
    task = run.task
    personal_models = outcome.personal_models
    source = open_simulation(
        models, outcome.manifest, outcome.spec, task, outcome.exporter, personal_models, reporter.note
    )
    # What a trainer reads itself is not stored as examples.
    if not outcome.spec.reads_own_data:
        weights = next(entry for entry in outcome.manifest.files if entry.name == keys.WEIGHTS_FILE)
        source = replace(source, hashes=ExampleHashes.compute(run.workspace.stores.data, run.index, weights.sha256))
    read_file = partial(version_file, models, task.name, outcome.manifest.version)
    return Result(
        run=outcome.document,
        weights=outcome.weights,
        spec=outcome.spec,
        task=lambda: task,
        report=page.write,
        frozen=read_file(keys.MODEL_FILE),
        own_models=lambda: personal_models,
        detector=read_file(keys.DETECTOR_FILE),
        exporter=outcome.exporter,
        reference=read_file(keys.REFERENCE_FILE),
        open_source=lambda: source,
    )


def _measure_export(
    run: PreparedRun, spec: TaskSpec, manifest: Manifest, weights: Tensors, reporter: Reporter
) -> tuple[Exporter | None, tuple[str, ...]]:
    """Measure a trainer's `model.onnx` on the test set, if it exports one.

    Returns:
        An exporter that keeps the very file that was measured, or None if the task has no trainer; and the caveats
        about that file.
    """
    if spec.trainer is None:
        return None, ()
    from edgetrain.exporting.onnx_records import measure_on_test_set

    task = run.task
    exporter = Exporter(
        spec, spec.trainer, lambda: task, reporter.note, run.built.delivery, min_score=manifest.lineage.min_score
    )
    # `export` fills this, and the returned exporter offers it as attached. It stays empty if there is no `model.onnx`.
    files: dict[str, bytes] = {}

    def export() -> dict[str, bytes]:
        files.update(exporter.export_onnx(weights))
        return files

    # The trainer's code may seed or use the global random generators, and the user's program must not notice that.
    with random_state_kept():
        check = measure_on_test_set(run.workspace.federation, manifest, exporter, export, weights)
    return replace(exporter, attached=lambda: files), describe_difference(check)

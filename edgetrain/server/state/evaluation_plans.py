"""Choose how a run without rounds measures a version, although its task may have changed since (ADR 65).

The metrics should be those of the version as it answers. The first of these ways that applies is taken:

1. The task's current program with the version's weights, if nothing that matters has changed.
2. `export`: the version's own exported model, on an imported test set.
3. `carried`: the weights carried into the current program, if they lose nothing there. Caveats name what differs.
4. `own_program`: the program that trained the version, at sites or devices.

Otherwise the run is refused. Importing this module imports NumPy.

`run_context.py` calls this while a run's input is validated. Such a run trains nothing, and only measures its *base*
version. A *program* is a task's compiled model, and a *spec* is the `task.json` that describes one: `version_spec` is
the version's, and `spec` the current one. Weights are *carried* if they are rearranged for a model with other classes
or columns. A *caveat* is a sentence on why a result may mislead. *Owners* are the sites and devices, which choose their
own test examples.
"""

from dataclasses import replace

from edgetrain import keys
from edgetrain.common.text.names import listed
from edgetrain.contracts import Manifest, ProgramPointer, TaskSpec
from edgetrain.contracts.evaluations import OWN_TEST_SET
from edgetrain.contracts.note_codes import collect_codes
from edgetrain.contracts.records import MeasuredAs
from edgetrain.errors import InvalidRunInput
from edgetrain.inputs.declarations import find_encoding_settings
from edgetrain.inputs.tables.matching import match_classes, match_inputs
from edgetrain.models.evaluation.lacking_classes import describe_unanswered
from edgetrain.models.scoring.decisions import move_thresholds
from edgetrain.server.state.base_weights import plan_stored_carry
from edgetrain.server.state.version_interfaces import read_version_spec
from edgetrain.server.validation.evaluations import ON_FILES, EvaluationPlan
from edgetrain.storage.base import ObjectStore, read_record


def plan_evaluation(
    models: ObjectStore, base: Manifest, program: ProgramPointer, spec: TaskSpec, *, is_remote: bool
) -> EvaluationPlan:
    """Plan the evaluation of a version on the imported test set, or with `is_remote` at sites or devices.

    `models` is ModelsBucket, and `base` is the version's manifest. `program` and `spec` are the task's current ones.

    Raises:
        InvalidRunInput: no program there would answer as the version does.
    """
    version_spec = read_version_spec(models, base.task, base.version)
    plan = _choose_program(models, base, version_spec, program, spec, is_remote=is_remote)
    classes = len(plan.spec.labels)
    # The version's decision thresholds, in the order of the chosen program's classes.
    thresholds = move_thresholds(version_spec.thresholds, match_classes(version_spec, plan.spec).places, classes)
    if thresholds == plan.spec.thresholds or (plan.measured_as is not None and plan.measured_as.model == "export"):
        return plan  # an export is measured with its own task.json
    # The program stays the one that sites have approved, so the run's terms carry the thresholds.
    # If the version has none, equal ones switch off those of the program.
    return replace(plan, spec=plan.spec.with_thresholds(thresholds), thresholds=thresholds or (1 / classes,) * classes)


def _choose_program(
    models: ObjectStore,
    base: Manifest,
    version_spec: TaskSpec,
    program: ProgramPointer,
    spec: TaskSpec,
    *,
    is_remote: bool,
) -> EvaluationPlan:
    """Return the plan without regard to thresholds. `spec` describes the task's current `program`.

    It first collects what has changed, and then tries the module's four ways in order. An `obstacle` rules out the
    current program. `doubts` are columns whose inputs are not exactly the old ones. `cuts_otherwise` means that
    recordings give other examples now, and `decodes_otherwise` that overlapping boxes are treated differently.
    """
    classes = match_classes(version_spec, spec)
    inputs = match_inputs(version_spec, spec)
    obstacle = _explain_loss(version_spec, spec)
    cuts_otherwise = (
        find_encoding_settings(version_spec).describe_encoding() != find_encoding_settings(spec).describe_encoding()
    )
    # Owners choose their test sets from the examples as they are cut now, and do not remember earlier choices. So the
    # version may have trained on some of that test set.
    if is_remote and cuts_otherwise:
        obstacle = obstacle or f"the task takes {find_encoding_settings(spec).describe()} by now"
    # The program that trained the version, if its manifest names one.
    program_id = base.lineage.program_id
    decodes_otherwise = version_spec.averages_boxes != spec.averages_boxes
    # This change rules out the current program only if the version's own one could measure in its place.
    if decodes_otherwise and program_id and not classes.added:
        obstacle = obstacle or "the task has another average_boxes by now"
    try:
        # The plan has notes only if the weights need a change to fit.
        is_carried = obstacle is None and bool(plan_stored_carry(models, base, program.program_id).notes)
    except InvalidRunInput:
        is_carried = False
        obstacle = "its weights do not fit the task's current model"
    doubts = () if inputs is None else inputs.inexact
    # Way 1: nothing that matters has changed.
    if not (obstacle or is_carried or doubts or decodes_otherwise):
        return EvaluationPlan(program, spec)
    # Way 2: the version's exported model, if it has one.
    if not is_remote and any(file.name == keys.MODEL_FILE for file in base.files):
        return EvaluationPlan(program, spec, MeasuredAs(model="export"))
    # Way 3: the weights are carried into the current program.
    if obstacle is None:
        caveats = [*describe_unanswered(base.version, classes.added)]
        if doubts:
            caveats.append(f"If rows have gaps, version {base.version} got them filled as the task does now.")
        if decodes_otherwise:
            caveats.append(
                f"The task has another average_boxes by now, so version {base.version} serves slightly different boxes."
            )
        if is_remote and inputs is not None and not inputs.keeps_test_rows:
            caveats.append(
                f"Other columns give owners another test set, so version {base.version} may have trained on some of it."
            )
        return EvaluationPlan(program, spec, MeasuredAs(model="carried", caveats=tuple(caveats)))
    # Way 4: the version's own program, if it is still stored and knows all of today's classes.
    if is_remote and classes.added:
        obstacle += f", and its own program cannot count examples of {listed(classes.added)}"
    elif is_remote and program_id and models.find(key := keys.program_file(base.task, program_id, keys.SPEC_FILE)):
        version_spec = read_record(models, key, TaskSpec)  # a version's own copy lacks the learner `Linear`
        # Owners may then test the version on other examples than they use for the current program.
        has_other_rows = (
            classes.removed or cuts_otherwise or (inputs is not None and (doubts or not inputs.keeps_test_rows))
        )
        own_caveats = (OWN_TEST_SET,) if has_other_rows else ()
        measured_as = MeasuredAs(model="own_program", caveats=own_caveats, caveat_codes=collect_codes(own_caveats))
        return EvaluationPlan(
            ProgramPointer(task=base.task, program_id=program_id, files=base.files), version_spec, measured_as
        )
    raise InvalidRunInput(
        f"base_version is {base.version}: {obstacle}: restore the task's file and build it, {ON_FILES}"
    )


def _explain_loss(version_spec: TaskSpec, spec: TaskSpec) -> str | None:
    """Return what a version would lose in the task's current program, or None."""
    classes = match_classes(version_spec, spec)
    inputs = match_inputs(version_spec, spec)
    if version_spec.kind != spec.kind or (spec.kind == "regression" and classes.added):
        return "the task predicts something else by now"
    if classes.removed:
        return f"the task no longer has {listed(classes.removed)}"
    if _encodes_otherwise(version_spec, spec):
        return f"the task takes {find_encoding_settings(spec).describe()} by now"
    if inputs is None:
        return None if version_spec.x == spec.x else "the task has another input size by now"
    # A difference that affects only rows with unmarked gaps is no loss. It becomes a caveat.
    return next((doubt.reason for doubt in inputs.inexact if not doubt.needs_unmarked_gaps), None)


def _encodes_otherwise(version_spec: TaskSpec, spec: TaskSpec) -> bool:
    """Return whether a recording's encoding has changed so that the version's weights are unusable.

    That may be so even if the examples have the same shape.
    """
    before, now = map(find_encoding_settings, (version_spec, spec))
    return (before.kind, before.describe_meaning()) != (now.kind, now.describe_meaning())

"""The one check of a new run. StartRun calls `check_run`, also in a simulation; `plan` and the console call it through `check_plan`."""

from dataclasses import dataclass, replace
from typing import Any, Final, Protocol

from edgetrain import keys
from edgetrain.common.function_memory import FunctionMemory
from edgetrain.contracts import (
    AT_SITES,
    CheckIn,
    ClientSettings,
    DataIndex,
    ExampleUses,
    FileEntry,
    KeeperTerms,
    Manifest,
    PrivacyBudget,
    ProgramPointer,
    RunDefaults,
    RunInput,
    RunOrigins,
    RunRecord,
    RunShare,
    SiteNeeds,
    SiteRow,
    TaskSpec,
)
from edgetrain.contracts.estimates import ExamplePrivacyPlan, PrivacyPlan
from edgetrain.contracts.records import MeasuredAs
from edgetrain.contracts.tasks import FrozenCost
from edgetrain.errors import DataNotFound, InvalidRunInput, ModelNotFound
from edgetrain.federated import sampling
from edgetrain.federated.privacy.accounting import plan_share
from edgetrain.federated.privacy.budgets import charge_run, refuse_without_privacy
from edgetrain.federated.privacy.example_origins import check_example_epsilon, collect_earlier_uses
from edgetrain.federated.privacy.origins import PUBLIC_TEST, count_measured_clients, determine_origins, has_public_test
from edgetrain.federated.privacy.planning import check_delta, make_privacy_plan, plan_example_privacy
from edgetrain.inputs.declarations import find_settings
from edgetrain.server.validation import default_masks
from edgetrain.server.validation.client_settings import settings_of_run
from edgetrain.server.validation.combinations import Draft, check_combinations
from edgetrain.server.validation.data_and_program import other_model
from edgetrain.server.validation.evaluations import EvaluationPlan, check_evaluation, check_same_devices
from edgetrain.server.validation.inputs import check_input, parse_input
from edgetrain.server.validation.learners import check_learner_rounds, check_room_in_sums
from edgetrain.server.validation.memory import check_memory, estimate_frozen_memory
from edgetrain.server.validation.peers import check_peer_run
from edgetrain.server.validation.resuming import check_resumable
from edgetrain.server.validation.site_needs import check_min_sites, needs_of, warn_of_single_step
from edgetrain.server.validation.task_defaults import choose_defaults
from edgetrain.server.validation.trainers import check_trainer_settings
from edgetrain.server.validation.validation import explain_missing_validation
from edgetrain.server.validation.workload import check_run_time

#: The id of a planned run whose input has none.
PLANNED: Final = "planned"


class RunContext(Protocol):
    """Provides the checks with the facts of a deployment or a simulation. `edgetrain.server.state.run_context` implements it."""

    @property
    def is_simulated(self) -> bool: ...

    @property
    def memory(self) -> FunctionMemory | None:
        """Return the memory of the functions, or None if it has no known limit."""
        ...

    @property
    def has_keeper(self) -> bool:
        """Return whether a mask keeper is deployed."""
        ...

    def index(self, run_input: RunInput) -> DataIndex:
        """Return the task's current data. Raises `DataNotFound` if the run needs data that have not been imported."""
        ...

    def program(self, index: DataIndex) -> tuple[ProgramPointer, TaskSpec]:
        """Return the program for these data. Raises `TaskNotBuilt` if it is missing, or `TaskChanged` if it does not match them."""
        ...

    def strategy_code(self, run_input: RunInput) -> bytes:
        """Return the source of a user's strategy. Raises `StrategyInvalid` if it is not stored."""
        ...

    def resolve_base_version(self, run_input: RunInput) -> RunInput:
        """Return the input with a number in place of `live`. Raises `ModelNotFound` if no version is live."""
        ...

    def list_measuring_devices(self, run_id: str) -> tuple[str, ...]:
        """Return the devices that have measured in a run without rounds."""
        ...

    def describe_sleep(self, run_input: RunInput) -> tuple[str, ...]:
        """Return a sentence if the run will wait for sleeping devices."""
        ...

    def base_version(self, run_input: RunInput) -> Manifest | None:
        """Return the version that the run starts from, if it names one that exists."""
        ...

    def spec(self, file: FileEntry) -> TaskSpec:
        """Return the content of a task.json."""
        ...

    def plan_carry(self, base: Manifest, program: ProgramPointer) -> tuple[str, ...]:
        """Return how a version's weights will be adapted to a program, if at all. Raises `InvalidRunInput` if they cannot be."""
        ...

    def plan_evaluation(
        self, base: Manifest, program: ProgramPointer, spec: TaskSpec, *, is_remote: bool
    ) -> EvaluationPlan:
        """Return how a version is measured. Raises `InvalidRunInput` if it cannot be."""
        ...

    def initial_weights(self, program: ProgramPointer, seed: int | None) -> FileEntry | None:
        """Return a program's own initial weights, or those of a seed if the run would find them."""
        ...

    def site(self, name: str) -> SiteRow | None:
        """Return a site's row, if it has ever joined."""
        ...

    def keeper_terms(self) -> KeeperTerms | None:
        """Return the mask keeper's terms, or None if it may not be asked. Raises `InvalidRunInput` if none is deployed."""
        ...

    def budget(self, task: str) -> PrivacyBudget:
        """Return the privacy budget of a task's data."""
        ...

    def charges(self, budget: PrivacyBudget) -> tuple[list[CheckIn], set[str]]:
        """Return the devices that a budget charges, and the runs in progress that have reserved a part of it."""
        ...

    def stored_run(self, run_id: str) -> RunRecord | None:
        """Return the run with this id, if there is one."""
        ...


@dataclass(frozen=True, kw_only=True)
class CheckedRun:
    """A run that may start, and what its check has found. `input` has the defaults of the task and its data."""

    input: RunInput
    index: DataIndex
    program: ProgramPointer
    spec: TaskSpec
    defaults: RunDefaults | None
    #: If the task has `fedsgd`: whether the run gets it.
    notes: tuple[str, ...]
    client: ClientSettings
    strategy_code: bytes
    first_weights: FileEntry
    base: Manifest | None
    #: Not empty if `first_weights` have to be adapted to the program.
    carried: tuple[str, ...]
    measured_as: MeasuredAs | None
    keeper: KeeperTerms | None
    #: If the sites mask against each other: the hash of their names and keys.
    peers: str | None
    origins: RunOrigins | None
    example_uses: ExampleUses | None
    site_needs: SiteNeeds | None
    #: For a learner's run in a deployment: that its sums are masked by default, or a warning that they are not.
    masks_note: str | None

    def describe_choices(self) -> tuple[str, ...]:
        """Say which masks and which noise the run gets, and what it takes of its sites' budgets."""
        return (*(self.site_needs or SiteNeeds()).sentences(), *filter(None, [self.masks_note]))


@dataclass(frozen=True)
class PlannedRun:
    """A run that may start, and its privacy loss."""

    run: CheckedRun
    privacy: PrivacyPlan | None
    example_privacy: ExamplePrivacyPlan | None


def check_run(context: RunContext, given: Any) -> CheckedRun:
    """Check the input of a new run against its task, its data and its deployment. Nothing is written.

    Raises:
        InvalidRunInput: the message names the field and what was expected.
        DataNotFound: no data of this task were imported.
        TaskNotBuilt: the task has no training program.
        TaskChanged: data and program have different labels or shapes.
        StrategyInvalid: the input names a user's strategy that is not stored, or cannot be used.
        ModelNotFound: the version `base_version` does not exist.
        PrivacyBudgetSpent: the budgets of its sites have no room for it.
    """
    wanted = context.resolve_base_version(parse_input(given))
    index = context.index(wanted)
    sites = _check_sites(context, wanted)
    program, spec = context.program(index)
    check_combinations(Draft(wanted, "simulation" if context.is_simulated else "deployment", spec))
    if index.dataset_id == AT_SITES:
        _check_without_data(wanted)
    declared = {row.name: row.declared for row in sites if row.declared is not None}
    base = context.base_version(wanted)
    if (other := wanted.same_devices_as) is not None:
        check_same_devices(wanted, context.stored_run(other), context.list_measuring_devices(other))
    defaults, notes = choose_defaults(
        wanted,
        spec,
        index,
        _find_base_run(context, base),
        has_site_budgets=any(one.budget for one in declared.values()),
    )
    wanted = wanted.fitted_to(len(index.clients), defaults)
    _check_clients(wanted, index)
    check_input(wanted)  # again, as the data may have fewer clients than the input expects, and the task more rounds
    if (needs := needs_of(wanted, spec, declared, defaults)) is not None:
        wanted = needs.filled_into(wanted)
        _check_target(wanted, index, needs)
    check_trainer_settings(wanted, spec)
    check_learner_rounds(spec.learner, wanted.rounds)
    check_room_in_sums(spec.learner, wanted, index)
    if wanted.privacy is None:
        instead = {"expected": "`edgetrain evaluate --data` with files of this machine"} if wanted.is_evaluation else {}
        if spec.learner is not None and not wanted.is_evaluation:
            instead = {"expected": "a task with a network, because no epsilon covers a learner's sums"}
        refuse_without_privacy(context.budget(wanted.task), **instead)
    _check_metrics(wanted, index, spec)
    _check_promotion(wanted, index, spec)
    if wanted.keep == "best" and (lack := explain_missing_validation(index, spec, is_simulated=context.is_simulated)):
        raise InvalidRunInput(f"keep is 'best', but there are no examples to choose a round on: {lack}. Expected last")
    code = context.strategy_code(wanted)
    weights = _first_weights(context, wanted, index, program, spec, base)
    measured_as = None
    if wanted.is_evaluation and base is not None:
        plan = context.plan_evaluation(base, program, spec, is_remote=bool(wanted.devices))
        program, spec, measured_as = plan.program, plan.spec, plan.measured_as
    client = settings_of_run(wanted, spec, code)
    if wanted.keep == "best" and client.is_personal:
        raise InvalidRunInput(
            "keep is 'best': expected last, because clients keep their own models only of the last round"
        )
    masks_note = None
    if spec.learner is not None and not (context.is_simulated or wanted.is_evaluation or wanted.secure_aggregation):
        wanted, masks_note = _mask_by_default(context, wanted)
    _check_functions(context.memory, wanted, spec, client, index, program.frozen_cost)
    peers = check_peer_run(wanted, sites)
    keeper = _keeper(context, wanted) if peers is None else None
    if keeper is not None:
        check_min_sites(wanted, declared, keeper)
    if wanted.privacy is not None:
        check_delta(wanted.privacy, len(wanted.sites or index.clients) or wanted.devices)
    return CheckedRun(
        input=wanted,
        index=index,
        program=program,
        spec=spec,
        defaults=defaults,
        notes=(*notes, *_describe_protection(wanted, spec), *warn_of_single_step(wanted, spec, client)),
        client=client,
        strategy_code=code,
        first_weights=weights,
        base=base,
        carried=() if base is None or wanted.is_evaluation else context.plan_carry(base, program),
        measured_as=measured_as,
        keeper=keeper,
        peers=peers,
        origins=None if wanted.privacy is None else determine_origins(wanted, index, program, spec, base),
        example_uses=None if wanted.example_privacy is None else collect_earlier_uses(index, program, base),
        site_needs=needs,
        masks_note=masks_note,
    )


def check_plan(context: RunContext, given: Any) -> PlannedRun:
    """Make every check that a run meets before a client trains: those of StartRun, and those of ReservePrivacy, which has the accounting.

    Raises:
        PermanentError: see `check_run`, `check_resumable` and `share_of_run`.
        PrivacyBudgetSpent: the data's budget has no room for the run.
    """
    run_id = parse_input(given).run_id
    if run_id is not None and (stored := context.stored_run(run_id)) is not None:
        check_example_epsilon(stored, check_resumable(stored, given).rounds)
    run = check_run(context, given)
    run = replace(run, notes=(*run.notes, *context.describe_sleep(run.input)))
    wanted, privacy, examples = run.input, None, None
    if run.origins is not None:
        imported = len(run.index.clients)
        share = share_of_run(run_id or PLANNED, wanted, imported, run.origins)
        if (budget := context.budget(wanted.task)).epsilon is not None:
            charge_run(budget, share, *context.charges(budget))
        measured = count_measured_clients(run.origins, imported)
        privacy = make_privacy_plan(
            wanted, share, len(wanted.sites) or imported or wanted.devices, run.origins.earlier, measured
        )
    if wanted.example_privacy is not None and run.example_uses is not None:
        examples = plan_example_privacy(run.client, wanted.rounds, run.example_uses, wanted.example_privacy.delta)
    return PlannedRun(run, privacy, examples)


def share_of_run(run_id: str, run_input: RunInput, clients: int, origins: RunOrigins | None) -> RunShare:
    """Return what all rounds of a private run use of the data of this many imported clients.

    Raises:
        InvalidRunInput: no amount of noise gives the run its epsilon.
    """
    try:
        return plan_share(run_id, run_input, clients, count_measured_clients(origins, clients))
    except ValueError as error:
        raise InvalidRunInput(f"privacy.{error}; expected a larger one, or fewer rounds") from error


def _check_functions(
    memory: FunctionMemory | None,
    wanted: RunInput,
    spec: TaskSpec,
    client: ClientSettings,
    index: DataIndex,
    cost: FrozenCost | None,
) -> None:
    """Check that a deployment's functions have the memory for a run, and the time for its heavy frozen layers."""
    if memory is None:
        return
    if cost is None:
        check_memory(memory, wanted, spec, client)
    else:
        check_memory(memory, wanted, spec, client, estimate_frozen_memory(wanted, spec, client, index, cost))
        check_run_time(memory, wanted, spec, client, index, cost)


def _find_base_run(context: RunContext, base: Manifest | None) -> RunRecord | None:
    """Return the run that has trained a version, if it is stored."""
    run_id = None if base is None else base.lineage.get("run_id")
    return None if run_id is None else context.stored_run(run_id)


def _describe_protection(wanted: RunInput, spec: TaskSpec) -> list[str]:
    """Return what one example is, if the run protects single examples, and these are cut from recordings."""
    if wanted.example_privacy is None or (settings := find_settings(spec)) is None:
        return []
    return [*filter(None, [settings.describe_protection()])]


def _check_sites(context: RunContext, wanted: RunInput) -> list[SiteRow]:
    """Check that the run's sites have joined for its task, and return their rows."""
    rows = []
    for name in wanted.sites:
        row = context.site(name)
        if row is None or row.left_at is not None:
            raise InvalidRunInput(
                f"sites: {name} has {'not joined' if row is None else 'left'}: expected sites of `edgetrain sites list`, or invite it"
            )
        if row.suspended_at is not None:
            raise InvalidRunInput(
                f"sites: {name} is suspended: leave it out, or lift that with `edgetrain sites restore {name}`"
            )
        if wanted.task not in row.tasks:
            raise InvalidRunInput(
                f"sites: {name} was invited for {', '.join(row.tasks)}: expected one of these tasks, not {wanted.task}"
            )
        rows.append(row)
    return rows


def _check_target(wanted: RunInput, index: DataIndex, needs: SiteNeeds) -> None:
    if wanted.target is not None and len(needs.noisy) == len(wanted.sites) and not index.test_examples:
        raise InvalidRunInput("target: expected none, because these sites measure only the last model, with noise")


def _check_without_data(wanted: RunInput) -> None:
    """Check that a run needs nothing that only an import gives: clients for functions, or a test set."""
    if wanted.functions:
        raise DataNotFound(
            f"cohort.lambda is {wanted.functions}, but task {wanted.task!r} has no imported data for functions to train on: leave out "
            "--clients-per-round, so that only devices train, or import some with `edgetrain data import`"
        )
    if wanted.privacy is not None and wanted.privacy.max_error is not None:
        raise InvalidRunInput(
            "privacy.max_error: expected none, because a private run without imported data measures no model"
        )


def _check_clients(wanted: RunInput, index: DataIndex) -> None:
    """Check that the data have the clients that the run asks for."""
    at_most = f"expected at most {len(index.clients)}, the number of clients in the data of task {wanted.task!r}"
    if wanted.functions > len(index.clients):
        field = "clients_per_round" if wanted.cohort is None else "cohort.lambda"
        raise InvalidRunInput(f"{field} is {wanted.functions}: {at_most}")
    if wanted.quorum > max(wanted.clients_per_round, len(index.clients)):
        raise InvalidRunInput(f"min_clients is {wanted.quorum}: {at_most}")
    for number, cohort in enumerate(wanted.cohorts or (), 1):
        try:
            sampling.select_by_name(index.clients, cohort)
        except ValueError as error:
            raise InvalidRunInput(
                f"cohorts: that of round {number}: {error} in the data of task {wanted.task!r}"
            ) from error


def _check_metrics(wanted: RunInput, index: DataIndex, spec: TaskSpec) -> None:
    needs_statistics = wanted.norm_statistics == "local" and (wanted.sites or spec.statistics)
    if needs_statistics and wanted.privacy is None and not index.test_examples:
        raise InvalidRunInput(
            "norm_statistics is 'local': expected average, because there is no test set to compute them from"
        )
    if wanted.evaluation_clients > len(index.client_tests):
        how = "--test-share in a simulation" if spec.reads_own_data else "`edgetrain data hold-out`"
        raise InvalidRunInput(
            f"evaluation_clients is {wanted.evaluation_clients}: expected at most {len(index.client_tests)}, the number of clients "
            f"with their own test set in the data of task {wanted.task!r} (create them with {how})"
        )
    if wanted.target is not None and wanted.device_metrics is False and not index.test_examples:
        raise InvalidRunInput(
            f"target is set, but device_metrics is false and task {wanted.task!r} has no test set here, so nothing measures a model: "
            "leave out one of them"
        )
    if wanted.target is not None and wanted.target.metric not in {"loss", *spec.metrics}:
        raise InvalidRunInput(
            f"target.metric is {wanted.target.metric!r}: expected one of {', '.join(['loss', *spec.metrics])}"
        )


def _check_promotion(wanted: RunInput, index: DataIndex, spec: TaskSpec) -> None:
    """Check that a run with `promote` can compare its result with the live version, and may publish the outcome."""
    if not wanted.promote:
        if wanted.accept_interface_change is not None:
            raise InvalidRunInput("accept_interface_change: expected none without promote, because nothing goes live")
        return
    later = f"leave it out, and run `edgetrain models promote {wanted.task}` afterwards"
    if not index.test_examples or not spec.metrics:
        lacks = "no metric" if index.test_examples else "no test set here"
        raise InvalidRunInput(
            f"promote: task {wanted.task!r} has {lacks} to compare the result with the live version: {later}"
        )
    if wanted.privacy is not None and not has_public_test(index):
        raise InvalidRunInput(
            f"promote: the test set of task {wanted.task!r} belongs to the clients, and epsilon would not cover a comparison on it: "
            f"expected {PUBLIC_TEST}; or {later}"
        )


def _first_weights(
    context: RunContext,
    wanted: RunInput,
    index: DataIndex,
    program: ProgramPointer,
    spec: TaskSpec,
    base: Manifest | None,
) -> FileEntry:
    """Return the weights with which the run begins, after checking that they exist."""
    version = wanted.base_version
    if version is None:
        if (weights := context.initial_weights(program, wanted.initial_seed)) is None:
            raise InvalidRunInput(
                f"initial_seed is {wanted.initial_seed}, but no weights were drawn with it, which needs Keras: start the first such run "
                "with `edgetrain federate --initial-seed`"
            )
        return weights
    files = {} if base is None else {entry.name: entry for entry in base.files}
    if keys.WEIGHTS_FILE not in files or keys.SPEC_FILE not in files:
        raise ModelNotFound(
            f"base_version is {version}: task {wanted.task!r} does not have this version, or it has no weights"
        )
    before = context.spec(files[keys.SPEC_FILE])
    if wanted.is_evaluation:
        check_evaluation(wanted, index, spec)
    elif spec.kind == "detection" and before.model != spec.model and before.weights != spec.weights:
        raise InvalidRunInput(other_model(version, before.model, spec.model, index))
    return files[keys.WEIGHTS_FILE]


def _mask_by_default(context: RunContext, wanted: RunInput) -> tuple[RunInput, str]:
    """Return the input of a learner's run, with masks if it can have them, and a sentence about that."""
    if "secure_aggregation" in wanted.model_fields_set:
        return wanted, default_masks.warn_of_plain_sums(default_masks.DECLINED)
    if not context.has_keeper:
        return wanted, default_masks.warn_of_plain_sums(default_masks.NO_KEEPER)
    keeper = context.keeper_terms()
    if (cause := default_masks.explain_small_round(wanted, keeper)) is not None:
        return wanted, default_masks.warn_of_plain_sums(cause)
    masked = wanted.model_copy(update={"secure_aggregation": True})
    return masked, default_masks.announce_masks(masked, keeper)


def _keeper(context: RunContext, wanted: RunInput) -> KeeperTerms | None:
    """Return the terms of the mask keeper for a run with masks, after checking that it allows the run's cohort."""
    keeper = context.keeper_terms() if wanted.secure_aggregation else None
    if keeper is not None and (small := default_masks.find_small_size(wanted, keeper.fewest)):
        raise InvalidRunInput(
            f"{small}: expected {keeper.fewest} or more with secure_aggregation, because the mask keeper's owner allows "
            "no sum of fewer clients (mask_keeper_min_clients)"
        )
    return keeper

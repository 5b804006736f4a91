"""The records of a whole run.

`RunRecord` is `run.json`. StartRun writes it once, with everything that the later steps must agree on: the input with
its defaults, and the ids of the data and the program. `RunRow` is the run's row in the state table, which changes as
the run proceeds. The records of single rounds are in `rounds.py`.

A *trainer* is a task's own training code. A *learner*, such as boosted trees, is computed from sums over the examples.
An *evaluation* is a run without rounds, which only measures a version.
"""

from collections.abc import Iterable
from typing import Final, Literal

from pydantic import Field, model_validator

from edgetrain.contracts.assessment import Caveats, PublishedResult
from edgetrain.contracts.base import LIVE_VERSION, Contract, Identifier, RoundNumber, Sha256, optional
from edgetrain.contracts.datasets import AT_SITES
from edgetrain.contracts.learners import LearnerSpec, Trees
from edgetrain.contracts.note_codes import NoteCodes, restore_codes
from edgetrain.contracts.privacy.examples import ExampleUses
from edgetrain.contracts.privacy.masks import Masks
from edgetrain.contracts.privacy.peers import PeerMasks
from edgetrain.contracts.privacy.uses import RunOrigins
from edgetrain.contracts.run_input import RunInput
from edgetrain.contracts.sites.run_needs import SiteNeeds
from edgetrain.contracts.tasks import Carried, Thresholds
from edgetrain.contracts.trainers import TrainerSettings
from edgetrain.contracts.training_settings import ClientSettings, RunDefaults
from edgetrain.contracts.verdicts import InterfaceChange
from edgetrain.migrations.records.runs import read_run, read_run_promotion

ComparedAt = Literal["devices", "sites", "nowhere"]
#: In adaptive clipping, one client changes the count of unclipped updates by at most this much.
COUNT_SENSITIVITY: Final = 1.0


class RunPromotion(Contract):
    """The outcome of a run's `promote`. It says whether the model went live, and why."""

    is_promoted: bool
    why: str
    audience: str | None = Field(
        default=None,
        description="Who can query a live version from sites or from a private run, and with which epsilon.",
    )
    anonymous_audience: str | None = optional("If the audience names sites: the same sentences without their names.")
    warning: str | None = optional("The warning of the live version's verdict, if it has one.")
    interface_change: InterfaceChange | None = optional("How inputs and outputs differ from the version that was live.")
    obstacle: Literal["needs_person", "failed"] | None = optional(
        "Why the version was not promoted, if it was not found to be worse."
    )
    cause: str | None = optional("Why devices or sites have not measured a version. Only administrators get it.")

    _read = model_validator(mode="before")(read_run_promotion)

    def words(self, version: int | None) -> str:
        """Describe the decision without a final full stop."""
        cause = "" if self.cause is None else f". The evaluation has failed: {self.cause.removesuffix('.')}"
        return f"version {version} was {'promoted' if self.is_promoted else 'not promoted'}: {self.why}{cause}"


class RowResult(Contract):
    """The main metric of a round, as every caller of the API may see it.

    `value` is null if the round has no metrics.
    """

    round: RoundNumber
    metric: str
    value: float | None


class RunRow(Contract):
    """The state table's row of a run: what `edgetrain runs list` shows."""

    run_id: Identifier
    task: Identifier
    # The status of the run, and the Step Functions execution that owns it. Resuming a run starts a new execution.
    status: Literal["RUNNING", "SUCCEEDED", "FAILED"]
    execution_arn: str
    created_at: str
    # The number of rounds that the run is to have, and the number that it has finished.
    rounds: int
    rounds_done: int = 0
    # The version that the run has published.
    model_version: int | None = None
    # After a failure: the error's name, and its message.
    error: str | None = None
    cause: str | None = None
    #: The executions that owned the run before `execution_arn`.
    #: None of them can take it back, however late its StartRun is repeated.
    earlier_executions: tuple[str, ...] = ()
    #: When the run was resumed during its present round, in seconds since 1970.
    resumed_at: tuple[float, ...] = Field(default=(), exclude_if=lambda times: not times)
    #: True if sites or devices report the metrics of each round's model, which they do in the next round.
    is_reported: bool = Field(default=False, exclude_if=lambda is_reported: not is_reported)
    promotion: RunPromotion | None = optional("The decision about `model_version`, if the run has `promote`.")
    #: Copies from the run's records, by which the list of runs is searched and sorted.
    strategy: str | None = optional("The name of the strategy, or of the learner.")
    result: RowResult | None = optional("The main metric of the last round that was measured.")
    deleted_at: str | None = optional("When `edgetrain prune` deleted the run. Only its records are left.")


class MeasuredAs(Contract):
    """The plan for evaluating a version that does not fit the task's current program (ADR 65)."""

    # What is measured: the version's own model file (`export`), its weights in the task's current program (`carried`),
    # or its weights in the program that it was trained with (`own_program`).
    model: Literal["export", "carried", "own_program"]
    # Sentences on why the results may mislead, and the codes by which programs recognise them.
    caveats: Caveats = ()
    caveat_codes: NoteCodes = Field(default_factory=dict)

    def read_caveats(self) -> tuple[str, ...]:
        """Return the caveats with their codes."""
        return restore_codes(self.caveats, self.caveat_codes)


class RunRecord(Contract):
    """`run.json`: the run's input with all defaults filled in, and the exact versions that the run uses."""

    format: Literal[2]
    run_id: Identifier
    task: Identifier
    input: RunInput
    # How the clients train: the task's settings, with the changes that the run makes.
    client: ClientSettings
    # The imported data set, or `AT_SITES` if there is none, and the key of its index in DataBucket.
    dataset_id: Identifier
    index_key: str
    program_id: Identifier
    # The SHA-256 of the global model with which round 1 starts.
    initial_sha256: Sha256
    execution_arn: str
    created_at: str
    # The release of Edgetrain that has started the run.
    code_version: str
    #: The number of clients in the data, if it is known.
    clients: int | None
    #: How updates are masked, if the run has secure aggregation.
    masks: Masks | PeerMasks | None = Field(default=None, exclude_if=lambda masks: masks is None)
    #: The size of the model, if the run is private and has secure aggregation.
    parameters: int | None = Field(default=None, exclude_if=lambda parameters: parameters is None)
    #: The task's defaults for runs, with which the input was filled in.
    defaults: RunDefaults | None = Field(default=None, exclude_if=lambda defaults: defaults is None)
    #: In a private run: whether its task and metrics come from public data or have noise.
    #: If that is unknown, its rounds have their own epsilon, but its models have none.
    origins: RunOrigins | None = optional()
    #: With an adaptive clip norm: how much one client can change the count of the updates below that norm.
    count_sensitivity: float = Field(gt=0, le=1)
    #: True if a private run charges each device only for the rounds in which it has taken part.
    counts_device_rounds: bool
    trainer: Sha256 | None = optional("The hash of the task's code, if it has its own trainer.")
    trainer_settings: TrainerSettings = None
    learner: LearnerSpec | None = optional("The task's learner, such as trees, if it has one.")
    #: The fewest examples behind a learner's threshold, and in its round. It is 0 without a learner.
    min_group: int = Field(ge=0)
    #: The metrics that are means over clients. Only a trainer has such.
    client_means: tuple[str, ...] | Literal["all"]
    #: What clients need for the run's program (`edgetrain.federated.protocol.features`).
    program_features: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)
    #: With `example_privacy`: how the task and the base version have already used the examples.
    example_uses: ExampleUses | None = optional()
    # What the run has got because its sites require it, such as masks, and what it takes of their budgets.
    site_needs: SiteNeeds | None = optional()
    masks_note: str | None = optional(
        "If masks are the run's default, as with a learner: that it has them, or why it has not."
    )
    #: The number of examples of all clients, if the strategy may need the fraction that took part in a round.
    examples: int | None = optional()
    #: True if the run asks its devices for metrics (`RunInput.asks_devices`).
    devices_report: bool = Field(default=False, exclude_if=lambda asks: not asks)
    compared_at: ComparedAt | None = optional("With `promote`: where its version is judged, if not in the cloud.")
    base_result: PublishedResult | None = optional(
        "Without rounds: the result with which the measured version was published."
    )
    # Set in an evaluation of a version that does not fit the task's current program.
    measured_as: MeasuredAs | None = optional()
    # These decide a classifier's answer, one for each class. None means that those of the program apply. Equal
    # thresholds let the most likely class win, and so override a program that has some.
    thresholds: Thresholds | None = optional(
        "The thresholds of the version that is measured or trained, if the program has others. "
        "Equal ones mean that it has none."
    )
    #: Sentences on which weights of the base version are carried over to a task that has changed since.
    #: Empty if the run begins with the bytes of its base version, or has none.
    carried: Carried = ()
    #: The rows of the test set that do not count, because `base_version` or `compared_with` has trained on them, as the
    #: bits of a hexadecimal number.
    known_tests: str | None = optional()
    #: True if half of the test set chooses the best round, and the other half gives the metrics.
    divides_test_set: bool = Field(default=False, exclude_if=lambda divides: not divides)
    #: True if whole clients are the test set, and each of them is in one of these halves.
    divides_test_clients: bool = Field(default=False, exclude_if=lambda divides: not divides)
    #: True if the run publishes an earlier round after a decline.
    may_go_back: bool = Field(default=False, exclude_if=lambda may: not may)
    #: Fields of the input whose default has changed since the run's start. An input without them gets the run's values.
    frozen_defaults: tuple[Literal["round_timeout_seconds"], ...] = ()

    _read = model_validator(mode="before")(read_run)

    @property
    def trains_at_owners(self) -> bool:
        """Return whether devices or sites train, whose examples no import has seen."""
        return bool(self.input.devices or self.input.sites)

    @property
    def is_regression(self) -> bool:
        """Return whether the run has the learner `Regression`."""
        return self.learner is not None and self.learner.is_regression

    @property
    def may_converge(self) -> bool:
        """Return whether the run ends when its learner has converged: a regression, or a refined layer."""
        return self.learner is not None and (self.learner.is_regression or self.learner.is_refined)

    @property
    def may_end_early(self) -> bool:
        """Return whether its input, or convergence, can end the run before its last round."""
        return self.input.may_end_early or self.may_converge

    @property
    def is_reported(self) -> bool:
        """Return whether sites or devices are asked for the metrics of the run's models."""
        return self.input.sites_report or self.devices_report

    @property
    def allows_going_back(self) -> bool:
        """Return whether a run of this kind can publish an earlier round, whatever its `keep` says."""
        # No epsilon covers the choice, and with a personalising strategy, clients keep only the last round's models.
        # A regression's earlier rounds have not converged.
        return not self.is_protected and not self.client.is_personal and not self.is_regression

    @property
    def could_go_back(self) -> bool:
        """Return whether only its `keep` `last` stops the run from publishing an earlier round after a decline."""
        return self.input.keep == "last" and self.allows_going_back

    def fill_defaults(self, given: RunInput) -> RunInput:
        """Return an input with its unset fields filled in as they were when this run started.

        The result can be compared with the run's own input, even if the data, the task's defaults or the live version
        have changed since.
        """
        if given.base_version == LIVE_VERSION and self.input.base_version is not None:
            given = given.model_copy(update={"base_version": self.input.base_version})
        # Without imported data, an input that names no clients gets the number of devices that this run has.
        if self.dataset_id == AT_SITES and self.input.devices and not (self.input.sites or given.names_clients):
            given = given.with_devices(self.input.devices)
        # This fills in the defaults that depend on the task and on the number of its clients.
        filled = given.fitted_to(self.clients, self.defaults)
        # A run's start raises the default of `max_examples` if an imported client has more examples.
        if "max_examples" not in given.model_fields_set and self.input.max_examples > given.max_examples:
            filled = filled.model_copy(update={"max_examples": self.input.max_examples})
        for name in set(self.frozen_defaults) - given.model_fields_set:
            filled = filled.model_copy(update={name: getattr(self.input, name)})
        # In a run that cannot go back, the default of `keep` is the same as `last`.
        if not self.may_go_back and "best" not in (given.keep, self.input.keep):
            filled = filled.model_copy(update={"keep": self.input.keep})
        # The run's own value is taken if the input agrees with it, or leaves open what had a default.
        has_default_masks = self.learner is not None or self.masks_note is not None
        is_open = has_default_masks and given.secure_aggregation is None
        if is_open or not (given.secure_aggregation or self.input.secure_aggregation):
            filled = filled.model_copy(update={"secure_aggregation": self.input.secure_aggregation})
        return filled if self.site_needs is None else self.site_needs.filled_into(filled)

    @property
    def method(self) -> str:
        """Return the name of the run's learner, or else of its strategy."""
        return self.input.strategy.name if self.learner is None else self.learner.name

    @property
    def exposes_values(self) -> bool:
        """Return whether the models of the run's rounds can contain the values of single examples."""
        return self.method == Trees.name and self.min_group == 1 and not self.input.is_evaluation

    @property
    def has_dp_sgd(self) -> bool:
        """Return whether the run has its task's defaults for runs that protect single examples."""
        # `dp_sgd` is a second set of defaults, which replaces the usual ones in a run with `example_privacy`.
        return self.defaults is not None and self.defaults.dp_sgd is not None

    @property
    def is_protected(self) -> bool:
        """Return whether the run has privacy, for whole clients or for single examples."""
        return self.input.privacy is not None or self.input.example_privacy is not None

    def means_among(self, metrics: Iterable[str]) -> tuple[str, ...]:
        """Return those of `metrics` that are means of the clients' values."""
        return tuple(name for name in metrics if self.client_means == "all" or name in self.client_means)

    def quorum_of(self, drawn: int, refusals: Iterable[str] = ()) -> int:
        """Return how many updates a round needs: `RunInput.quorum_of`, or more if secure aggregation requires it."""
        # `drawn` is the number of imported clients in the round, and `refusals` are the names of the errors with which
        # updates were refused. Both matter only in a private run. `fewest` is the smallest sum that may be unmasked.
        return max(self.input.quorum_of(drawn, refusals), 0 if self.masks is None else self.masks.fewest)

"""The *lineage*: the part of a version's manifest that says how the version was made.

An entry that does not apply to a version is left out of the JSON. Every device that runs the version gets its lineage,
so no entry may describe single examples, and only `sites` may name sites (`federated/privacy/site_names.py`).

A *trainer* is a task's own training code. A *simulation* is a run on the user's machine, whose result can be imported
as a version.
"""

from typing import Annotated, Any, Literal, Self

from pydantic import Field, PlainSerializer, model_validator

from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.base import Contract, optional
from edgetrain.contracts.learners import LearnerSpec
from edgetrain.contracts.privacy.examples import ExampleUses
from edgetrain.contracts.privacy.uses import VersionPrivacy
from edgetrain.contracts.private_results import PrivateResults
from edgetrain.contracts.quality import Quality
from edgetrain.contracts.results import ModelResults
from edgetrain.contracts.round_metrics import Decline, RoundChoice, locate_results
from edgetrain.migrations.records.manifests import pack_sites, read_lineage


class Epsilons(Contract):
    """The guarantees of a private model: for whole clients, and for single examples."""

    epsilon: float | None = optional()
    cohort_epsilon: float | None = optional("The epsilon for those who know which clients were drawn.")
    delta: float | None = optional()
    example_epsilon: float | None = optional()
    example_delta: float | None = optional()

    @property
    def for_clients(self) -> tuple[float, float] | None:
        """Return the epsilon and the delta that protect whole clients, if there are any."""
        return None if self.epsilon is None or self.delta is None else (self.epsilon, self.delta)

    @property
    def for_examples(self) -> tuple[float, float] | None:
        """Return the epsilon and the delta that protect single examples, if there are any."""
        if self.example_epsilon is None or self.example_delta is None:
            return None
        return self.example_epsilon, self.example_delta


class Origin(Contract):
    """The run, the training or the package that a version comes from."""

    architecture: Literal["federated", "central", "simulated", "pretrained"] | None = optional(
        "How it was trained, and not which network it has."
    )
    run_id: str | None = optional()
    training_id: str | None = optional()
    simulation: str | None = optional("The id of the simulation that was imported.")
    round: int | None = optional("The round whose model was published.")
    dataset_id: str | None = optional("A private version has none, because it is a checksum of the clients' data.")
    has_example_hashes: bool = Field(
        default=False,
        exclude_if=lambda has_hashes: not has_hashes,
        description="True if the deployment has the hashes of the examples on which a simulation has trained.",
    )
    program_id: str | None = optional()
    execution_arn: str | None = optional("A simulation has its own id here.")
    code_version: str | None = optional()
    base_version: int | None = optional()
    sites: Annotated[tuple[str, ...], PlainSerializer(pack_sites)] = Field(
        default=(), exclude_if=lambda sites: not sites
    )
    site_count: int | None = optional("Replaces `sites` for devices, and for people without a role.")
    learner: str | None = optional()

    source: str | None = optional("Identifies a pretrained model. The next five entries describe it.")
    revision: str | None = optional()
    licence: str | None = optional()
    package_file: str | None = optional()
    package_file_sha256: str | None = optional()
    trained_on: str | None = optional()

    format: Literal["int8"] | None = optional("Set if a download has converted the model.")
    client: str | None = optional("Set if that was one client's own model.")


# Pydantic lists the fields of the last base first.
class Lineage(Epsilons, Origin):
    """A version's origin, what is needed to run it, how it was measured, and its privacy."""

    device_memory_mb: int | None = optional("The least memory of a device that may run it.")
    doubt_score: float | None = optional("For a detector: the score below which a detection is doubtful.")
    min_score: float | None = optional("The score threshold of a trainer's detector, which has no `detector.json`.")
    solved_layer: LearnerSpec | None = optional("The learner of its last layer, which its `task.json` leaves out.")

    thresholds: dict[str, float] = Field(
        default={},
        exclude_if=lambda thresholds: not thresholds,
        description="By class (`name_thresholds`). Empty if the most likely class is predicted.",
    )
    task_thresholds: dict[str, float] | None = optional("Set if an operator has chosen others: the task's then.")
    thresholds_since: int | None = optional("The round from which its run has had them, if it began with others.")
    weights_of: int | None = optional("The version of which it is a copy with other thresholds.")
    measured_in: str | None = optional("The run that has measured these thresholds.")

    keep: Literal["best"] | None = optional("Set if validation examples have chosen its round.")
    chosen_by: str | None = optional("The metric by which they have, if that is known.")
    stopped_by_patience: int | None = optional("The run's `patience`, if that has stopped it.")
    decline: Decline | None = optional("Set if its run has gone back to its round.")

    client_means: tuple[str, ...] = Field(
        default=(), description="Those of a trainer's metrics that are means of the clients' own values."
    )
    metrics_deviation: float | None = optional("The standard deviation of the noise in its metrics, if that is known.")
    test_part: Literal["half", "half_of_clients"] | None = optional(
        "Set if its metrics are of half the test set, because the other half chose its round."
    )
    test_dataset_id: str | None = optional("The data set that has given its metrics, if it was trained on another.")
    assessment: Assessment | None = optional("Shortened, and without `thresholds`. `results` adds them.")
    quality: Quality | None = optional("A detector's results, shortened.")
    private_results: PrivateResults | None = optional()

    privacy: VersionPrivacy | None = optional("What its epsilon for clients is made of.")
    example_uses: ExampleUses | None = optional("What its epsilon for examples is made of.")
    simulated_privacy: Epsilons | None = optional("What an imported simulation has stated. No budget was charged.")

    @model_validator(mode="before")
    @classmethod
    def _read(cls, stored: Any) -> Any:
        return read_lineage(stored)

    @property
    def protects_clients(self) -> bool:
        """Return whether the version was trained with differential privacy for whole clients."""
        return self.privacy is not None or self.epsilon is not None

    @property
    def is_private(self) -> bool:
        """Return whether the version was trained with differential privacy, for clients or for examples."""
        return self.protects_clients or self.example_uses is not None

    @property
    def has_chosen_thresholds(self) -> bool:
        """Return whether an operator has chosen the thresholds."""
        return self.task_thresholds is not None

    @property
    def results(self) -> ModelResults | None:
        """Return the results on the test set, as far as a lineage has them."""
        if self.assessment is None:
            return self.quality
        return self.assessment.model_copy(update={"thresholds": self.thresholds})

    def with_results(self, results: ModelResults | None) -> Self:
        """Return a copy with the part of these results that every device may get."""
        if isinstance(results, Assessment):
            return self.model_copy(update={"assessment": results.shortened().model_copy(update={"thresholds": {}})})
        return self if results is None else self.model_copy(update={"quality": results.shortened()})

    def with_private_results(self, results: PrivateResults | None) -> Self:
        """Return a copy with these results, if there are any, but without the names of sites."""
        if results is None:
            return self
        return self.model_copy(update={"private_results": results.model_copy(update={"sites_without_histogram": ()})})

    def without_epsilons(self) -> Self:
        """Return a copy that states no guarantee."""
        return self.model_copy(update=dict(Epsilons()))

    def with_choice(self, choice: RoundChoice | None) -> Self:
        """Return a copy that records why its `round` was published."""
        if choice is None:
            return self
        if choice.decline is not None:
            decline = choice.decline.model_copy(update={"min_score": None, "doubt_score": None})
            return self.model_copy(update={"decline": decline})
        chosen = {"keep": "best", "chosen_by": choice.metric, "stopped_by_patience": choice.patience}
        return self.model_copy(update=chosen)

    def find_choice(self, rounds: int) -> RoundChoice | None:
        """Return how the run has chosen among its `rounds` rounds, or None if it has published the last."""
        if self.decline is not None:
            return RoundChoice.after(self.decline, rounds)
        if self.keep is None:
            return None
        return RoundChoice(self.round or rounds, rounds, self.chosen_by, self.stopped_by_patience)

    def locate_results(self, rounds: int) -> int:
        """Return the round whose folder has the version's whole results, or 0 if its run has not measured it."""
        return 0 if self.weights_of is not None else locate_results(self.round or rounds, self.thresholds_since)

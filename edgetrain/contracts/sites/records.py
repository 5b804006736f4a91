"""What a site stores in its own bucket or folder, and the requests of its own functions.

A site's work is divided between two parts. The *courier* speaks to the operator's API, but cannot read the data. It
hands a `SiteOrder` to the *worker*, which trains on the data, and returns a `SiteOutput`. Before anything leaves, it is
written to the audit log (`AuditRecord`), a chain of records of which each has the privacy ledger so far (`Spent`).
docs/adr/0032-sites.md has the reasons. Devices use the same orders and the same log.

An *attempt* is one try at an order, and its id names the objects that are stored for it. `SiteTerms` say which work is
wanted, such as training or a tally, and `RoundTerms` have the settings of a round's training. A *mask keeper* is the
function that helps to unmask a sum under secure aggregation. Sites can instead mask against each other, as *peers*.

A field that is `optional`, or whose `exclude_if` holds, is left out of the JSON.
"""

import hashlib
import json
from collections import Counter
from collections.abc import Iterable
from typing import Literal, Self

from pydantic import Field

from edgetrain.contracts.base import Contract, Identifier, RoundNumber, Sha256, optional
from edgetrain.contracts.client_sides import CountedUpdate
from edgetrain.contracts.drift import CountsPart
from edgetrain.contracts.privacy.examples import ExamplePrivacy
from edgetrain.contracts.privacy.peers import PeerSeeds
from edgetrain.contracts.sites.answers import SiteResult, SiteWork
from edgetrain.contracts.sites.at_operator import SharedModel, SiteTerms
from edgetrain.contracts.sites.declarations import Spending
from edgetrain.contracts.sites.policy import SitePolicy
from edgetrain.contracts.tasks import TaskSpec
from edgetrain.contracts.terms import RoundTerms
from edgetrain.contracts.tickets import StoredFile, TicketId
from edgetrain.contracts.tunable import OwnFigures

#: Pairs of the settings of a DP-SGD step, such as its noise and sampling rate, and the number of such steps.
Steps = tuple[tuple[ExamplePrivacy, int], ...]


class ModelOrder(Contract):
    """The terms of work with a model, and the site's copies of its files. The round's weights come with the order."""

    terms: RoundTerms
    program: StoredFile
    # The program's `task.json`.
    spec: StoredFile
    weights_sha256: Sha256
    # The run's initial weights, if the site is to train from them on its own data, for a comparison.
    first: StoredFile | None = None
    #: The further files that a trainer, a task's own training code, needs.
    files: tuple[StoredFile, ...] = Field(default=(), exclude_if=lambda files: not files)
    # The Python file of a user's strategy, if a part of it runs at the clients.
    strategy: StoredFile | None = optional()
    # If clients keep state between rounds: this client's last update that has counted in the run.
    last_update: CountedUpdate | None = optional()
    # Whether a tally may also count the examples that the client has left out.
    wants_omissions: bool = Field(default=False, exclude_if=lambda wants: not wants)
    # Whether a tally also has sums over the examples' sources and weights.
    wants_supplement: bool = Field(default=False, exclude_if=lambda wants: not wants)
    # Whether a tally also has a score histogram.
    wants_histogram: bool = Field(default=False, exclude_if=lambda wants: not wants)


class SiteOrder(Contract):
    """Work for the function that trains, without URLs. Its `ticket` is of no use without the site's key.

    The same work always has the same `result` name. `is_done`: this result is stored already.
    """

    ticket: TicketId
    result: Sha256
    is_done: bool = False
    site: Identifier
    terms: SiteTerms
    # None for a question about the site's tables, which needs no model.
    model: ModelOrder | None
    # The time at which the work has to end, by the clock of the code that does it.
    deadline: float
    peers: PeerSeeds | None = optional("For masks against peers. The site's key cannot be derived from them.")
    unrecorded: StoredFile | None = optional("The task's `UnrecordedTraining`, if the site has had any.")

    @property
    def wants_histogram(self) -> bool:
        """Return whether a tally is to have a score histogram."""
        return self.model is not None and self.model.wants_histogram


class SentUpdate(Contract):
    """An update's file, and the number of examples that is sent with it."""

    sha256: Sha256
    size: int
    examples: int
    # The training's loss and metrics, if they are sent too.
    loss: float | None = optional()
    train_metrics: OwnFigures | None = optional()


class SiteOutput(Contract):
    """Everything that the function that trains hands to the one that speaks to the operator.

    `data` is a hash over the versions of the data's files. `attempt` is the one that has made this output, and whose
    order has the weights.
    """

    result: SiteResult
    update: SentUpdate | None = None
    data: Sha256 | None = None
    attempt: Identifier | None = optional()


class SiteComparison(Contract):
    """The metrics of the shared model on a site's own test set, next to those of a model of the site alone.

    That model was trained in the same way, but only on the site's data.
    """

    task: Identifier
    run_id: Identifier
    rounds: RoundNumber
    rounds_alone: int = Field(ge=0, description="Fewer than `rounds` if the time did not suffice.")
    examples: int = Field(description="The size of the test set.")
    alone: dict[str, float]
    together: dict[str, float]
    personal: dict[str, float] | None = optional("In a personalised run: of the site's own model.")


class SiteNotes(Contract):
    """What only the owner may read about a piece of work: sentences that may quote the data, and the comparison."""

    notes: tuple[str, ...] = ()
    comparison: SiteComparison | None = None


class Spent(Contract):
    """The site's privacy ledger after a record.

    It counts the pieces of work of one `day` by task, and what all updates so far have revealed.
    """

    day: str = ""
    today: dict[Identifier, int] = Field(default_factory=dict)
    #: What is charged to `max_epsilon`: the sum of (sensitivity / noise deviation)^2 over all updates.
    #: `edgetrain.federated.privacy.gaussian` converts it into an epsilon.
    cost: float = 0.0
    # What is charged to `max_example_epsilon`: all steps of DP-SGD, and all measurements with noise.
    example_steps: Steps = ()
    #: The latest results, each by the beginnings of its name and of its SHA-256.
    #: Sending one of them again reveals nothing new.
    recent: dict[str, str] = Field(default_factory=dict)
    #: For each run whose noise a mask keeper adds: the last round whose sum has an update.
    sums: dict[str, int] = Field(default_factory=dict, exclude_if=lambda sums: not sums)
    #: For each device whose spending `cost` includes: its part of that cost, and the number of its updates. A device
    #: may move to another log, and these parts keep its spending from being counted twice.
    parts: dict[str, tuple[float, int]] = Field(default_factory=dict, exclude_if=lambda parts: not parts)
    #: The same for `example_steps`.
    example_parts: dict[str, Steps] = Field(default_factory=dict, exclude_if=lambda parts: not parts)
    #: How often the owner has confirmed what was spent.
    confirmations: int = Field(default=0, exclude_if=lambda count: not count)
    #: Set while these totals may lack what was spent, and nothing is charged to them: the best known spending.
    unconfirmed: Spending | None = optional()

    @property
    def spending(self) -> Spending:
        """Return what is charged to the privacy budgets."""
        return Spending(example_steps=self.example_steps, cost=self.cost, confirmations=self.confirmations)

    @property
    def best_known(self) -> Spending:
        """Return that, with what the site has declared earlier."""
        return self.spending.join(self.unconfirmed or Spending())

    @property
    def checksum(self) -> str | None:
        """Return the checksum of what `max_epsilon` and devices have charged; None if that is nothing."""
        # `AuditLog` compares stored checksums with this value, so the hashed text must not change.
        steps = [self.model_dump_json(include={"example_steps", "example_parts"})] if self.example_parts else []
        charged = json.dumps([self.cost, self.sums, self.parts, *steps])
        return hashlib.sha256(charged.encode()).hexdigest() if self.cost or steps else None

    def including_steps(self, name: str, steps: Steps) -> Self:
        """Return totals that include the steps of DP-SGD of the device `name`.

        `steps` are all of that device's, so those that the totals already have for it are not added again.
        """
        known = Counter(dict(self.example_parts.get(name, ())))
        added = Counter(dict(steps)) - known
        if not added:
            return self
        total = Counter(dict(self.example_steps)) + added
        device_steps = known + added
        parts = {**self.example_parts, name: tuple(device_steps.items())}
        return self.model_copy(update={"example_steps": tuple(total.items()), "example_parts": parts})

    def assigning_steps(self, name: str) -> Self:
        """Return the same totals, in which the steps of DP-SGD that belong to no device belong to this one."""
        others = (Counter(dict(steps)) for other, steps in self.example_parts.items() if other != name)
        device_steps = Counter(dict(self.example_steps)) - sum(others, Counter[ExamplePrivacy]())
        if not device_steps:
            return self
        return self.model_copy(update={"example_parts": {**self.example_parts, name: tuple(device_steps.items())}})

    def including(self, name: str, part: tuple[float, int], sums: Iterable[tuple[str, int]]) -> Self:
        """Return totals that include a device's privacy cost. What they already have of it is not added again.

        Args:
            name: The key under which `parts` has the device.
            part: Its whole cost, and its number of updates.
            sums: Pairs of a run whose noise a mask keeper adds, and a round whose sum has an update of the device.
        """
        known = self.parts.get(name, (0.0, 0))
        last = dict(self.sums)
        for run, number in sums:
            last[run] = max(number, last.get(run, 0))
        # Pairs compare by their cost first, so an outdated part never lowers the totals.
        part = max(part, known)
        return self.model_copy(
            update={"cost": self.cost + (part[0] - known[0]), "sums": last, "parts": {**self.parts, name: part}}
        )


class AuditedWork(Contract):
    """The work that a record is about. `attempt` names its notes, and `spec` is the site's copy of its `task.json`."""

    attempt: str
    work: SiteWork
    task: Identifier
    run_id: Identifier
    round: RoundNumber
    # The hash by which a policy approves the program. Work without a model has no `program`, `spec` or `training`.
    program: Sha256 | None = optional()
    spec: StoredFile | None = optional()
    terms: SiteTerms | None = optional()
    training: RoundTerms | None = optional()


class AuditRecord(Contract):
    """One event at a site. It is stored before anything of it leaves, and has the SHA-256 of the `previous` record."""

    number: int = Field(default=0, ge=0)
    previous: Sha256 | None = None
    at: str = Field(default="", description="UTC, ISO 8601.")
    # `opened` carries a device's earlier spending into this log. `not accepted` means that the API has refused an
    # answer, and `renewed` that the site has a new key for its peers. From `held` until `confirmed`, the log may lack
    # spent privacy.
    event: Literal[
        "joined",
        "opened",
        "sent",
        "refused",
        "interrupted",
        "not accepted",
        "paused",
        "resumed",
        "approved",
        "left",
        "renewed",
        "held",
        "confirmed",
    ]
    policy: Sha256
    about: AuditedWork | None = optional()
    output: SiteOutput | None = optional("What leaves: the answer itself, and the update's size and SHA-256.")
    counts: dict[Identifier, CountsPart] | None = optional("The counts that leave a device, under their task.")
    reason: str | None = optional("For the owner. It has nothing from the data.")
    charged: Literal["work", "budget"] | None = optional(
        "Of work that had access to the data, but whose result has not left: it counts against `rounds_per_day`, "
        "and with `budget` also against the privacy budgets."
    )
    spent: Spent = Spent()
    checksum: Sha256 | None = optional("Of `spent`: no later record protects the newest one.")


class ApprovedProgram(Contract):
    """The content of an approval: the number of its audit `record`, and the program's `task.json` if that was known."""

    program: Sha256
    record: int = Field(ge=1)
    spec: TaskSpec | None = optional()


class SiteStep(Contract):
    """The request of a site's functions. Its state machine has the policy, so that no message can change it."""

    # The courier's steps: `ask` fetches work, `send` sends its output, `fail` gives it up, `join` and `leave` change
    # the site's membership, `key` and `renew` return or replace its key for peers, `program` fetches a program's
    # description, and `model` the URLs of a run's version. The worker's steps: `work` does an order, `compare` trains
    # on the site's data alone after the last round, and `read` only opens the data, as a trial.
    step: Literal["ask", "work", "send", "fail", "compare", "read", "join", "leave", "key", "renew", "program", "model"]
    policy: SitePolicy
    run_id: Identifier | None = None
    attempt: Identifier | None = None
    # For the step `join`: the invitation's code, and the ARN of the function that wakes the site.
    code: str | None = None
    wake: str | None = None
    program: tuple[Identifier, Sha256] | None = optional("For the step `program`: its task and its hash.")


class Asked(Contract):
    """The reply of the step `ask`.

    Without an `attempt` there is nothing to do. `seconds` is the time limit of a job.
    """

    attempt: Identifier | None = optional()
    # Whether the worker afterwards trains on the site's data alone, for a comparison or a personal model.
    compares: bool = False
    seconds: int | None = optional()
    key: str | None = optional("The reply of the steps `key` and `renew`: the site's public key for its peers.")
    spec: TaskSpec | None = optional("The reply of the step `program`, if the operator has that program.")
    model: SharedModel | None = optional("The reply of the step `model`.")

"""The operator's side of sites: their invitations, their rows in the state table, and the work that they get.

A site joins with an `Invitation`, and then has a `SiteRow`. For each piece of work, the operator stores a `SiteJob`,
and sends a `WakeMessage` to a site in an AWS account; a site on a server polls instead. The site fetches its
`SiteTicket` from the API, and ends with a `SiteAnswer` (docs/sites.md). `records.py` has what the site itself stores.

The *work* is one of four kinds: `train` in a round, `evaluate` a run's last model, or answer a question about the
site's tables (`columns` or `tally`). To *wake* a site is to invoke a Lambda function in its account. Masks are derived
from a *nonce*, which differs between runs and between kinds of work.
"""

import hashlib
from collections.abc import Iterable
from typing import Annotated, Final, Literal

from pydantic import AwareDatetime, Field, model_validator

from edgetrain.contracts.base import Contract, Identifier, RoundNumber, Sha256, optional
from edgetrain.contracts.client_sides import CountedUpdate
from edgetrain.contracts.devices import Account, WakeArn
from edgetrain.contracts.privacy.examples import MAX_EXAMPLE_EPSILON, MIN_BUDGET
from edgetrain.contracts.privacy.masks import KeeperKey, Masks
from edgetrain.contracts.privacy.peers import PeerMasks
from edgetrain.contracts.sites.answers import SiteOutcome, SiteResult, SiteWork
from edgetrain.contracts.sites.declarations import SiteDeclaration, Spending
from edgetrain.contracts.sites.descriptions import TallyQuestion
from edgetrain.contracts.subgroups import Grouping
from edgetrain.contracts.tasks import TaskSpec
from edgetrain.contracts.tickets import OpenRound, StoredFile, TaskFile, Ticket, TicketId, UpdateOffer
from edgetrain.contracts.training_settings import ClientSettings
from edgetrain.migrations.records.fleet import read_invitation

#: The beginning of the name of each function that wakes a site.
#: The operator's role may invoke no other function of other accounts.
WAKE_PREFIX: Final = "edgetrain-site-"


class InvitedTask(Contract):
    """A task in an invitation. It has a `program` and its `spec` if it was built by then."""

    program: Sha256 | None = None
    spec: TaskSpec | None = None


class Invitation(Contract):
    """The file that an operator sends to a site's owner. Its `code` is a secret, and can be used once.

    A site that has joined is invited to further tasks without a code, so that file admits nobody.
    """

    format: Literal[1] = 1
    name: Identifier
    account: Account | None = Field(description="The site's account; null for a site on a server.")
    # The id of the operator's AWS account, and the URL of the operator's API.
    operator: Account
    api: str
    code: str | None = Field(description="Null if the site has joined already.")
    expires_at: AwareDatetime
    tasks: Annotated[dict[Identifier, InvitedTask], Field(min_length=1)]
    mask_keeper: KeeperKey | None = Field(description="The public key of the deployment's mask keeper, if it has one.")
    keeper_is_operators: bool | None = Field(
        default=None, description="Whether that keeper is in the operator's own account; null if that is unknown."
    )
    epsilon: float | None = optional(
        "The `max_example_epsilon` that the operator proposes.", ge=MIN_BUDGET, le=MAX_EXAMPLE_EPSILON
    )

    _read_stored = model_validator(mode="before")(read_invitation)


class SiteRow(Contract):
    """The state table's row of a site that has joined. Without `wake` it asks for work by itself."""

    name: Identifier
    # A site enrols its key as a device does. This is the id of that device.
    device: Identifier
    account: Account | None
    tasks: tuple[Identifier, ...] = Field(description="Those of its policy, once it has declared them.")
    invited: tuple[Identifier, ...] | None = optional("The tasks that it was invited for, if they are not `tasks`.")
    # The ARN of the site's function that the operator invokes; None for a site on a server.
    wake: WakeArn | None
    joined_at: str
    left_at: str | None = None
    suspended_at: str | None = optional("Since when an operator has suspended it.")
    declared: SiteDeclaration | None = optional("What a run must bring, once the site has declared it.")
    earlier_spending: Spending | None = optional("What was declared under this name, if `declared` lacks some of it.")

    @property
    def spending(self) -> Spending:
        """Return the most that any site of this name has declared as spent."""
        if self.earlier_spending is not None:
            return self.earlier_spending
        return Spending() if self.declared is None else self.declared.complete_spending(Spending())

    @property
    def invited_tasks(self) -> tuple[str, ...]:
        """Return the tasks of all invitations since it has joined, whether or not its owner has accepted them."""
        return self.tasks if self.invited is None else self.invited

    def is_member_of(self, task: str) -> bool:
        """Return whether both its owner and the operator have chosen a task, so that it is asked without being named.

        Work shows a site the model and the others' columns, so an owner must not get it by editing the policy.
        """
        return task in self.tasks and task in self.invited_tasks

    def with_tasks(self, tasks: Iterable[str], invited: Iterable[str]) -> "SiteRow":
        """Return the row with the tasks of the site's policy, and those of its invitations."""
        tasks = tuple(tasks)
        invited = tuple(dict.fromkeys(invited))
        return self.model_copy(update={"tasks": tasks, "invited": None if {*invited} == {*tasks} else invited})

    def declaring(self, declared: SiteDeclaration | None, earlier: Spending) -> "SiteRow":
        """Return the row with another declaration. It keeps the `earlier` spending as long as that one lacks any."""
        row = self.model_copy(update={"declared": declared, "earlier_spending": None})
        if declared is not None:
            row = row.with_tasks(declared.tasks, self.invited_tasks)
        known = earlier if declared is None or declared.has_forgotten(earlier) else declared.complete_spending(earlier)
        return row if row.spending == known else row.model_copy(update={"earlier_spending": known})


class WakeMessage(Contract):
    """All that the operator sends to a site. It has no URL: a site calls only the API that it has joined."""

    format: Literal[1] = 1
    run_id: Identifier
    round: RoundNumber
    opened_at: float


# After a run, a site can train on only its own data, as a baseline for the federated model. In a run with `personal`,
# it also takes a *local step*: it trains the run's model further on its own data.
class Alone(Contract):
    """How a run has trained, so that a site can do the same with only its own data."""

    rounds: RoundNumber
    settings: ClientSettings
    personal: ClientSettings | None = optional("In a run with `personal`: the settings of the site's local step.")
    is_comparable: bool = Field(
        default=True,
        exclude_if=lambda is_comparable: is_comparable,
        description="False if no known settings make the comparison fair. The site then only makes its personal model.",
    )

    def drop_local_step(self) -> "Alone | None":
        """Return these settings for a site without the feature `personal`; None if they ask only for the local step."""
        return Alone(rounds=self.rounds, settings=self.settings) if self.is_comparable else None


class SiteTerms(Contract):
    """The work of all sites in one round, or for one question."""

    work: SiteWork
    task: Identifier
    run_id: Identifier
    round: RoundNumber
    sites: tuple[Identifier, ...] = Field(description="The sites that get this work.")
    wants_metrics: bool = Field(default=False, description="Whether the site should measure the model that it gets.")
    masks: Masks | PeerMasks | None = optional("How to mask a tally. Its nonce differs from that of updates.")
    question: TallyQuestion | None = optional("For the work `tally`.")
    alone: Alone | None = optional("For the work `evaluate`.")
    groups: Grouping | None = optional("For the work `evaluate`: the groups whose tallies follow that of the test set.")

    @property
    def question_nonce(self) -> str:
        """Return the nonce of a question's masks. It is a hash of the terms, so one sum has only one question."""
        return hashlib.sha256(self.model_dump_json(exclude={"masks"}).encode()).hexdigest()[:32]

    def has_same_work(self, other: "SiteTerms") -> bool:
        """Return whether both terms ask for the same answer, that is, are equal except for `alone`."""
        return self.model_copy(update={"alone": other.alone}) == other


class SiteVisit(Contract):
    """When a site has fetched work, and the version of Edgetrain that it named."""

    at: float
    software: str | None


class SiteJob(Contract):
    """The state table's row of a site's latest work in a run.

    `training` is set for work with a model. `first` is the run's initial model, if the terms have `alone`.
    """

    terms: SiteTerms
    outcome: SiteOutcome
    ticket: TicketId
    # Both in seconds since 1970.
    opened_at: float
    deadline: float
    # The token with which Step Functions waits for the sites. The API returns it when no site is left to wait for.
    task_token: str | None = None
    # The round's files and terms, from which the API makes `SiteTicket.training`.
    training: OpenRound | None = None
    first: StoredFile | None = None
    # The site's last update that has counted. It identifies the stored state from which the site continues.
    last_update: CountedUpdate | None = optional()
    visit: SiteVisit | None = optional("The site's latest in this run, which may have been for earlier work.")


class SiteTicket(Contract):
    """Work for one site."""

    terms: SiteTerms
    ticket: TicketId = Field(description="A secret between the site and the API.")
    seconds: float = Field(description="Seconds until the deadline.")
    training: Ticket | None = optional(
        "For `train` and `evaluate`: the program, the model, and the terms of an update."
    )
    first: TaskFile | None = optional("For `evaluate`: the model with which the run began.")


class SharedModel(Contract):
    """The version that a run has published, for a site that has helped to train it."""

    task: Identifier
    version: int = Field(ge=1)
    manifest: str = Field(description="The version's manifest, as JSON.")
    # The names become those of files at the site, so none can lead out of a folder.
    files: dict[Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]*$")], TaskFile]


class SiteAnswer(Contract):
    """The last message of a site about its work."""

    run_id: Identifier
    ticket: TicketId
    result: SiteResult
    offer: UpdateOffer | None = optional("For the work `train`: the update.")
    update: str | None = optional(
        "Its bytes in base64, if there are at most 1 MiB. Otherwise the reply has a URL for them."
    )

"""A data owner's policy, as it is written in `site.toml` (docs/site_policy.md).

It says which code may run on the data, and what may leave. The site checks all work against it, and the operator cannot
change it. The same format serves three places, and the validators refuse settings that do not fit the place: a site in
an AWS account (it has an `account`), a site on a server (a `name`, but no account), and a device (neither).

The *invitation* is the operator's file for a new site, with the site's name and the API's URL. *Masks* are random
numbers that hide an update or a tally until it is summed with others. They are made either for the *mask keeper*, a
service that reveals only sums, or among *peers*, sites that have pinned each other's keys. A *trainer* is a task's own
training code. A site in an account trains in a Lambda function, or with `instance_type` in SageMaker *jobs*.

There are two privacy budgets: `max_example_epsilon` protects single examples by DP-SGD, and `max_epsilon` the whole
site.
"""

import hashlib
import re
from typing import Annotated, Final, Literal, Self

from pydantic import Field, field_validator, model_validator

from edgetrain import limits
from edgetrain.contracts.base import Contract, Identifier, Sha256, optional
from edgetrain.contracts.devices import Account
from edgetrain.contracts.privacy.masks import KeeperKey
from edgetrain.contracts.privacy.peers import PeerKey
from edgetrain.contracts.privacy.uses import DEFAULT_DELTA
from edgetrain.contracts.sites.data import SiteData

#: What may leave besides updates. `metrics` and `noisy_metrics` are tallies of the test set, exact or with noise, and
#: `own_metrics` are the site's own results. `statistics` are answers about its tables, and `loss` is the training loss.
#: `sums` are a learner's sums in place of an update. `counts` are histograms of a device's inputs and answers.
Share = Literal["metrics", "noisy_metrics", "own_metrics", "statistics", "loss", "sums", "counts"]
#: A bucket and a prefix. The prefix becomes part of a grant, so it has none of IAM's special characters.
IN_S3: Final = re.compile(r"s3://(?P<bucket>[a-z0-9][a-z0-9.-]{1,61}[a-z0-9])(?:/(?P<prefix>[^*?$]*))?")
KEY_ARN: Final = re.compile(r"arn:aws:kms:[a-z0-9-]+:[0-9]{12}:key/[\w-]+")
#: Settings that only a site in an AWS account has, because they configure its CloudFormation stack.
OF_STACKS: Final[tuple[str, ...]] = ("memory_mb", "disk_mb", "data_key", "wakes_per_day", "instance_type")
#: The largest disk of a Lambda function.
FUNCTION_DISK_MB: Final = 10_240


class TaskPolicy(Contract):
    """What an owner allows for one task."""

    data: str | None = optional("The task's files: `s3://BUCKET/PREFIX/`, or a folder on a server.", min_length=1)
    invitation: str | None = optional("The operator's file for this task, if the site has taken it later.")
    programs: tuple[Sha256, ...] = Field(default=(), description="The programs that may run on the data.")
    strategies: tuple[Sha256, ...] = Field(
        default=(), description="The users' strategies whose client side may run, by the SHA-256 of their files."
    )
    trainers: tuple[Sha256, ...] = Field(
        default=(), description="The tasks' own trainers that may run, by what `edgetrain tasks hash` prints for them."
    )
    min_examples: int = Field(
        default=50, ge=1, description="The fewest different examples that an update is trained on."
    )
    declared_examples: int | None = optional(
        "With `max_example_epsilon`: about how many training examples there are. "
        "It leaves in place of their exact number.",
        ge=1,
    )
    min_steps: int = Field(default=2, ge=1, description="The fewest training steps of an update.")
    mask_keeper: KeeperKey | None = optional("Updates and tallies leave only with masks for the keeper with this key.")
    min_sites: int = Field(default=1, ge=1, description="The fewest sites in a sum. Only masks enforce it.")
    rounds_per_day: int = Field(
        default=500, ge=1, description="The most updates, evaluations and answers in one day (UTC)."
    )
    shares: tuple[Share, ...] = Field(default=(), description="What may leave besides updates.")
    min_group: int = Field(
        default=10,
        ge=1,
        description="Nothing is reported about fewer examples. With `sums`, that holds only for a whole update.",
    )
    min_pooled_sites: int | None = optional(
        "In a masked description of at least this many sites, `min_group` holds for the total, "
        "and the site's own small counts go into the sum. Default: never.",
        ge=2,
    )
    description_series: int | None = optional(
        "The site refuses a description that differs from an earlier one by a few people. "
        "With a higher number here, it forgets the earlier ones. Default: 1.",
        ge=1,
    )
    order: Literal["secret", "seed", "trainer"] | None = optional(
        "What decides the order of the examples without DP-SGD. "
        "`seed` gives a simulation's batches, and lets the operator single out rows. `trainer` is `secret`, but "
        "accepts a trainer with `read` that makes its own batches. Default: `secret` at a site, `seed` on a device."
    )
    test_recent: int | None = optional("A device measures only on this many of its newest test examples.", ge=1)
    read: SiteData = Field(default=SiteData(), description="How the files are read.")

    @property
    def in_s3(self) -> tuple[str, str] | None:
        """Return the bucket and the prefix of the data, or None if they are not in S3."""
        match = IN_S3.fullmatch(self.data or "")
        return None if match is None else (match["bucket"], match["prefix"] or "")


class SitePolicy(Contract):
    """A site, and what it allows. A device's policy needs only `tasks`. All tasks share the privacy budgets."""

    name: Identifier | None = optional("The site's name in the federation.")
    account: Account | None = optional("The site's AWS account. Without it, the site is a server.")
    operator: Account | None = optional("The account that may wake the site.")
    api: str | None = optional("The only URL that the site calls for work.")
    invitation: str | None = optional("The operator's file, relative to this one.")
    max_example_epsilon: float | None = optional(
        "Train only by DP-SGD, and reveal at most this about one example.", gt=0
    )
    max_epsilon: float | None = optional(
        "Train only with noise that hides the whole site, and reveal at most this.", gt=0
    )
    delta: float = Field(default=DEFAULT_DELTA, gt=0, lt=1, description="The delta of both budgets.")
    cores: int | None = optional("The most cores that the work uses. Default: all that it has.", ge=1, strict=True)
    memory_mb: int = Field(default=3008, ge=512, le=10_240, description="Memory of the function that trains.")
    disk_mb: int = Field(
        default=2048,
        ge=limits.LAMBDA_MIN_DISK_MB,
        le=limits.MAX_SITE_JOB_DISK_MB,
        description="Its disk, or the job's, which holds a copy of the data.",
    )
    data_key: str | tuple[str, ...] | None = optional(
        "The ARN of the data's KMS key, if they have one; a list if they have several."
    )
    wakes_per_day: int = Field(
        default=1000, ge=1, le=limits.MAX_WAKES_PER_DAY, description="Further wake-ups of a day (UTC) are ignored."
    )
    instance_type: str | None = optional(
        "Train in SageMaker jobs on this type of instance, for work of more than 15 minutes. "
        "Runs then need `--device-wait`.",
        pattern=r"^ml\.[a-z0-9-]+\.[0-9a-z]+$",
    )
    requirements: tuple[Annotated[str, Field(pattern=r"^[^\r\n]+$")], ...] = Field(
        default=(),
        exclude_if=lambda lines: not lines,
        description=(
            "Further packages of the jobs' image, for a trainer or for Parquet: "
            "the lines of a requirements file of pip."
        ),
    )
    peers: dict[Identifier, PeerKey] = Field(
        default={},
        max_length=limits.MAX_SITES - 1,
        exclude_if=lambda peers: not peers,
        description="The other sites and their public keys. All work is for exactly these, and masked against them.",
    )
    tasks: Annotated[dict[Identifier, TaskPolicy], Field(min_length=1, max_length=limits.MAX_SITE_TASKS)]

    # The keys become the resources of IAM grants. This check runs before pydantic's own, so that a wrong value gets one
    # message, and not one for each type of the union.
    @field_validator("data_key", mode="before")
    @classmethod
    def _names_keys(cls, given: object) -> object:
        keys = given if isinstance(given, list | tuple) else [given]
        if given is not None and not all(isinstance(key, str) and KEY_ARN.fullmatch(key) for key in keys):
            raise ValueError(
                "expected arn:aws:kms:REGION:ACCOUNT:key/ID, or a list of such ARNs; an alias cannot be granted"
            )
        return given

    @model_validator(mode="after")
    def _fits_its_place(self) -> Self:
        # A site in an AWS account reads from S3, and needs the values of its invitation. Any other may read a folder.
        for name, task in self.tasks.items():
            if self.account is not None and task.in_s3 is None:
                raise ValueError(
                    f"tasks.{name}.data is {task.data!r}: expected s3://BUCKET/PREFIX/ without * ? "
                    "$, because the site is in an AWS account"
                )
            if task.in_s3 is None and "://" in (task.data or ""):
                raise ValueError(
                    f"tasks.{name}.data is {task.data!r}: expected a folder, or s3://BUCKET/PREFIX/ without * ? $"
                )
        if self.account is None:
            for name in OF_STACKS:
                if name in self.model_fields_set:
                    raise ValueError(f"{name} is for a site in an AWS account: remove it")
        else:
            for name in ("name", "operator", "api"):
                if getattr(self, name) is None:
                    raise ValueError(f"{name} is missing: expected that of the invitation")
        return self

    @model_validator(mode="after")
    def _pays_for_its_noise(self) -> Self:
        # These settings need the budget for single examples. Exact metrics would reveal what noisy ones hide.
        for name, task in self.tasks.items():
            if task.declared_examples is not None and self.max_example_epsilon is None:
                raise ValueError(f"tasks.{name}.declared_examples is for DP-SGD: set max_example_epsilon, or remove it")
        for name in (name for name, task in self.tasks.items() if "noisy_metrics" in task.shares):
            if self.max_example_epsilon is None:
                raise ValueError(
                    f"tasks.{name}.shares has noisy_metrics, which are charged to max_example_epsilon: set that"
                )
            if "metrics" in self.tasks[name].shares:
                raise ValueError(f"tasks.{name}.shares has metrics and noisy_metrics: expected one of them")
        return self

    @model_validator(mode="after")
    def _fits_a_device(self) -> Self:
        # `counts` and `test_recent` are only for devices, whose policies have no name. A test set of fewer than
        # `min_group` examples could never be reported.
        for name, task in self.tasks.items():
            if self.name is not None and ("counts" in task.shares or task.test_recent):
                setting = "counts in shares" if "counts" in task.shares else "test_recent"
                raise ValueError(
                    f"tasks.{name} has {setting}, which is for devices, and {self.name} is a site: remove it"
                )
            if "counts" in task.shares and (self.max_epsilon or self.max_example_epsilon):
                raise ValueError(
                    f"tasks.{name}.shares has counts, which no privacy budget covers: remove them, or the budget"
                )
            if task.test_recent is not None and task.test_recent < task.min_group:
                raise ValueError(
                    f"tasks.{name}.test_recent is {task.test_recent}: expected at least min_group ({task.min_group})"
                )
        return self

    @model_validator(mode="after")
    def _fits_its_machine(self) -> Self:
        # Some settings are only for a Lambda function, and others only for jobs, which `instance_type` chooses.
        if self.instance_type is not None and "memory_mb" in self.model_fields_set:
            raise ValueError(
                f"memory_mb is for the function, and a job has the memory of {self.instance_type}: remove it"
            )
        if self.instance_type is None and self.requirements:
            raise ValueError(
                "requirements are for the image of a job: set instance_type; on a server, install them with pip"
            )
        if (
            self.account is not None
            and self.instance_type is None
            and any(task.trainers for task in self.tasks.values())
        ):
            raise ValueError("trainers run only in jobs, and not in a site's function: set instance_type")
        if self.instance_type is None and self.disk_mb > FUNCTION_DISK_MB:
            raise ValueError(
                f"disk_mb is {self.disk_mb}: expected at most {FUNCTION_DISK_MB}, "
                "or an instance_type for a job with a larger disk"
            )
        return self

    @model_validator(mode="after")
    def _has_distinct_peers(self) -> Self:
        if self.peers and self.name is None:
            raise ValueError("peers are for a site, and name is missing: expected that of the invitation")
        if self.name in self.peers:
            raise ValueError(f"peers.{self.name} is this site itself: expected only the other sites")
        # Each key -> the first peer that has it.
        owners: dict[str, str] = {}
        for name, key in self.peers.items():
            if owners.setdefault(key, name) != name:
                raise ValueError(
                    f"peers.{name} has the same key as peers.{owners[key]}: "
                    "expected what `site key` prints at each site"
                )
        return self

    @property
    def data_keys(self) -> tuple[str, ...]:
        """Return the keys with which the site may decrypt its data."""
        return (self.data_key,) if isinstance(self.data_key, str) else self.data_key or ()

    def count_pooled_sites(self, rules: TaskPolicy) -> int | None:
        """Return the fewest sites of a sum into which a task's rules put small counts, or None if they never do.

        That needs masks that the policy itself requires: otherwise the operator could name a keeper of its choice.
        """
        return rules.min_pooled_sites if self.peers or rules.mask_keeper else None

    def as_deployed(self) -> str:
        """Return the policy as JSON, without defaults and without the path of the invitation."""
        # This text configures the site's stack, and is hashed. The invitation's path matters only on the owner's
        # machine.
        return self.model_dump_json(exclude={"invitation"}, exclude_defaults=True)

    @property
    def sha256(self) -> str:
        """Return the hash by which the audit log names this policy."""
        return hashlib.sha256(self.as_deployed().encode()).hexdigest()


def program_hash(program_sha256: str, spec_sha256: str) -> str:
    """Return the hash that a policy has for a program with this `task.json`."""
    return hashlib.sha256(f"{program_sha256}{spec_sha256}".encode()).hexdigest()

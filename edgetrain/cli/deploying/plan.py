"""Decide which stacks `edgetrain deploy` deploys with which settings, and what these need and cost.

Nothing here calls AWS or writes a file. *Settings* are the CDK's context values, which are given with `-c`. The
*doctor* checks an account's quotas before a deployment. The *prefix*, from an environment variable, begins the names of
all stacks. A task has an endpoint of its own if the setting `serve` lists it, and otherwise uses the *shared* endpoint.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from edgetrain.cli.deploying.typed_command import TypedCommand
from edgetrain.cli.doctor.account import Wanted
from edgetrain.cli.doctor.bootstrap import QUALIFIER_KEY
from edgetrain.cloud.deployed_settings import ALARMS, DESTINATIONS, PROTECTIVE, choose_kept
from edgetrain.cloud.outputs import LATER_STACKS, MAIN_STACK, MASK_KEEPER
from edgetrain.deployment.endpoint_settings import list_served_tasks
from edgetrain.deployment.naming import PREFIX_VARIABLE, SETTING_OUTPUT, SITE_STACK, prefix_of
from edgetrain.errors import UsageError

CENTRAL: Final = "EdgetrainCentral"
#: The stacks that can be named -> their dollars a month while nothing runs (docs/deploying.md#while-nothing-runs).
IDLE_DOLLARS: Final = {MAIN_STACK: 2.65, CENTRAL: 0.07, ALARMS: 6}
#: The monthly price of a KMS key.
KEY_DOLLARS: Final = 1
#: The settings that say whom alarms notify. The first one that has a value decides.
RECIPIENTS: Final = (*DESTINATIONS, "operator")
#: Settings that each add instances, which are billed by the hour.
WITH_INSTANCES: Final = ("instance_type", "shared_instance_type", "notebook_instance_type")


@dataclass(frozen=True, kw_only=True)
class Plan:
    """What `edgetrain deploy` is about to deploy.

    Attributes:
        stacks: The stacks, without their prefix.
        settings: Their settings. An empty value selects the default.
        last_settings: Those of the last deployment.
        is_new: Nothing is deployed yet.
        command: The user's command, which remedies repeat with other settings.
    """

    stacks: tuple[str, ...]
    settings: Mapping[str, str]
    last_settings: Mapping[str, str]
    is_new: bool
    command: TypedCommand = field(default_factory=TypedCommand)

    @property
    def has_endpoints(self) -> bool:
        return self.settings.get("endpoints") != "no"

    @property
    def needs_docker(self) -> bool:
        """Return whether the CDK has to build a container image."""
        if self.has_endpoints and not self.settings.get("image_uri"):
            return True
        return CENTRAL in self.stacks and not self.settings.get("training_image_uri")

    def list_needs(self) -> Wanted:
        """Return what the doctor has to find in the account."""
        settings = self.settings
        concurrency = settings.get("serverless_concurrency", "")
        # The class attribute is the field's default.
        training_instance = settings.get("training_instance_type") or Wanted.training_instance
        tasks = list_served_tasks(settings.get("serve"), settings.get("endpoints"))
        instances = [settings.get("instance_type")] * len(tasks) + [settings.get("shared_instance_type")]
        return Wanted(
            endpoints=len(tasks),
            tasks=tasks,
            serverless_concurrency=int(concurrency) if concurrency.isdecimal() else None,
            endpoint_instances=tuple(filter(None, instances)) if self.has_endpoints else (),
            describe_steps=partial(self.command.describe_steps, settings),
            are_own_serverless=self.has_endpoints and not settings.get("instance_type"),
            is_shared_serverless=self.has_endpoints and not settings.get("shared_instance_type"),
            training_instance=training_instance if CENTRAL in self.stacks else None,
            cloudfront=settings.get("cloudfront") != "no",
            qualifier=settings.get(QUALIFIER_KEY),
        )

    def describe_idle_price(self) -> str:
        """Return what the deployment costs on AWS while nothing runs."""
        dollars = sum(IDLE_DOLLARS[stack] for stack in self.stacks)
        if self.settings.get("encryption") == "kms":
            dollars += KEY_DOLLARS
        # The main stack's price includes the key of the deployment's own mask keeper.
        if self.settings.get("mask_keeper", "") not in ("", "deploy"):
            dollars -= KEY_DOLLARS
        price = f"about {dollars:.2f} dollars a month, plus storage"
        if instances := [self.settings[name] for name in WITH_INSTANCES if self.settings.get(name)]:
            price += f", plus every hour of the instances ({', '.join(instances)})"
        return price

    def describe_alarms(self) -> str:
        """Return whom the alarms will notify."""
        recipient = next(filter(None, map(self.settings.get, RECIPIENTS)), None)
        if recipient is None:
            return "notify nobody, until you add -c alarm_email=ADDRESS"
        if "@" in recipient:
            return f"notify {recipient}, once that address has confirmed its subscription"
        return f"notify {recipient}"

    def describe_settings(self) -> str:
        """Return the settings in one line. Those that change have their last value, too."""
        parts = []
        for name in sorted({*self.settings, *self.last_settings}):
            value = self.settings.get(name, "")
            part = f"{name}={value}" if value else f"{name} at its default"
            if self.last_settings.get(name, value) != value:
                part += f" (was {self.last_settings[name]})"
            parts.append(part)
        return ", ".join(parts) or "the defaults"


def parse_settings(typed: Sequence[str]) -> dict[str, str]:
    """Return the values of `-c` by name.

    Raise `UsageError` for one that is not `NAME=VALUE`, or that contradicts another.
    """
    settings: dict[str, str] = {}
    for text in typed:
        name, equals, value = (part.strip() for part in text.partition("="))
        if not equals or not name or name.startswith("-"):
            raise UsageError(
                f"-c is {text!r}: expected NAME=VALUE, or NAME= for its default (docs/reference/settings.md)"
            )
        if settings.setdefault(name, value) != value:
            raise UsageError(f"-c {name} is both {settings[name]!r} and {value!r}: expected one value")
    return settings


def make_plan(
    deployed: Collection[str],
    outputs: Mapping[str, str],
    last: Mapping[str, str],
    *,
    added: Sequence[str],
    given: Mapping[str, str],
    reset: bool,
    operator: str | None = None,
) -> Plan:
    """Plan to deploy the main stack, those that are deployed already, and the added ones.

    Args:
        deployed: The names of the stacks that exist.
        outputs: Their outputs.
        last: Their settings.
        added: The stacks that the user has named.
        given: The settings from cdk.json and `-c`, which replace the last ones.
        reset: Keep only the protective ones of the last settings.
        operator: The name or e-mail address of `--operator`. An address gets the alarms, if no setting says who does.

    Raises:
        UsageError: a stack is unknown, the last settings are unknown, or a setting belongs to another kind of
            deployment.
    """
    stacks = _choose_stacks(deployed, added)
    # Every deployment has this output. One that records its settings also has their count among its outputs.
    is_new = "DataBucket" not in outputs
    if not (is_new or reset or f"{SETTING_OUTPUT}Count" in outputs):
        raise UsageError(
            "this deployment has no record of its settings: "
            "repeat every -c of the last `cdk deploy`, and add --reset-settings this once"
        )
    settings = {**choose_kept(last, given, PROTECTIVE if reset else None), **given}
    if operator is not None and "@" in operator and settings.keys().isdisjoint(RECIPIENTS):
        settings["alarm_email"] = operator
    _refuse_other_deployments(settings)
    return Plan(stacks=stacks, settings=settings, last_settings=last, is_new=is_new)


def _choose_stacks(deployed: Collection[str], added: Sequence[str]) -> tuple[str, ...]:
    """Return the stacks to name to the CDK, which adds those that they need."""
    prefix = prefix_of()
    names = {form: stack for stack in IDLE_DOLLARS for form in (stack, prefix + stack)}
    for name in added:
        if name not in names:
            raise UsageError(f"there is no stack {name!r} to add: expected {' or '.join(LATER_STACKS)}")
    wanted = {MAIN_STACK, *(names[name] for name in (*deployed, *added) if name in names)}
    # The stack of the alarms depends on that of central training, so the plan has to name and price both.
    if ALARMS in wanted:
        wanted.add(CENTRAL)
    return tuple(stack for stack in IDLE_DOLLARS if stack in wanted)


def _refuse_other_deployments(settings: Mapping[str, str]) -> None:
    """Raise `UsageError` for settings with which the CDK would deploy other stacks than the later steps check."""
    if settings.get("prefix", prefix_of()) != prefix_of():
        raise UsageError(f"all commands need the prefix: run `export {PREFIX_VARIABLE}={settings['prefix']}` first")
    # `site` names a policy's file, with which the application consists only of a site's stack.
    if settings.get("site", "") not in ("", "none"):
        raise UsageError(
            f"with a site's policy, run `npx cdk deploy {SITE_STACK}`; for the operator's application, add -c site=none"
        )
    # A number is the id of an AWS account.
    if settings.get("mask_keeper", "").isdecimal():
        raise UsageError(
            f"a mask keeper for another account is deployed alone: run `npx cdk deploy {MASK_KEEPER}` with this setting"
        )

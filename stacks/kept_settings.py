"""Give a synthesis the settings that `edgetrain deploy` has kept in cdk.context.json for the same deployment
(docs/adr/0011).
"""

import os
import sys
from collections.abc import Mapping, Sequence
from typing import Any, Final

from constructs import Node

from edgetrain.common.application.copies import CONTEXT_FILE
from edgetrain.deployment.kept_settings import CHOOSING_SETTINGS, Destination, list_destinations, read_context_file
from edgetrain.deployment.naming import DEPLOYING_VARIABLE
from edgetrain.errors import UsageError
from stacks.project import PROJECT
from stacks.settings import KEYS, REGION_VARIABLE, read_project_context
from stacks.site import ACCOUNT_VARIABLE

#: The variable in which the CDK's command line passes the context, with that of its files.
#: `edgetrain up` passes no files.
CONTEXT_VARIABLE: Final = "CDK_CONTEXT_JSON"
#: The region that the CDK's command line names if the user has chosen none.
FALLBACK_REGION: Final = "us-east-1"


def apply_kept_settings(node: Node, *, target: str, prefix: str) -> None:
    """Add the deployment's kept settings to the context of an empty application,
    unless it has a value for them, and say so.

    Raises:
        UsageError: the entry is damaged, or there are no credentials to choose among several.
    """
    if DEPLOYING_VARIABLE in os.environ:  # it passes all settings, and knows them from the deployment itself
        return
    context = node.get_all_context()
    entries = context if CONTEXT_VARIABLE in os.environ else read_context_file(PROJECT)
    known = [one for one in list_destinations(entries) if one.target == target]
    chosen = _choose_destination([one for one in known if one.prefix == prefix])
    if chosen is None:
        if known:
            _say(f"{CONTEXT_FILE} has no settings for this deployment, only for {_describe(known)}.")
        return
    given = read_project_context() | context  # a null in cdk.json does not reach the context
    parts = []
    for name, value in _check_entry(chosen, entries[chosen.key]).items():
        if name not in given:
            node.set_context(name, value)
        now = given.get(name, value)
        part = f"{name} at its default" if now in (None, "") else f"{name}={now}"
        parts.append(part if str(now) == value else f"{part} (in place of {value})")
    if parts:
        _say(f"settings of `edgetrain deploy` in {CONTEXT_FILE} for {chosen.describe()}: {', '.join(parts)}")


def _choose_destination(known: Sequence[Destination]) -> Destination | None:
    """Return the deployment in the account and region of the CDK's command line.

    Without credentials, only one may fit.
    """
    account = os.environ.get(ACCOUNT_VARIABLE)
    region = os.environ.get(REGION_VARIABLE)
    fitting = [one for one in known if one.region == region]
    if account:
        return next((one for one in fitting if one.account == account), None)
    is_fallback = region == FALLBACK_REGION and not (
        os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION")
    )
    if not fitting and (not region or is_fallback):
        fitting = list(known)
    if len(fitting) > 1:
        raise UsageError(
            f"the account is unknown, and {CONTEXT_FILE} has settings for {_describe(fitting)}: "
            f"sign in to one of them, or set {ACCOUNT_VARIABLE} and AWS_REGION"
        )
    return fitting[0] if fitting else None


def _check_entry(destination: Destination, entry: Any) -> Mapping[str, str]:
    """Return an entry's settings.

    Raise `UsageError` if `edgetrain deploy` of this release would not have written them.
    """
    if not isinstance(entry, dict) or not all(isinstance(value, str) for value in entry.values()):
        problem = "is not an object with a text for each setting"
    elif unknown := sorted(filter(str.isidentifier, entry.keys() - (KEYS - CHOOSING_SETTINGS))):  # not the CDK's keys
        problem = f"has settings that this application cannot take from it ({', '.join(unknown)})"
    else:
        return entry
    raise UsageError(
        f"the entry {destination.key} in {CONTEXT_FILE} {problem}: correct it, or run `edgetrain deploy`, "
        "which writes it again"
    )


def _describe(destinations: Sequence[Destination]) -> str:
    return " and for ".join(one.describe() for one in destinations)


def _say(line: str) -> None:
    sys.stderr.write(f"edgetrain: {line}\n")

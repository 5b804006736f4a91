"""Give a synthesis the settings that `edgetrain deploy` has kept in cdk.context.json for the same deployment.

Without them, a plain `cdk deploy` would return to the defaults, which could switch off encryption or the second factor.
`edgetrain.deployment.kept_settings` writes the entries, one for each account, region, prefix and target
(docs/adr/0011).

Such a combination is a `Destination`. The *prefix* begins the names of a deployment's stacks, and the *target* says
whether it is for AWS or for the embedded cloud.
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
    """Add the kept settings to the context of an empty application, and print them. `-c` and cdk.json take precedence.

    Raises:
        UsageError: the entry is damaged, or there are no credentials to choose among several.
    """
    # `edgetrain deploy` sets this. It passes all settings itself, and knows them from the deployment.
    if DEPLOYING_VARIABLE in os.environ:
        return
    context = node.get_all_context()
    # Without the CDK's command line, nothing has passed the file's entries in the context, so they are read here.
    entries = context if CONTEXT_VARIABLE in os.environ else read_context_file(PROJECT)
    known = [destination for destination in list_destinations(entries) if destination.target == target]
    chosen = _choose_destination([destination for destination in known if destination.prefix == prefix])
    if chosen is None:
        if known:
            _say(f"{CONTEXT_FILE} has no settings for this deployment, only for {_describe(known)}.")
        return
    explicit = read_project_context() | context  # a null in cdk.json does not reach the context
    parts = []
    for name, value in _check_entry(chosen, entries[chosen.key]).items():
        if name not in explicit:
            node.set_context(name, value)
        # The rest of the loop only builds the message, which shows where an explicit value overrides a kept one.
        effective = explicit.get(name, value)
        part = f"{name} at its default" if effective in (None, "") else f"{name}={effective}"
        parts.append(part if str(effective) == value else f"{part} (in place of {value})")
    if parts:
        _say(f"settings of `edgetrain deploy` in {CONTEXT_FILE} for {chosen.describe()}: {', '.join(parts)}")


def _choose_destination(known: Sequence[Destination]) -> Destination | None:
    """Return the kept deployment in the account and region of the CDK's command line, or None.

    Without credentials, the account is unknown. Then the only deployment in the region is taken, or the only one at all
    if the user has chosen no region.

    Raises:
        UsageError: the account is unknown, and several deployments fit.
    """
    account = os.environ.get(ACCOUNT_VARIABLE)
    region = os.environ.get(REGION_VARIABLE)
    fitting = [destination for destination in known if destination.region == region]
    if account:
        return next((destination for destination in fitting if destination.account == account), None)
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
    # An entry may have every setting except those that choose the deployment (`CHOOSING_SETTINGS`). Keys that are not
    # identifiers are the CDK's own, and are accepted.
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
    return " and for ".join(destination.describe() for destination in destinations)


def _say(line: str) -> None:
    sys.stderr.write(f"edgetrain: {line}\n")

"""Derive the permissions that a request to STS needs.

A `Need` is an action on a resource, with the condition keys, in lower case, that a policy may test. AWS describes those
for session tags in https://docs.aws.amazon.com/IAM/latest/UserGuide/id_session-tags.html
"""

from collections.abc import Mapping
from typing import Any, Final

from localcloud.iam.needs import Need

#: Operations that need no permission.
FREE: Final = frozenset({"GetCallerIdentity", "GetSessionToken", "GetAccessKeyInfo"})
ASSUMING: Final = "AssumeRole"


def sts_needs(operation: str, form: Mapping[str, Any]) -> list[Need]:
    """Return the permissions for a request, given its form fields.

    AssumeRole with tags also needs permission to set them.
    """
    if operation in FREE:
        return []
    if operation != ASSUMING:
        return [Need(f"sts:{operation}")]
    role = str(form.get("RoleArn", ""))
    tags = tags_of(form)
    context: dict[str, str | tuple[str, ...]] = {"sts:rolesessionname": str(form.get("RoleSessionName", ""))}
    if "ExternalId" in form:
        context["sts:externalid"] = str(form["ExternalId"])
    if tags:
        context["aws:tagkeys"] = tuple(tags)
        context |= {f"aws:requesttag/{key.lower()}": value for key, value in tags.items()}
    # Transitive tags are those that pass on to roles which the new session assumes.
    if transitive := listed(form, "TransitiveTagKeys"):
        context["sts:transitivetagkeys"] = tuple(transitive)
    needs = [Need("sts:AssumeRole", role, context)]
    return [*needs, Need("sts:TagSession", role, context)] if tags or transitive else needs


def listed(form: Mapping[str, Any], name: str) -> list[str]:
    """Read a list of the query protocol: `Name.member.1`, ..."""
    values = []
    index = 1
    while (value := form.get(f"{name}.member.{index}")) is not None:
        values.append(str(value))
        index += 1
    return values


def tags_of(form: Mapping[str, Any]) -> dict[str, str]:
    """Read session tags."""
    tags = {}
    index = 1
    while (key := form.get(f"Tags.member.{index}.Key")) is not None:
        tags[str(key)] = str(form.get(f"Tags.member.{index}.Value", ""))
        index += 1
    return tags

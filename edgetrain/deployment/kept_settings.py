"""Keep the settings of `edgetrain deploy` in cdk.context.json, where a plain `cdk deploy` finds them (docs/adr/0011).

Without them, `cdk deploy` would return to the defaults. `edgetrain deploy` calls `keep_settings`, `edgetrain remove`
calls `forget_settings`, and `stacks/kept_settings.py` applies the settings when the application is synthesised. A
parameter `folder` is that of the CDK application. A *setting* is a value of the CDK's context, as given with `-c
NAME=VALUE`.

Each deployment has one *entry* in the file, a JSON object with its settings. The entry's key has the same form as the
keys of the CDK's own lookups, because every release of the application accepts such keys.
"""

import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from edgetrain.common.application.copies import CONTEXT_FILE
from edgetrain.common.locks import lock_folder
from edgetrain.common.whole_files import save_file
from edgetrain.errors import UsageError

#: Parses what `Destination.key` builds.
KEY: Final = re.compile(
    r"edgetrain-settings:account=(?P<account>[^:]+):prefix=(?P<prefix>[^:]*):region=(?P<region>[^:]+):target=(?P<target>[^:]+)"
)
#: The settings that choose which deployment is meant, and so which entry applies. They are never stored in an entry.
#: `site` chooses between the operator's application and a site's.
CHOOSING_SETTINGS: Final = frozenset({"prefix", "site", "target"})


@dataclass(frozen=True, kw_only=True)
class Destination:
    """The values that identify a deployment.

    The `prefix` begins the names of its stacks, and may be empty. The `target` is `aws`, or `host` for the embedded
    cloud.
    """

    account: str
    region: str
    prefix: str
    target: str

    @property
    def key(self) -> str:
        """The key of this deployment's entry."""
        return (
            f"edgetrain-settings:account={self.account}:prefix={self.prefix}:region={self.region}:target={self.target}"
        )

    def describe(self) -> str:
        """Return a text such as `account 123456789012, region eu-central-1, prefix Blue`."""
        return f"account {self.account}, region {self.region}" + (f", prefix {self.prefix}" if self.prefix else "")


def list_destinations(keys: Iterable[str]) -> list[Destination]:
    """Return the deployments that have an entry among these keys of a context."""
    matches = (KEY.fullmatch(key) for key in sorted(keys))
    return [Destination(**match.groupdict()) for match in matches if match]


def read_context_file(folder: Path) -> dict[str, Any]:
    """Return the whole content of the folder's cdk.context.json, or an empty dict if the file does not exist.

    Raise `UsageError` if the file is unreadable or damaged.
    """
    file = folder / CONTEXT_FILE
    remedy = "repair it, or delete it and run `edgetrain deploy`, which writes its settings again"
    try:
        context = json.loads(file.read_bytes())
    except FileNotFoundError:
        return {}
    except OSError as error:
        raise UsageError(f"{file} cannot be read ({error.strerror}): {remedy}") from error
    except (ValueError, RecursionError) as error:
        raise UsageError(f"{file} is not JSON ({error}): {remedy}") from error
    if not isinstance(context, dict):
        raise UsageError(f"{file} is not a JSON object: {remedy}")
    return context


def keep_settings(folder: Path, destination: Destination, settings: Mapping[str, str]) -> None:
    """Replace a deployment's entry, and leave the rest of the file unchanged. Empty values are not stored.

    Raise `UsageError` if the file is damaged, or cannot be written.
    """
    entry = {name: value for name, value in sorted(settings.items()) if value and name not in CHOOSING_SETTINGS}
    # The lock keeps two commands that run at once from overwriting each other's entries.
    with lock_folder(folder):
        context = read_context_file(folder)
        if context.get(destination.key) != entry:
            _write(folder, context | {destination.key: entry})


def forget_settings(folder: Path, *, account: str, region: str, prefix: str) -> None:
    """Delete a deployment's entries for all targets.

    Raise `UsageError` if the file is damaged, or cannot be written.
    """
    with lock_folder(folder):
        context = read_context_file(folder)
        gone = {
            destination.key
            for destination in list_destinations(context)
            if (destination.account, destination.region, destination.prefix) == (account, region, prefix)
        }
        if gone:
            _write(folder, {key: value for key, value in context.items() if key not in gone})


def _write(folder: Path, context: Mapping[str, Any]) -> None:
    save_file(folder / CONTEXT_FILE, json.dumps(context, indent=2) + "\n")

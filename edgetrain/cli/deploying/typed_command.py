"""Repeat the user's `edgetrain deploy` with other settings, for a remedy that can be pasted.

An update may fit SageMaker's quotas only in several deployments (`edgetrain.cli.doctor.serverless`).
"""

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field


@dataclass(frozen=True)
class TypedCommand:
    """The `settings` of `-c`, and the other `words` after `edgetrain deploy`."""

    words: tuple[str, ...] = ()
    settings: Mapping[str, str] = field(default_factory=dict)

    def describe_steps(self, wanted: Mapping[str, str], steps: Sequence[Mapping[str, str]]) -> str:
        """Return the commands that deploy with each step's changes to the `wanted` settings, and at last without any.

        Each names every setting that any step changes, because a deployment keeps those of the one before.
        """
        last = {name: wanted.get(name, "") for step in steps for name in step}
        return "run " + ", then ".join(f"`{self._repeat({**last, **step})}`" for step in (*steps, last))

    def _repeat(self, changes: Mapping[str, str]) -> str:
        return shlex.join(["edgetrain", "deploy", *self.words, *list_context_options({**self.settings, **changes})])


def list_context_options(settings: Mapping[str, str]) -> list[str]:
    """Return the words `-c NAME=VALUE` for all settings."""
    return [word for name, value in sorted(settings.items()) for word in ("-c", f"{name}={value}")]

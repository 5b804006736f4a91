"""Repeat the user's `edgetrain deploy` with other settings, for a remedy that can be pasted.

An update may fit SageMaker's quotas only in several deployments (`edgetrain.cli.doctor.serverless`), because old and
new endpoints exist together while it runs. Each deployment before the last is a *step*. A *setting* is a value of the
CDK's context, given as `-c NAME=VALUE`.
"""

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field


@dataclass(frozen=True)
class TypedCommand:
    """What the user has typed: the `settings` of `-c`, and the other `words` after `edgetrain deploy`."""

    words: tuple[str, ...] = ()
    settings: Mapping[str, str] = field(default_factory=dict)

    def describe_steps(self, wanted: Mapping[str, str], steps: Sequence[Mapping[str, str]]) -> str:
        """Return a sentence with one command for each step, and a last one that deploys the `wanted` settings.

        Each names every setting that any step changes, because a deployment keeps those of the one before.

        Args:
            wanted: All settings of the intended deployment, also those that the user has not typed this time.
            steps: For each step, the settings in which it differs from `wanted`.
        """
        # An empty value restores a setting's default.
        last = {name: wanted.get(name, "") for step in steps for name in step}
        return "run " + ", then ".join(f"`{self._repeat({**last, **step})}`" for step in (*steps, last))

    def _repeat(self, changes: Mapping[str, str]) -> str:
        return shlex.join(["edgetrain", "deploy", *self.words, *list_context_options({**self.settings, **changes})])


def list_context_options(settings: Mapping[str, str]) -> list[str]:
    """Return the words `-c NAME=VALUE` for all settings."""
    return [word for name, value in sorted(settings.items()) for word in ("-c", f"{name}={value}")]

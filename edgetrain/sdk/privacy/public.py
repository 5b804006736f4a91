"""`Deployment.privacy`: the privacy loss of a task's data, and its budget."""

from math import inf
from pathlib import Path
from typing import TYPE_CHECKING

from edgetrain.arguments.calls import word_for_python
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.cloud.session import Session
    from edgetrain.documents.privacy import PrivacyDocument


# The decorator rewrites the commands that messages suggest as the corresponding Python calls.
@word_for_python()
class Privacy:
    """Differential privacy over all runs on a task's data (docs/privacy.md). A run is private with `epsilon=`."""

    def __init__(self, session: "Session") -> None:
        """Create `Deployment.privacy`. Programs use that attribute, and do not call this.

        Args:
            session: The connection to the deployment.
        """
        self._session = session

    def show(self, task: str | Path) -> "PrivacyDocument":
        """Return the spent `epsilon`, the `budget`, the private `runs`, and the uses `without_privacy`.

        Args:
            task: The task's name or file.
        """
        from edgetrain.runs.privacy.budgets import read_privacy

        return read_privacy(self._session.federation, self._session.resolve_task_name(task))

    def set_budget(self, task: str | Path, epsilon: float | None, delta: float | None = None) -> "PrivacyDocument":
        """Limit the epsilon of all runs together. From then on, only private runs can use the data.

        Args:
            task: The task's name or file.
            epsilon: The most that all runs on the task's data may spend. None lifts the limit.
            delta: The delta at which the epsilon is computed. By default it stays as it is.
        """
        from edgetrain.runs.privacy.budgets import set_budget

        check_budget(epsilon, delta)
        return set_budget(self._session.federation, self._session.resolve_task_name(task), epsilon, delta)

    def set_lost_epsilon(self, task: str | Path, epsilon: float, *, force: bool = False) -> "PrivacyDocument":
        """Confirm the epsilon of private runs whose records a restore has lost. Until then, private runs wait.

        It counts as spent, and replaces an earlier such entry. `show` has a `proposed_lost_epsilon`.

        Args:
            task: The task's name or file.
            epsilon: The total epsilon of all lost runs, or 0.
            force: Accept a lower figure than the earlier entry.
        """
        from edgetrain.runs.privacy.budgets import set_lost_epsilon

        if not (isinstance(epsilon, int | float) and 0 <= epsilon < inf):
            raise UsageError(f"the lost epsilon is {epsilon!r}: expected a number from 0")
        return set_lost_epsilon(self._session.federation, self._session.resolve_task_name(task), epsilon, force=force)


def check_budget(epsilon: object, delta: object, prefix: str = "") -> None:
    """Raise `UsageError` for a budget that is out of bounds. `prefix` precedes the argument's name in the message."""
    for name, value, most, expected in (
        ("epsilon", epsilon, inf, "above 0"),
        ("delta", delta, 1, "above 0 and below 1"),
    ):
        if value is not None and not (isinstance(value, int | float) and 0 < value < most):
            shown = f"{value:g}" if isinstance(value, float) else repr(value)
            raise UsageError(f"{prefix}{name} is {shown}: expected a number {expected}")

"""The definitions that `from_flower` attaches to `train`, so that the trainer's file can omit them.

A Flower app already knows its metrics, and a `ClientApp` loads its own data. `from_flower` can only return functions,
so it stores these facts in an attribute of `train`. After the trainer's module has run, `complete` copies them into it.

A *trainer* is a user's file with training code: `train`, `evaluate` or `predict`, and perhaps `read`, which opens a
client's folder. `from_flower` makes such functions from an app for the framework Flower. `Misused` reports a mistake in
that file. `examples_in` checks the number of examples that such a function reports.
"""

import os
from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from types import MappingProxyType, ModuleType
from typing import Any, Final, NamedTuple

from edgetrain import limits
from edgetrain.contracts.trainers import EXAMPLES
from edgetrain.models.runtime.trainers.calls import Misused

#: The name of the attribute that holds a `Supplied`. `train` has it, and so does the `evaluate` of a `ClientApp`.
SUPPLIED: Final = "supplied"


class Supplied(NamedTuple):
    """What `from_flower` supplies: the names of the `metrics` that `evaluate` returns.

    For a `ClientApp` it also has the function `read`, and the `file` of the app's run configuration.
    """

    metrics: tuple[str, ...] = ()
    read: Callable[..., Any] | None = None
    file: Path | None = None
    #: The entries of that configuration, which the file may declare as settings of its own.
    run_config: Mapping[str, Any] = MappingProxyType({})

    def check(self, module: ModuleType, folder: Path, named: Collection[str]) -> None:
        """Check a module after `complete`. `named` are the files in its `folder` that clients get.

        Raises:
            Misused: the module has functions that do not fit a `ClientApp`,
                or clients would lack the run's configuration.
        """
        # Only a `ClientApp` supplies `read`, and only it restricts what the file may define.
        if self.read is None:
            return
        defined = vars(module)
        is_redefined = {"read": defined["read"] is not self.read, "predict": "predict" in defined}
        is_redefined["evaluate"] = getattr(defined.get("evaluate"), SUPPLIED, None) is not self
        if names := [name for name, redefined in is_redefined.items() if redefined]:
            raise Misused(
                f"the file has its own {names[0]}, but a ClientApp loads its data and evaluates by itself: "
                "remove or rename it. The app "
                'finds its folder in context.node_config["data-path"]'
            )
        if self.file is not None and (path := Path(os.path.relpath(self.file, folder)).as_posix()) not in named:
            raise Misused(
                f"run_config is read from {path}, which clients do not get: expected a file in the trainer's folder, "
                "named there as "
                f'files = ["{self.file.name if path.startswith("..") else path}"]'
            )


def complete(module: ModuleType) -> Supplied:
    """Give a trainer's module what its `train` supplies and it does not define, and return all that is supplied."""
    defined = vars(module)
    supplied = getattr(defined.get("train"), SUPPLIED, None)
    if not isinstance(supplied, Supplied):
        return Supplied()
    if supplied.read is not None:
        defined.setdefault("read", supplied.read)
    # The metrics are supplied only to a file that reads its own data, and so gets no arrays from Edgetrain.
    if "read" in defined and "example_shape" not in defined:
        defined.setdefault("metrics", supplied.metrics)
    return supplied


def examples_in(what: str, report: dict[str, Any], *, least: int) -> int:
    """Remove the number of examples from what a function has returned, and return it.

    `what` names the function in the error, and `report` is its result.

    Raises:
        Misused: it is not a whole number from `least`, or more than a round takes.
    """
    count = report.pop(EXAMPLES)
    if not isinstance(count, int | float) or not least <= count <= limits.DEFAULT_MAX_EXAMPLES or count % 1:
        raise Misused(
            f"{what} returns {count!r} as {EXAMPLES}: "
            f"expected a whole number from {least} to {limits.DEFAULT_MAX_EXAMPLES:,}"
        )
    return int(count)

"""The first step of a simulation: refuse the arguments that are wrong for any task, before a task is built."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from edgetrain.common.cores import check_cores
from edgetrain.common.reporter import Reporter
from edgetrain.common.text.paths import from_home
from edgetrain.contracts import RunInput
from edgetrain.errors import UsageError
from edgetrain.exporting.saving import check_folder_name
from edgetrain.runs.inputs import compose
from edgetrain.server.validation.combinations import check_combinations
from edgetrain.server.validation.features import Draft
from edgetrain.server.validation.inputs import check_named_clients
from edgetrain.server.validation.unused import notes_on_unused
from edgetrain.server.validation.validation import refuse_choice_for_own_models


def check_run_options(run_options: Mapping[str, Any], reporter: Reporter) -> RunInput:
    """Check a run's options as far as that needs no task, and note those without effect. StartRun checks the rest.

    Building a task and importing its data may take minutes, and a misspelt option should not wait for that.

    Returns:
        The options as a run's input, with placeholders for the task and its metric.
    """
    # "checked" stands in for the task's name, and "loss" for the metric of a `target` that names none.
    checked = compose("checked", run_options, metric="loss").parsed
    # `compose` assumes that the task may supply devices. A simulated task has none, so the clients are checked again.
    check_named_clients(checked)
    # A draft is a run as far as it is known. Conflicts that depend on the task are not found yet.
    draft = Draft(checked, "simulation")
    check_combinations(draft)
    # With local layers or Ditto, each client keeps a personal model, but only that of the last round. So options that
    # would publish an earlier round are refused.
    if checked.local_layers or checked.strategy.name == "ditto":
        refuse_choice_for_own_models(checked)
    for note in notes_on_unused(draft):
        reporter.note(note)
    return checked


def choose_kept_folder(save: str | Path | None, folder: str | Path | None) -> Path | None:
    """Return the folder that one of these arguments of `simulate` names, or None if the simulation keeps no file.

    `save` gets the model and its report. `folder` also gets the data, and each round's records and updates.

    Raises:
        UsageError: both are given, or the name is not that of a folder.
    """
    if save is not None and folder is not None:
        raise UsageError("save= cannot be combined with folder=, which keeps the same and more: expected one of them")
    named = save if folder is None else folder
    if named is None:
        return None
    kept = from_home(named)
    check_folder_name(kept)
    return kept


def check_effort(*, processes: int | None, cores: int | None, baselines: bool | None) -> None:
    """Raise `UsageError` for a wrong value among the arguments of `simulate` that decide how much it computes.

    `baselines` says whether the run is compared with other ways to train, such as on pooled data. None is each
    argument's default.
    """
    if processes is not None and (not isinstance(processes, int) or processes < 1):
        raise UsageError(f"processes is {processes!r}: expected a whole number from 1, such as processes=2")
    if not isinstance(baselines, bool | None):
        raise UsageError(f"baselines is {baselines!r}: expected True or False")
    check_cores(cores)
    if cores is not None and processes is not None and processes > cores:
        raise UsageError(f"processes is {processes}, and cores is {cores}: expected at most one process for each core")

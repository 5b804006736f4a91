"""Find the settings in which runs differ.

`comparison.py` shows them in the report that compares runs, and `api/runs/watched_rounds.py` returns them to the
console, the operator's part of the web app. A *trainer* is a task's own training code, which may ignore some of the
settings for clients.
"""

from collections.abc import Sequence
from typing import Any

from edgetrain.contracts import RunRecord
from edgetrain.server.history.redaction import redact_record
from edgetrain.server.reports import numbers
from edgetrain.server.reports.work import pairs


def differences(runs: Sequence[RunRecord], *, names_clients: bool = True) -> dict[str, dict[str, str]]:
    """Return each setting that differs, as its dotted name -> run id -> the value as text.

    A run that lacks a setting has no entry for it. Without `names_clients`, for readers who may not see clients' names,
    the settings `sites` and `cohorts` (the clients of each round) are only counted.
    """
    # If it is unknown which settings a run's trainer uses, all settings are compared.
    only_used = all(run.trainer is None or run.trainer_settings is not None for run in runs)
    # `redact_record` hides a private run's data id. `pairs` flattens the settings into names such as `client.epochs`.
    settings = {run.run_id: dict(pairs(_settings(redact_record(run), names_clients, only_used))) for run in runs}
    # The names of all runs, each once, in the order of their first occurrence.
    names = dict.fromkeys(name for values in settings.values() for name in values)
    return {
        name: {run_id: values[name] for run_id, values in settings.items() if name in values}
        for name in names
        if len({values.get(name) for values in settings.values()}) > 1
    }


def _settings(run: RunRecord, names_clients: bool, only_used: bool) -> dict[str, Any]:
    """Return everything that can make a run differ: its input, its clients' settings, data, program and code.

    With `only_used`, a run with a trainer has only the client settings that its trainer takes.
    """
    run_input = run.input.model_dump(mode="json", exclude={"client", "run_id"})
    if not names_clients:
        for name, noun in (("sites", "site"), ("cohorts", "cohort")):
            if run_input.get(name):
                run_input[name] = numbers.counted(len(run_input[name]), noun)
    made_of = {"data": run.dataset_id, "program": run.program_id, "code": run.code_version}
    client = (
        run.trainer_settings if only_used and run.trainer_settings is not None else run.client.model_dump(mode="json")
    )
    return {**run_input, "client": client, **made_of}

"""Start, resume and stop runs, each with its entry in the record of changes."""

from collections.abc import Mapping
from typing import Any, Final

from edgetrain.cloud.session import Session
from edgetrain.runs.records import stop_run
from edgetrain.server.state.change_entries import note
from edgetrain.server.state.starting import StartedRun, resume_run, start_or_resume

#: The fields of a run's input that are recorded.
RECORDED_FIELDS: Final = ("task", "run_id", "rounds", "sites", "base_version", "promote")


def start_recorded(session: Session, run_input: Mapping[str, Any]) -> StartedRun:
    """Do what `start_or_resume` does, in a deployment of this release."""
    session.federation.outputs.require_release()
    with session.record("LaunchRun", **{name: run_input.get(name) for name in RECORDED_FIELDS}):
        started = start_or_resume(session.federation, run_input)
        note(run_id=started.run_id, how=started.how)
    return started


def resume_recorded(session: Session, run_id: str, rounds: int | None, secure_aggregation: bool | None) -> StartedRun:
    """Do what `resume_run` does, in a deployment of this release."""
    session.federation.outputs.require_release()
    with session.record("LaunchRun", run_id=run_id):
        started = resume_run(session.federation, run_id, rounds, secure_aggregation)
        note(how=started.how)
    return started


def stop_recorded(session: Session, run_id: str) -> bool:
    """Do what `stop_run` does."""
    with session.record("StopRun", run=run_id):
        is_stopped = stop_run(session.federation, run_id)
        note(status="ABORTED" if is_stopped else "SUCCEEDED")
    return is_stopped

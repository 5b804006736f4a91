"""Recomputes the rounds of a deployed run."""

from dataclasses import asdict

from edgetrain.errors import RunNotFound
from edgetrain.ids import is_id
from edgetrain.sdk.runs.documents import FindingDocument, VerifiedRound, VerifiedRunDocument
from edgetrain.sdk.session import Session
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.state.run_history import find_row, refuse_deleted_run


def verify(session: Session, run_id: str, *, noise: bool) -> VerifiedRunDocument:
    """Recompute a run's rounds, with `noise` also the noise of a private run, and return what differs.

    Raises:
        RunNotFound: the run does not exist, or was deleted.
    """
    federation = session.federation
    seeds = None
    refuse_deleted_run(find_row(federation.state_table, run_id) if is_id(run_id) else None, "recomputed", RunNotFound)
    if noise:
        from edgetrain.sdk.privacy.budgets import open_seeds

        seeds = open_seeds(session.connection)
    with session.reporter.counting(f"recomputing the rounds of {run_id}") as progress:
        verdict = verify_run(federation.runs, federation.models, run_id, progress, seeds)
    return VerifiedRunDocument(
        run_id=verdict.run_id,
        verified=verdict.verified,
        chained=verdict.chained,
        head_sha256=verdict.head_sha256,
        rounds=tuple(VerifiedRound(**asdict(round_)) for round_ in verdict.rounds),
        findings=tuple(FindingDocument(**asdict(finding)) for finding in verdict.findings),
    )

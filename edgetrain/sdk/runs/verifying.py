"""Verify a run of a deployment, for `Deployment.verify` and `edgetrain verify`.

The server's `verify_run` does the work, on this machine: it recomputes each round from the stored updates, and compares
the results with the run's records (docs/adr/0003). This module opens the stores for it, and converts its verdict into
the document for users.
"""

from dataclasses import asdict

from edgetrain.errors import RunNotFound
from edgetrain.ids import is_id
from edgetrain.sdk.runs.documents import FindingDocument, VerifiedRound, VerifiedRunDocument
from edgetrain.sdk.session import Session
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.state.run_history import find_row, refuse_deleted_run


def verify(session: Session, run_id: str, *, noise: bool) -> VerifiedRunDocument:
    """Recompute a run's rounds, and return the result for each, with a *finding* for everything that differs.

    With `noise`, the noise of a private run is recomputed, too. That needs the permission to assume the role which may
    read the noise's secret seeds. Without it, only the sums of such a run are checked.

    Raises:
        RunNotFound: the run does not exist, or was deleted.
    """
    federation = session.federation
    seeds = None
    # A deleted run still has its row, so it gets its own message. An invalid id is not looked up in the state table.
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
        # This is the hash of the last round's record. If `chained`, it covers all earlier records, too.
        head_sha256=verdict.head_sha256,
        rounds=tuple(VerifiedRound(**asdict(round_)) for round_ in verdict.rounds),
        findings=tuple(FindingDocument(**asdict(finding)) for finding in verdict.findings),
    )

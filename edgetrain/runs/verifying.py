"""Verify a run of a deployment, for `Deployment.verify` and `edgetrain verify`.

The server's `verify_run` does the work, on this machine: it recomputes each round from the stored updates, and compares
the results with the run's records (docs/adr/0003). This module opens the stores for it, and converts its verdict into
the document for users.
"""

import hashlib
from dataclasses import asdict
from functools import partial
from pathlib import Path

from edgetrain import keys
from edgetrain.cloud.session import Session
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.documents.runs import FindingDocument, VerifiedRound, VerifiedRunDocument
from edgetrain.errors import RunNotFound, UsageError
from edgetrain.ids import is_id
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.state.run_history import find_row, refuse_deleted_run


def verify(session: Session, run_id: str, *, noise: bool, allow_code: str | Path | None) -> VerifiedRunDocument:
    """Recompute a run's rounds, and return the result for each, with a *finding* for everything that differs.

    With `noise`, the noise of a private run is recomputed, too. That needs the permission to assume the role which may
    read the noise's secret seeds. Without it, only the sums of such a run are checked.

    Raises:
        RunNotFound: the run does not exist, or was deleted.
        UsageError: the run has a custom strategy, of which the user has no copy.
    """
    federation = session.federation
    seeds = None
    # A deleted run still has its row, so it gets its own message. An invalid id is not looked up in the state table.
    refuse_deleted_run(find_row(federation.state_table, run_id) if is_id(run_id) else None, "recomputed", RunNotFound)
    if noise:
        from edgetrain.runs.privacy.budgets import open_seeds

        seeds = open_seeds(session.connection)
    check_code = partial(_require_copy, allow_code, federation.outputs.models_bucket)
    with session.reporter.counting(f"recomputing the rounds of {run_id}") as progress:
        verdict = verify_run(federation.runs, federation.models, run_id, progress, seeds, check_code)
    return VerifiedRunDocument(
        run_id=verdict.run_id,
        verified=verdict.verified,
        chained=verdict.chained,
        # This is the hash of the last round's record. If `chained`, it covers all earlier records, too.
        head_sha256=verdict.head_sha256,
        rounds=tuple(VerifiedRound(**asdict(round_)) for round_ in verdict.rounds),
        findings=tuple(FindingDocument(**asdict(finding)) for finding in verdict.findings),
    )


def _require_copy(given: str | Path | None, bucket: str, code: bytes) -> None:
    """Refuse a stored strategy unless it equals the given file, or else a Python file of the current folder.

    The code comes from those whose run is being checked. It could forge the verdict, and read the user's credentials.
    """
    files = Path().glob("*.py") if given is None else [from_home(given)]
    if any(file.is_file() and file.stat().st_size == len(code) and file.read_bytes() == code for file in files):
        return
    lack = "the current folder has no copy of it" if given is None else f"{given} is no copy of it"
    key = keys.strategy_file(hashlib.sha256(code).hexdigest())
    raise UsageError(
        f"the run has a custom strategy, which would be executed with your rights, and {lack}: "
        f"download and read s3://{bucket}/{key}, and name that file with {option('allow_code')}"
    )

"""`edgetrain verify`: recompute a run's rounds from their stored updates, and report differences.

A round's sum is exact, so the same updates must give the same model bit for bit. A failure is raised through `give_up`,
because with `--json` the document has been printed already.

Each round has a record, `closed.json`, with the SHA-256 of the previous records. These form the *chain*, and the hash
of the last one, the *head*, covers them all. A *finding* is an object that is missing, altered or different. Updates
that have expired or were erased do not count as findings: their round has the reason in `deleted`.
"""

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.application import give_up
from edgetrain.cli.options import RunArgument
from edgetrain.errors import RunNotVerified

if TYPE_CHECKING:
    from edgetrain.documents.runs import VerifiedRound, VerifiedRunDocument
    from edgetrain.sdk.deployment import Deployment


# The command's group replaces `deployment` by `--cloud`, `--stack` and `--data-dir`, and passes the Python API for
# them.
def verify(
    run: RunArgument,
    *,
    noise: Annotated[
        bool,
        typer.Option(
            "--noise",
            help=(
                "Also recompute the noise of a private run. "
                "Requires permission to assume the role that reads its secret."
            ),
        ),
    ] = False,
    allow_code: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            help=(
                "Your copy of the run's custom strategy, which is executed with your rights: read it first "
                "(default: a copy in the current folder)."
            ),
            show_default=False,
        ),
    ] = None,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Recompute every round of a run from its updates, bit for bit, and check the hash chain of its records.

    Exits with code 1 if an object is missing, altered or different, and names each one.
    That is also the code if updates have expired or were erased, so that rounds can no longer be recomputed.
    """
    document = deployment.verify(run, noise=noise, allow_code=allow_code)
    if as_json:
        console.emit(document)
    else:
        _show(document)
    # If deleted updates are the only obstacle, the error says that nothing was altered. If there are findings too,
    # `_show` prints the deletions.
    if not document.findings and (deleted := _describe_deletions(document)):
        raise give_up(
            RunNotVerified(f"run {run!r} could not be verified completely: {deleted}; everything else is intact")
        )
    if not document.verified:
        count = len(document.findings)
        first = document.findings[0].message if document.findings else "a round could not be recomputed"
        raise give_up(
            RunNotVerified(f"run {run!r} could not be verified ({count} finding{'' if count == 1 else 's'}): {first}")
        )


def _describe_deletions(document: "VerifiedRunDocument") -> str:
    """Return which rounds can no longer be recomputed, and why; nothing if no update was deleted on purpose."""
    # Every start of the program imports this module, so this import waits until it is needed.
    from edgetrain.common.text.numbers import named_ranges

    rounds: dict[str, list[int]] = {}
    for round_ in document.rounds:
        if round_.deleted is not None:
            rounds.setdefault(round_.deleted, []).append(round_.round)
    return "; ".join(
        f"{named_ranges('round', numbers)} can no longer be recomputed, because {cause}"
        for cause, numbers in rounds.items()
    )


def _describe_outcome(round_: "VerifiedRound") -> str:
    if round_.recomputed:
        return "identical"
    # The sums of a private round were recomputed, but not its noise.
    if round_.is_summed:
        return "identical sums"
    return "NOT RECOMPUTED" if round_.deleted is None else "updates deleted"


def _show(document: "VerifiedRunDocument") -> None:
    if document.rounds:
        rows = [
            (
                round_.round,
                round_.updates,
                _describe_outcome(round_),
                "chained" if round_.chained else "no chain",
                round_.closed_sha256,
            )
            for round_ in document.rounds
        ]
        console.table(
            ("round", "updates", "recomputed", "chain", "SHA-256 of closed.json"), rows, right=("round", "updates")
        )
    else:
        console.note("This run has no closed round to verify.")
    for finding in document.findings:
        place = "" if finding.round is None else f"round {finding.round}: "
        console.result(f"{place}{finding.code}: {finding.message}")
    if document.findings and (deleted := _describe_deletions(document)):
        console.result(deleted)
    if document.verified and document.rounds:
        console.result(f"verified: {len(document.rounds)} rounds, head {document.head_sha256}")
        if any(round_.is_summed for round_ in document.rounds):
            console.note("The noise was not recomputed: add --noise if you may read its secret.")

"""The result of a verification: verdicts, and the objects that differ from their records.

A *verification* recomputes a run's rounds from its stored objects. Each round ends with a *record*, `closed.json`,
which has the checksum of the previous one, so that the records form a chain.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Literal

#: missing: the object does not exist. unreadable: it is not a valid record.
#: altered: its checksum differs from the recorded one.
#: differs: its content does not follow from the objects from which it was made.
FindingCode = Literal["missing", "unreadable", "altered", "differs"]


@dataclass(frozen=True, kw_only=True)
class Finding:
    """An invalid object. `byte` is the position of the first difference, counted from 0, if it is known."""

    # `key` and `version_id` identify the object in S3. `round` is None for an object of the run as a whole, and
    # `client` is set if the finding concerns one client.
    code: FindingCode
    key: str
    message: str
    round: int | None = None
    client: str | None = None
    version_id: str | None = None
    byte: int | None = None


@dataclass(frozen=True, kw_only=True)
class RoundVerdict:
    """The result of verifying one round.

    `recomputed` means that its model and state were recomputed, and equal the stored and the recorded ones. `chained`
    means that its record could be read, with the checksums of those before it. In a private round without the secret of
    its noise, only the sums were recomputed (`is_summed`). `deleted` says why updates or models were deleted on
    purpose, so that it can no longer be recomputed.
    """

    # `updates` is the number of the round's updates, and `closed_sha256` the checksum of its record.
    round: int
    updates: int
    recomputed: bool
    chained: bool
    closed_sha256: str | None
    is_summed: bool = False
    deleted: str | None = None


@dataclass(frozen=True, kw_only=True)
class RunVerdict:
    """The result of verifying a run.

    `head_sha256` is the checksum of the last round's record; if `chained`, it covers all earlier records.
    """

    run_id: str
    rounds: tuple[RoundVerdict, ...]
    findings: tuple[Finding, ...]

    @property
    def verified(self) -> bool:
        """Return True if there are no findings and every round was recomputed.

        A private round whose secret was not read counts if its sums were recomputed.
        """
        return not self.findings and all(verdict.recomputed or verdict.is_summed for verdict in self.rounds)

    @property
    def chained(self) -> bool:
        """Return True if every round's record names the previous one."""
        return all(verdict.chained for verdict in self.rounds)

    @property
    def head_sha256(self) -> str | None:
        """Return the SHA-256 of the last round's `closed.json`, or None if there is none."""
        return self.rounds[-1].closed_sha256 if self.rounds else None


@dataclass
class Findings:
    """The findings so far, and the round that is being verified."""

    found: list[Finding] = field(default_factory=list)
    round: int | None = None

    def add(
        self,
        code: FindingCode,
        key: str,
        message: str,
        *,
        client: str | None = None,
        version_id: str | None = None,
        byte: int | None = None,
        round_number: int | None = None,
    ) -> None:
        """Add a finding. `round_number` is needed if it is not about the current round (0: the run)."""
        number = self.round
        if round_number is not None:
            number = round_number or None
        self.found.append(
            Finding(code=code, key=key, message=message, round=number, client=client, version_id=version_id, byte=byte)
        )

    @contextmanager
    def of_round(self, number: int) -> Iterator[None]:
        """Attribute the findings in this context to this round."""
        self.round = number
        yield
        self.round = None

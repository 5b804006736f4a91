"""Read a round's records, and check them against each other and against the hash chain that links the rounds.

A round has three records: its cohort (who was to train), its seal (whose updates arrived) and `closed.json` (what the
model was made from). The last has the SHA-256 of the other two and of the previous round's `closed.json`. So a record
cannot be changed afterwards without breaking a link. `verify_run.py` makes these checks before it recomputes the round.

Nothing here raises an error for a wrong record. Each is added to the `Findings` with a code: `missing`, `unreadable`,
`altered` (its SHA-256 is not the recorded one), `chain` (it does not name the records before it) or `differs` (its
content does not follow from the others).
"""

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from edgetrain import keys
from edgetrain.contracts import (
    ClosedRound,
    Cohort,
    Contract,
    Deletion,
    EvaluatedRound,
    ModelPointer,
    RunRecord,
    SealedRound,
    UpdateEntry,
)
from edgetrain.contracts.rounds import is_remote
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.federated import sampling
from edgetrain.federated.masking.formats import choose_round_format
from edgetrain.server.rounds.close_round import build_update_entry
from edgetrain.server.rounds.verification.findings import Findings
from edgetrain.storage.base import ObjectStore, parse_record


@dataclass(frozen=True)
class ChainLink:
    """A link of the hash chain: a record's key, its round (0 for the run's record), and its SHA-256 if it exists."""

    key: str
    round: int
    sha256: str | None


@dataclass(frozen=True)
class RoundRecords:
    """A round's records, each None if it is missing or unreadable.

    `link` stands for its `closed.json`, which the next round has to name. `statistics` points to the normalisation
    statistics with which its model was measured, if it has its own.
    """

    link: ChainLink
    closed: ClosedRound | None
    cohort: Cohort | None
    sealed: SealedRound | None
    statistics: ModelPointer | None


class RecordChecker:
    """Reads the records of a run, and reports errors in them."""

    def __init__(self, store: ObjectStore, findings: Findings) -> None:
        self._store = store
        self._findings = findings

    def read[Record: Contract](self, key: str, kind: type[Record]) -> tuple[Record | None, str | None]:
        """Return the record and its SHA-256.

        A missing or unreadable record is a finding, and is returned as None. An unreadable one still has its SHA-256.
        """
        try:
            body = self._store.get(key)
        except ObjectNotFound:
            self._findings.add("missing", key, f"{key} is missing")
            return None, None
        sha256 = hashlib.sha256(body).hexdigest()
        try:
            return parse_record(body, key, kind), sha256
        except DataInvalid as error:
            self._findings.add("unreadable", key, str(error))
            return None, sha256

    def read_deletions(self, run: RunRecord, number: int) -> list[Deletion]:
        """Return the records of a round's objects that were deleted on purpose."""
        found = (self.read(key, Deletion)[0] for key in self._store.keys(keys.deletions_prefix(run.run_id, number)))
        return [deletion for deletion in found if deletion is not None]

    def of_round(self, run: RunRecord, number: int, previous: ChainLink, *, is_last: bool) -> RoundRecords:
        """Read the round's records, and check them against the chain.

        `previous` is the link of the round before, or of the run's record. Only the last round may lack the record of
        its evaluation, because a run may have stopped between closing a round and evaluating it.
        """
        key = keys.closed_round(run.run_id, number)
        closed, sha256 = self.read(key, ClosedRound)
        cohort_key = keys.cohort(run.run_id, number)
        sealed_key = keys.sealed_round(run.run_id, number)
        cohort, cohort_sha256 = self.read(cohort_key, Cohort)
        sealed, sealed_sha256 = self.read(sealed_key, SealedRound)
        statistics = None
        if closed is not None:
            links = (
                (previous, closed.previous_sha256),
                (ChainLink(cohort_key, number, cohort_sha256), closed.cohort_sha256),
                (ChainLink(sealed_key, number, sealed_sha256), closed.sealed_sha256),
            )
            self._check_links(key, links)
            statistics = self._check_evaluated(run, closed, is_last=is_last)
        return RoundRecords(ChainLink(key, number, sha256), closed, cohort, sealed, statistics)

    def _check_links(self, key: str, links: Sequence[tuple[ChainLink, str]]) -> None:
        """Add a finding for each link whose SHA-256 differs from the one that the record under `key` names."""
        for link, sha256 in links:
            # A record that is missing has its own finding already.
            if link.sha256 not in (None, sha256):
                self._findings.add(
                    "altered",
                    link.key,
                    f"{link.key} has the SHA-256 {link.sha256}: {key} was made from one that has {sha256}",
                    round_number=link.round,
                )

    def _check_evaluated(self, run: RunRecord, closed: ClosedRound, *, is_last: bool) -> ModelPointer | None:
        """Check that the evaluation's record has the same closed round.

        Returns the pointer to its normalisation statistics, if any.
        """
        key = keys.evaluated_round(run.run_id, closed.round)
        if is_last and self._store.find(key) is None:
            return None
        evaluated, _ = self.read(key, EvaluatedRound)
        if evaluated is not None and evaluated.closed != closed:
            names = ", ".join(_list_differing_fields(evaluated.closed, closed))
            self._findings.add("differs", key, f"{key} has a different closed round than closed.json: {names} differ")
        return None if evaluated is None else evaluated.statistics

    def check(self, run: RunRecord, records: RoundRecords, base: ModelPointer | None) -> bool:
        """Compare the records with each other, before anything is summed. `base` is the previous model, if it is known.

        Returns True if the cohort, the seal and the closed round all exist and agree.
        """
        before = len(self._findings.found)
        number = records.link.round
        if records.cohort is not None:
            self._check_cohort(run, records.cohort, number, base)
        if records.cohort is not None and records.sealed is not None:
            self._check_sealed(run, records.cohort, records.sealed)
        if records.closed is not None and records.sealed is not None:
            self._check_accepted(records.link.key, records.closed, records.sealed)
        are_all_readable = None not in (records.closed, records.cohort, records.sealed)
        return are_all_readable and len(self._findings.found) == before

    def _check_cohort(self, run: RunRecord, cohort: Cohort, number: int, base: ModelPointer | None) -> None:
        """Add a finding if the cohort names another run, round, number format or global model than expected."""
        expected: dict[str, Any] = {
            "run_id": run.run_id,
            "round": number,
            # How updates are encoded as integers. It follows from the run's input and the cohort, so it is computed
            # again.
            "number_format": choose_round_format(run, cohort.clients, cohort.privacy),
        }
        if base is not None:
            expected["base"] = base
        key = keys.cohort(run.run_id, number)
        for name, value in expected.items():
            if getattr(cohort, name) != value:
                self._findings.add("differs", key, f"{key}: {name} is {getattr(cohort, name)}: expected {value}")

    def _check_sealed(self, run: RunRecord, cohort: Cohort, sealed: SealedRound) -> None:
        """Add a finding for a wrong round or wrong tiles, and for each receipt that is repeated or does not fit."""
        key = keys.sealed_round(run.run_id, cohort.round)
        if (sealed.run_id, sealed.round) != (cohort.run_id, cohort.round):
            self._findings.add("differs", key, f"{key} is of run {sealed.run_id}, round {sealed.round}")
        if sealed.tiles != sampling.split_into_tiles(len(sealed.accepted), run.input.updates_per_tile):
            self._findings.add("differs", key, f"{key}: its tiles are not those of {len(sealed.accepted)} updates")
        # `cohort.clients` are those that functions train. Devices, browsers and sites are remote, and need not be
        # listed.
        members = {member.client: member for member in cohort.clients}
        seen: set[str] = set()
        for receipt in sealed.accepted:
            member = members.get(receipt.client)
            problem = None
            if receipt.client in seen:
                problem = "is accepted twice"
            elif member is None and not is_remote(receipt.kind):
                problem = "is not in the cohort"
            # The numbers have to be equal, unless the import could not count a trainer's examples.
            elif member is not None and not member.may_have(receipt.num_examples):
                problem = f"has {receipt.num_examples} examples: its cohort says {member.num_examples}"
            elif member is None and receipt.num_examples > run.input.max_device_examples:
                problem = f"has {receipt.num_examples} examples: a device may have {run.input.max_device_examples}"
            elif receipt.key != (named := keys.update(run.run_id, cohort.round, receipt.client)):
                problem = f"has its update under {receipt.key}: expected {named}"
            if problem:
                self._findings.add("differs", key, f"{key}: {receipt.client} {problem}", client=receipt.client)
            seen.add(receipt.client)

    def _check_accepted(self, key: str, closed: ClosedRound, sealed: SealedRound) -> None:
        """Check that every update in the round was sealed with the same values, and that none is missing."""
        entries = {receipt.client: build_update_entry(receipt) for receipt in sealed.accepted}
        refused = {refusal.client for refusal in closed.refused}
        for entry in closed.updates:
            other = entries.pop(entry.client, None)
            if other != entry:
                self._add_update_finding(
                    key, entry, "sealed.json does not list it" if other is None else _describe_difference(other, entry)
                )
        for entry in entries.values():
            if entry.client not in refused:
                self._add_update_finding(
                    key, entry, "sealed.json accepts it, and closed.json neither counts nor refuses it"
                )

    def _add_update_finding(self, key: str, entry: UpdateEntry, what: str) -> None:
        """Add a finding that a client's update differs in the record `key`; `what` says how."""
        self._findings.add(
            "differs",
            key,
            f"{key}: the update of {entry.client}: {what}",
            client=entry.client,
            version_id=entry.version_id,
        )


def _describe_difference(sealed: UpdateEntry, closed: UpdateEntry) -> str:
    """Name each field of an update's entry that differs between `sealed.json` and `closed.json`, with both values."""
    return "; ".join(
        f"{name} is {getattr(sealed, name)} in sealed.json and {getattr(closed, name)} in closed.json"
        for name in _list_differing_fields(sealed, closed)
    )


def _list_differing_fields(one: Contract, other: Contract) -> list[str]:
    return [name for name in type(one).model_fields if getattr(one, name) != getattr(other, name)]

"""Verify a whole run, round by round from its first model. This is `edgetrain verify` (ADR 3).

For each round, `records.py` checks the records, and `recomputation.py` sums the updates again and compares the result
with the stored model. Each round starts from the recomputed result of the previous one. After a damaged round, the next
starts from the stored model instead, so that one fault is not reported again in all later rounds.

A round has three records: its `cohort` (the clients that were to train, and the model that they got), its seal
(`sealed`), and `closed.json` (`closed`), which points to the next model. The last has the SHA-256 of the other two and
of the previous round's `closed.json`. A `ChainLink` is the key and the SHA-256 of the record that the next round has to
name. A *state* is the arrays that a strategy keeps between rounds. Damage raises no error, but is added to the
`Findings`, so that one verification reports all of it.
"""

import re
from collections.abc import Callable
from contextlib import suppress
from itertools import count

from edgetrain import keys
from edgetrain.contracts import ClosedRound, Cohort, ModelPointer, RunRecord, TaskSpec
from edgetrain.errors import DataInvalid, ObjectNotFound, RunNotFound, StrategyInvalid
from edgetrain.federated.strategies import state_names
from edgetrain.ids import ID_PATTERN
from edgetrain.server.rounds.private_round import read_secret
from edgetrain.server.rounds.verification.findings import Findings, RoundVerdict, RunVerdict
from edgetrain.server.rounds.verification.recomputation import Pointer, Recomputation, RecomputedRound, RoundInput
from edgetrain.server.rounds.verification.records import ChainLink, RecordChecker, RoundRecords
from edgetrain.server.state.strategy_code import read_strategy_code
from edgetrain.storage.base import ObjectStore

Progress = Callable[[int, int], None]


def verify_run(
    runs: ObjectStore,
    models: ObjectStore,
    run_id: str,
    progress: Progress | None = None,
    seeds: ObjectStore | None = None,
    check_code: Callable[[bytes], None] = lambda _: None,
) -> RunVerdict:
    """Recompute every closed round of a run, and check each record.

    It needs memory for a few chunks of the model, and disk space for two models with their states and one round's sums.

    Args:
        runs: the bucket with the run's records, updates and models.
        models: the bucket with the task's description, and with a user's own strategy.
        run_id: the run to verify.
        progress: receives the number of finished rounds and of all rounds.
        seeds: the store of a private run's secret, for callers with access. Without it, a round's sums are recomputed,
            but not its noise.
        check_code: receives the source of a user's own strategy before that is executed, and may raise.

    Raises:
        RunNotFound: there are no objects of such a run.
    """
    if re.match(ID_PATTERN, run_id) is None or next(iter(runs.keys(keys.run_prefix(run_id))), None) is None:
        raise RunNotFound(f"there is no run {run_id!r}: `edgetrain runs list` lists all runs")
    findings = Findings()
    records = RecordChecker(runs, findings)
    run, sha256 = records.read(keys.run_record(run_id), RunRecord)
    verdicts: tuple[RoundVerdict, ...] = ()
    if run is not None:
        spec, _ = RecordChecker(models, findings).read(
            keys.program_file(run.task, run.program_id, keys.SPEC_FILE), TaskSpec
        )
        code = _read_checked_strategy_code(models, run, findings)
        if code:
            check_code(code)
        if spec is not None and code is not None:
            link = ChainLink(keys.run_record(run_id), 0, sha256)
            verification = _Verification(
                runs,
                run,
                records,
                Recomputation(runs, run, spec, code, findings),
                findings,
                seeds,
            )
            verdicts = verification.rounds(
                link, _find_last_round(runs, run_id), progress or (lambda _done, _total: None)
            )
    return RunVerdict(run_id=run_id, rounds=verdicts, findings=tuple(findings.found))


def _read_checked_strategy_code(models: ObjectStore, run: RunRecord, findings: Findings) -> bytes | None:
    """Return the source of a user's own strategy, which is empty for a built-in one.

    If it is missing or altered, add a finding and return None.
    """
    key = keys.strategy_file(run.input.strategy.code or "")
    try:
        return read_strategy_code(models, run.input.strategy)
    except StrategyInvalid:
        findings.add("missing", key, f"{key} is missing")
    except DataInvalid as error:
        findings.add("altered", key, str(error))
    return None


class _Verification:
    """Verifies the rounds in order, and keeps the input of the next one."""

    def __init__(
        self,
        store: ObjectStore,
        run: RunRecord,
        records: RecordChecker,
        recomputation: Recomputation,
        findings: Findings,
        seeds: ObjectStore | None,
    ) -> None:
        self._store = store
        self._run = run
        self._findings = findings
        self._seeds = seeds
        #: The private rounds whose sums are right, and whose noise could not be checked without the secret.
        self._summed: set[int] = set()
        #: By round, why updates were deleted on purpose.
        self._deleted: dict[int, str | None] = {}
        #: By round, why its model and state were deleted on purpose.
        self._lost_models: dict[int, set[str]] = {}
        self._records = records
        self._recomputation = recomputation
        #: The previous round's recomputed result and its record, as far as they exist.
        self._made: RecomputedRound | None = None
        self._last: ClosedRound | None = None

    def rounds(self, link: ChainLink, last: int, progress: Progress) -> tuple[RoundVerdict, ...]:
        """Return the verdicts of rounds 1 to `last`. The first round's records refer to `link`."""
        verdicts = []
        try:
            for number in range(1, last + 1):
                with self._findings.of_round(number):
                    records = self._records.of_round(self._run, number, link, is_last=number == last)
                    verdicts.append(self._verify_round(number, records))
                link = records.link
                self._last = records.closed
                progress(number, last)
        finally:
            self._keep_for_next_round(None)
        return tuple(verdicts)

    def _verify_round(self, number: int, records: RoundRecords) -> RoundVerdict:
        """Verify one round, and return its verdict."""
        closed = records.closed
        return RoundVerdict(
            round=number,
            updates=0 if closed is None else len(closed.updates),
            recomputed=self._recompute_and_compare(number, records),  # first, because it fills `_summed` and `_deleted`
            chained=closed is not None,
            closed_sha256=records.link.sha256,
            is_summed=number in self._summed,
            deleted=self._deleted.get(number),
        )

    def _recompute_and_compare(self, number: int, records: RoundRecords) -> bool:
        """Recompute the round, and return True if it equals what is stored.

        The result is kept as the next round's input.
        """
        # The statistics of batch normalisation with which the model was measured cannot be recomputed here. Opening
        # them checks their SHA-256, and adds a finding if it differs.
        if records.statistics is not None:
            self._recomputation.open_checked(records.statistics)
        records_agree = self._records.check(self._run, records, self._get_expected_base(number))
        closed = records.closed
        cohort = records.cohort
        sealed = records.sealed
        if closed is None or cohort is None or sealed is None:
            self._keep_for_next_round(None)
            return False
        deletions = self._records.read_deletions(self._run, number)
        intact, causes = self._recomputation.check_updates(sealed, closed, deletions)
        self._lost_models[number] = {deletion.cause for deletion in deletions if deletion.part == "model"}
        causes |= self._lost_models[number] | self._lost_models.get(number - 1, set())
        self._deleted[number] = " and ".join(sorted(causes)) or None
        intact = intact and not causes
        start = self._open_round_input(number, cohort)
        # With secure aggregation, `masks` points to the sum of the clients' masks, without which the updates cannot be
        # summed.
        if closed.masks is not None and self._recomputation.open_checked(closed.masks) is None:
            intact = False
        recomputed = None
        secret = self._read_noise_secret(cohort)
        # None means that the noise's secret is needed but unavailable, so only the sums can be checked. Empty bytes
        # mean that the round needs no secret.
        if records_agree and intact and secret is None:
            if self._recomputation.recompute_sums(closed, cohort, sealed):
                self._summed.add(number)
        elif records_agree and intact and start is not None:
            recomputed = self._recomputation.recompute_round(cohort, sealed, start, closed.masks, secret or b"")
        if recomputed is None:
            # The bytes can still be compared with the record, though not with the updates.
            pointers: tuple[Pointer, ...] = (closed.next, *closed.state)
            for pointer in pointers:
                if not self._lost_models[number] or self._store.find(pointer.key) is not None:
                    self._recomputation.open_checked(pointer)
            self._keep_for_next_round(None)
            return False
        # `is_same` means that nothing differs. `is_recorded` means that the recomputed model and state equal the stored
        # ones, or at least their recorded checksums, so that the next round has started from them.
        is_same, is_recorded = self._recomputation.compare(recomputed, closed, cohort, sealed)
        is_same = self._recomputation.compare_privacy(recomputed, closed, cohort, secret or b"") and is_same
        # If the result is kept and dropped at once, that deletes its temporary files.
        self._keep_for_next_round(recomputed)
        if not is_recorded:  # the next round started from something else, so it is verified independently
            self._keep_for_next_round(None)
        return is_same

    def _read_noise_secret(self, cohort: Cohort) -> bytes | None:
        """Return the secret of the round's noise.

        It is empty if the round has no noise or another party added it, and None if it cannot be read.
        """
        if cohort.seeded_privacy is None:
            return b""
        if self._seeds is None:
            return None
        key = keys.noise_seed(self._run.run_id)
        try:
            return read_secret(self._seeds, self._run.run_id, cohort.seeded_privacy)
        except ObjectNotFound:
            self._findings.add("missing", key, f"{key} is missing")
        except DataInvalid as error:
            self._findings.add("altered", key, str(error))
        return None

    def _get_expected_base(self, number: int) -> ModelPointer | None:
        """Return the model from which round `number` must start, if the previous record exists."""
        if number == 1:
            return ModelPointer(key=keys.global_model(self._run.run_id, 0), sha256=self._run.initial_sha256)
        if self._made is not None:
            return ModelPointer(key=keys.global_model(self._run.run_id, number - 1), sha256=self._made.model.sha256())
        return None if self._last is None else self._last.next

    def _open_round_input(self, number: int, cohort: Cohort) -> RoundInput | None:
        """Return the model and state from which the round starts, or None if no intact ones exist.

        They are the previous round's recomputed ones, or else the stored ones if they match their record.
        """
        if self._made is not None:
            return self._made.as_next_input()
        # After the first round, such an error was already found in the round that made the object.
        model = self._recomputation.open_checked(cohort.base, report=number == 1)
        names = state_names(self._recomputation.strategy())
        if model is None:
            return None
        if number == 1 or not names:
            return RoundInput(model, None)
        arrays = {}
        for pointer in () if self._last is None else self._last.state:
            source = self._recomputation.open_checked(pointer, report=False)
            if source is not None:
                arrays[pointer.name] = source
        return RoundInput(model, arrays) if arrays.keys() == set(names) else None

    def _keep_for_next_round(self, made: RecomputedRound | None) -> None:
        """Keep `made` as the next round's input, and delete the temporary files of the previous one."""
        if self._made is not None:
            self._made.close()
        self._made = made


def _find_last_round(store: ObjectStore, run_id: str) -> int:
    """Return the last closed round, by any of its objects, so that one missing record does not hide the others.

    A round with a model but without a record and an evaluation is just being closed.
    """
    # The name of each global model's file begins with its round's number.
    numbers = [0]
    for key in store.keys(keys.globals_prefix(run_id)):
        with suppress(ValueError):  # an object that Edgetrain did not write
            numbers.append(int(key.removeprefix(keys.globals_prefix(run_id)).partition(".")[0]))

    def is_closed(number: int) -> bool:
        named = (keys.closed_round(run_id, number), keys.evaluated_round(run_id, number))
        return any(store.find(key) is not None for key in named)

    last = max(numbers)
    if last and not is_closed(last):
        last -= 1
    # Later rounds may have lost their models but kept their records, so the search continues upwards.
    return next(number for number in count(last) if not is_closed(number + 1))

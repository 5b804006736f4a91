"""Run a federated or central training with faults, and judge the result."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from edgetrain.storage.executions import Execution
from tests.helpers.faults.cloud import FaultyCloud
from tests.helpers.faults.faults import Fault, Kind
from tests.helpers.faults.injector import Armed
from tests.helpers.faults.playing import Left, Playing, require

SAME, FAILED, REFUSED, REJECTED, BROKEN = HOWS = (
    "same bytes",
    "failed with a typed error; started again, same bytes",
    "clients refused with their reasons",
    "version rejected with its reason, the live one stays; started again, same bytes",
    "anything else",
)


@dataclass(frozen=True)
class Case:
    """Faults for one run or training, and its row in the table. `before` has faults that create the necessary state.

    `changes` modify the input. `fails`: the first execution must fail, or its model be rejected.
    `loses` is the maximum number of rejected clients in a round. `waits`: the case is slow.
    `kind` selects one of several variants of a run or training.
    """

    group: str
    row: str
    faults: tuple[Fault, ...]
    before: tuple[Fault, ...] = ()
    changes: Mapping[str, Any] = field(default_factory=dict)
    fails: bool = False
    loses: int = 0
    waits: bool = False
    kind: str = ""


class Verdict(NamedTuple):
    """The result of a case: one of `HOWS`, with details."""

    case: Case
    how: str
    explanation: str = ""


class Player[Left]:
    """Runs cases in one cloud, at most `at_once` concurrently."""

    def __init__(self, cloud: FaultyCloud, playing: Playing[Left], at_once: int) -> None:
        self._cloud = cloud
        self._playing = playing
        self.at_once = at_once

    def undisturbed(self, play_id: str, **changes: Any) -> tuple[Left, Armed]:
        """Run without faults, and return the result and the observed operations."""
        armed, ended = self._look(play_id, (), changes)
        assert ended.status == "SUCCEEDED", ended
        return self._playing.left_of(play_id), armed

    def failing(self, play_id: str, fault: Fault, **changes: Any) -> Armed:
        """Run with a fault that makes the run fail, and return the observed operations."""
        armed, ended = self._look(play_id, [fault], changes)
        assert ended.status == "FAILED", ended
        return armed

    def play(self, play_id: str, case: Case, expected: Left) -> Verdict:
        """Run a case, and compare the result with `expected`."""
        try:
            with self._playing.place(case.changes) as changes:
                how, result = self._play(play_id, case, changes, expected)
        except Exception as error:  # an unexpected exception also counts as broken
            how = BROKEN
            result = f"{type(error).__name__}: {error}"
        return Verdict(case, how, result)

    def _look(self, play_id: str, faults: Sequence[Fault], changes: Mapping[str, Any]) -> tuple[Armed, Execution]:
        armed = self._cloud.injector.arm(play_id, faults, lambda: None)
        with self._playing.place(changes) as placed:
            return armed, self._playing.wait(self._playing.start(play_id, play_id, placed))

    def _play(self, play_id: str, case: Case, changes: Mapping[str, Any], expected: Left) -> tuple[str, str]:
        playing = self._playing
        armed = self._cloud.injector.arm(play_id, (*case.before, *case.faults), lambda: playing.stop(play_id))
        ended = playing.wait(playing.start(play_id, play_id, changes))
        how = SAME
        result = ""
        self._cloud.injector.disarm(play_id)
        late = [fault for fault in case.faults if fault.kind is Kind.AGAIN_AT_END]
        missing = [fault for fault in case.faults if fault not in late and not armed.happened[fault]]
        missing = [fault for fault in missing if not _was_spared(fault, armed)]
        require(not missing, f"did not happen: {missing}")
        if ended.status == "FAILED":
            how = FAILED
            result = playing.visible_failure(play_id, ended)
        elif ended.status == "SUCCEEDED" and (why := playing.rejection(play_id, expected)):
            how = REJECTED
            result = why
        require(not case.fails or how != SAME or ended.status == "ABORTED", f"it did not fail: {ended}")
        now = play_id
        if how != SAME or ended.status == "ABORTED":
            now, arn = playing.start_again(play_id, changes)
            ended = playing.wait(arn)
        require(ended.status == "SUCCEEDED", f"{ended.status}: {ended.error}: {ended.cause}")
        for fault in late:
            self._repeat_at_end(now, armed, fault)
        playing.check_records(now)
        made = playing.left_of(now)
        if case.loses and (lost := playing.losses(now, case.loses, made, expected)):
            return REFUSED, lost
        require(made == expected, f"other bytes: {made}, expected {expected}")
        return how, result

    def _repeat_at_end(self, play_id: str, armed: Armed, fault: Fault) -> None:
        before = self._playing.everything(play_id)
        self._cloud.executor.once_more(*armed.events[fault.where])
        after = self._playing.everything(play_id)
        require(before == after, f"the late invocation changed {before} to {after}")


def _was_spared(fault: Fault, armed: Armed) -> bool:
    """Return whether the fault is for a client's last read,
    in a warm process that had the global model and so read one object less.
    """
    if fault.where.state != "TrainClient" or fault.to is None or not fault.to.reads_object:
        return False
    return armed.requests[fault.where].count(fault.to) == fault.at - 1

"""Generate all fault cases from the operations of undisturbed runs.

Faults that do not hide each other are combined in one run, one for each function.
"""

import random
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import zip_longest

from tests.helpers.faults.faults import ALWAYS, CLIENT_ATTEMPTS, Fault, Kind, Operation, Where
from tests.helpers.faults.players import Case
from tests.helpers.faults.runs import CLIENTS

Seen = Mapping[Where, Sequence[Operation]]
#: Requests with their index among those of the same operation in their invocation.
Numbered = Mapping[Where, Sequence[tuple[int, Operation]]]

KILLED, AWAY, REPEATED, STOPPED, S3, DYNAMODB, STS, HANDED, LASTING, FAILING, LOSING = GROUPS = (
    "functions killed",
    "Lambda away",
    "events repeated",
    "executions stopped",
    "requests to S3",
    "requests to DynamoDB",
    "requests to STS",
    "runs handed over",
    "faults that last",
    "runs that fail",
    "clients lost",
)
#: Applies to central trainings only (`training_cases`).
SAGEMAKER = "requests to SageMaker"
OF_INVOCATIONS = {
    KILLED: (Kind.KILLED_AT_START, Kind.KILLED_BEFORE_ANSWER),
    AWAY: (Kind.AWAY, Kind.NO_CAPACITY, Kind.ANSWER_LOST_BY_LAMBDA),
    REPEATED: (Kind.TWICE, Kind.AGAIN_LATER, Kind.AGAIN_AT_END),
    STOPPED: (Kind.STOPPED,),
}
#: Faults for any request to a service.
OF_SERVICES = {
    S3: ("s3", (Kind.ERROR_500, Kind.UNAVAILABLE, Kind.SLOW, Kind.RESET)),
    DYNAMODB: ("dynamodb", (Kind.ERROR_500, Kind.UNAVAILABLE, Kind.THROTTLED, Kind.RATE, Kind.SLOW, Kind.RESET)),
    STS: ("sts", (Kind.ERROR_500, Kind.UNAVAILABLE, Kind.RATE, Kind.SLOW, Kind.RESET)),
    SAGEMAKER: ("sagemaker", (Kind.ERROR_500, Kind.UNAVAILABLE, Kind.RATE, Kind.SLOW, Kind.RESET)),
}
#: Makes a run fail, so that FailRun is executed: SealRound can never write.
UNSEALED = Where("SealRound", 1)
FAIL_RUN = Where("FailRun")
#: The run continues in a new execution after its first round, which calls StartRun again.
HANDING_OVER = {"rounds_per_execution": 1}
CONTINUED = Where("StartRun", item=1)
#: No state follows that would repeat the invocation, and the run ends in the same way without its report.
LAST = ("WriteReport", "WriteTrainingReport")


def all_cases(seen: Seen, seen_handed: Seen, seen_failing: Seen) -> list[Case]:
    """Return all cases, derived from an undisturbed run, one with a hand-over, and one that fails."""
    return [
        *everywhere(seen),
        *_handed(seen_handed),
        *lasting(seen),
        *_failing(seen_failing),
        *_losing(seen),
    ]


def sample(cases: Sequence[Case], seed: int, groups: Sequence[str] = GROUPS, rows_of_each: int = 2) -> list[Case]:
    """Return faults from two rows of every group, without slow ones. The choice depends on the seed only."""
    chance = random.Random(seed)
    chosen = []
    for group in groups:
        rows: dict[str, list[Case]] = {}
        for case in cases:
            if case.group == group and not case.waits:
                rows.setdefault(case.row, []).append(case)
        chosen += [chance.choice(rows[row]) for row in chance.sample(sorted(rows), min(rows_of_each, len(rows)))]
    return [replace(case, faults=(chance.choice(case.faults),)) for case in chosen]


def lasting_conflict(where: Where) -> Fault:
    """Return a fault in which every write of the invocation conflicts, in every attempt."""
    return Fault(Kind.CONFLICT, where, times=ALWAYS, every_invocation=True)


def least(runs: Sequence[Seen]) -> Seen:
    """Return the requests that each invocation makes in all of these runs. A new process makes more than a warm one.

    A process that obtained an STS session in the first round reuses it later,
    and it is random whether the same process is reused.
    """
    return {
        where: [
            request
            for request in min((run[where] for run in runs), key=len)
            if request.service != "sts" or where.round <= 1
        ]
        for where in runs[0]
    }


def everywhere(seen: Seen) -> Iterator[Case]:
    """Generate faults that a retry fixes."""
    yield from _invocations(seen)
    numbered = {where: _numbered(operations) for where, operations in seen.items()}
    yield from _requests(numbered, KILLED, Kind.KILLED_BEFORE, lambda _: True)
    yield from _requests(numbered, KILLED, Kind.KILLED_AFTER, lambda request: request.writes)
    for group, (service, kinds) in OF_SERVICES.items():
        ours = {
            where: [operation for operation in operations if operation[1].service == service]
            for where, operations in numbered.items()
        }
        for kind in kinds:
            yield from _requests(ours, group, kind, lambda _: True)
        yield from _requests(ours, group, Kind.CUT_SHORT, lambda request: request.reads_object)
        yield from _requests(ours, group, Kind.LOST_ANSWER, lambda request: request.writes)
        yield from _requests(ours, group, Kind.CONFLICT, lambda request: request.is_conditional)
        for kind in (Kind.ERROR_500, Kind.RESET):
            yield from _exhausting(ours, group, kind)


def _numbered(operations: Sequence[Operation]) -> list[tuple[int, Operation]]:
    return [(operations[: place + 1].count(operation), operation) for place, operation in enumerate(operations)]


def _invocations(seen: Seen) -> Iterator[Case]:
    for group, kinds in OF_INVOCATIONS.items():
        for kind in kinds:
            for state in dict.fromkeys(where.state for where in seen):
                faults = tuple(Fault(kind, where) for where in seen if where.state == state)
                if kind is Kind.STOPPED:  # each one ends the execution
                    yield from (Case(group, kind.value, (fault,)) for fault in faults)
                elif not (kind is Kind.AGAIN_LATER and state in LAST):
                    yield Case(group, kind.value, faults)


def _requests(requests: Numbered, group: str, kind: Kind, meant: Callable[[Operation], bool]) -> Iterator[Case]:
    """Generate cases for the first such request of each function, then for the second one, and so on."""
    faults = [
        [Fault(kind, where, number, operation) for number, operation in operations if meant(operation)]
        for where, operations in requests.items()
    ]
    for together in zip_longest(*faults):
        yield Case(group, kind.value, tuple(fault for fault in together if fault is not None))


def _exhausting(requests: Numbered, group: str, kind: Kind) -> Iterator[Case]:
    """Generate enough consecutive failures that the function's client gives up,
    once for each kind of request of a state.
    """
    row = f"{kind.value}, {CLIENT_ATTEMPTS} times on end"
    tried = set()
    for where, operations in requests.items():
        for number, operation in operations:
            if (where.state, operation) not in tried:
                tried.add((where.state, operation))
                yield Case(group, row, (Fault(kind, where, number, operation, CLIENT_ATTEMPTS),), waits=True)


def lasting(seen: Seen) -> Iterator[Case]:
    """Generate faults that no retry fixes: the run fails with a reason."""
    for where, operations in seen.items():
        faults = [Fault(Kind.KILLED_AT_START, where, every_invocation=True)]
        if any(operation.is_conditional for operation in operations):
            faults.append(lasting_conflict(where))
        fails = where.state not in LAST
        for fault in faults:
            yield Case(LASTING, _row_of_lasting(fault), (fault,), fails=fails)
        away = Fault(Kind.AWAY, where, every_invocation=True)
        yield Case(LASTING, _row_of_lasting(away), (away,), fails=fails, waits=True)


def _handed(seen: Seen) -> Iterator[Case]:
    """Generate faults in the new execution of a hand-over, and in the one that waits for it."""
    after = {where: operations for where, operations in seen.items() if where == CONTINUED or where.round > 1}
    for case in (*_invocations(after), *lasting(after)):
        yield replace(case, group=HANDED, changes=HANDING_OVER)


def _failing(seen_failing: Seen) -> Iterator[Case]:
    """Generate runs that fail anyway, with faults in FailRun."""
    unsealed = lasting_conflict(UNSEALED)
    for case in (*everywhere(seen_failing), *lasting(seen_failing)):
        yield replace(case, group=FAILING, row=f"to `FailRun`: {case.group}", before=(unsealed,), fails=True)


def _losing(seen: Seen) -> Iterator[Case]:
    """Generate runs that continue without some of their clients, which cannot be trained."""
    for where in seen:
        if where.state == "TrainClient":
            killed = Fault(Kind.KILLED_AT_START, where, every_invocation=True)
            for fault in (killed, lasting_conflict(where)):
                yield Case(LOSING, _row_of_lasting(fault), (fault,), changes={"min_clients": 1}, loses=CLIENTS - 1)


def _row_of_lasting(fault: Fault) -> str:
    fields = {Kind.AWAY: "Lambda away", Kind.CONFLICT: "each write a conflict"}.get(fault.kind, fault.kind.value)
    return f"{fields}, every time"

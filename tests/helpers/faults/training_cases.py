"""Fault cases for central trainings: those of runs, and those of SageMaker."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import groupby

from tests.helpers.faults.cases import (
    AWAY,
    DYNAMODB,
    FAILING,
    KILLED,
    LASTING,
    REPEATED,
    S3,
    SAGEMAKER,
    STOPPED,
    Seen,
    everywhere,
    lasting,
)
from tests.helpers.faults.faults import TRAIN_MODEL, Fault, Kind, Where
from tests.helpers.faults.players import Case

JOBS = "jobs and endpoints"
REJECTING = "models that are rejected"
GROUPS = (KILLED, AWAY, REPEATED, STOPPED, S3, DYNAMODB, SAGEMAKER, JOBS, LASTING, FAILING, REJECTING)
#: Variants: a task on the shared endpoint, one with its own, a model that is too bad, a failing job.
PLAIN = ""
SERVED = "served"
WORSE = "worse"
#: Functions that call the task's endpoint.
PROMOTING = ("PromoteModel",)
#: A learning rate too low to learn anything.
TOO_BAD = {"learning_rate": 1e-6}
#: Without a spot instance, a killed job fails.
NO_SPOT = {"spot": False}
JOB_LOST = Fault(Kind.JOB_KILLED_AT_START, TRAIN_MODEL)
#: Faults that end when a function's client retries.
MENDED = frozenset(
    {
        *(Kind.ERROR_500, Kind.UNAVAILABLE, Kind.THROTTLED, Kind.RATE, Kind.SLOW),
        *(Kind.RESET, Kind.LOST_ANSWER),
    }
)
REJECT_MODEL = Where("RejectModel")
FAIL_TRAINING = Where("FailTraining")


def training_cases(seen: Seen, seen_served: Seen, seen_worse: Seen, seen_failing: Seen) -> list[Case]:
    """Return all cases, derived from undisturbed trainings of each variant, and from one whose job fails."""
    promoting = {where: operations for where, operations in seen_served.items() if where.state in PROMOTING}
    rejecting = {REJECT_MODEL: seen_worse[REJECT_MODEL]}
    failing = {FAIL_TRAINING: seen_failing[FAIL_TRAINING]}
    return [
        *_together([*everywhere(seen), *lasting(seen)]),
        *(replace(case, kind=SERVED) for case in _together([*everywhere(promoting), *lasting(promoting)])),
        *_of_sagemaker(),
        *(
            replace(place, kind=WORSE, changes=TOO_BAD, group=REJECTING, row=f"to `RejectModel`: {place.group}")
            for place in _of_the_last(rejecting)
        ),
        *(
            replace(
                place,
                changes=NO_SPOT,
                group=FAILING,
                row=f"to `FailTraining`: {place.group}",
                before=(JOB_LOST,),
                fails=True,
            )
            for place in _of_the_last(failing)
        ),
    ]


def _of_the_last(seen: Seen) -> Iterator[Case]:
    """Generate faults in functions that only record the end of a training.

    Their clients' retries are tested elsewhere.
    """
    for case in _together([*everywhere(seen), *lasting(seen)]):
        if not any(fault.kind in MENDED - {Kind.LOST_ANSWER} for fault in case.faults):
            yield case


def _together(cases: Iterable[Case]) -> Iterator[Case]:
    """Combine faults that do not hide each other: those in different functions,
    and those that a client's retry fixes.
    """
    for _, found in groupby(cases, lambda case: (case.group, case.row)):
        alike = list(found)
        if alike[0].fails or alike[0].group == STOPPED:
            yield from alike
        elif all(fault.kind in MENDED and fault.times == 1 for case in alike for fault in case.faults):
            yield replace(alike[0], faults=tuple(_once_each(fault) for case in alike for fault in case.faults))
        else:
            yield from _side_by_side(alike)


def _once_each(fault: Fault) -> Fault:
    """Adjust the index of a fault, if every request fails once: before the k-th request,
    k - 1 others failed and succeeded.
    """
    return fault if fault.kind is Kind.SLOW else replace(fault, at=2 * fault.at - 1)


def _side_by_side(cases: Iterable[Case]) -> Iterator[Case]:
    """Distribute faults over as few trainings as possible, with at most one for each function."""
    left = [(case, fault) for case in cases for fault in case.faults]
    while left:
        first = {fault.where: (case, fault) for case, fault in reversed(left)}
        faults = tuple(fault for _, fault in reversed(first.values()))
        yield replace(left[0][0], faults=faults)
        left = [entry for entry in left if entry[1] not in faults]


def _of_sagemaker() -> Iterator[Case]:
    """Generate faults of jobs."""
    yield Case(JOBS, JOB_LOST.kind.value, (JOB_LOST,))
    yield Case(JOBS, Kind.JOB_KILLED.value, (Fault(Kind.JOB_KILLED, TRAIN_MODEL),), waits=True)
    yield Case(JOBS, f"{JOB_LOST.kind.value}, not on a spot instance", (JOB_LOST,), changes=NO_SPOT, fails=True)
    for kind in (Kind.RATE, Kind.UNAVAILABLE, Kind.NO_INSTANCE_FREE, Kind.NO_INSTANCE_ALLOWED):
        fails = kind is Kind.NO_INSTANCE_ALLOWED
        yield Case(JOBS, f"SageMaker starts no job: {kind.value}", (Fault(kind, TRAIN_MODEL),), fails=fails)
    yield Case(JOBS, Kind.STOPPED.value, (Fault(Kind.STOPPED, TRAIN_MODEL),))

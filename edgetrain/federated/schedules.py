"""Learning rates over the rounds of a run, as functions of only the round's number.

With r = 1..R the round and R the run's `rounds`, a rate is multiplied by the following factor.
Rounds that were added to the run later use R + 1 instead of r.

    constant       1
    cosine         F + (1 - F) (1 + cos(pi (r - 1) / R)) / 2     falls from 1 towards F (`final`),
                                                                 which it would reach in round R + 1
    exponential    G^(r - 1)                                     G is `gamma`
    step           G^floor((r - 1) / E)                          E is `every`, in rounds

With `warm_up` W, each is also multiplied by min(1, r / W).

Cosine: Loshchilov and Hutter, "SGDR: Stochastic Gradient Descent with Warm Restarts" (ICLR 2017), equation 5,
without restarts.

A cosine may differ in its last bit between two machines.
Therefore SelectClients computes a round's rates once and writes them into the cohort, where all other steps read them.

Here a *cohort* is the record that SelectClients writes for a round, and `run` is the run's record. A cohort has a rate
only if that rate has a schedule. Otherwise `get_client_rate` and `get_server_rate` return the run's constant one.
"""

from math import cos, pi

from edgetrain.contracts import Cohort, RunRecord, Schedule


def compute_rate_factor(schedule: Schedule | None, round_number: int, rounds: int) -> float:
    """Return the factor on a learning rate in round `round_number` of `rounds`, which is 1 without a schedule."""
    if schedule is None:
        return 1.0
    return min(1.0, round_number / (schedule.warm_up or 1)) * _compute_decay(schedule, round_number, rounds)


def _compute_decay(schedule: Schedule, round_number: int, rounds: int) -> float:
    """Return the schedule's factor in a round without the warm-up, by the equations at the top of this module."""
    # This is r - 1. It stops at R, so that rounds which were added later all have the same factor.
    done = min(round_number - 1, rounds)
    final = schedule.final or 0.0
    gamma = schedule.gamma or 1.0
    # With these defaults, the last line also covers the constant and the exponential schedule.
    every = schedule.every or 1
    if schedule.name == "cosine":
        return final + (1 - final) * (1 + cos(pi * done / rounds)) / 2
    return float(gamma ** (done // every))


def compute_scheduled_rate(rate: float, schedule: Schedule | None, round_number: int, rounds: int) -> float | None:
    """Return the learning rate `rate` as scheduled for round `round_number` of `rounds`; None without a schedule."""
    return None if schedule is None else rate * compute_rate_factor(schedule, round_number, rounds)


def get_client_rate(run: RunRecord, cohort: Cohort) -> float:
    """Return the clients' learning rate in the cohort's round."""
    return run.client.learning_rate if cohort.client_learning_rate is None else cohort.client_learning_rate


def get_server_rate(run: RunRecord, cohort: Cohort) -> float:
    """Return the server's learning rate in the cohort's round."""
    rate = cohort.server_learning_rate
    return run.input.strategy.server_learning_rate if rate is None else rate

"""Estimate the cost of a run on AWS by list prices: each line with its calculation, from the run's records only.

Reports, plans and the API all call `lines_of`, with recorded or with planned rounds. Requests are not recorded, so they
are computed from the numbers of rounds, clients and tiles. Each `CostLine` spells that calculation out for the reader,
and its text is also the key to the constants in the formula next to it.

It is an upper estimate. A function is assumed to run for the whole time between two records, with the memory that was
deployed; for training functions the time comes from the clients' own reports. Not included: cold starts, failed
attempts, clients that were refused while they trained, logs and traces, and the free tier.

A *batch* is the clients that one invocation of TrainClient trains, and a *tile* is the updates that one invocation of
AggregateTile adds into a *partial sum*.
"""

import itertools
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from math import ceil
from typing import Final

from edgetrain import limits
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.contracts import RunInput
from edgetrain.federated.batches import count_batches
from edgetrain.server.history.facts import CountedRound, RunFacts
from edgetrain.server.reports import prices
from edgetrain.server.reports.prices import Price

#: Default memory of the functions (a test compares it with the deployed templates).
BIG_MB: Final = limits.LAMBDA_VCPU_MB
SMALL_MB: Final = 512
#: States that an execution enters in addition to batches and tiles (a test compares them with the state machine).
STATES_OF_A_RUN: Final = 7
STATES_OF_A_ROUND: Final = 11
#: Bytes read at once from an update or a model, and from a partial sum (as many numbers of eight bytes).
READ_BYTES: Final = 2 * limits.MIB
#: A longer time between two records means that the run was interrupted, not that a step was working.
MAX_STEP_SECONDS: Final = limits.LAMBDA_TIMEOUT_SECONDS


@dataclass(frozen=True)
class CostLine:
    """One line of an estimate: `amount` in the unit of `price`; `arithmetic` explains how it was counted."""

    what: str
    amount: float
    price: Price
    arithmetic: str

    @property
    def dollars(self) -> float:
        return self.price.of(self.amount)


@dataclass(frozen=True)
class Cost:
    """The cost of a run or a training.

    `kept_bytes` is the size of its stored objects, which cost money for as long as they are kept.
    """

    lines: tuple[CostLine, ...]
    kept_bytes: int

    @property
    def dollars(self) -> float:
        return sum(line.dollars for line in self.lines)

    @property
    def dollars_a_month(self) -> float:
        """Return the monthly price of storing the objects, before they move to a colder tier."""
        return prices.S3_GB_MONTH.of(self.kept_bytes / prices.BYTES_PER_GB)


@dataclass(frozen=True, kw_only=True)
class _Counts:
    """Totals over the rounds. `trainings` are invocations of TrainClient, and `updates` are the accepted updates.

    `clients` were asked to train. `arrays` are those in the strategy's stored state, and `tallies` are the measurements
    that devices send.
    """

    rounds: int
    clients: int
    trainings: int
    updates: int
    refused: int
    tiles: int
    arrays: int
    #: Updates with which a client has stored its state.
    states: int
    tallies: int

    @classmethod
    def of(cls, rounds: Sequence[CountedRound], run_input: RunInput) -> "_Counts":
        # In these runs each client keeps something of its own between rounds, which is stored as a further object.
        has_state = bool(run_input.local_layers) or run_input.strategy.name in ("scaffold", "ditto")
        return cls(
            rounds=len(rounds),
            clients=sum(round_.clients for round_ in rounds),
            trainings=sum(batches(run_input, round_) for round_ in rounds),
            updates=sum(round_.accepted for round_ in rounds),
            refused=sum(len(round_.refused) for round_ in rounds),
            tiles=sum(round_.tiles for round_ in rounds),
            arrays=sum(round_.state_arrays for round_ in rounds),
            states=sum(round_.clients for round_ in rounds) if has_state else 0,
            tallies=sum(round_.tallies for round_ in rounds),
        )


def cost_of(facts: RunFacts) -> Cost:
    """Estimate the cost of a run's closed rounds, with its beginning and end."""
    return Cost(
        lines_of(facts.rounds, facts.record.input, facts.model_bytes),
        kept_bytes(facts.rounds, facts.model_bytes),
    )


def dollars_of_round(round_: CountedRound, run_input: RunInput, model_bytes: int) -> float:
    """Return the cost of one round, without the run's beginning and end."""
    with_round = sum(line.dollars for line in lines_of([round_], run_input, model_bytes))
    without_round = sum(line.dollars for line in lines_of([], run_input, model_bytes))
    return with_round - without_round


def lines_of(rounds: Sequence[CountedRound], run_input: RunInput, model_bytes: int) -> tuple[CostLine, ...]:
    """Return the lines of the estimate for consecutive rounds, with a run's beginning and end.

    Args:
        rounds: The recorded or planned rounds.
        run_input: The run's input.
        model_bytes: The size of a global model, which is also that of a plain update.
    """
    counts = _Counts.of(rounds, run_input)
    return (
        *_functions(rounds),
        _requests(counts, run_input),
        _transitions(counts, run_input),
        _puts(counts, model_bytes),
        _gets(counts, model_bytes, run_input.evaluation_clients),
        *_state_table(counts, run_input),
    )


def batches(run_input: RunInput, round_: CountedRound) -> int:
    """Return the number of TrainClient invocations in a round, without retries."""
    return count_batches(run_input, round_.clients) if run_input.functions else 0


def kept_bytes(rounds: Sequence[CountedRound], model_bytes: int) -> int:
    """Return the size of updates, partial sums, models and the strategy's state.

    Records and tallies are not included.
    """
    # Sums and the strategy's arrays have eight bytes for each number, so each is twice as large as a model.
    return model_bytes + sum(
        (round_.update_bytes or 0) + model_bytes * (1 + 2 * round_.tiles + 2 * round_.state_arrays) for round_ in rounds
    )


def _functions(rounds: Sequence[CountedRound]) -> tuple[CostLine, ...]:
    """Return the lines for the running time of functions, once for each architecture and memory size.

    There can be several, because a run may be resumed after a deployment has changed them.
    """
    deployments = dict.fromkeys(map(_deployment, rounds)) or [("x86_64", FunctionMemory())]
    return tuple(line for deployment in deployments for line in _functions_on(deployment, rounds))


def _deployment(round_: CountedRound) -> tuple[str, FunctionMemory]:
    return round_.architecture, round_.memory


def _functions_on(deployment: tuple[str, FunctionMemory], all_rounds: Sequence[CountedRound]) -> tuple[CostLine, ...]:
    architecture, memory = deployment
    rounds = [round_ for round_ in all_rounds if _deployment(round_) == deployment]
    # Devices train on their own hardware, so their time is not charged.
    training = sum(round_.client_seconds - round_.device_seconds for round_ in rounds)
    summing = sum(_step(round_.sealed_at, round_.closed_at) * round_.tiles for round_ in rounds)
    evaluating = sum(_step(round_.closed_at, round_.evaluated_at) for round_ in rounds)
    pairs = (pair for pair in itertools.pairwise(all_rounds) if _deployment(pair[1]) == deployment)
    between = sum(_step(before.ended_at, after.started_at) for before, after in pairs)
    time = partial(_time, architecture)
    return (
        time("TrainClient", memory.client_mb, training, "the clients' own training time"),
        time("AggregateTile and CloseRound", BIG_MB, summing, "from the sealed list to the next model, for each tile"),
        time("EvaluateModel", memory.server_mb, evaluating, "from the next model to its metrics"),
        time("SelectClients", SMALL_MB, between, "from one round's metrics to the next one's cohort"),
    )


def _time(architecture: str, what: str, memory: int, seconds: float, meaning: str) -> CostLine:
    used = prices.gb_seconds(memory, seconds)
    arithmetic = f"{memory:,} MB / 1,024 x {seconds:,.2f} s ({meaning})"
    on = "" if architecture == "x86_64" else f" on {architecture}"
    return CostLine(f"Lambda, time of {what}{on}", used, prices.LAMBDA_GB_SECOND_ON[architecture], arithmetic)


def _step(start: float | None, end: float | None) -> float:
    """Return the seconds between two records that count as a function's work; 0 if one of them is missing."""
    return 0.0 if start is None or end is None else min(max(0.0, end - start), MAX_STEP_SECONDS)


def _requests(n: _Counts, run_input: RunInput) -> CostLine:
    # Each round invokes SelectClients, SealRound, CloseRound and EvaluateModel, and a private one also ReservePrivacy.
    a_round = 4 + (run_input.privacy is not None)
    arithmetic = f"3 of the run + {a_round} x {n.rounds:,} rounds + {n.trainings:,} of TrainClient + {n.tiles:,} tiles"
    amount = 3 + a_round * n.rounds + n.trainings + n.tiles
    return CostLine("Lambda, requests", amount, prices.LAMBDA_REQUEST, arithmetic)


def _transitions(n: _Counts, run_input: RunInput) -> CostLine:
    """Count every state that is entered. Devices add one state to a round, and so does differential privacy."""
    a_round = STATES_OF_A_ROUND + (run_input.devices > 0) + (run_input.privacy is not None)
    arithmetic = (
        f"{STATES_OF_A_RUN} of the run + {a_round} x {n.rounds:,} rounds + 2 x {n.trainings:,} batches + "
        f"{n.tiles:,} tiles"
    )
    amount = STATES_OF_A_RUN + a_round * n.rounds + 2 * n.trainings + n.tiles
    return CostLine("Step Functions, state transitions", amount, prices.STATE_TRANSITION, arithmetic)


def _puts(n: _Counts, model_bytes: int) -> CostLine:
    """Count the objects written. The records of a round are cohort, batches, sealed, closed and evaluated."""
    puts_per_model = _parts(model_bytes)
    # A sum has eight bytes for each number, and a model four.
    puts_per_sum = _parts(2 * model_bytes)
    amount = 7 + n.updates + n.rounds * (5 + puts_per_model) + n.tiles * (1 + puts_per_sum) + n.arrays * puts_per_sum
    arithmetic = (
        f"7 of the run + {n.updates:,} updates + "
        f"{n.rounds:,} rounds x (5 records + {puts_per_model} of the model) + "
        f"{n.tiles:,} tiles x (1 record + {puts_per_sum} of the sum)"
        + (f" + {n.arrays:,} arrays of the strategy x {puts_per_sum}" if n.arrays else "")
    )
    if n.states:
        arithmetic += f" + {n.states:,} clients' states x 2 (written and listed)"
    if n.tallies:
        arithmetic += f" + {n.tallies:,} devices' tallies"
    return CostLine("S3, PUT requests", amount + 2 * n.states + n.tallies, prices.S3_PUT, arithmetic)


def _parts(size: int) -> int:
    """Return the requests that write an object: one, or its parts with the beginning and end of the upload."""
    return 1 if size < limits.PART_BYTES else 2 + ceil(size / limits.PART_BYTES)


def _gets(n: _Counts, model_bytes: int, tests: int) -> CostLine:
    """Count the reads. A model is read in pieces, and `tests` is the number of clients that evaluate each round."""
    pieces = 1 + ceil(model_bytes / READ_BYTES)
    a_round = 22 + pieces + tests
    amount = (
        12
        + n.rounds * a_round
        + 3 * n.trainings
        + n.clients
        + n.updates * (1 + pieces)
        + n.tiles * (6 + pieces)
        + n.arrays * pieces
    )
    arithmetic = (
        f"12 of the run + {n.rounds:,} rounds x {a_round} + {n.trainings:,} batches x 3 + {n.clients:,} clients' "
        f"data + {n.updates:,} updates x {1 + pieces} + {n.tiles:,} tiles x {6 + pieces}"
        + (f" + {n.arrays:,} arrays x {pieces}" if n.arrays else "")
    )
    if n.states:
        arithmetic += f" + {n.states:,} clients' states"
    if n.tallies:
        arithmetic += f" + {n.tallies:,} devices' tallies"
    return CostLine("S3, GET and HEAD requests", amount + n.states + n.tallies, prices.S3_GET, arithmetic)


def _state_table(n: _Counts, run_input: RunInput) -> tuple[CostLine, ...]:
    # The counts do not say which updates came from devices, so as many as possible are assumed to.
    of_devices = min(n.updates, run_input.devices * n.rounds)
    return (
        CostLine(
            "DynamoDB, writes",
            n.updates + 3 * of_devices + 3 * n.refused + 2 * n.rounds + 4,
            prices.DYNAMODB_WRITE_UNIT,
            f"{n.updates:,} receipts + "
            + (f"{of_devices:,} of devices x 3 more (two items in a transaction) + " if of_devices else "")
            + f"{n.refused:,} refusals x 3 + {n.rounds:,} rounds x 2 + 4 of the run",
        ),
        CostLine(
            "DynamoDB, reads",
            3 * n.clients + 3 * n.refused + 2 * n.rounds + 6,
            prices.DYNAMODB_READ_UNIT,
            f"{n.clients:,} clients x 3 (receipts: while training, "
            f"and twice while sealing) + {n.refused:,} refused x 3 (why) + {n.rounds:,} rounds x 2 + 6 of the run",
        ),
    )


def bytes_out_of_clients(rounds: Sequence[CountedRound]) -> int:
    """Return the size of the updates that left the clients."""
    return sum(round_.update_bytes or 0 for round_ in rounds)

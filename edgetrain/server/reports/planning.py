"""Estimate the time, data transfer and cost of a run before it starts, for `edgetrain plan` and the console.

`runs/planning.py` and the API's route `plan_run` call `estimate`, which works in three steps:

1. It finds the seconds that a client needs for one example. Recent runs of the same program have recorded that; without
any, it trains on a few examples here.
2. It predicts the phases of a round from the recorded rounds of recent runs of any task (`forecast.py`).
3. It makes up the run's rounds with those times, and prices them as a report prices real ones (`costs.py`).

Only clients that Lambda functions train are timed. Their number in a round is `RunInput.functions`. A round's `Work`
has its invocations (`batches`), the functions that compute at once (`lanes`), and the totals of training seconds and
update bytes. A `Duration` has the seconds of its phases. *Frozen layers* are the part of a model that is not trained,
and their outputs are called *features*.
"""

import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import islice, pairwise
from math import ceil
from statistics import mean, median
from typing import Any, Final

import numpy as np

from edgetrain import keys, limits
from edgetrain.aws.architectures import Architecture
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.common.array_types import Array
from edgetrain.common.cores import usable_cores
from edgetrain.contracts import ClientSettings, FileEntry, ProgramPointer, RunInput, RunRecord, TaskSpec
from edgetrain.contracts.estimates import PlanDocument
from edgetrain.errors import UsageError
from edgetrain.federated import weights
from edgetrain.federated.batches import count_batches
from edgetrain.federated.learners.base import Step
from edgetrain.federated.protocol.formats import FORMATS
from edgetrain.federated.strategies import get_strategy, state_names
from edgetrain.models.runtime.learners import load_learner, sum_examples
from edgetrain.models.runtime.programs import load_built
from edgetrain.models.runtime.steps import examples_trained
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.server.history.facts import CountedRound, RoundFacts
from edgetrain.server.history.reading import RunRecordStores, read_last_rounds
from edgetrain.server.reports import prices
from edgetrain.server.reports.capacity import Capacity, Training, capacity_warnings
from edgetrain.server.reports.costs import MAX_STEP_SECONDS, kept_bytes, lines_of
from edgetrain.server.reports.forecast import Duration, Work, forecast
from edgetrain.server.state.current_task import file_of
from edgetrain.server.validation.features import Draft
from edgetrain.server.validation.plan import PlannedRun
from edgetrain.server.validation.unused import notes_on_unused
from edgetrain.storage.base import read_verified

#: Number of recent runs that an estimate is based on, and of rounds in each.
RUNS = 8
ROUNDS = 20
#: Number of examples for measuring the training time if the task has no finished run,
#: and the most numbers in all of them.
MEASURED_EXAMPLES: Final = 64
MEASURED_NUMBERS: Final = 2**24
#: A learner is timed on examples with at most about this many input numbers in all, and for at most this many rounds.
SUMMED_NUMBERS = 2**18
SUMMED_ROUNDS = 10
#: With DP-SGD: the number of steps that are timed, each on all of the measurement's examples.
MEASURED_STEPS: Final = 4
#: The most passes or steps, and the most seconds, of a measurement on generated examples,
#: for which a request to the API waits.
BRIEF_PASSES: Final = 4
BRIEF_SECONDS: Final = 15
#: A measurement takes only as many examples as pass heavy frozen layers in this time.
FROZEN_SECONDS: Final = 4
#: The label of an object in a generated image: its class, the four numbers of its box, and 0 for "not a crowd".
A_BOX: Final = (0, 0.25, 0.25, 0.75, 0.75, 0)
#: The least time that a function is assumed to need for a client's requests to STS, S3 and DynamoDB.
CLIENT_REQUESTS_SECONDS: Final = 0.1
#: Work and duration of a round in an embedded cloud on two processors, used if there is no finished run.
UNRECORDED: Final = (
    Work(batches=10, lanes=2, client_seconds=1.0, update_bytes=1_500_000),
    Duration(training=1.7, closing=0.7, evaluating=0.15, between=0.1),
)
#: What AWS is assumed to add to each phase of such a round. Nothing was measured there: a Distributed Map of 100 empty
#: items is reported to take 7 seconds, and each other function that the state machine calls is given half a second.
UNRECORDED_ON_AWS: Final = Duration(training=7.5, closing=1.0, evaluating=0.5, between=0.5)


@dataclass(frozen=True, kw_only=True)
class Platform:
    """Where a run would take place.

    Attributes:
        architecture: The processor architecture of the functions.
        memory: The memory of the functions, if it is known.
        is_local: Whether it is an embedded cloud on this machine.
        reads_examples: Whether the planner may read the test set. If not, it measures on generated examples.
        concurrency_quota: Reads the account's quota of concurrent executions.
    """

    architecture: Architecture
    memory: FunctionMemory | None
    is_local: bool
    reads_examples: bool
    concurrency_quota: Callable[[], int | None]

    def capacity(self) -> Capacity:
        """Return the current limits on functions that compute in parallel. On AWS, each has its own processor."""
        return Capacity(quota=self.concurrency_quota(), processors=usable_cores() if self.is_local else None)

    def processor_share(self, memory: FunctionMemory | None) -> float:
        """Return the share of one processor with which a client trains.

        On AWS, a function's share of a processor grows with its memory. A share above 1 counts as 1.
        """
        return 1.0 if self.is_local or memory is None else min(1.0, memory.client_mb / limits.LAMBDA_VCPU_MB)


@dataclass(frozen=True)
class _Recorded:
    """An earlier run with its last finished rounds, on which an estimate is based."""

    run: RunRecord
    rounds: Sequence[RoundFacts]

    def seconds_of_an_example(self, platform: Platform) -> float | None:
        """Return the clients' mean seconds for one example in one pass on a whole processor; None if unreported."""
        known = [round_ for round_ in self.rounds if round_.accepted and round_.client_seconds]
        trained = sum(_trained(round_.examples / round_.accepted, round_.accepted, self.run.client) for round_ in known)
        seconds = sum(round_.client_seconds * platform.processor_share(round_.memory) for round_ in known)
        return seconds / trained if trained else None

    def work(self, round_: RoundFacts, capacity: Capacity) -> Work:
        """Return the work that one of the recorded rounds had. Its lanes are those that `capacity` allows now."""
        return _work(self.run.input, round_.clients, capacity, round_.client_seconds, round_.update_bytes or 0)


@dataclass(frozen=True, kw_only=True)
class _Timing:
    """Predicts a round from `recorded` ones. `client_seconds` and `update_bytes` are those of an average client."""

    recorded: Sequence[tuple[Work, Duration]]
    is_local: bool
    client_seconds: float
    update_bytes: int

    def work(self, run: RunInput, capacity: Capacity) -> Work:
        """Return the expected work of a round with these settings."""
        # `functions` is the number of clients in a round that Lambda functions train, not a number of functions.
        clients = run.functions
        return _work(run, clients, capacity, clients * self.client_seconds, _planned_clients(run) * self.update_bytes)

    def duration(self, run: RunInput, capacity: Capacity) -> Duration:
        """Return the duration of a round.

        Its training takes at least as long as the clients of its busiest function.
        """
        work = self.work(run, capacity)
        expected = forecast(self.recorded or [UNRECORDED], work)
        if not self.recorded and not self.is_local:
            expected = Duration(
                **{phase: seconds + getattr(UNRECORDED_ON_AWS, phase) for phase, seconds in vars(expected).items()}
            )
        return replace(
            expected, training=max(expected.training, self.client_seconds * ceil(run.functions / work.lanes))
        )


def _work(run: RunInput, clients: int, capacity: Capacity, client_seconds: float, update_bytes: int) -> Work:
    """Return the work of a round with this many `clients`. The seconds and the bytes are totals over all of them."""
    lanes = capacity.lanes(min(run.max_concurrency, clients))
    return Work(
        batches=count_batches(run, clients), lanes=lanes, client_seconds=client_seconds, update_bytes=update_bytes
    )


def estimate(stores: RunRecordStores, platform: Platform, planned: PlannedRun) -> PlanDocument:
    """Estimate the time, data transfer and cost of a run that `check_plan` has accepted.

    It finds the time for one example, predicts a round from that, and then prices all rounds and adds the warnings.
    """
    # `wanted` is the run's input, `index` describes its imported data, `spec` is the program's `task.json`, and
    # `settings` are those for the clients' training.
    checked = planned.run
    wanted = checked.input
    index = checked.index
    program = checked.program
    spec = checked.spec
    settings = checked.client
    recorded = list(_recorded(stores))
    same_program = [run for run in recorded if run.run.program_id == program.program_id]
    # DP-SGD changes the time for an example, so only runs that agree on it count.
    as_fast = [
        run for run in same_program if (run.run.client.example_privacy is None) == (settings.example_privacy is None)
    ]
    rates = [rate for run in as_fast if (rate := run.seconds_of_an_example(platform)) is not None]
    test = index.test if platform.reads_examples else None
    sizes = [client.num_examples for client in index.clients] or [0]
    examples = mean(sizes)
    # Train here only if functions will train, and no recent run shows their speed.
    is_measured = wanted.functions > 0 and not rates
    # `rate` is in seconds for one example in one pass.
    rate = _measured(stores, test, program, spec, settings, examples) if is_measured else median(rates or [0.0])
    rate /= platform.processor_share(platform.memory)
    # `exchanged` describes the tensors that travel in a round: with a strategy's additional ones, or a learner's sums.
    model_bytes = spec.exchanged(settings).model_bytes
    capacity = platform.capacity()
    rounds = [
        (run.work(round_, capacity), duration)
        for run in recorded
        for round_, duration in zip(run.rounds, durations(run.rounds), strict=True)
    ]
    # `rounds` pairs each earlier round's work with the time that it took.
    timing = _Timing(
        recorded=rounds,
        is_local=platform.is_local,
        client_seconds=rate * _trained(examples, 1, settings) if wanted.functions else 0.0,
        update_bytes=_update_bytes(
            same_program,
            wanted,
            spec.exchanged(settings),
            wanted.count_most_examples(index.clients[: wanted.functions]),
        ),
    )
    work = timing.work(wanted, capacity)
    expected = timing.duration(wanted, capacity)
    # The plan of a private run must reveal nothing about a single client, so the mean replaces the largest one's size.
    largest = examples if wanted.privacy is not None else max(sizes)
    # `capacity_warnings` uses these times, and calls `seconds` to try other settings and limits.
    training = Training(
        average=timing.client_seconds,
        largest=rate * _trained(largest, 1, settings),
        seconds=lambda run, within: timing.duration(run, within).training,
    )
    # Every round also reads and writes each array of the strategy's state, such as its momentum.
    arrays = len(state_names(get_strategy(wanted.strategy, code=checked.strategy_code)))
    rounds_of_plan = _rounds(wanted, work, expected, arrays, platform)
    # The lines of the bill, each with its dollars.
    lines = lines_of(rounds_of_plan, wanted, model_bytes)
    if wanted.functions:
        warnings = [*capacity_warnings(wanted, training, capacity), *_warnings(wanted, work)]
    else:
        warnings = [_without_functions(wanted)]
    return PlanDocument(
        task=wanted.task,
        rounds=wanted.rounds,
        clients_per_round=_planned_clients(wanted),
        seconds=round(wanted.rounds * expected.seconds, 1),
        seconds_per_round=round(expected.seconds, 2),
        update_bytes=wanted.rounds * work.update_bytes,
        kept_bytes=kept_bytes(rounds_of_plan, model_bytes),
        dollars=round(sum(line.dollars for line in lines), 6),
        prices_of=prices.DATE,
        recorded_runs=tuple(run.run.run_id for run in recorded),
        is_measured=is_measured,
        sent=spec.exchanged(settings).parameters,
        frozen=spec.constants,
        trainer_settings=spec.select_trainer_settings(settings),
        privacy=planned.privacy,
        example_privacy=planned.example_privacy,
        carried=checked.carried,
        site_needs=checked.site_needs,
        round_timeout_seconds=wanted.round_timeout_seconds,
        concurrency_quota=capacity.quota,
        warnings=(
            *warnings,
            *checked.notes,
            *notes_on_unused(Draft(wanted, "deployment")),
            *filter(None, [checked.masks_note]),
        ),
    )


def _planned_clients(run: RunInput) -> int:
    """Return how many clients of a round the estimate covers: the functions, or without any the devices or sites."""
    return run.functions or run.most_updates


def _without_functions(wanted: RunInput) -> str:
    """Return the warning for a run in which only sites, or only devices and browsers, train."""
    who = "sites" if wanted.sites else "devices and browsers"
    return (
        f"The estimate leaves out the time in which {who} train, and their requests to the API. "
        f"Each round may wait up to {wanted.device_wait_seconds:,} seconds for them."
    )


def _warnings(wanted: RunInput, work: Work) -> Iterator[str]:
    """Yield a sentence for what the estimate leaves out, and if the run may exceed the quota of STS."""
    if wanted.devices:
        yield (
            "The estimate leaves out devices and browsers. "
            f"Each round may wait up to {wanted.device_wait_seconds:,} seconds for them."
        )
    most = limits.STS_REQUESTS_PER_SECOND
    functions = min(wanted.max_concurrency, wanted.functions)
    seconds_of_a_client = work.client_seconds / wanted.functions + CLIENT_REQUESTS_SECONDS
    # Each of the concurrent `functions` opens one session per client, so together they ask for `functions /
    # seconds_of_a_client` sessions a second. A round with at most `most` clients cannot exceed the quota.
    if wanted.functions > most and functions > most * seconds_of_a_client:
        fewer = max(1, int(most * seconds_of_a_client))
        yield (
            f"On AWS, {functions:,} functions may ask STS for more than the {most} sessions "
            "a second that an account gets, one for each client. Clients that are throttled again and again are lost: "
            f"use max_concurrency {fewer} or less."
        )


def durations(rounds: Sequence[RoundFacts]) -> list[Duration]:
    """Return the durations of each round's phases. The last round has no pause after it, and gets the median one."""
    between = [max(0.0, after.started_at - before.ended_at) for before, after in pairwise(rounds)]
    usual = median(between) if between else 0.0
    return [
        Duration(
            training=(round_.sealed_at or round_.closed_at) - round_.started_at,
            closing=round_.closed_at - (round_.sealed_at or round_.closed_at),
            evaluating=round_.ended_at - round_.closed_at,
            # A longer gap means that the run was interrupted, and says nothing about the next run.
            between=min(gap, MAX_STEP_SECONDS),
        )
        for round_, gap in zip(rounds, [*between, usual], strict=True)
    ]


def _recorded(stores: RunRecordStores) -> Iterator[_Recorded]:
    """Read the newest runs with finished rounds, except runs with devices, whose rounds include waiting times."""
    rows = (row for row in stores.state_table.runs() if row.rounds_done)
    for row in islice(rows, RUNS):
        run, rounds = read_last_rounds(stores, row.run_id, ROUNDS)
        if rounds and not run.input.devices:
            yield _Recorded(run, rounds[1:] or rounds)  # the first one may have waited for functions to start


def _trained(examples: float, clients: int, settings: ClientSettings) -> int:
    """Return the number of examples that clients process in all passes. `examples` is the number for each client."""
    # A strategy may let each client train several times in one round.
    trainings = 1 if settings.strategy is None else settings.strategy.trainings
    return clients * trainings * examples_trained(max(1, round(examples)), settings)


def _update_bytes(alike: Sequence[_Recorded], wanted: RunInput, exchanged: TaskSpec, examples: int) -> int:
    """Return the recorded median size of an update in the wanted format, or else the size that follows from the model.

    Args:
        alike: The recorded runs of the same program.
        wanted: The planned run's input.
        exchanged: Describes the tensors of an update.
        examples: The most examples that the clients of a round have together.
    """
    # A learner's update is a vector of `sums` integers. Masked ones have a fixed width, so no record is needed.
    if exchanged.learner is not None and wanted.secure_aggregation:
        return exchanged.learner.sums * exchanged.learner.count_masked_bytes(examples)
    sizes = [
        round_.update_bytes / round_.accepted
        for run in alike
        if run.run.input.update_format == wanted.update_format
        for round_ in run.rounds
        if round_.update_bytes and round_.accepted and not round_.refused
    ]
    if not sizes and (learner := exchanged.learner) is not None:
        # Sums take four bytes each if those of an average client fit into 32 bits, and otherwise eight.
        # `max_term` is the most that one example adds to a sum.
        return learner.sums * (4 if examples * learner.max_term < 2**31 * wanted.clients_per_round else 8)
    return round(median(sizes)) if sizes else FORMATS[wanted.update_format].expected_size(exchanged)


def _measured(
    stores: RunRecordStores,
    test: FileEntry | None,
    program: ProgramPointer,
    spec: TaskSpec,
    settings: ClientSettings,
    of_client: float,
) -> float:
    """Train briefly on this machine, and return the seconds for one example in one pass.

    The examples come from the `test` set. Without one they are generated, and the time is limited, because a request to
    the API is waiting. `of_client` is the number of examples of an average client.

    Raises:
        UsageError: the time limit was reached.
    """
    # `body` is the compiled training program, and `base` has its initial weights.
    files = [file_of(program, name) for name in (keys.PROGRAM_FILE, keys.WEIGHTS_FILE)]
    body, base = (read_verified(stores.models, entry.key, entry.sha256) for entry in files)
    examples = (
        _generated(spec) if test is None else weights.decode_as_views(read_verified(stores.data, test.key, test.sha256))
    )
    most = _measured_examples(spec)
    # A deadline cannot interrupt a step, so slow frozen layers get fewer examples. `seconds` is the time for one.
    if program.frozen_cost is not None:
        most = min(most, ceil(FROZEN_SECONDS / program.frozen_cost.seconds))
    few = {name: array[:most] for name, array in examples.items()}
    trainer = load_built(body, spec)
    rng = np.random.default_rng(0)
    x = few["x"]
    y = {tensor.name: few[tensor.name] for tensor in spec.y}
    if spec.learner is not None:
        # Summing has a fixed cost, too, so the few examples are repeated up to the size of an average client. With
        # frozen layers they are not, because the features of a repeated example would come from the cache.
        count = len(x) if spec.features else min(ceil(of_client), ceil(SUMMED_NUMBERS / spec.x.size))
        rows = np.arange(count) % len(x)
        return _time_sums(trainer, base, x[rows], {name: labels[rows] for name, labels in y.items()}) / count
    # Each step of DP-SGD gets all examples. With a sample of so few, drawing the noise would take most of the time.
    if settings.example_privacy is not None:
        whole = settings.example_privacy.model_copy(update={"sampling_rate": 1.0})
        settings = settings.model_copy(update={"steps": MEASURED_STEPS, "example_privacy": whole})
    if settings.views:
        # A *view* is a new random variant of an image in each epoch. The API's function lacks Pillow to make views. But
        # each one passes the frozen layers, as an image does in its first pass, so a single pass is timed instead.
        one_pass = {"epochs": 1, "steps": None if settings.example_privacy is None else 1}
        settings = settings.model_copy(update={"views": False, **one_pass})
    deadline = None
    if test is None:
        brief = {
            "epochs": min(settings.epochs, BRIEF_PASSES),
            "steps": settings.steps and min(settings.steps, BRIEF_PASSES),
        }
        settings = settings.model_copy(update=brief)
        deadline = time.time() + BRIEF_SECONDS
    began = time.perf_counter()
    if trainer.train(weights.decode_as_views(base), x, y, settings, rng, deadline=deadline).stopped:
        raise UsageError(
            f"the training time of task {spec.task} cannot be measured within a request: "
            "run one round, or use `edgetrain plan`"
        )
    return (time.perf_counter() - began) / examples_trained(len(x), settings)


def _time_sums(program: TrainingProgram, base: bytes, x: Array, y: dict[str, Array]) -> float:
    """Return the seconds that a learner needs to sum over these examples.

    It runs a few rounds and times the last, because the first ones may do less work.
    """
    learner = load_learner(program.spec)
    model = weights.decode_as_views(base)
    seconds = 0.0
    rounds = min(learner.rounds, SUMMED_ROUNDS)
    for number in range(1, rounds + 1):
        began = time.perf_counter()
        # `Step` has the round's number and the run's seed.
        result = sum_examples(program, model, x, y, Step(number, 0))
        seconds = time.perf_counter() - began
        if result is not None and number < rounds:
            model = learner.compute_next_model(model, result.sums, Step(number, 0))
    return seconds


def _measured_examples(spec: TaskSpec) -> int:
    """Return the number of examples for a measurement: `MEASURED_EXAMPLES`, or down to one batch if they are large."""
    return min(MEASURED_EXAMPLES, max(spec.program_batch, MEASURED_NUMBERS // spec.x.size))


def _generated(spec: TaskSpec) -> dict[str, Any]:
    """Return valid examples of the task's shapes.

    Inputs are random numbers below 1, which are also valid for a model that takes them as indexes. The first tensor of
    labels has the class 0, or `A_BOX` for a detector. Further ones, such as the examples' weights, are all 1.
    """
    label = A_BOX if spec.kind == "detection" else 0
    count = _measured_examples(spec)
    x = np.random.default_rng(0).random((count, *spec.x.shape), np.float32)
    y = {
        tensor.name: np.full((count, *tensor.shape), label if position == 0 else 1, tensor.dtype)
        for position, tensor in enumerate(spec.y)
    }
    return {"x": x, **y}


def _rounds(wanted: RunInput, work: Work, expected: Duration, arrays: int, platform: Platform) -> list[CountedRound]:
    """Return the planned rounds in the form that reports use. `arrays`: number of arrays in the strategy's state."""
    rounds = []
    clients = _planned_clients(wanted)
    for number in range(wanted.rounds):
        started = number * expected.seconds
        sealed = started + expected.training
        closed = sealed + expected.closing
        rounds.append(
            CountedRound(
                clients=clients,
                accepted=clients,
                # The division rounds up.
                tiles=-(-clients // wanted.updates_per_tile),
                state_arrays=arrays,
                client_seconds=work.client_seconds,
                update_bytes=work.update_bytes,
                started_at=started,
                sealed_at=sealed,
                closed_at=closed,
                evaluated_at=closed + expected.evaluating,
                architecture=platform.architecture,
                memory=platform.memory or FunctionMemory(),
            )
        )
    return rounds

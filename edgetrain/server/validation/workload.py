"""The time that functions need for a model's heavy frozen layers, and the refusal of work that they would not finish.

A pretrained backbone can take so long for one example that a function reaches Lambda's time limit. `FrozenCost`
estimates that time, so this module only has to count *passes*: how often an example goes through the frozen layers.
Their outputs, the *features*, are cached on disk as far as they fit, which saves repeated passes.

Each invocation is assumed to start without cached features. Trained layers are not counted. A function may work for
`limits.MAX_BATCH_SECONDS`, which is a little less than Lambda's limit.

`run_input.functions` is the number of imported clients that Lambda functions train in a round. An *evaluation* is a run
without rounds, which only measures a version. A *comparison* measures the new and the live version before a promotion.
"""

from collections.abc import Callable
from functools import partial
from math import ceil
from statistics import fmean
from typing import Final

from edgetrain import limits
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.contracts import ClientSettings, DataIndex, RunInput, TaskSpec
from edgetrain.contracts.tasks import FrozenCost
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.server.validation.data_and_program import import_command

#: After the last round, a test example passes once each for its answer, its loss, the version's `reference.json` (with
#: which later input is compared), and the verdict on the version.
UNCACHED_PASSES: Final = 4
MANUAL: Final = "(docs/runs.md#large-models)"


def count_measurable(cost: FrozenCost, spec: TaskSpec) -> int:
    """Return the most test examples that default functions have time to measure, in a run and in a comparison.

    A detector's validation set may have as many again. However slow the model is, the result is at least
    `limits.MIN_COUNTED_ANSWERS`.
    """
    passes = int(limits.MAX_BATCH_SECONDS / cost.seconds)
    # `parts` counts the sets of the returned size, and `left` the passes that remain for them. A detector has a
    # validation set too, and is also measured on some training images.
    parts = 1
    left = passes
    if spec.kind == "detection":
        left = passes - limits.MEASURED_TRAINING_IMAGES
        parts = 2
    # Either all features are cached, and each example passes once; or each example passes `UNCACHED_PASSES` times.
    in_run = max(min(left, _count_cached(spec, FunctionMemory().server_mb)), left // UNCACHED_PASSES)
    # A comparison runs one version on all the sets, and the other on the test set: that is `parts + 1` passes.
    return max(limits.MIN_COUNTED_ANSWERS, min(in_run // parts, passes // (parts + 1)))


def count_largest_client(run_input: RunInput, index: DataIndex) -> int:
    """Return the number of examples of the largest client that a function trains.

    If the input lists `cohorts`, only their clients count. A private run gets the mean instead, so that a message with
    this number reveals no single client.
    """
    named = {client for cohort in run_input.cohorts or () for client in cohort}
    sizes = [entry.num_examples for entry in index.clients if not named or entry.client in named]
    if not run_input.functions or not sizes:
        return 0
    return max(sizes) if run_input.privacy is None else ceil(fmean(sizes))


def check_run_time(
    memory: FunctionMemory,
    run_input: RunInput,
    spec: TaskSpec,
    client: ClientSettings,
    index: DataIndex,
    cost: FrozenCost,
) -> None:
    """Check that functions have time to train a round, to measure its model, and to compare it with the live one.

    Raises:
        InvalidRunInput: they do not; the message names what changes this.
    """
    if run_input.functions and not run_input.is_evaluation:
        _check_clients(memory.client_mb, run_input, spec, client, index, cost)
    if run_input.promote:
        check_comparison_time(index, cost, memory_mb=memory.server_mb)
    # In such a run the devices measure the model, so no function needs time for it.
    if run_input.is_evaluation and run_input.devices:
        return

    def estimate(megabytes: int) -> float:
        return _estimate_seconds(cost, _count_measured(run_input, spec, index, megabytes), megabytes)

    if (seconds := estimate(memory.server_mb)) > limits.MAX_BATCH_SECONDS:
        # `evaluation_clients` is the number of clients on whose own test sets the model is also measured.
        fewer = "evaluation_clients" if run_input.evaluation_clients else "test examples"
        larger = _suggest_memory("server_memory_size", estimate, limits.MAX_BATCH_SECONDS)
        raise InvalidRunInput(
            f"{_describe(index, cost)}, so measuring a model needs about {seconds:,.0f} s, and a function has "
            f"{limits.MAX_BATCH_SECONDS}: use fewer {fewer} or a smaller model{larger} {MANUAL}"
        )


def check_comparison_time(
    index: DataIndex, cost: FrozenCost, *, further: int = 0, memory_mb: int = limits.LAMBDA_VCPU_MB
) -> None:
    """Check that one thread can run two versions on the test set, and one of them on `further` examples.

    A central training passes the size of its validation set as `further`.

    Raises:
        InvalidRunInput: it cannot; the message names what changes this.
    """
    # One thread cannot use more than one vCPU, so more memory than that does not help.
    seconds = _estimate_seconds(cost, 2 * index.test_examples + further, min(memory_mb, limits.LAMBDA_VCPU_MB))
    if seconds <= limits.MAX_BATCH_SECONDS:
        return
    remedy = f"fewer test examples; `{import_command(index.task, index.source)}` draws as many from files as fit"
    if memory_mb < limits.LAMBDA_VCPU_MB:
        remedy = f"deploy with -c server_memory_size={limits.LAMBDA_VCPU_MB}"
    raise InvalidRunInput(
        f"{_describe(index, cost)}, so comparing two versions on {index.test_examples:,} test examples needs about "
        f"{seconds:,.0f} s, and a function has {limits.MAX_BATCH_SECONDS}: use a smaller model, or {remedy} {MANUAL}"
    )


def _check_clients(
    megabytes: int, run_input: RunInput, spec: TaskSpec, client: ClientSettings, index: DataIndex, cost: FrozenCost
) -> None:
    """Refuse a round whose largest client exceeds an invocation, or whose clients together exceed its deadline."""
    # `largest`, `usual` and `busiest` are numbers of passes: of the largest client, of the mean one, and of the
    # function with the most work.
    largest = _count_encoded(count_largest_client(run_input, index), spec, client)
    # The mean is over all clients, so it may exceed the largest of those in the run's `cohorts`.
    usual = min(largest, fmean(_count_encoded(entry.num_examples, spec, client) for entry in index.clients))
    # With more clients than `max_concurrency`, a function trains several, one after the other.
    busiest = max(largest, usual * ceil(run_input.functions / run_input.max_concurrency))
    client_seconds = _estimate_seconds(cost, largest, megabytes)
    deadline = run_input.round_timeout_seconds
    seconds = _estimate_seconds(cost, busiest, megabytes)
    remedy = "train on fewer examples (--steps, --batch-size)"
    # A learner reads every example once for its sums, so steps and batches have no effect on it.
    if spec.learner is not None:
        remedy = "spread the examples over more clients"
    if client_seconds > limits.MAX_BATCH_SECONDS:
        fault = f"one client needs about {client_seconds:,.0f} s, and a function has {limits.MAX_BATCH_SECONDS}"
        work = largest
        # The suggested memory must let this client finish within both limits.
        deadline = min(deadline, limits.MAX_BATCH_SECONDS)
    elif seconds > deadline:
        fault = f"a round needs about {seconds:,.0f} s, and round_timeout_seconds is {deadline:,}"
        work = busiest
        if (longer := 60 * ceil(seconds / 60)) <= limits.MAX_ROUND_TIMEOUT_SECONDS:
            remedy = f"set it to {longer}, or {remedy}"
    else:
        return
    larger = _suggest_memory("client_memory_size", partial(_estimate_seconds, cost, work), deadline)
    raise InvalidRunInput(f"{_describe(index, cost)}, so {fault}: {remedy}{larger} {MANUAL}")


def _count_encoded(examples: int, spec: TaskSpec, client: ClientSettings) -> float:
    """Return how often at most a client with this many examples runs the frozen layers in a round."""
    # Sums and a full batch's gradient read each example once.
    if spec.learner is not None or client.full_batch:
        return examples
    trained: float = client.epochs * examples
    if client.steps is not None:
        private = client.example_privacy
        # DP-SGD draws each example for a step with the probability `sampling_rate`.
        batch = min(client.batch_size, examples) if private is None else private.sampling_rate * examples
        trained = client.steps * batch
    if client.views:  # each epoch has a new random view of each image, so the cache does not help
        return trained
    # A mirrored image has other features than its original, and is cached separately.
    distinct = 2 * examples if client.mirror else examples
    # A client's function is assumed to have Lambda's default disk.
    cached = min(distinct, _count_cached(spec, limits.LAMBDA_MIN_DISK_MB))
    # A cached example passes once. Any other passes each time that it is trained on.
    return min(trained, cached + trained * (1 - cached / distinct))


def _count_measured(run_input: RunInput, spec: TaskSpec, index: DataIndex, megabytes: int) -> float:
    """Return how often EvaluateModel runs the frozen layers after the last round.

    Its disk is as large as its memory.
    """
    if run_input.is_evaluation:
        return index.test_examples
    # `common` counts the examples of the shared test and validation sets, and `on_clients` those of single clients'
    # test sets.
    common = index.test_examples + index.validation_examples
    clients = run_input.evaluation_clients
    # A private run does not read a shared test set that was held out from the clients' data.
    if run_input.privacy is not None and not has_public_test(index):
        common = 0
        clients = min(len(index.client_tests), limits.MAX_EVALUATION_CLIENTS)
    on_clients = clients * fmean([entry.num_examples for entry in index.client_tests] or [0])
    if common > _count_cached(spec, megabytes):
        common *= UNCACHED_PASSES
    # For its verdict, a detector is also measured on a sample of the training images.
    has_sample = spec.kind == "detection" and run_input.functions and run_input.privacy is None
    training = sum(entry.num_examples for entry in index.clients) if has_sample else 0
    return common + on_clients + min(training, limits.MEASURED_TRAINING_IMAGES)


def _count_cached(spec: TaskSpec, disk_mb: int) -> int:
    """Return of how many examples a function with such a disk keeps the features."""
    room = limits.FEATURES_DISK_SHARE * max(disk_mb, limits.LAMBDA_MIN_DISK_MB) * limits.MIB
    return int(min(room, limits.STORED_FEATURES_BYTES) // spec.feature_bytes)


def _estimate_seconds(cost: FrozenCost, passes: float, megabytes: int) -> float:
    """Return a function's time for these passes.

    Its processor time grows with its memory, and each interpreter uses one vCPU.
    """
    # Interpreters are assumed to get half of the memory. The speed-up is their number, or the vCPUs if those are fewer.
    interpreters = max(1, megabytes * limits.MIB // 2 // max(1, cost.memory_bytes))
    return passes * cost.seconds / min(megabytes / limits.LAMBDA_VCPU_MB, interpreters)


def _suggest_memory(setting: str, estimate: Callable[[int], float], seconds: int) -> str:
    """Suggest the smallest usual memory size that finishes within `seconds`. Return an empty string if no size does."""
    # The usual sizes are those with a whole number of vCPUs, the limit of new accounts, and Lambda's maximum.
    whole = range(limits.LAMBDA_VCPU_MB, limits.LAMBDA_MEMORY_MB, limits.LAMBDA_VCPU_MB)
    sizes = sorted([*whole, limits.LAMBDA_NEW_ACCOUNT_MEMORY_MB, limits.LAMBDA_MEMORY_MB])
    return next((f", or deploy with -c {setting}={size}" for size in sizes if estimate(size) <= seconds), "")


def _describe(index: DataIndex, cost: FrozenCost) -> str:
    """Return the words with which each refusal begins."""
    return (
        f"the frozen layers of task {index.task!r} take about {cost.seconds:.2g} s for an example on one vCPU of Lambda"
    )

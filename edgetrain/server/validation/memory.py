"""The memory that a run's functions need for its model, and the refusal of a run for which they have too little.

A function that runs out of memory is killed in the middle of a run, so it is better to refuse the run at its start and
name the setting to raise. The estimates count how many copies of the model a function holds at once. They are lower
bounds: activations are counted only for heavy frozen layers, so a run that passes may still need more.

*Frozen layers* are a model's first layers if they are not trained, and their outputs are *features*. They are *heavy*
if they take so much computation that the build has recorded a `FrozenCost`, as for a large pretrained backbone. A
*trainer* is a task's own training code, and a *learner* computes a model from sums over the examples. *Auxiliary
tensors* travel with the weights, and `spec.exchanged` describes all tensors of an update. `run_input.functions` is the
number of clients that Lambda functions train in a round, and `index` describes their imported data.
"""

from collections.abc import Iterator
from math import ceil
from typing import Final, get_args

from edgetrain import limits
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.contracts import ClientSettings, DataIndex, MaskedBytes, RunInput, TaskSpec
from edgetrain.contracts.learners import LINEAR
from edgetrain.contracts.tasks import FrozenCost
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.headers import DTYPE_BYTES
from edgetrain.server.validation.workload import count_largest_client

#: Python and the libraries of a function.
RUNTIME_MB: Final = 80
#: The global model, the engine's weights, and the trained weights, which become the update.
CLIENT_COPIES: Final = 3
#: Copies of the model that a built-in strategy's client side adds, without its auxiliary tensors.
CLIENT_SIDE_COPIES: Final = {"fednova": 1, "ditto": 4, "scaffold": 4}
#: Copies of a learner's sums, in int64: those of a batch, the learner's scratch space, their total,
#: a mask, and the file.
SUMS_COPIES: Final = 5
#: A regression holds all of a client's terms as float64, beside the values from which it has made them. Cox's model
#: also holds their sums for each time of an event.
TERM_COPIES: Final = 2
COX_TERM_COPIES: Final = 10
#: Beside heavy frozen layers: room for the head's activations, and for freed memory that the allocator keeps.
FROZEN_MARGIN: Final = 1.4
NOTHING: Final = FunctionMemory(0, 0)


def check_memory(
    memory: FunctionMemory,
    run_input: RunInput,
    spec: TaskSpec,
    client: ClientSettings,
    frozen: FunctionMemory = NOTHING,
) -> None:
    """Check that the functions can hold the run's model. Devices and sites are not checked.

    Args:
        memory: The megabytes that the functions for clients and for the server have.
        run_input: The run's input.
        spec: The description of the task's program.
        client: The settings with which clients train.
        frozen: The megabytes that heavy frozen layers add, from `estimate_frozen_memory`.

    Raises:
        InvalidRunInput: they cannot; the message names the settings that change this.
    """
    _check_tensors(run_input, spec)
    _check_update(run_input, spec.exchanged(client))
    # Each entry has the deployment's setting, its value, the megabytes needed, and the work that needs them.
    needs = [("server_memory_size", memory.server_mb, server_mb(spec, client) + frozen.server_mb, "publishing it")]
    if run_input.functions:
        causes = ", ".join(cause for cause, _ in _auxiliary_copies(run_input, spec, client))
        work = f"training it with {causes}" if causes else "training it"
        needs.insert(
            0, ("client_memory_size", memory.client_mb, client_mb(run_input, spec, client) + frozen.client_mb, work)
        )
    lacking = [(setting, size, needed, work) for setting, size, needed, work in needs if needed > size]
    if not lacking:
        return
    reasons = "; ".join(
        f"{work} needs at least {needed:,} MB, and {setting} is {size:,}" for setting, size, needed, work in lacking
    )
    if any(needed > limits.LAMBDA_MEMORY_MB for _, _, needed, _ in lacking):
        remedy = f"expected a smaller model, because a Lambda function has at most {limits.LAMBDA_MEMORY_MB:,} MB"
    else:
        larger = " ".join(f"-c {setting}={_with_room(needed)}" for setting, _, needed, _ in lacking)
        remedy = f"use a smaller model, or deploy with {larger} (docs/runs.md#large-models)"
    if spec.trainer is not None:
        remedy += "; weights that the trainer's file names in `frozen` do not count"
    constants = "" if frozen == NOTHING else f" and {spec.constants:,} frozen ones"
    raise InvalidRunInput(
        f"the model of task {spec.task!r} has {spec.parameters:,} parameters{constants}: {reasons}: {remedy}"
    )


def check_example_memory(
    memory: FunctionMemory, run_input: RunInput, spec: TaskSpec, client: ClientSettings, index: DataIndex
) -> None:
    """Check that a function can hold the largest client's examples beside the model.

    Raises:
        InvalidRunInput: it cannot; the message names what changes this.
    """
    examples = 0 if run_input.is_evaluation else count_largest_client(run_input, index)
    # An example is counted as float32, or by the average size of a stored test example if that is smaller.
    # Labels are counted only if an example has numbers for each of its steps or pixels.
    numbers = spec.x.size + (spec.y[0].size if spec.has_shaped_numbers else 0)
    example_bytes = min(4 * numbers, index.test.size // max(index.test_examples, 1))  # images are stored as bytes
    if spec.is_regression:
        terms = next(tensor.size for tensor in spec.weights if tensor.name == LINEAR + "code")
        example_bytes = 4 * numbers + 8 * terms * (COX_TERM_COPIES if spec.kind == "survival" else TERM_COPIES)
    needed = client_mb(run_input, spec, client) + examples * example_bytes // limits.MIB
    if examples and needed > memory.client_mb:
        remedy = "divide them among more clients"
        if needed <= limits.LAMBDA_MEMORY_MB:
            remedy += f", or deploy with -c client_memory_size={_with_room(needed)}"
        raise InvalidRunInput(
            f"a client of task {spec.task!r} has {examples:,} examples: training on them needs at least {needed:,} MB, "
            f"and client_memory_size is {memory.client_mb:,}: {remedy}"
        )


def estimate_frozen_memory(
    run_input: RunInput, spec: TaskSpec, client: ClientSettings, index: DataIndex, cost: FrozenCost
) -> FunctionMemory:
    """Return the megabytes that heavy frozen layers add to a client's function and to the server's.

    Both hold the layers' interpreter and the cached features. A client also holds its examples and a batch of features,
    and the server the examples that it measures on. A table's number takes four bytes, and any other one.
    """
    largest = count_largest_client(run_input, index)
    batch = largest if client.full_batch else min(largest, client.batch_size)
    features = 2 * limits.KEPT_FEATURES_BYTES  # the cache, and those that inference reads from it at once
    # `spec.seen` is one example's output of the frozen layers, in float32 of four bytes.
    common = FROZEN_MARGIN * (cost.memory_bytes + features + 4 * spec.program_batch * spec.seen.size)
    # A detector is also measured on training images. The largest client's number of examples stands in for those.
    measured = index.test_examples + max(index.validation_examples, largest if spec.kind == "detection" else 0)
    example_bytes = spec.x.size if spec.input_spec.columns is None else 4 * spec.x.size
    training = largest * example_bytes + 4 * batch * spec.seen.size
    measuring = measured * example_bytes
    return FunctionMemory(ceil((common + training) / limits.MIB), ceil((common + measuring) / limits.MIB))


def _check_tensors(run_input: RunInput, spec: TaskSpec) -> None:
    """Raise `InvalidRunInput` if a weight is too large for FedMuon, which works on whole tensors."""
    largest = max(spec.weights, key=lambda tensor: tensor.size, default=None)
    if run_input.strategy.name == "fedmuon" and largest is not None and largest.size > limits.MUON_TENSOR:
        raise InvalidRunInput(
            f"weight {largest.name} has {largest.size:,} numbers: "
            f"expected at most {limits.MUON_TENSOR:,} with fedmuon, which holds whole tensors in memory; use fedadam"
        )


def _check_update(run_input: RunInput, exchanged: TaskSpec) -> None:
    """Raise `InvalidRunInput` if an update with the `exchanged` tensors is too large for one upload to S3."""
    if (size := _compute_update_share(run_input) * exchanged.model_bytes) > limits.S3_PUT_BYTES:
        raise InvalidRunInput(
            f"an update of task {exchanged.task!r} has at least {size / 1e9:.1f} GB: "
            f"expected at most {limits.S3_PUT_BYTES / 1e9:.1f}, which S3 takes in one request; "
            "train fewer weights, such as an adapter beside `frozen` ones"
        )


def _compute_update_share(run_input: RunInput) -> float:
    """Return the least size of an encoded update, in copies of the model."""
    if run_input.secure_aggregation:
        # A masked number takes 6 or 8 bytes, in place of the 4 of a float32.
        fewest_bytes: int = min(get_args(MaskedBytes))
        return fewest_bytes / DTYPE_BYTES["F32"]
    if run_input.update_format == "int8":
        return DTYPE_BYTES["I8"] / DTYPE_BYTES["F32"]
    return 1


def client_mb(run_input: RunInput, spec: TaskSpec, client: ClientSettings) -> int:
    """Return the least megabytes with which a function trains a client."""
    if spec.learner is not None:
        # For boosted trees, a process also keeps a cache between rounds.
        cache = limits.LEARNER_CACHE_BYTES if spec.is_standalone else 0
        # Each sum is an int64 of eight bytes.
        return _megabytes(spec, CLIENT_COPIES) + ceil((SUMS_COPIES * 8 * spec.learner.sums + cache) / limits.MIB)
    return _megabytes(spec, CLIENT_COPIES + sum(copies for _, copies in _auxiliary_copies(run_input, spec, client)))


def server_mb(spec: TaskSpec, client: ClientSettings) -> int:
    """Return the least megabytes of the other functions that hold the whole model.

    They hold the global model. Writing a version's `model.tflite` adds two copies: the weights in LiteRT's order, and
    the finished file. Evaluating adds one, the engine's weights. Only the larger need counts. A trainer's weights
    without auxiliary tensors are only copied, in parts.
    """
    if spec.trainer is not None and not spec.frozen and not client.auxiliary_groups:
        return RUNTIME_MB
    # Here `frozen` lists the weights of the exported model, and has nothing to do with frozen layers.
    if spec.frozen:
        copies = 2
    elif spec.trainer is None:
        copies = 1
    else:
        copies = 0
    return _megabytes(spec, 1 + _auxiliary_share(spec, client) + copies)


def _auxiliary_copies(run_input: RunInput, spec: TaskSpec, client: ClientSettings) -> Iterator[tuple[str, float]]:
    """Yield each reason for which a client needs more than with plain SGD, and how many copies of the model it adds."""
    if spec.learner is not None:
        yield f"{spec.learner.sums:,} sums", 0
        return
    # Without a `plan`, the program does not run in the engine in C, but in LiteRT.
    if not spec.plan:
        yield "LiteRT", 2
    if client.optimizer != "sgd":
        # RMSprop keeps one moment for each weight, and Adam and AdamW keep two.
        yield f"client.optimizer {client.optimizer}", 1 if client.optimizer == "rmsprop" else 2
    if client.momentum:
        yield "client.momentum", 1
    if client.example_privacy is not None:
        yield "example_privacy", 2 if spec.plan else 5  # the sum has eight bytes for each parameter
    elif client.clip_norm is not None:
        yield "client.clip_norm", 1
    sent_and_received = 2 * _auxiliary_share(spec, client)
    if client.shared_moments:
        yield "client.shared_moments", sent_and_received
    elif client.strategy is not None:
        copies = CLIENT_SIDE_COPIES.get(client.strategy.name, 0) + sent_and_received
        if copies:
            yield f"strategy {client.strategy.name}", copies
    if run_input.privacy is not None:
        yield "privacy", 1
    if run_input.secure_aggregation:
        yield "secure_aggregation", _compute_update_share(run_input)
    elif run_input.update_format == "int8":
        yield "update_format int8", _compute_update_share(run_input)


def _auxiliary_share(spec: TaskSpec, client: ClientSettings) -> float:
    """Return the size of the tensors that travel with the weights, such as Adam's moments, in copies of the model."""
    return spec.exchanged(client).parameters / max(1, spec.parameters) - 1 if client.auxiliary_groups else 0


def _megabytes(spec: TaskSpec, copies: float) -> int:
    return RUNTIME_MB + ceil(copies * spec.model_bytes / limits.MIB)


def _with_room(megabytes: int) -> int:
    """Return a size to recommend: a quarter more, for examples and activations, in steps of 64 MB."""
    return min(limits.LAMBDA_MEMORY_MB, 64 * ceil(1.25 * megabytes / 64))

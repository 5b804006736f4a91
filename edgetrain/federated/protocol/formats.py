"""The formats of updates. Each encodes an update, bounds its size, checks it, and sums many of them exactly.

Clients and the aggregator both call `get_update_format` with the round's terms, so they agree on one of these:

- `Plain`: the change of each weight as float32.
- `Int8`: the same in one byte for each weight, for slow connections.
- `Integers`: the sums of a learner, such as boosted trees.
- `Masked`: weights or sums under the mask of secure aggregation.

An `Assignment` is one client's work in a round: the round's terms, the client, and the hash of the global model. A
spec's `statistics` name the tensors that are moving means and variances. The *keeper* is the service that learns the
seeds of the masks, and reveals only the sum of enough masks.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.pieces import Pieces
from edgetrain.contracts import MaskedBytes, Masks, PeerMasks, RoundTerms, TaskSpec, UpdateFormatName
from edgetrain.contracts.learners import SUMS, LearnerSpec
from edgetrain.federated import headers, weights
from edgetrain.federated.bounds import list_local_statistics
from edgetrain.federated.masking.summing import open_masked, sum_masked
from edgetrain.federated.protocol.assignment import Assignment
from edgetrain.federated.protocol.int8 import Int8Reader, quantise_update
from edgetrain.federated.sums.aggregation import (
    AddScaled,
    Reader,
    Sink,
    TileSum,
    Update,
    UpdateRules,
    Weighting,
    check_update,
    open_float32,
    sum_updates,
)
from edgetrain.federated.sums.integers import add_integers, find_largest_magnitude

Delta = Mapping[str, Array]
#: The purpose of the random numbers for stochastic rounding.
ROUNDING_PURPOSE: Final = "/rounding"


class UpdateFormat(Protocol):
    """The encoding of updates. `spec` is always that of the exchanged tensors (`TaskSpec.exchanged`)."""

    def encode(self, delta: Delta, spec: TaskSpec, assignment: Assignment, examples: int) -> Pieces:
        """Return the file that a client sends. It may share the memory of `delta`."""
        ...

    def max_size(self, model_bytes: int) -> int:
        """Return an upper bound on the size of an update's file, if the global model's file has `model_bytes`."""
        ...

    def check(self, update: Update, rules: UpdateRules) -> None:
        """Raise `UpdateRefused` if `sum` would refuse the update."""
        ...

    def sum(
        self,
        updates: Sequence[Update],
        rules: UpdateRules,
        weighting: Weighting,
        sink: Sink,
        ahead: int,
        add: AddScaled,
        /,
    ) -> TileSum:
        """Write the exact sum of the valid updates to `sink`, and return which were accepted and refused.

        `ahead` is the number of chunks to read in advance.
        `add` is `add_scaled`, or a faster function that computes the same bits.
        """
        ...


class Plain:
    """The float32 format of updates, and the base class of other formats whose values can be read as float32."""

    def encode(self, delta: Delta, spec: TaskSpec, assignment: Assignment, examples: int) -> Pieces:  # noqa: ARG002
        """Return the update as a safetensors file that shares the memory of `delta`."""
        return Pieces(weights.encode_as_buffers(delta, assignment.metadata(examples)))

    def max_size(self, model_bytes: int) -> int:
        """Return an upper bound on an update's size: that of the global model's file, plus room for the header."""
        return model_bytes + limits.UPDATE_HEADER_BYTES

    def expected_size(self, spec: TaskSpec) -> int:
        """Return the size of an update in bytes, without its header, for planning a run."""
        return spec.model_bytes

    def open_reader(self, update: Update, header: headers.Header, rules: UpdateRules) -> Reader:
        """Check an update's tensors, and return a reader of its values."""
        return open_float32(update, header, rules)

    def check(self, update: Update, rules: UpdateRules) -> None:
        """Read the whole update, and raise `UpdateRefused` if it breaks the rules."""
        check_update(update, rules)

    def sum(
        self,
        updates: Sequence[Update],
        rules: UpdateRules,
        weighting: Weighting,
        sink: Sink,
        ahead: int,
        add: AddScaled,
        /,
    ) -> TileSum:
        """Write the exact sum of the valid updates to `sink`, and return which were accepted and refused."""
        return sum_updates(updates, rules, weighting, sink, ahead=ahead, add=add)


class Int8(Plain):
    """One byte for each weight (`edgetrain.federated.protocol.int8`)."""

    def encode(self, delta: Delta, spec: TaskSpec, assignment: Assignment, examples: int) -> Pieces:
        """Return the update as a safetensors file, with its weights rounded stochastically to int8."""
        tensors = quantise_update(delta, spec.weights, spec.statistics, assignment.draws(ROUNDING_PURPOSE))
        return Pieces(weights.encode_as_buffers(tensors, assignment.metadata(examples)))

    def expected_size(self, spec: TaskSpec) -> int:
        """Return an update's size without its header: a byte per weight, a scale per tensor, float32 statistics."""
        return sum(4 * tensor.size if tensor.name in spec.statistics else 4 + tensor.size for tensor in spec.weights)

    def open_reader(self, update: Update, header: headers.Header, rules: UpdateRules) -> Reader:
        """Check an update's tensors, and return a reader that converts its values to float32."""
        return Int8Reader(update, header, rules)


@dataclass(frozen=True)
class Integers:
    """A learner's sums without masks (`edgetrain.federated.sums.integers`)."""

    learner: LearnerSpec

    def encode(self, delta: Delta, spec: TaskSpec, assignment: Assignment, examples: int) -> Pieces:  # noqa: ARG002
        """Return the sums as a safetensors file, in int32 if all of them fit."""
        sums = delta[SUMS].astype("int32" if find_largest_magnitude(delta[SUMS]) < 2**31 else "int64", copy=False)
        return Pieces(weights.encode_as_buffers({SUMS: sums}, assignment.metadata(examples)))

    def max_size(self, model_bytes: int) -> int:  # noqa: ARG002
        """Return an upper bound on an update's size, which does not depend on the model."""
        return 8 * self.learner.sums + limits.UPDATE_HEADER_BYTES

    def check(self, update: Update, rules: UpdateRules) -> None:
        """Read the whole update, and raise `UpdateRefused` if it breaks the rules."""
        # Without a sink, the update is only checked.
        for error in add_integers([update], rules, self.learner.max_term, None, 0).refused:
            raise error

    def sum(
        self,
        updates: Sequence[Update],
        rules: UpdateRules,
        _weighting: Weighting,
        sink: Sink,
        ahead: int,
        _add: AddScaled,
        /,
    ) -> TileSum:
        """Write the total of the valid updates to `sink`, and return which were accepted and refused."""
        return add_integers(updates, rules, self.learner.max_term, sink, ahead)


@dataclass(frozen=True)
class Masked:
    """The format for secure aggregation: masked integers of `size` bytes, of which only the sum can be read.

    `edgetrain.federated.masking` explains the masks.
    """

    masks: Masks | PeerMasks
    size: MaskedBytes
    learner: LearnerSpec | None = None

    def encode(self, delta: Delta, spec: TaskSpec, assignment: Assignment, examples: int) -> Pieces:
        """Convert the update to integers, add the client's mask, and return the file."""
        # Imported late: functions without secure aggregation lack `cryptography`.
        from edgetrain.federated.masking.updates import mask_update

        number_format = assignment.terms.number_format
        metadata = assignment.metadata(examples)
        return mask_update(delta, spec, number_format, self.masks, metadata, assignment.peers)

    def max_size(self, model_bytes: int) -> int:
        """Return an upper bound on an update's size.

        At worst, each float32 is a moving mean or variance, and becomes two integers.
        """
        # A float32 has 4 bytes, so there are at most 2 integers for every 4 bytes.
        numbers = model_bytes // 2 if self.learner is None else self.learner.sums
        return numbers * self.size + limits.UPDATE_HEADER_BYTES

    def check(self, update: Update, rules: UpdateRules) -> None:
        """Raise `UpdateRefused` if the update's header is invalid. Its values are masked, so they cannot be checked."""
        # Only a mask for the keeper (`Masks`) comes with a seed. Masks between sites cancel each other.
        open_masked(update, rules, self.size, has_seed=isinstance(self.masks, Masks))

    def sum(
        self,
        updates: Sequence[Update],
        rules: UpdateRules,
        weighting: Weighting,
        sink: Sink,
        ahead: int,
        _add: AddScaled,
        /,
    ) -> TileSum:
        """Write the sum of the valid updates, still masked, to `sink`, and return which were accepted and refused."""
        return sum_masked(
            updates, rules, self.size, weighting, sink, ahead=ahead, has_seed=isinstance(self.masks, Masks)
        )


#: The values of a run's `update_format`.
FORMATS: Final[Mapping[UpdateFormatName, Plain]] = {"float32": Plain(), "int8": Int8()}


def get_update_format(terms: RoundTerms) -> UpdateFormat:
    """Return the format of a round's updates."""
    if terms.masks is None:
        return FORMATS[terms.update_format] if terms.learner is None else Integers(terms.learner)
    # Without `masked_bytes`, a masked integer has 8 bytes. `mask_update` has to assume the same.
    return Masked(terms.masks, terms.number_format.masked_bytes or 8, terms.learner)


def make_update_rules(terms: RoundTerms, spec: TaskSpec, base_sha256: str) -> UpdateRules:
    """Return the rules that a round's updates are checked against.

    `base_sha256` identifies the round's global model.
    """

    def admit(header: headers.Header, update: Update) -> None:
        """Check that the update's metadata name this round and global model, and the receipt's client and examples."""
        expected = Assignment(terms, update.client, base_sha256).metadata(update.num_examples)
        headers.check_metadata(header, expected, client=update.client)

    # The statistics that stay with the clients. An update must have zeros for them.
    kept = list_local_statistics(spec, terms.norm_statistics)
    reader = FORMATS[terms.update_format].open_reader
    return UpdateRules(spec.weights, terms.number_format, admit, terms.max_update_norm, spec.statistics, kept, reader)

"""Hand work over to the code that reads the data, and get its result back.

At a site, the courier talks to the operator and the worker reads the data. They share only a store:

- The courier turns a ticket into an *order*, which names local copies of the files in place of URLs. It stores the
  order under a random id, the *attempt*.
- The worker stores an *output*: the result under a name that is derived from the work, or a refusal under the attempt.

Both are stored as one line of JSON, followed by the bytes of the model or of the update. A device uses the same orders
and outputs within one process.

Work is training, an evaluation, or a question about the site's tables. `SiteTerms` say which, and `RoundTerms` how to
train. `layout` has the keys in the store. `read_order` and `find_output` read a whole object, whereas the functions
that begin with `open_` leave large tensors in the store until they are needed.
"""

import hashlib
from collections.abc import Callable
from functools import cached_property

from edgetrain import limits
from edgetrain.clients.shared import layout
from edgetrain.common.pieces import Pieces
from edgetrain.contracts import (
    AuditedWork,
    Contract,
    ModelOrder,
    RoundTerms,
    SentUpdate,
    SiteOrder,
    SiteOutput,
    SiteTerms,
    StoredFile,
    TaskFile,
    TaskSpec,
    Ticket,
    program_hash,
)
from edgetrain.errors import DataInvalid, ObjectNotFound, WorkRefused
from edgetrain.federated.headers import ByteSource
from edgetrain.storage.base import ObjectStore, Record, open_current, parse_record


def hash_program(work: Ticket | ModelOrder) -> str:
    """Return the hash by which a policy approves the work's program."""
    return program_hash(work.program.sha256, work.spec.sha256)


def make_model_order(
    ticket: Ticket, copy: Callable[[TaskFile], StoredFile], first: TaskFile | None = None
) -> ModelOrder:
    """Return the part of an order that describes the model: a ticket's work without its URLs.

    Args:
        ticket: the work as the API has sent it.
        copy: returns the client's own copy of one of the ticket's files.
        first: the run's initial weights, if a site is to train from them for a comparison.
    """
    return ModelOrder(
        # A ticket includes all fields of `RoundTerms`, and `terms` returns only those.
        terms=RoundTerms(**ticket.terms()),
        program=copy(ticket.program),
        spec=copy(ticket.spec),
        weights_sha256=ticket.weights.sha256,
        first=None if first is None else copy(first),
        strategy=None if ticket.strategy is None else copy(ticket.strategy),
        last_update=ticket.last_update,
        # Whether a tally may also count the examples that were left out.
        wants_omissions=ticket.wants_omissions,
        wants_supplement=ticket.wants_supplement,
        wants_histogram=ticket.wants_histogram,
    )


def make_order(ticket: str, client: str, terms: SiteTerms, model: ModelOrder | None, deadline: float) -> SiteOrder:
    """Return an order, whose result has the same name whenever the work is the same.

    Args:
        ticket: the ticket's id.
        client: the name of the site or device.
        terms: what is to be done, and in which run and round.
        model: the program and the weights; None for a question about the tables.
        deadline: the time at which the work has to end, by the clock of the code that does it.
    """
    # The name covers all of the ticket that the result depends on, so that repeated work finds the stored result.
    # `results.py` adds the policy and the data.
    parts = [ticket, terms.model_dump_json()]
    if model is None:
        # The empty part only adds a line break. Without it, the results that are already stored would have other names.
        parts.append("")
    else:
        parts += [hash_program(model), model.terms.model_dump_json(), model.weights_sha256]
        # A strategy's state continues from the client's last counted update, so the result depends on it.
        if model.last_update is not None:
            parts.append(model.last_update.sha256)
    name = hashlib.sha256("\n".join(parts).encode()).hexdigest()
    return SiteOrder(ticket=ticket, result=name, site=client, terms=terms, model=model, deadline=deadline)


def describe_work(
    attempt: str, terms: SiteTerms, work: Ticket | ModelOrder | None, spec: StoredFile | None
) -> AuditedWork:
    """Describe work for the audit log. `spec` is the log's copy of its `task.json`.

    `work` is the ticket or the order's model, and None for work without a model.
    """
    training: RoundTerms | None = None
    if isinstance(work, Ticket):
        training = RoundTerms(**work.terms())
    elif work is not None:
        training = work.terms
    return AuditedWork(
        attempt=attempt,
        work=terms.work,
        task=terms.task,
        run_id=terms.run_id,
        round=terms.round,
        program=None if work is None else hash_program(work),
        spec=spec,
        terms=terms,
        training=training,
    )


def parse_spec(text: bytes) -> TaskSpec:
    """Parse a program's `task.json`.

    Raises:
        WorkRefused: it is invalid, which is taken to mean that a newer version of Edgetrain has written it.
    """
    try:
        return parse_record(text, "task.json", TaskSpec)
    except DataInvalid as error:
        raise WorkRefused(
            "the program's task.json has a format that this version of Edgetrain does not support: upgrade it",
            code="version",
        ) from error


def describe_update(body: bytes, examples: int) -> SentUpdate:
    """Return the checksum, size and number of examples of an update's file. The optional loss is left unset."""
    return SentUpdate(sha256=hashlib.sha256(body).hexdigest(), size=len(body), examples=examples)


def encode_header(record: Contract) -> bytes:
    """Return the line that is stored before a record's tensors."""
    return record.model_dump_json().encode() + b"\n"


def read_order(store: ObjectStore, attempt: str) -> tuple[SiteOrder, bytes]:
    """Return an order with the weights of its model."""
    key = layout.order(attempt)
    return _split_record(store.get(key), key, SiteOrder)


def write_output(store: ObjectStore, name: str, output: SiteOutput, update: bytes = b"") -> bool:
    """Store an output unless there is one with this name, and return whether it was stored."""
    return store.put_once(layout.output(name), Pieces([encode_header(output), update])).created


def find_output(store: ObjectStore, name: str) -> tuple[SiteOutput, bytes] | None:
    """Return an output with its update, or None."""
    key = layout.output(name)
    try:
        return _split_record(store.get(key), key, SiteOutput)
    except ObjectNotFound:
        return None


def open_result(
    store: ObjectStore, order: SiteOrder, attempt: str
) -> tuple[SiteOrder, tuple[SiteOutput, bytes | ByteSource] | None]:
    """Find the result that may be sent for an attempt.

    The result under the order's name may come from an earlier attempt, and so from data that have changed since. It
    counts only if this attempt has made it. Otherwise the worker must have confirmed which result fits the current
    data, which may be stored under another name.

    Returns:
        The order, with the name of that result; and the output with its update, or None if there is no result.
    """
    found = open_output(store, order.result)
    if found is None or found[0].attempt == attempt:
        return order, found
    try:
        # The worker confirms a result by storing its name under this key.
        name = store.get(layout.confirmed(attempt)).decode()
    except ObjectNotFound:
        return order, None
    if name != order.result:
        found = open_output(store, name)
    return order.model_copy(update={"result": name}), found


def open_order(store: ObjectStore, attempt: str) -> SiteOrder:
    """Return an order without reading large weights."""
    return _read_or_open(store, layout.order(attempt), SiteOrder)[0]


def open_output(store: ObjectStore, name: str) -> tuple[SiteOutput, bytes | ByteSource] | None:
    """Return an output with its update, or None. A large update is returned as a source that is read later."""
    try:
        return _read_or_open(store, layout.output(name), SiteOutput)
    except ObjectNotFound:
        return None


class _ObjectTail:
    """A `ByteSource` for a stored object from byte `start` on. The object is looked up when it is first used."""

    def __init__(self, store: ObjectStore, key: str, start: int) -> None:
        self._store = store
        self._key = key
        self._start = start

    @cached_property
    def _source(self) -> ByteSource:
        stored = self._store.find(self._key)
        if stored is None:
            raise ObjectNotFound(f"{self._key} does not exist")
        return open_current(self._store, stored)

    @property
    def size(self) -> int:
        return self._source.size - self._start

    def read_into(self, offset: int, buffer: memoryview) -> None:
        self._source.read_into(self._start + offset, buffer)


def _read_or_open(store: ObjectStore, key: str, kind: type[Record]) -> tuple[Record, bytes | ByteSource]:
    """Return a stored record with its tensors: small ones as bytes, and large ones as a source that is read later."""
    # An object of at most `limits.TRANSFER_PART_BYTES` is read to its end. A larger one is left after its first line.
    beginning = bytearray()
    for piece in store.pieces(key):
        beginning += piece
        # `start` is the first byte after the record's line, or 0 while the end of that line has not been read.
        if len(beginning) > limits.TRANSFER_PART_BYTES and (start := beginning.find(b"\n") + 1):
            record, _ = _split_record(bytes(beginning[:start]), key, kind)
            return record, _ObjectTail(store, key, start)
    return _split_record(bytes(beginning), key, kind)


def _split_record(body: bytes, key: str, kind: type[Record]) -> tuple[Record, bytes]:
    """Return the record in the first line of an object, and the bytes after that line."""
    line, _, tensors = body.partition(b"\n")
    return parse_record(line, key, kind), tensors

"""Describe work as an order, and store orders and outputs: one line of JSON, and then a model or an update."""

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
from edgetrain.storage.base import ObjectStore, Record, parse_record


def hash_program(work: Ticket | ModelOrder) -> str:
    """Return the hash by which a policy approves the work's program."""
    return program_hash(work.program.sha256, work.spec.sha256)


def make_model_order(
    ticket: Ticket, copy: Callable[[TaskFile], StoredFile], first: TaskFile | None = None
) -> ModelOrder:
    """Return a ticket's work without its URLs. `copy` returns the client's own copy of a file."""
    return ModelOrder(
        terms=RoundTerms(**ticket.terms()),
        program=copy(ticket.program),
        spec=copy(ticket.spec),
        weights_sha256=ticket.weights.sha256,
        first=None if first is None else copy(first),
        strategy=None if ticket.strategy is None else copy(ticket.strategy),
        last_update=ticket.last_update,
        wants_omissions=ticket.wants_omissions,
    )


def make_order(ticket: str, client: str, terms: SiteTerms, model: ModelOrder | None, deadline: float) -> SiteOrder:
    """Return an order, whose result has the same name whenever the work is the same."""
    parts = [ticket, terms.model_dump_json(), "" if model is None else hash_program(model)]
    parts += [] if model is None else [model.terms.model_dump_json(), model.weights_sha256]
    parts += [] if model is None or model.last_update is None else [model.last_update.sha256]
    name = hashlib.sha256("\n".join(parts).encode()).hexdigest()
    return SiteOrder(ticket=ticket, result=name, site=client, terms=terms, model=model, deadline=deadline)


def describe_work(
    attempt: str, terms: SiteTerms, work: Ticket | ModelOrder | None, spec: StoredFile | None
) -> AuditedWork:
    """Describe work for the audit log. `spec` is the log's copy of its `task.json`."""
    return AuditedWork(
        attempt=attempt,
        work=terms.work,
        task=terms.task,
        run_id=terms.run_id,
        round=terms.round,
        program=None if work is None else hash_program(work),
        spec=spec,
        terms=terms,
        training=RoundTerms(**work.terms()) if isinstance(work, Ticket) else work and work.terms,
    )


def parse_spec(text: bytes) -> TaskSpec:
    """Parse a program's `task.json`.

    Raises:
        WorkRefused: a newer version of Edgetrain has written it.
    """
    try:
        return parse_record(text, "task.json", TaskSpec)
    except DataInvalid as error:
        raise WorkRefused(
            "the program's task.json has a format that this version of Edgetrain does not support: upgrade it",
            code="version",
        ) from error


def describe_update(body: bytes, examples: int) -> SentUpdate:
    """Describe an update, without its loss."""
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
    """Return the result that an attempt has made, or has found to be of the current data;
    and the order with that result's name.
    """
    found = open_output(store, order.result)
    if found is None or found[0].attempt == attempt:
        return order, found
    try:
        name = store.get(layout.confirmed(attempt)).decode()
    except ObjectNotFound:
        return order, None
    return order.model_copy(update={"result": name}), found if name == order.result else open_output(store, name)


def open_order(store: ObjectStore, attempt: str) -> SiteOrder:
    """Return an order without reading large weights."""
    return _read_or_open(store, layout.order(attempt), SiteOrder)[0]


def open_output(store: ObjectStore, name: str) -> tuple[SiteOutput, bytes | ByteSource] | None:
    """Return an output, or None. A large update is not read, but opened."""
    try:
        return _read_or_open(store, layout.output(name), SiteOutput)
    except ObjectNotFound:
        return None


class _ObjectTail:
    """An object from byte `start` on. It is looked up when it is first read."""

    def __init__(self, store: ObjectStore, key: str, start: int) -> None:
        self._store = store
        self._key = key
        self._start = start

    @cached_property
    def _source(self) -> ByteSource:
        stored = self._store.find(self._key)
        if stored is None:
            raise ObjectNotFound(f"{self._key} does not exist")
        return self._store.open(self._key, version_id=stored.version_id, size=stored.size)

    @property
    def size(self) -> int:
        return self._source.size - self._start

    def read_into(self, offset: int, buffer: memoryview) -> None:
        self._source.read_into(self._start + offset, buffer)


def _read_or_open(store: ObjectStore, key: str, kind: type[Record]) -> tuple[Record, bytes | ByteSource]:
    """Return a stored record with its tensors: small ones as bytes, and large ones as a source that is read later."""
    beginning = bytearray()
    for piece in store.pieces(key):
        beginning += piece
        if len(beginning) > limits.TRANSFER_PART_BYTES and (start := beginning.find(b"\n") + 1):
            record, _ = _split_record(bytes(beginning[:start]), key, kind)
            return record, _ObjectTail(store, key, start)
    return _split_record(bytes(beginning), key, kind)


def _split_record(body: bytes, key: str, kind: type[Record]) -> tuple[Record, bytes]:
    """Return the record in the first line of an object, and the bytes after that line."""
    line, _, tensors = body.partition(b"\n")
    return parse_record(line, key, kind), tensors

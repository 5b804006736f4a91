"""Write the entries of the record of changes (ADR 9).

A route, a command or a promotion makes its change inside `record_change`, which stores the entry before the change and
completes it afterwards. Only the code that writes a row knows the value that it replaces, so that code adds it to the
open entry with `note`.

What the deployment does by itself has no open entry. `report_change` stores one after the write, with the facts of the
enclosing `caused_by`. The open entry and the cause belong to the current thread, so they need not be passed down.
"""

import json
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Final

from edgetrain.contracts.changes import CallerKind, StoredChange
from edgetrain.server.state.change_facts import Cause, Facts
from edgetrain.server.state.changes import ChangeStore, new_position

#: The most characters of a value that are kept.
CHARACTERS: Final = 200
#: The name of the caller if the deployment acts by itself.
DEPLOYMENT: Final = "Edgetrain"


@dataclass
class _Causing:
    """The facts of a cause, and the errors of the entries that could not be stored for it."""

    details: dict[str, str]
    errors: list[Exception] = field(default_factory=list)


_open_details: Final = ContextVar[dict[str, str] | None]("open_details", default=None)
_causing: Final = ContextVar[_Causing | None]("causing", default=None)


def new_change(kind: CallerKind, who: str, action: str, details: Mapping[str, str], now: float) -> StoredChange:
    """Return the entry of a change whose result is not known yet."""
    return StoredChange(
        id=new_position(now),
        at=datetime.fromtimestamp(now, UTC).isoformat(timespec="milliseconds"),
        kind=kind,
        who=who,
        action=action,
        details=dict(details),
        result="unknown",
        error=None,
    )


def new_automatic_change(action: str, **facts: object) -> StoredChange:
    """Return the entry of a change that the deployment makes by itself, with the facts of its cause."""
    cause = {} if (causing := _causing.get()) is None else causing.details
    return new_change("automatic", DEPLOYMENT, action, cause | format_facts(facts), time.time())


@contextmanager
def record_change(
    store: ChangeStore,
    change: StoredChange,
    *,
    find_refusal: Callable[[Exception], str | None],
    failed: Callable[[], None],
) -> Iterator[dict[str, str]]:
    """Record the change that the block makes, and yield its details, to which the block may add.

    The entry is written first, so that nothing changes without one.

    Args:
        store: the record.
        change: the entry, from `new_change`.
        find_refusal: returns the code of an error that is a refusal. After other errors the result stays `unknown`.
        failed: is called inside the `except` block if the result cannot be stored. That error is not raised, because
            the caller would then repeat a change that has been made.

    Raises:
        TransientError: the entry cannot be written, and the block has not run.
    """
    details = dict(change.details)

    def complete(result: str, code: str | None) -> None:
        try:
            # The id is the row's sort key, so this replaces the first entry.
            store.put(change.model_copy(update={"details": details, "result": result, "error": code}))
        except Exception:
            failed()

    store.put(change)
    try:
        with _open_details.set(details):
            yield details
    except Exception as error:
        if (code := find_refusal(error)) is not None:
            complete("refused", code)
        raise
    complete("done", None)


@contextmanager
def outside_entry() -> Iterator[None]:
    """Let what a block changes have entries of its own, because it only follows from the open one."""
    with _open_details.set(None):
        yield


def is_recording() -> bool:
    """Return whether an entry is open."""
    return _open_details.get() is not None


def note(**facts: object) -> None:
    """Add fields of `Facts` to the open entry, if there is one. Never pass a secret, or a figure of anybody's data."""
    texts = format_facts(facts)
    if (details := _open_details.get()) is not None:
        details.update(texts)


def read_noted() -> Facts:
    """Return the facts that the open entry has so far."""
    return Facts.read(_open_details.get() or {})


@contextmanager
def caused_by(cause: Cause, **facts: object) -> Iterator[None]:
    """Name the cause of what the deployment changes in a block.

    If an entry cannot be stored, the block continues, so that it still finishes its work and sets off its alarms. The
    error is raised at its end.
    """
    causing = _Causing(format_facts({"cause": cause, **facts}))
    with _causing.set(causing):
        yield
    if causing.errors:
        raise causing.errors[0]


def report_change(store: ChangeStore, action: str, **facts: object) -> None:
    """Record what the deployment has just changed by itself.

    Only the process whose conditional write has succeeded may call this, so that a repeated step adds no entry.
    """
    change = new_automatic_change(action, **facts).model_copy(update={"result": "done"})
    try:
        store.put(change)
    except Exception as error:
        error.add_note(f"This change was made, but is missing from the record: {change.model_dump_json()}")
        if (causing := _causing.get()) is None:
            raise
        causing.errors.append(error)


def format_facts(facts: Mapping[str, object]) -> dict[str, str]:
    """Return fields of `Facts` as details, without those that are None, False or empty."""
    if unknown := facts.keys() - Facts.model_fields.keys():
        raise TypeError(f"Facts has no field {', '.join(sorted(unknown))}")
    texts = format_values(facts, [name for name, value in facts.items() if value is not False])
    return {name: text for name, text in texts.items() if text}


def format_values(fields: Mapping[str, Any], names: Iterable[str]) -> dict[str, str]:
    """Return the fields with these `names` as text, without those that are missing or null."""
    return {name: _format_value(fields[name]) for name in names if fields.get(name) is not None}


def _format_value(value: object) -> str:
    """Return a value, or a list's values, as short text that UTF-8 can encode."""
    parts = value if isinstance(value, list | tuple) else [value]
    text = ", ".join(map(_format_part, parts))
    if len(text) > CHARACTERS:
        text = text[:CHARACTERS] + "..."
    # JSON's escapes can give lone surrogates, which become question marks here.
    return text.encode(errors="replace").decode()


def _format_part(part: object) -> str:
    if isinstance(part, str):
        return part
    if isinstance(part, int | float | None):
        return json.dumps(part)
    # Nested values are not recorded.
    return "..."

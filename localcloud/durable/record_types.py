"""The types that can occur in moto's records, and the names under which `records.py` serialises them.

A *record* is an instance of one of moto's classes or ours, such as a function or a role. `type_of` imports only from
`PACKAGES`, so a stored name cannot load code from anywhere else.

The cloud stores these records to restore its state after a restart. "The store" is where they are kept.
"""

import re
import threading
from collections import OrderedDict, defaultdict, deque
from collections.abc import Callable
from contextlib import suppress
from datetime import date, datetime
from decimal import Decimal
from enum import Enum
from functools import cache
from importlib import import_module
from mmap import mmap
from typing import Any, Final
from weakref import WeakValueDictionary

from cryptography.hazmat.primitives import serialization
from joserfc.jwk import RSAKey

from localcloud.errors import StoreUnreadable

#: Packages that define the types of records.
PACKAGES: Final = ("moto.", "localcloud.")
#: The types that JSON has itself.
PLAIN: Final[frozenset[type]] = frozenset({str, int, float, bool, type(None)})
#: The types whose content `record_states.py` need not inspect to notice a change. An `mmap` stands for a long byte
#: string that is read from a file.
UNCHANGING: Final[tuple[type, ...]] = (*PLAIN, bytes, mmap, date, Enum)


def _by_name(*kinds: Any) -> dict[str, Any]:
    return {kind.__name__: kind for kind in kinds}


#: The containers that can be stored, here and in `MAPPINGS`, by the names that are written for them.
SEQUENCES: Final = _by_name(list, tuple, set, frozenset, deque)
MAPPINGS: Final = _by_name(dict, OrderedDict, defaultdict, WeakValueDictionary)
#: Default factories of `defaultdict`.
FACTORIES: Final = _by_name(dict, list, set, int, str)


class NotKept(Exception):
    """A value has a type that cannot be serialised."""


def _to_pem(key: Any) -> str:
    encoding = serialization.Encoding.PEM
    form = serialization.PrivateFormat.PKCS8
    return str(key.private_bytes(encoding, form, serialization.NoEncryption()).decode())


def _of_pem(text: str) -> Any:
    return serialization.load_pem_private_key(text.encode(), None)


#: Types of other packages by serialised name, each with three functions: recognise a value, write it, and read it.
#: A lock or a condition has no content to store, and is read back as a new one; a lock always as a reentrant one. The
#: first entry that recognises a value applies, so `datetime` has to precede its base class `date`.
VALUES: Final[dict[str, tuple[Callable[[Any], bool], Callable[[Any], Any], Callable[[Any], Any]]]] = {
    "datetime": (lambda v: isinstance(v, datetime), datetime.isoformat, datetime.fromisoformat),
    "date": (lambda v: isinstance(v, date), date.isoformat, date.fromisoformat),
    "decimal": (lambda v: isinstance(v, Decimal), str, Decimal),
    "pattern": (
        lambda v: isinstance(v, re.Pattern),
        lambda v: [v.pattern, v.flags],
        lambda written: re.compile(*written),
    ),
    "lock": (lambda v: type(v).__module__ == "_thread", lambda _: None, lambda _: threading.RLock()),
    "condition": (lambda v: isinstance(v, threading.Condition), lambda _: None, lambda _: threading.Condition()),
    "jwk": (lambda v: isinstance(v, RSAKey), lambda v: v.as_dict(private=True), RSAKey.import_key),
    "private key": (lambda v: hasattr(v, "private_bytes"), _to_pem, _of_pem),
}


def is_record(value: Any) -> bool:
    """Return whether a value is serialised by its fields: it has a type of `PACKAGES`, and is not callable."""
    return type(value).__module__.startswith(PACKAGES) and hasattr(value, "__dict__") and not callable(value)


def new_record(name: str) -> Any:
    """Create an empty record without calling its constructor. Raises `StoreUnreadable`."""
    kind = type_of(name)
    return base_of(kind).__new__(kind)


def base_of(kind: type) -> Any:
    """Return the built-in base of a type, through whose methods a record is created and filled without its own code."""
    # The subclasses of `dict` come first, so that the most specific base is found.
    return next(base for base in (defaultdict, OrderedDict, dict, object) if issubclass(kind, base))


@cache
def name_of(kind: Any) -> str:
    """Return the name under which `type_of` finds a type. Raises `NotKept` if there is none."""
    name = f"{kind.__module__}:{kind.__qualname__}"
    try:
        is_found = type_of(name) is kind
    except StoreUnreadable:
        is_found = False
    if not is_found:
        raise NotKept(f"{kind.__module__}.{kind.__qualname__}")
    return name


@cache
def type_of(name: str, of: type = object) -> Any:
    """Return a type of `PACKAGES` by its name, `module:Class`.

    Raises:
        StoreUnreadable: there is no such type, or it is not a subclass of `of`.
    """
    module, _, path = name.partition(":")
    value: Any = None
    if module.startswith(PACKAGES):
        with suppress(ModuleNotFoundError):
            value = import_module(module)
    for part in path.split("."):
        value = getattr(value, part, None)
    if not isinstance(value, type) or not value.__module__.startswith(PACKAGES) or not issubclass(value, of):
        raise StoreUnreadable(f"the store has a record of type {name}, which this version does not have")
    return value

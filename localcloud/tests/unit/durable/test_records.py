"""Records stay equal and keep their references after writing and reading. A store can create records only."""

import json
import re
import threading
from collections import OrderedDict, defaultdict
from datetime import UTC, datetime
from decimal import Decimal
from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric import ec
from hypothesis import given
from hypothesis import strategies as st
from moto.cognitoidp.models import UserStatus
from moto.ssm.models import Parameter

from localcloud.durable.records import NotKept, Reader, Writer
from localcloud.errors import StoreUnreadable
from localcloud.http_api.catalogue import Deployment
from localcloud.http_api.definition import (
    Authorizer,
    Cors,
    Definition,
    Integration,
    LambdaAuthorizer,
    Route,
    RouteKey,
    Segment,
)
from localcloud.moto_keeping import OURS
from localcloud.tests.helpers.fakes.records import Holder

PLAIN = st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False) | st.text() | st.binary()
VALUES = st.recursive(
    PLAIN, lambda inner: st.lists(inner) | st.tuples(inner, inner) | st.dictionaries(st.text(), inner), max_leaves=20
)


def over(
    record: Any, there: Any = None, known: dict[str, Any] | None = None, emptied: frozenset[str] = frozenset()
) -> Any:
    """Serialise a record, and read it into another one."""
    bodies: dict[str, bytes] = {}

    def keep(body: bytes) -> str:
        bodies[str(len(bodies))] = body
        return str(len(bodies) - 1)

    names = {id(value): name for name, value in (known or {}).items()}
    written = json.loads(json.dumps(Writer(names, keep, emptied).fields(record)))
    read = there or Holder()
    Reader((known or {}).__getitem__, bodies.__getitem__).fill(read, written)
    return read


@given(VALUES)
def test_plain_values_come_back_equal(value):
    assert over(Holder(value=value)).value == value


def test_values_of_other_types_come_back():
    values = {
        "time": datetime(2026, 1, 2, 3, 4, 5, 6, UTC),
        "number": Decimal("1.10"),
        "expression": re.compile("a+", re.IGNORECASE),
        "ordered": OrderedDict(b=1, a=2),
        "set": {1, 2},
        "status": UserStatus.CONFIRMED,
        "type": Parameter,
        "large": b"x" * 10_000,
    }
    read = over(Holder(**values))
    assert vars(read) == values
    assert list(read.ordered) == ["b", "a"]
    assert over(Holder(names=defaultdict(list))).names["new"] == []
    key = ec.generate_private_key(ec.SECP256R1())
    assert over(Holder(key=key)).key.private_numbers() == key.private_numbers()


def test_records_refer_to_each_other_as_before():
    backend = Holder()
    shared = ["x"]
    one = Holder(of=backend, shared=shared)
    two = Holder(of=backend, shared=shared)
    one.other = two
    two.other = one
    read = over(Holder(all={"one": one, "two": two}), known={"backend": backend})
    assert read.all["one"].other is read.all["two"]
    assert read.all["two"].other is read.all["one"]
    assert read.all["one"].shared is read.all["two"].shared
    assert read.all["one"].of is backend


def test_what_a_back_end_has_from_the_start_is_filled():
    """The lock and the name prefixes of a back end come from its constructor, and are not saved."""
    lock = threading.RLock()
    there = Holder(tags=defaultdict(lambda: {"new": True}, old={}), part=Holder(lock=lock, names={"old": 1}))
    written = Holder(tags=defaultdict(dict, a={"b": "c"}), part=Holder(names={"n": 2}), streams={"s": 1})
    read = over(written, there, emptied=frozenset({"Holder.streams"}))
    assert read.tags == {"a": {"b": "c"}}
    assert read.tags["other"] == {"new": True}
    assert (read.part.lock, read.part.names, read.streams) == (lock, {"n": 2}, {})


def test_a_function_is_not_written():
    with pytest.raises(NotKept, match=r"Holder\.part: Holder\.do: builtins\.function"):
        Writer({}, str, frozenset()).fields(Holder(part=Holder(do=lambda: None)))


@pytest.mark.parametrize(
    "name",
    [
        "subprocess:Popen",
        "localcloud.process:subprocess.Popen",
        "localcloud.process:start",
        "localcloud.process:Nothing",
        "moto.core.base_backend:BackendDict.__init__",
    ],
)
def test_only_known_types_are_created(name):
    with pytest.raises(StoreUnreadable, match="which this version does not have"):
        Reader({}.__getitem__, {}.__getitem__).read({"n": 0, "record": name, "fields": {}})


def test_the_project_types_in_motos_records_match_the_format():
    """If this fails, increment `OURS`. Stacks then create their services again once."""
    types = (Deployment, Definition, Route, RouteKey, Segment, Integration, Authorizer, LambdaAuthorizer, Cors)
    assert OURS == 1
    assert {type_.__name__: " ".join(type_.__dataclass_fields__) for type_ in types} == {
        "Deployment": "deployment_id definition description created",
        "Definition": "routes integrations authorizers cors",
        "Route": "key integration_id authorization authorizer_id scopes",
        "RouteKey": "text method path segments",
        "Segment": "text name greedy",
        "Integration": "function timeout_seconds",
        "Authorizer": "issuer audience identity_source",
        "LambdaAuthorizer": "authorizer_id function sources is_simple ttl_seconds role_arn",
        "Cors": "origins methods headers exposed max_age credentials",
    }

"""The files that options name: a run's input, a site's policy and invitation, and a reviewer's boxes."""

import json
from collections.abc import Callable
from datetime import UTC, datetime
from functools import cache, partial
from pathlib import Path
from random import Random
from typing import Any

from edgetrain.clients.site.policy_file import check_current, read_invitation, read_policy
from edgetrain.contracts import Contract, Invitation, RunInput, SiteData, SitePolicy, TaskPolicy
from edgetrain.operating.feedback import read_boxes
from edgetrain.runs.inputs import compose, read_json_object
from tests.fuzz.documents import add_fields, encode_text, spoil, write_json, write_spoiled
from tests.fuzz.files import saved_files, seldom_damaged
from tests.fuzz.target import Target

SPEC = Path(__file__).parents[3] / "web/tests/golden/versions/pumps/task.json"


@cache
def make_schema(kind: type[Contract]) -> dict[str, Any]:
    return kind.model_json_schema()


def make_run_input(random: Random) -> bytes:
    return write_spoiled(add_fields({"task": "digits"}, make_schema(RunInput), random), random)


def write_toml(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{write_json(name)} = {write_toml(inner)}" for name, inner in value.items()) + "}"
    return write_json("" if value is None else value)


def make_policy(random: Random) -> bytes:
    policy = {"name": "north", "tasks": {"toy": {"data": "rows", "min_examples": 50, "read": {"test_share": 0.2}}}}
    part, kind = random.choice(
        ((policy, SitePolicy), (policy["tasks"]["toy"], TaskPolicy), (policy["tasks"]["toy"]["read"], SiteData))
    )
    if random.random() < 0.6:
        part |= add_fields(part, make_schema(kind), random)
    settings = spoil(policy, random)
    lines = [write_toml(settings)]
    if isinstance(settings, dict):
        lines = [f"{name} = {write_toml(value)}" for name, value in settings.items()]
    odd = (
        "[[tasks]]",
        "[peers.a.b]",
        "delta = nan",
        "cores = 1979-05-27",
        "cores = 0x" + "f" * 5_000,
        "a." * 2_000 + "a = 1",
    )
    if random.random() < 0.2:
        lines.append(random.choice(odd))
    return encode_text("\n".join(lines), random)


def make_invitation(random: Random) -> bytes:
    invitation = {
        "name": "north",
        "account": None,
        "operator": "111122223333",
        "api": "https://api.example",
        "code": "A" * 32,
        "expires_at": "2030-01-01T00:00:00Z",
        "tasks": {"toy": {"program": "0" * 64, "spec": random.choice((None, json.loads(SPEC.read_text())))}},
        "mask_keeper": None,
    }
    if random.random() < 0.3:
        invitation = add_fields(invitation, make_schema(Invitation), random)
    return write_spoiled(invitation, random)


def make_boxes(random: Random) -> bytes:
    return write_spoiled([[0, 0.1, 0.1, 0.5, 0.5], ["dog", 0, 0, 1, 1]], random)


def read_saved(read: Callable[[Path], object], body: bytes) -> None:
    with saved_files({"settings": body}) as folder:
        read(folder / "settings")


def read_run_input(file: Path) -> None:
    compose(None, {}, read_json_object(file))


def read_current_invitation(file: Path) -> None:
    check_current(read_invitation(file), datetime(2026, 1, 1, tzinfo=UTC))


def read_reviewed_boxes(file: Path) -> None:
    read_boxes(file, ("cat", "dog"))


TARGETS = [
    Target("run-input", seldom_damaged(make_run_input), partial(read_saved, read_run_input), 200),
    Target("policy", seldom_damaged(make_policy), partial(read_saved, read_policy), 300),
    Target("invitation", seldom_damaged(make_invitation), partial(read_saved, read_current_invitation), 60),
    Target("boxes", seldom_damaged(make_boxes), partial(read_saved, read_reviewed_boxes), 60),
]

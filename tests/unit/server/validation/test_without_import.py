"""Runs of devices and browsers on a task that has a program, but no imported data."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from edgetrain import keys
from edgetrain.common.p256 import new_key
from edgetrain.contracts import AT_SITES, Availability, CheckIn, DeviceRow, RunRecord
from edgetrain.errors import DataNotFound, InvalidRunInput, NotDeployed, PermanentError, QuorumNotReached, UsageError
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.importing.tasks import building
from edgetrain.importing.tasks.changes import task_in_use
from edgetrain.importing.tasks.programs import upload_program
from edgetrain.runs.inputs import compose
from edgetrain.runs.planning import plan
from edgetrain.runs.reachable import check_reachable
from edgetrain.runs.task_files import build_without_import, check_changes
from edgetrain.server.rounds.participants.base import CollectedUpdates
from edgetrain.server.rounds.participants.devices import Devices
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.registry import get_task
from tests.helpers.api.console import Console
from tests.helpers.fakes.programs import SPEC
from tests.helpers.fakes.stores import memory_stores
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program
from tests.helpers.rounds.planning import deployed

ALONE = {"cohort": {"device": 3}, "clients_per_round": 3}
PRIVATE = {"privacy": {"noise_multiplier": 2, "clip_norm": 1}}


@pytest.fixture
def world() -> Federation:
    made = Federation(replace(memory_stores(), keeper=Keeper(new_key(), MemoryAnswers())))
    put_program(made.stores)
    return made


@pytest.mark.parametrize("fields", [{}, PRIVATE, {"secure_aggregation": True}, {"secure_aggregation": True, **PRIVATE}])
def test_a_run_of_devices_is_planned_and_starts(world: Federation, fields: dict) -> None:
    given = {"task": "toy", **ALONE, **fields}
    planned = plan(replace(deployed(world), keeper=world.stores.keeper), given)
    assert (planned.privacy and planned.privacy.clients) == (3 if "privacy" in fields else None)
    assert world.start(**given).more_rounds
    run = world.record(keys.run_record(RUN), RunRecord)
    assert (run.dataset_id, run.quorum_of(0)) == (AT_SITES, 2 if "secure_aggregation" in fields else 1)
    if "privacy" in fields:
        assert world.reserve() == 0
    world.select()
    assert world.cohort() == ()


@pytest.mark.parametrize(
    ("fields", "kind", "words"),
    [
        (
            {"cohort": {"lambda": 2, "device": 1}},
            DataNotFound,
            "leave out --clients-per-round, so that only devices train",
        ),
        ({"cohort": None}, DataNotFound, "edgetrain data import --task toy"),
        ({"device_goal": 1, "min_clients": 2}, InvalidRunInput, "a round would close with 1 updates"),
        ({"device_goal": 1, "secure_aggregation": True}, InvalidRunInput, "a round would close with 1 updates"),
        ({"privacy": {**PRIVATE["privacy"], "delta": 0.4}}, InvalidRunInput, "expected less than 1 / 3"),
        (
            {"privacy": {**PRIVATE["privacy"], "max_error": 2}},
            InvalidRunInput,
            "without imported data measures no model",
        ),
        ({"promote": True}, InvalidRunInput, "promote: "),
    ],
)
def test_what_needs_an_import_or_cannot_close_is_refused_alike(fields: dict, kind: type, words: str) -> None:
    console = Console(memory_stores())
    given = {"task": "toy", **ALONE, **fields}
    put_program(console.stores)
    with pytest.raises(PermanentError) as refused:
        console.world.start(**given)
    assert type(refused.value) is kind
    assert words in str(refused.value) == console.ask("POST", "/plans", given).json["refusal"]
    assert console.ask("POST", "/plans", {"task": "toy", **ALONE}).json.get("refusal") is None


def test_statistics_that_clients_keep_need_a_test_set(world: Federation) -> None:
    put_program(world.stores, "p2", made=SPEC.model_copy(update={"statistics": ("bias",)}))
    with pytest.raises(InvalidRunInput, match="there is no test set to compute them from"):
        world.start(**ALONE, norm_statistics="local")


def test_a_round_that_nobody_came_to_says_so(world: Federation) -> None:
    world.start(**ALONE)
    world.select()
    with pytest.raises(
        QuorumNotReached, match=r"min_clients is 1; no device or browser came in time .* resume the run"
    ):
        world.seal()
    check_in(world, "d1", "device", declines={RUN: {"round": 1, "opened_at": 0, "cause": "masks"}})
    with pytest.raises(QuorumNotReached, match="1 device refused, because the owner requires --secure-aggregation"):
        world.seal()
    devices = Devices(world.record(keys.run_record(RUN), RunRecord))
    assert devices.describe_absence(CollectedUpdates((), tickets=3)).startswith(
        "3 of the 3 devices and browsers that came sent no update"
    )


def session_of(world: Federation, *devices: dict, api: str | None = "https://api.example") -> SimpleNamespace:
    """Return a session with these enrolled devices, which keeps its notes."""
    rows = [DeviceRow.model_construct(device=f"d{number}", **fields) for number, fields in enumerate(devices)]
    federation = deployed(world)
    notes = []
    federation = replace(federation, outputs=replace(federation.outputs, api_url=api), enrolled=lambda: rows)
    return SimpleNamespace(federation=federation, notes=notes, reporter=SimpleNamespace(note=notes.append))


def check_in(world: Federation, client: str, kind: str, **fields: object) -> None:
    row = CheckIn(client=client, kind=kind, availability=Availability(examples=1), seen_at=0, **fields)
    world.stores.tickets.check_in("toy", client, lambda _: row)


def test_a_run_needs_as_many_devices_as_its_quorum(world: Federation) -> None:
    given = {"task": "toy", **ALONE, "secure_aggregation": True}
    check_in(world, "d4", "device", set_aside_at="today")
    session = session_of(world, {}, {"revoked_at": "today"}, {"suspended_at": "today"}, {"is_site": True}, {})
    with pytest.raises(InvalidRunInput, match=r"a round needs 2 devices, but the fleet has 1 that may train.*--detach"):
        check_reachable(session, given, require_enrolled=True)
    check_reachable(session, given, require_enrolled=False)
    check_in(world, "program", "browser")
    check_reachable(session, given, require_enrolled=True)
    (note,) = session.notes
    assert "edgetrain devices enrol" in note


def test_the_console_learns_that_too_few_devices_are_enrolled() -> None:
    console = Console()
    found = []
    for name in ("porch", "garden"):
        console.add_device(name, name)
        found.append(console.ask("POST", "/plans", {"task": "toy", **ALONE, "min_clients": 2}).json["too_few_devices"])
    assert found[0].startswith("a round needs 2 devices, but the fleet has 1 that may train")
    assert found[1] is None


def test_no_device_has_to_be_enrolled_for_functions_browsers_or_a_run_that_exists(world: Federation) -> None:
    session = session_of(world)
    mixed = {"task": "toy", "cohort": {"lambda": 2, "device": 1}}
    check_reachable(session, mixed, require_enrolled=True)
    with pytest.raises(InvalidRunInput, match="a round needs 1 device, but the fleet has none"):
        check_reachable(session, {**mixed, "min_devices": 1}, require_enrolled=True)
    world.start(**ALONE)
    check_reachable(session, {"task": "toy", **ALONE, "run_id": RUN}, require_enrolled=True)
    put_program(world.stores, "p2", made=SPEC.model_copy(update={"preprocessing": Digits.preprocessing}))
    check_reachable(session, {"task": "toy", **ALONE}, require_enrolled=True)
    assert not session.notes
    with pytest.raises(NotDeployed, match="the API, which is not deployed"):
        check_reachable(session_of(world, api=None), {"task": "toy", **ALONE}, require_enrolled=False)


@pytest.mark.parametrize(
    ("options", "is_told"), [({}, False), ({"device_metrics": False}, True), ({"epsilon": 8}, True)]
)
def test_a_run_of_a_trainer_says_if_it_will_have_no_metrics(
    world: Federation, monkeypatch: pytest.MonkeyPatch, options: dict, is_told: bool
) -> None:
    monkeypatch.setattr("edgetrain.server.state.current_task.has_trainer", lambda *_: True)
    session = session_of(world)
    session.check_task = lambda _: None
    check_changes(session, compose("toy", {"devices": 2, **options}))
    assert any("will have no metrics" in note for note in session.notes) == is_told
    assert any("All weights get noise" in note for note in session.notes) == ("epsilon" in options)


class Built(Exception):
    """Ends a build before TensorFlow is needed. It has the task that would be built."""


@pytest.fixture
def described(world: Federation, monkeypatch: pytest.MonkeyPatch):
    """Return a function that gives the task which `tasks build` would compile."""

    def stop(task, model, progress):
        raise Built(task.with_model(model or next(iter(task.models()))))

    def build(task, **options):
        with pytest.raises(Built) as built:
            building.build_task(deployed(world), task, task.name, folder=None, note=print, **{"model": None, **options})
        return built.value.args[0]

    monkeypatch.setattr(building.building, "build_program", stop)
    return build


def test_a_detector_keeps_the_classes_that_its_build_has_named(world: Federation, described) -> None:
    detection = get_task("detection")
    with pytest.raises(UsageError, match="edgetrain tasks build detection --classes"):
        build_without_import(session_of(world), "detection", needs_labels=True)
    small = described(detection, classes=["a"], model="centrenet", max_objects=20)
    assert (small.x.shape[0], small.y[0].shape[0]) == (96, 32)
    task = described(detection, classes="cat, dog")
    assert (task.labels, task.x.shape[0], task.y[0].shape[0]) == (("cat", "dog"), 320, 64)
    spec = SPEC.model_copy(
        update={name: getattr(task, name) for name in ("labels", "x", "y", "kind", "loss", "metrics")}
    )
    upload_program(world.stores.models, "detection", "p", {keys.SPEC_FILE: spec.model_dump_json().encode()})
    for again in (task_in_use(deployed(world), detection), described(detection)):
        assert (again.labels, again.x, again.y) == (task.labels, task.x, task.y)
    assert described(detection, classes="fox").labels == ("fox",)
    assert described(detection, max_objects=100).y[0].shape[0] == 128


def test_classes_that_a_build_cannot_use_are_refused(world: Federation, described) -> None:
    detection = get_task("detection")
    put_data(world.stores, clients=1)
    for task, options, words in [
        (Digits(), {"classes": "a,b"}, "has its own labels"),
        (detection.changed(labels=("fox",)), {"classes": "a,b"}, "has its own labels"),
        (Digits(), {"max_objects": 3}, "is not a detector"),
        (detection, {"max_objects": 0}, "expected 1 to 256"),
        (detection, {"classes": "a,a"}, "there twice"),
        (detection.changed(name="toy"), {"classes": "a"}, "the imported data of task 'toy' define its classes"),
    ]:
        with pytest.raises(UsageError, match=words):
            described(task, **options)

"""A device and a site on a server live for a year, with a month offline. Only their audit logs grow."""

import os
import shutil
from dataclasses import dataclass, replace
from functools import partial
from types import SimpleNamespace

import numpy as np
import pytest
from PIL import Image

from edgetrain import limits
from edgetrain.clients.device import starting
from edgetrain.clients.device.answered import Answered
from edgetrain.clients.device.folders import Files
from edgetrain.clients.device.joining import Participant
from edgetrain.clients.device.keeping import Keeper, KeepOptions
from edgetrain.clients.device.queue import Queue
from edgetrain.clients.device.running import Pauses, Runner
from edgetrain.clients.device.scenes import Scenes
from edgetrain.clients.device.sharing import Sharing
from edgetrain.clients.device.terms import terms_of_options
from edgetrain.clients.device.watching import Watcher
from edgetrain.clients.site.courier import Courier
from edgetrain.clients.site.serving import keep_working
from edgetrain.contracts import ClientHalf
from edgetrain.errors import ApiUnavailable
from edgetrain.owners.site import serving
from edgetrain.owners.site.device_policy import terms_of_policy
from edgetrain.sdk.sites.owner import open_site
from tests.helpers.devices.machines import Client, Machine
from tests.helpers.devices.policies import ALLOWING
from tests.helpers.devices.station import Enough
from tests.helpers.devices.terms import CODE, SHA256
from tests.helpers.fakes import devices
from tests.helpers.fakes.predictors import use_matrices
from tests.helpers.fakes.programs import SPEC
from tests.helpers.owners import OnServer
from tests.helpers.years import BUSY, OFFLINE, Year

ONLINE = [day for day in BUSY if day not in OFFLINE]
POLICY = f'{ALLOWING}strategies = ["{SHA256}"]\n'
#: Replaces the bounds that a year would not reach.
FEW = 4
ROWS = 120


@pytest.fixture(autouse=True)
def small_bounds(monkeypatch):
    monkeypatch.setattr(limits, "RUNS_WITH_STATE", FEW)
    monkeypatch.setattr("edgetrain.clients.device.answered.SPARE_LINES", -FEW)
    monkeypatch.setattr("edgetrain.clients.device.keeping.Scenes", partial(Scenes, most=FEW))
    monkeypatch.setattr("tests.helpers.devices.machines.Queue", partial(Queue, images=FEW))
    monkeypatch.setattr("edgetrain.clients.shared.kept_sides.MAX_ABSENT", FEW)
    monkeypatch.setattr(os, "fsync", lambda _: None)


def ignore(_: object) -> None:
    pass


def start_run(client: Client, day: int) -> None:
    """Replace the examples, and open a round of a new run whose strategy has state."""
    x = np.random.default_rng(day).standard_normal((40, 3)).astype(np.float32)
    client.put(a=(x, (x.sum(1) > 0).astype(np.int32)))
    client.cloud.ticket = None
    if day not in OFFLINE:
        settings = SPEC.client.model_copy(update={"strategy": ClientHalf(name="own", code=SHA256)})
        client.cloud.open_round(
            1_000 + day, run_id=f"run-{day:03}", settings=settings, strategy=client.cloud.file(CODE)
        )


@pytest.mark.parametrize("model", ["rows", "detector"])
def test_a_device_answers_for_a_year(client: Client, monkeypatch, model: str):
    use_matrices(monkeypatch)
    monkeypatch.setattr(devices, "FakeFinder", partial(devices.FakeFinder, found=(replace(devices.FOUND, score=0.4),)))
    cloud = client.cloud
    own = client.folder / "device" / "objects"
    watched = client.folder / "input"
    kept = client.folder / "kept"
    answers = []
    corrected = []
    shared = []

    def begin_day(day: int) -> None:
        """Roll out a version, and add input. The owner takes away earlier input, and what was kept."""
        cloud.roll_out(1_000 + day, model=model)
        corrected.extend(kept.glob("*.jpg"))
        for folder in (watched, kept):
            shutil.rmtree(folder)
            folder.mkdir()
        if model == "rows":
            (watched / f"{day:03}.csv").write_text("Heat,Line,Age\n" + "1,A,7\n" * ROWS)
        else:
            pixels = np.random.default_rng(day).integers(0, 256, (24, 24, 3), np.uint8)
            Image.fromarray(pixels).save(watched / f"{day:03}.png")

    for folder in (own, watched, kept):
        folder.mkdir()
    year = Year(cloud, own.parent, begin_day)
    watcher = Watcher(own, ignore, sharing=Sharing(terms_of_options("objects")), clock=year.clock)
    keeper = None if model == "rows" else Keeper(KeepOptions(kept, source=watched), own, ignore, year.clock)
    device = Machine(own.parent, cloud).start(send="all" if keeper else None, keeper=keeper, watcher=watcher)
    report = device._api.report
    device._api.report = lambda sent: (report(sent), sent.counts and shared.append(year.day))
    source = Files(watched, answered=Answered(own, watched, ignore), clock=year.clock)
    runner = Runner(
        device,
        source,
        pauses=Pauses(60.0),
        tell=lambda line: answers.append(line["version"]),
        say=ignore,
        clock=year.clock,
    )
    year.roots.append(runner)

    def answer_and_sleep(seconds: float) -> None:
        """Take the turn of the input's thread while that of the API waits."""
        if year.day in BUSY:
            runner._answer_input(is_last=False)
        if keeper and not cloud.away:
            device.send_news()
        year.sleep(seconds)

    runner._stopped.wait = answer_and_sleep
    with pytest.raises(Enough):
        runner._sync_until_stopped()

    assert year.find_growth() == {}
    assert limits.DEVICE_AWAY_SECONDS / 2 < year.longest_pause <= limits.DEVICE_AWAY_SECONDS
    assert sorted(set(answers)) == [1_000 + day for day in ONLINE]
    if model == "rows":
        assert len(answers) == ROWS * len(BUSY)
        assert sorted(set(shared)) == ONLINE[1:]
    else:
        assert len(answers) == len([*corrected, *kept.glob("*.jpg")]) == len(BUSY)
        assert cloud.asked.count("POST /device/feedback") == len(ONLINE) + FEW


def test_a_device_trains_for_a_year(client: Client, monkeypatch):
    monkeypatch.setattr(starting, "load_program", client._load)
    (file := client.folder / "site.toml").write_text(POLICY)
    _, terms = terms_of_policy(file, "toy", None)
    done = []
    year = Year(client.cloud, client.folder, partial(start_run, client))

    def watch_participant(**parts) -> Participant:
        year.roots.append(participant := Participant(**parts))
        return participant

    monkeypatch.setattr(starting, "DeviceApi", lambda *_, **__: client.api)
    monkeypatch.setattr(starting, "Participant", watch_participant)
    training = starting.open_training(
        client.folder / "device",
        client.folder / "data",
        terms,
        cores=1,
        also_answers=True,
        http=client.cloud,
        tell=lambda one: done.append((year.day, one.state)),
        say=ignore,
    )
    with training as take_part, pytest.raises(Enough):
        take_part(year.sleep)

    assert year.find_growth() == {}
    assert limits.DEVICE_AWAY_SECONDS / 2 < year.longest_pause <= limits.DEVICE_AWAY_SECONDS
    assert done == [(day, "counted") for day in ONLINE]
    assert len(open_site(file, progress=False).log(last=None).entries) == len(ONLINE)


@dataclass
class SiteApi(OnServer):
    """Has each piece of work until it is answered."""

    def site_work(self, run_id):
        if self.client.cloud.away:
            raise ApiUnavailable("nothing answers")
        return self.client.cloud.ticket and super().site_work(run_id)

    def site_answer(self, answer, update=b""):
        super().site_answer(answer, update)
        self.client.cloud.ticket = None


@pytest.mark.parametrize("is_approved", [True, False])
def test_a_site_serves_for_a_year(client: Client, monkeypatch, is_approved: bool):
    policy = POLICY if is_approved else POLICY.replace("programs", "# programs")
    (file := client.folder / "site.toml").write_text(f'name = "porch"\n{policy}')
    site = open_site(file, progress=False)
    api = SiteApi(client)
    year = Year(client.cloud, client.folder, partial(start_run, client))

    def work_for_a_year(work, store, _say) -> None:
        year.roots.append(work)
        keep_working(work, store, ignore, year.sleep)

    site.key(renew=True)  # which begins the log
    monkeypatch.setattr(serving.membership, "identity_of", lambda *_: None)
    monkeypatch.setattr(serving.membership, "api_of", lambda *_: api)
    monkeypatch.setattr(serving, "Courier", lambda store, *_, **__: Courier(store, client.cloud, year.clock))
    monkeypatch.setattr(serving, "Worker", partial(serving.Worker, clock=year.clock))
    monkeypatch.setattr(serving, "load_program", client._load)
    monkeypatch.setattr(serving, "keep_working", work_for_a_year)
    monkeypatch.setattr("edgetrain.clients.site.serving.time", SimpleNamespace(time=year.clock))
    with pytest.raises(Enough):
        site.serve()

    assert year.find_growth() == {}
    assert limits.DEVICE_POLL_SECONDS / 2 < year.longest_pause <= limits.DEVICE_POLL_SECONDS
    expected = [(f"run-{day:03}", None if is_approved else "program") for day in ONLINE]
    assert [(answer.run_id, answer.result.refusal) for answer in api.answers] == expected
    records = [entry.record for entry in site.log(last=None).entries[1:]]
    assert [(record.about.run_id, record.output.result.refusal) for record in records] == expected

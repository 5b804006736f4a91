"""Interrupt an update at each of its steps, by SIGKILL and by a full disk. The device always has a working version."""

from pathlib import Path

import numpy as np
import pytest

from edgetrain.clients.device.enrolling import join
from edgetrain.clients.device.identity import IDENTITY_FILE, KEY_FILE, read_identity
from edgetrain.errors import ApiUnavailable
from tests.helpers.devices.machines import Machine
from tests.helpers.fakes.devices import API, Deployment
from tests.helpers.fakes.disks import full_disk, killed_at, stumbling_disk
from tests.helpers.fakes.images import jpeg
from tests.helpers.fakes.predictors import use_matrices

#: More than the number of steps in an update.
STEPS = 100


def prepared(folder: Path, model: str = "good") -> Machine:
    """Return a device that runs version 1 and should update to version 2."""
    cloud = Deployment()
    join(folder, API, cloud.code(), cloud)
    machine = Machine(folder, cloud)
    cloud.roll_out(1, model=model)
    machine.start().sync()
    cloud.roll_out(2, model=model)
    return machine


def version_without_the_network(machine: Machine) -> int:
    machine.cloud.away = True
    device = machine.start()
    with pytest.raises(ApiUnavailable):
        device.sync()
    is_of_rows = device.models.running is not None and device.models.running.predictor.form is not None
    seen = device.predict(np.ones((1, 5))) if is_of_rows else device.look(jpeg())
    machine.cloud.away = False
    assert seen is not None, "nothing runs"
    return seen.version


def left(machine: Machine) -> set[str]:
    """Return the content of the versions' folder."""
    return {path.name[:6] for path in (machine.folder / "objects" / "versions").iterdir()}


@pytest.mark.parametrize("model", ["good", "rows"])
def test_killed_at_each_step_of_an_update(tmp_path: Path, monkeypatch, model: str):
    use_matrices(monkeypatch)
    found = []
    for step in range(STEPS):
        machine = prepared(tmp_path / str(step), model)
        if not killed_at(step, lambda machine=machine: machine.start().sync()):
            break
        found.append(version_without_the_network(machine))
        device = machine.start()
        device.sync()
        assert device.models.running.version == 2, step
        assert left(machine) == {"000001", "000002"}, step
    assert 20 < len(found) < STEPS
    assert found == sorted(found), "once it runs the new version, it does"
    assert set(found) == {1, 2}


def test_killed_at_each_step_of_going_back(tmp_path: Path):
    found = []
    for step in range(STEPS):
        machine = prepared(tmp_path / str(step))
        machine.start().sync()
        machine.cloud.rollouts.roll_back("objects")
        if not killed_at(step, lambda machine=machine: machine.start().sync()):
            break
        found.append(version_without_the_network(machine))
        device = machine.start()
        device.sync()
        assert device.models.running.version == 1, step
    assert 10 < len(found) < STEPS
    assert set(found) == {1, 2}


def test_a_disk_that_is_full_at_any_step_of_an_update(tmp_path: Path):
    """From that step on, nothing can be written, but files can be deleted."""
    for step in range(STEPS):
        machine = prepared(tmp_path / str(step))
        with full_disk(after=step) as steps:
            device = machine.start()
            device.sync()
            assert device.look(jpeg()).version in {1, 2}, step
        assert version_without_the_network(machine) in {1, 2}, step
        again = machine.start()
        again.sync()
        assert again.models.running.version == 2, step
        if len(steps) <= step:
            break
    assert 20 < step < STEPS


class Ended(BaseException):
    """The simulated end of the process."""


def ended() -> None:
    raise Ended


def test_an_enrolment_that_is_cut_off_is_done_again_with_the_same_code(tmp_path: Path):
    for step in range(STEPS):
        cloud = Deployment()
        folder = tmp_path / str(step)
        code = cloud.code()
        try:
            with stumbling_disk(ended, step) as steps:
                join(folder, API, code, cloud)
        except Ended:
            if not (folder / IDENTITY_FILE).exists():
                join(folder, API, code, cloud)
        (row,) = cloud.devices.devices()
        assert read_identity(folder)[0].device == row.device, step
        assert (folder / KEY_FILE).stat().st_mode & 0o777 == 0o600
        if len(steps) <= step:
            break
    assert step > 5

"""A device refuses a version that needs more memory than it has."""

import pytest

from edgetrain import keys, limits
from edgetrain.clients.device import models
from edgetrain.common.memory import usable_memory
from edgetrain.contracts import Lineage
from tests.helpers.fakes.devices import Deployment


def roll_out_large(cloud: Deployment, version: int) -> None:
    manifest = cloud.publish(version).model_copy(update={"lineage": Lineage(device_memory_mb=1024)})
    cloud.versions.put(keys.model_file("objects", version, keys.MANIFEST_FILE), manifest.model_dump_json().encode())
    cloud.rollouts.roll_out(manifest, 100)


def test_a_small_device_downloads_nothing_and_reports_the_reason(machine, cloud: Deployment, monkeypatch):
    monkeypatch.setattr(models, "usable_memory", lambda: 427 * limits.MIB)
    cloud.roll_out(1)
    device = machine.start()
    device.sync()
    roll_out_large(cloud, 2)
    monkeypatch.setattr(models.Releases, "fetch", lambda *_: pytest.fail("it is downloaded"))
    device.sync()
    assert device.models.running.version == 1
    reason = "it is too large for this device: it needs 1,024 MB of memory, and the device has 427 MB"
    assert any(message.startswith(f"rejected version 2: {reason}") for message in machine.messages)
    assert cloud.devices.rollout("objects").state == "HALTED"


def test_a_device_with_enough_memory_runs_it(machine, cloud: Deployment, monkeypatch):
    monkeypatch.setattr(models, "usable_memory", lambda: 1024 * limits.MIB)
    roll_out_large(cloud, 1)
    device = machine.start()
    device.sync()
    assert device.models.running.version == 1


def test_the_lowest_limit_of_the_control_groups_counts(tmp_path):
    membership = tmp_path / "cgroup"
    groups = tmp_path / "groups"
    whole = usable_memory(membership, groups)
    assert whole > 100 * limits.MIB
    membership.write_text("1:cpu:/other\n0::/system.slice/edgetrain.service\n")
    (groups / "system.slice" / "edgetrain.service").mkdir(parents=True)
    (groups / "system.slice" / "edgetrain.service" / "memory.max").write_text("max\n")
    assert usable_memory(membership, groups) == whole
    (groups / "system.slice" / "memory.max").write_text("5000\n")
    assert usable_memory(membership, groups) == 5000
    membership.write_text("4:memory:/docker/1\n")
    (groups / "memory").mkdir()
    (groups / "memory" / "memory.limit_in_bytes").write_text("7000\n")
    assert usable_memory(membership, groups) == 7000

"""A trainer's named files reach a device and a site: once, whole, and only if the owner allows the code."""

from contextlib import nullcontext
from pathlib import Path

import pytest

from edgetrain import limits
from edgetrain.errors import ApiUnavailable
from edgetrain.federated.protocol.features import list_program_features
from tests.helpers.devices.machines import Client
from tests.helpers.fakes.trainer_files import STEP, built_from, trainer_in
from tests.helpers.trainers.owner import Owner


@pytest.fixture(params=["device", "site"])
def owner(request: pytest.FixtureRequest, tmp_path: Path) -> Owner:
    made = Owner(Client(tmp_path), request.param == "site")
    made.offer(trainer_in(tmp_path / "app"))
    return made


def changing_trainer(folder: Path) -> Path:
    file = trainer_in(folder / "changing")
    file.write_text(file.read_text().replace("    return", '    (HERE / "config.json").write_text("1")\n    return'))
    return file


def test_each_content_is_downloaded_once(owner: Owner, tmp_path: Path) -> None:
    assert [owner.turn(1), owner.turn(2)] == [STEP] * 2
    assert owner.downloads("config.json") == 1
    earlier = owner.copies("config.json")
    owner.offer(trainer_in(tmp_path / "changed", config="1"))
    assert owner.turn(3) == STEP / 2
    assert [owner.downloads(name) for name in owner.files] == [1, 1]
    assert [path.exists() for path in earlier] == [owner.is_site]  # a site's inbox expires


def test_code_that_changes_a_file_changes_only_its_own_copy(owner: Owner, tmp_path: Path) -> None:
    owner.offer(changing_trainer(tmp_path))
    assert [owner.turn(1), owner.turn(2), owner.downloads("config.json")] == [STEP, STEP, 1]


def test_a_damaged_copy_is_downloaded_again(owner: Owner) -> None:
    owner.turn(1)
    (copy,) = owner.copies("config.json")
    copy.write_text("1")
    assert [owner.turn(2), owner.downloads("config.json")] == [STEP, 2]


def test_an_interrupted_download_leaves_nothing_and_finished_ones_stay(owner: Owner) -> None:
    cloud = owner.client.cloud
    cloud.instead[owner.files["config.json"].sha256] = b""
    with pytest.raises(ApiUnavailable) if owner.is_site else nullcontext():
        assert owner.turn(1) is None
    assert not owner.copies("config.json")
    assert not list(owner.client.folder.glob("site/inbox/*/files/.*"))
    cloud.instead.clear()
    assert [owner.turn(2), owner.downloads("base/model.safetensors")] == [STEP, 1]


def test_nothing_is_downloaded_for_code_that_is_not_allowed(owner: Owner) -> None:
    owner.code = "a" * 64
    assert [owner.turn(1), *map(owner.downloads, owner.files)] == [None, 0, 0]


def test_a_ticket_with_other_files_than_its_program_is_refused(owner: Owner) -> None:
    other = owner.client.cloud.file(b"1")
    assert owner.turn(1, files=(owner.files["base/model.safetensors"], other)) is None
    assert other.sha256 not in owner.client.cloud.asked


@pytest.mark.parametrize("owner", ["site"], indirect=True)
def test_a_site_copies_a_file_again_before_it_could_expire_in_use(owner: Owner) -> None:
    counts = []
    for number, owner.days in enumerate((0, limits.SITE_WORK_DAYS - 3, limits.SITE_WORK_DAYS - 2), 1):
        assert owner.turn(number) == STEP
        counts.append(owner.downloads("config.json"))
    assert counts == [1, 1, 2]


@pytest.mark.parametrize("owner", ["site"], indirect=True)
def test_a_server_that_outlives_its_copy_restores_a_file_from_the_new_one(owner: Owner, tmp_path: Path) -> None:
    owner.offer(changing_trainer(tmp_path))
    owner.turn(1)
    owner.copies("config.json")[0].unlink()
    owner.worker = owner.last
    owner.days = limits.SITE_WORK_DAYS + 1
    assert owner.turn(2) == STEP


@pytest.mark.parametrize("owner", ["device"], indirect=True)
def test_earlier_clients_get_no_work_with_files_and_no_field_for_them(owner: Owner, tmp_path: Path) -> None:
    specs = (built_from(file).spec for file in (tmp_path / "app/toy.py", trainer_in(tmp_path / "plain", "")))
    assert list(map(list_program_features, specs)) == [("task_format_2", "trainer_2"), ("task_format_2",)]
    assert "files" not in owner.client.cloud.open_round().model_dump()
